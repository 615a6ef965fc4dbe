"""A simulator of the part of GitHub's API that `gh release` uses. It listens on a Unix socket."""

import contextlib
import itertools
import json
import re
import threading
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingUnixStreamServer
from urllib.parse import parse_qs, urlsplit

API = "http://api.github.localhost/repos/lab/project/releases"


class GitHubReleases:
    """`releases` has each release by ID. A request fails if "METHOD PATH" matches the pattern `failing`."""

    def __init__(self):
        self.releases = {}
        self.files = {}
        self.failing = ""
        self._ids = itertools.count(1)

    def file(self, release, name):
        return self.files[release["id"], name]

    def answer(self, method, target, body):
        """Return the status and the content of the response."""
        if self.failing and re.search(self.failing, f"{method} {target}"):
            return 422, {"message": "simulated failure"}
        url = urlsplit(target)
        match method, url.path.split("/")[4:]:
            case "POST", []:
                return 200, {"data": {"repository": self._graphql(json.loads(body))}}
            case "POST", ["releases"]:
                number = next(self._ids)
                links = {"url": f"{API}/{number}", "upload_url": f"{API}/{number}/assets{{?name}}"}
                self.releases[number] = json.loads(body) | links | {"id": number, "assets": []}
                return 201, self.releases[number]
            case "GET", ["releases", "tags", tag]:
                if release := self._find(tag, draft=False):
                    return 200, release
            case _, ["releases", number, *rest] if int(number) in self.releases:
                return self._answer_release(method, self.releases[int(number)], rest, url.query, body)
        return 404, {"message": "Not Found"}

    def _answer_release(self, method, release, path, query, body):
        match method, path:
            case "DELETE", []:
                del self.releases[release["id"]]
                return 204, b""
            case "PATCH", []:
                release |= json.loads(body)
            case "POST", ["assets"]:
                (name,) = parse_qs(query)["name"]
                self.files[release["id"], name] = body
                release["assets"].append({"name": name, "url": f"{release['url']}/assets/{name}"})
                return 201, release["assets"][-1]
            case "GET", ["assets", name]:
                return 200, self.file(release, name)
        return 200, release

    def _graphql(self, request):
        if "RepositoryReleaseByTag" not in request["query"]:
            return {"ref": {"id": "every tag exists"}}
        draft = self._find(request["variables"]["tagName"], draft=True)
        return {"release": draft and {"databaseId": draft["id"], "isDraft": True}}

    def _find(self, tag, *, draft):
        return next((r for r in self.releases.values() if (r["tag_name"], r["draft"]) == (tag, draft)), None)

    @contextlib.contextmanager
    def serve(self, folder):
        """Yield the environment variables that connect `gh` to the simulator."""
        answer = self.answer

        class Handler(BaseHTTPRequestHandler):
            def respond(self):
                status, content = answer(
                    self.command, self.path, self.rfile.read(int(self.headers["Content-Length"] or 0))
                )
                is_file = isinstance(content, bytes)
                data = content if is_file else json.dumps(content).encode()
                self.send_response_only(status)
                self.send_header("Content-Type", "application/octet-stream" if is_file else "application/json")
                self.send_header("Content-Length", str(len(data)))
                with contextlib.suppress(ConnectionError):  # gh cancels the slower of two lookups.
                    self.end_headers()
                    self.wfile.write(data)

            do_GET = do_POST = do_PATCH = do_DELETE = respond  # noqa: N815

        (folder / "config.yml").write_text(f"version: 1\nhttp_unix_socket: {folder / 'socket'}\n")
        with ThreadingUnixStreamServer(str(folder / "socket"), Handler) as server:
            threading.Thread(target=server.serve_forever, daemon=True).start()
            try:
                yield {
                    "GH_CONFIG_DIR": str(folder),
                    "GH_REPO": "github.localhost/lab/project",
                    "GH_TOKEN": "test",
                    "GH_TELEMETRY": "false",
                    "GH_NO_UPDATE_NOTIFIER": "1",
                }
            finally:
                server.shutdown()
