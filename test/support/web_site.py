"""The web UI with sign-in on a sample homelab, and an HTTP client that uses it as a program or as a browser would."""

import contextlib
import json
import re
from dataclasses import replace
from html import unescape
from pathlib import Path
from urllib.parse import urlencode

import yaml
from http_helpers import TIMEOUT_SECONDS, run_in_thread
from installed.web import CookieClient

from homelab_autoscaler.cli.connection import connected
from homelab_autoscaler.runtime.recorder import CoreSink, EventRecorder
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.web.auth.sessions import load_session_storage
from homelab_autoscaler.web.auth.sign_in import SignInAuth
from homelab_autoscaler.web.auth.tokens import ClusterAccess
from homelab_autoscaler.web.auth.user import Reviewer
from homelab_autoscaler.web.routes import WebUI
from homelab_autoscaler.web.server import WebServer
from homelab_autoscaler.web.standalone import standalone_source

RBAC = "rbac.authorization.k8s.io"
GROUPS = ["infra.homecluster.dev", "5spot.finos.org"]
READ = {"apiGroups": GROUPS, "resources": ["*"], "verbs": ["get", "list"]}
EVERYTHING = {"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]}


@contextlib.contextmanager
def serve_with_sign_in(plane):
    """Serve all namespaces as the operator does, but without TLS. Yields the port."""
    with connected(str(plane.kubeconfig)) as (client, _, clock):
        recorder = EventRecorder(CoreSink(client, clock, "homelab-autoscaler", "test"), clock)
        source = replace(standalone_source(client, None, clock, Settings()), recorder=recorder)
        cluster = ClusterAccess(Reviewer(client, clock), clock, "operator")
        auth = SignInAuth(cluster, load_session_storage(client, "default"), "default")
        server = WebServer("127.0.0.1:0", WebUI(source).routes, auth)
        with run_in_thread(source.cache.run) as stop, run_in_thread(recorder.run), run_in_thread(server.run):
            assert source.cache.wait_for_sync(stop, TIMEOUT_SECONDS)
            yield server.port


def username(name):
    return f"system:serviceaccount:homelab:{name}"


def create_user(plane, name, *rules, namespace="homelab"):
    """Give a new ServiceAccount the rules in a namespace, or in all for None. Return its token."""
    scope, prefix = (f"/namespaces/{namespace}", "") if namespace else ("", "Cluster")
    path, metadata = f"/apis/{RBAC}/v1{scope}/{prefix.lower()}", {"metadata": {"name": name}}
    plane.client.create(f"{path}roles", metadata | {"rules": list(rules)})
    plane.client.create("/api/v1/namespaces/homelab/serviceaccounts", metadata)
    role = {"apiGroup": RBAC, "kind": f"{prefix}Role", "name": name}
    subject = {"apiGroup": RBAC, "kind": "User", "name": username(name)}
    plane.client.create(f"{path}rolebindings", metadata | {"roleRef": role, "subjects": [subject]})
    api, slots = plane.api(username(name)), f"/apis/{GROUPS[0]}/v2alpha1{scope}/nodes"
    plane.eventually(lambda: api.request("GET", slots).status == 200, "the role is in effect")
    return yaml.safe_load(Path(plane.kubeconfig_of(username(name))).read_text("utf-8"))["users"][0]["user"]["token"]


class WebClient:
    """Sends a bearer token, and keeps the session cookie."""

    def __init__(self, port, token):
        self.headers = {"Authorization": f"Bearer {token}"}
        self._client = CookieClient(port, self.headers, tls=False)

    def request(self, path, body=None, content_type="application/json"):
        """Send a GET request, or a POST request if there is a body."""
        data = body.encode() if isinstance(body, str) else body
        response = self._client.request(path, {"Content-Type": content_type}, data)
        response.json = json.loads(response.text) if response.headers["Content-Type"] == "application/json" else None
        return response

    def get(self, path):
        return self.request(path)

    def preview(self, path):
        return self.get(f"/api/v1/{path}")

    def act(self, path, body=None):
        return self.request(f"/api/v1/{path}", json.dumps({} if body is None else body))

    def menu(self, key, page="/dashboard"):
        """Return the URLs of a menu's entries by their labels. The label of a link ends with an ellipsis."""
        html = re.search(rf'id="menu/{key}">(.*?)</(td|header|li)>', self.get(page).text, re.DOTALL)[1]
        entries = re.findall(r'(formaction|href)="([^"]+)"[^>]*>([^<…]+)', html)
        return {label + ("…" if kind == "href" else ""): unescape(url) for kind, url, label in entries}

    def open_form(self, url):
        """Return the text of a form's page, and the URL that the form posts to."""
        text = self.get(url).text
        return unescape(text), unescape(re.search(r'fields" method="post" action="([^"]+)"', text)[1])

    def submit(self, url, **fields):
        """Post a form, follow the redirect, and return the response with the unescaped text of its page."""
        token = re.search(r'name="csrf_token"[^>]* value="([^"]+)"', self.get("/dashboard").text)[1]
        body = urlencode(fields | {"csrf_token": token})
        response = self.request(url, body, "application/x-www-form-urlencoded")
        response.text = unescape(
            self.get(response.headers["Location"]).text if response.status == 303 else response.text
        )
        return response
