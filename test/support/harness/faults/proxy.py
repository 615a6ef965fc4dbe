"""An API server proxy with which a test can hold requests, freeze watches and serve stale reads.

A manager uses the proxy's kubeconfig like any other. The same faults therefore work for in-process and subprocess
managers, and for embedded and real control planes. Without rules, all traffic is forwarded unchanged.
"""

import contextlib
import json
import re
import threading
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import TYPE_CHECKING, Any, Self
from urllib.parse import parse_qs, urlsplit

from homelab_autoscaler.runtime import SystemClock, load_config
from homelab_autoscaler.runtime.client import Reply, Transport
from homelab_autoscaler.runtime.client.request import collection_path
from homelab_autoscaler.runtime.errors import TransportError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from homelab_api.meta import KubeObject

HOLD_TIMEOUT = 60.0
"""Seconds to wait for a request that a test wants to hold."""


@dataclass(frozen=True)
class ProxyRequest:
    """A request that the proxy received."""

    method: str
    target: str
    body: bytes = b""

    @property
    def _parts(self) -> list[str]:
        """[plural, name, subresource], as far as the path has them."""
        parts = urlsplit(self.target).path.strip("/").split("/")
        segments = parts[2:] if parts[0] == "api" else parts[3:]
        return segments[2:] if segments[:1] == ["namespaces"] and len(segments) > 2 else segments

    @property
    def plural(self) -> str:
        """The resource name. It is "nodes" for both slots and Kubernetes Nodes. See `kind`."""
        return self._parts[0] if self._parts else ""

    @property
    def name(self) -> str:
        """The object's name, or "" for a collection."""
        return self._parts[1] if len(self._parts) > 1 else ""

    @property
    def subresource(self) -> str:
        """The subresource, or "" for the object itself."""
        return self._parts[2] if len(self._parts) > 2 else ""

    @property
    def is_core(self) -> bool:
        """Whether the resource is in core/v1."""
        return self.target.startswith("/api/")

    @property
    def is_watch(self) -> bool:
        """Whether the request starts a watch."""
        return self.method == "GET" and "watch" in self.query

    @property
    def query(self) -> dict[str, list[str]]:
        """The query parameters."""
        return parse_qs(urlsplit(self.target).query)

    @property
    def kind(self) -> str:
        """The resource name, except that slots are "slots"."""
        return "slots" if self.plural == "nodes" and not self.is_core else self.plural

    def json(self) -> Any:
        """Return the parsed body, or {} if there is none."""
        return json.loads(self.body) if self.body else {}


class Hold:
    """A rule that blocks matching requests until it is released."""

    def __init__(
        self, matches: Callable[[ProxyRequest], bool], *, after_response: bool, count: int | None, drop: bool
    ) -> None:
        self._matches = matches
        self._after_response = after_response
        self._remaining = count
        self._drops = drop
        self._lock = threading.Lock()
        self._released = threading.Event()
        self._reached = threading.Event()
        self.on_reach: Callable[[], None] | None = None

    def should_hold(self, request: ProxyRequest, *, after_response: bool) -> bool:
        """Return whether to hold this request at this stage, and count it if so."""
        if after_response is not self._after_response or self._released.is_set() or not self._matches(request):
            return False
        with self._lock:
            if self._remaining == 0:
                return False
            if self._remaining is not None:
                self._remaining -= 1
            return True

    def block(self) -> None:
        """Block the calling request until the hold is released.

        Raises:
            ConnectionAbortedError: The hold drops its requests instead of forwarding them.
        """
        if self.on_reach is not None:
            self.on_reach()
        self._reached.set()
        self._released.wait()
        if self._drops:
            raise ConnectionAbortedError

    def wait(self, timeout: float = HOLD_TIMEOUT) -> Self:
        """Wait until a request is being held."""
        assert self._reached.wait(timeout), "no matching request arrived"
        return self

    @property
    def reached(self) -> bool:
        """Whether a request has been held."""
        return self._reached.is_set()

    def release(self) -> None:
        """Unblock the held requests and stop holding new ones."""
        self._released.set()


class StaleSnapshot:
    """A copy of all objects of some kinds, from which later reads can be served."""

    def __init__(self, proxy: ApiProxy, kinds: dict[type[KubeObject], str | None]) -> None:
        self._kinds: dict[str, dict[str, Any]] = {}
        for kind, namespace in kinds.items():
            path = collection_path(kind.resource, namespace)
            self._kinds[ProxyRequest("GET", path).kind] = json.loads(proxy.request(path).body)
        self._matches: Callable[[ProxyRequest], bool] | None = None
        self.served: list[ProxyRequest] = []

    def respond(self, request: ProxyRequest) -> Reply | None:
        """Return the stale response, or None if the request should be forwarded."""
        listed = self._kinds.get(request.kind)
        if self._matches is None or listed is None or request.method != "GET" or not self._matches(request):
            return None
        self.served.append(request)
        if not request.name:
            selector_matches = _parse_label_selector(request.query.get("labelSelector", [""])[0])
            items = [item for item in listed["items"] if selector_matches(item["metadata"].get("labels") or {})]
            return _json_reply(200, {**listed, "items": items})
        type_meta = {"apiVersion": listed["apiVersion"], "kind": listed["kind"].removesuffix("List")}
        for item in listed["items"]:
            if item["metadata"]["name"] == request.name:
                return _json_reply(200, {**type_meta, **item})
        missing = {"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure", "reason": "NotFound"}
        details = {"name": request.name, "kind": request.kind}
        return _json_reply(404, {**missing, "message": f"{request.name} not found", "details": details, "code": 404})

    @contextlib.contextmanager
    def serving(self, matches: Callable[[ProxyRequest], bool] = lambda _: True) -> Iterator[Self]:
        """Serve matching reads from this snapshot for the duration of the block."""
        self._matches = matches
        try:
            yield self
        finally:
            self._matches = None


def _json_reply(status: int, body: dict[str, Any]) -> Reply:
    return Reply(status, {"content-type": "application/json"}, json.dumps(body).encode())


def _parse_label_selector(selector: str) -> Callable[[dict[str, str]], bool]:
    """Parse a label selector into a predicate. Supports the forms the operator uses: `a=b` and `a in (b,c)`."""
    allowed_values: dict[str, set[str]] = {}
    for key, value, value_list in re.findall(r"([^,=\s]+)(?:=([^,]*)|\s+in\s+\(([^)]*)\))", selector):
        allowed_values[key] = set(value_list.split(",")) if value_list else {value}
    return lambda labels: all(labels.get(key) in values for key, values in allowed_values.items())


class ApiProxy:
    """The proxy server. Use it as a context manager."""

    def __init__(self, kubeconfig: str, folder: Path) -> None:
        config = load_config(kubeconfig)
        self._upstream = Transport(config, SystemClock())
        self._holds: list[Hold] = []
        self._snapshots: list[StaleSnapshot] = []
        self._frozen: set[str] = set()
        self._state_changed = threading.Condition()
        self._closing = False
        self.requests: list[ProxyRequest] = []
        handler = type("Handler", (_Handler,), {"proxy": self})
        self._server = _Server(("127.0.0.1", 0), handler)
        self._thread = threading.Thread(target=self._server.serve_forever, args=(0.05,), name="proxy", daemon=True)
        self.kubeconfig = str(folder / f"proxy-{self._server.server_address[1]}.kubeconfig")
        Path(self.kubeconfig).write_text(json.dumps(_kubeconfig(self._server.server_address[1])))

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.release_all()
        with self._state_changed:
            self._closing = True
            self._state_changed.notify_all()
        self._server.shutdown()
        self._server.server_close()
        self._upstream.close()

    def hold(
        self,
        matches: Callable[[ProxyRequest], bool],
        *,
        after_response: bool = False,
        count: int | None = 1,
        drop: bool = False,
    ) -> Hold:
        """Block matching requests until the returned hold is released.

        Args:
            matches: Selects the requests.
            after_response: Forward the request and hold its response instead.
            count: The maximum number of requests to hold, or None for no limit.
            drop: Close the connection on release, so that the request or its response is lost.
        """
        hold = Hold(matches, after_response=after_response, count=count, drop=drop)
        self._holds.append(hold)
        return hold

    @contextlib.contextmanager
    def frozen(self, *kinds: str) -> Iterator[None]:
        """Withhold the watch events of these kinds during the block, and deliver them afterwards."""
        with self._state_changed:
            self._frozen.update(kinds)
        try:
            yield
        finally:
            with self._state_changed:
                self._frozen.difference_update(kinds)
                self._state_changed.notify_all()

    def snapshot(self, kinds: dict[type[KubeObject], str | None]) -> StaleSnapshot:
        """Take a snapshot for stale reads. `kinds` maps each kind to its namespace."""
        snapshot = StaleSnapshot(self, kinds)
        self._snapshots.append(snapshot)
        return snapshot

    def request(self, target: str) -> Reply:
        """Send a GET directly to the API server, bypassing all rules."""
        return self._upstream.request("GET", target)

    def release_all(self) -> None:
        """Release all holds and unfreeze all watches."""
        with self._state_changed:
            self._frozen.clear()
            self._state_changed.notify_all()
        for hold in self._holds:
            hold.release()

    def respond(self, request: ProxyRequest, content_type: str) -> Reply:
        """Handle a request according to the rules.

        Raises:
            ConnectionAbortedError: A hold dropped the request or its response.
            TransportError: The API server did not respond.
        """
        self.requests.append(request)
        self._apply_holds(request, after_response=False)
        reply = self._stale_response(request)
        if reply is None:
            reply = self._upstream.request(
                request.method, request.target, body=request.body or None, content_type=content_type, timeout=60
            )
        self._apply_holds(request, after_response=True)
        return reply

    def _stale_response(self, request: ProxyRequest) -> Reply | None:
        for snapshot in self._snapshots:
            reply = snapshot.respond(request)
            if reply is not None:
                return reply
        return None

    def _apply_holds(self, request: ProxyRequest, *, after_response: bool) -> None:
        for hold in self._holds:
            if hold.should_hold(request, after_response=after_response):
                hold.block()

    def stream(self, request: ProxyRequest) -> Any:
        """Start a watch on the API server."""
        return self._upstream.stream(request.target, inactivity=600)

    def wait_while_frozen(self, request: ProxyRequest) -> bool:
        """Block while the watch is frozen. Return False if the proxy is closing."""
        with self._state_changed:
            while request.kind in self._frozen and not self._closing:
                self._state_changed.wait()
            return not self._closing


class _Server(ThreadingHTTPServer):
    daemon_threads = True
    block_on_close = False
    request_queue_size = 64

    def handle_error(self, _request, _address) -> None:
        """Ignore clients that disconnect."""


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1
    disable_nagle_algorithm = True
    proxy: ApiProxy

    def handle_any(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        request = ProxyRequest(self.command, self.path, body)
        try:
            if request.is_watch:
                self._watch(request)
                return
            reply = self.proxy.respond(request, self.headers.get("Content-Type") or "application/json")
        except ConnectionAbortedError, TransportError:
            self.close_connection = True
            return
        self._send(reply)

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = handle_any  # noqa: N815 - the names that http.server looks for

    def _send(self, reply: Reply) -> None:
        self.send_response(reply.status)
        for name in ("content-type", "retry-after", "warning"):
            if name in reply.headers:
                self.send_header(name, reply.headers[name])
        self.send_header("Content-Length", str(len(reply.body)))
        self.end_headers()
        self.wfile.write(reply.body)

    def _watch(self, request: ProxyRequest) -> None:
        upstream = self.proxy.stream(request)
        if isinstance(upstream, Reply):
            self._send(upstream)
            return
        self.close_connection = True
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        self.wfile.flush()
        try:
            for line in upstream.lines():
                if not self.proxy.wait_while_frozen(request):
                    return
                self.wfile.write(b"%x\r\n%s\n\r\n" % (len(line) + 1, line))
                self.wfile.flush()
            self.wfile.write(b"0\r\n\r\n")
        except OSError, TransportError:
            return
        finally:
            upstream.close()

    def log_message(self, *_: object) -> None:
        """Suppress the access log."""


def _kubeconfig(port: int) -> dict[str, Any]:
    return {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "proxy", "cluster": {"server": f"http://127.0.0.1:{port}"}}],
        "users": [{"name": "proxy", "user": {}}],
        "contexts": [{"name": "proxy", "context": {"cluster": "proxy", "user": "proxy", "namespace": "default"}}],
        "current-context": "proxy",
    }
