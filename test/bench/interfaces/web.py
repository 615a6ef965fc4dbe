"""Measures each page and API path of the web UI, in the process of `dashboard`. Each request finds empty caches."""

import html
import json
import re
import sys
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING
from unittest.mock import MagicMock

import requests
from observed.cluster import POOL_NAMESPACE, until

from homelab_autoscaler.web.auth.sign_in import SignInAuth
from homelab_autoscaler.web.handlers import Handlers
from homelab_autoscaler.web.routes import WebUI
from homelab_autoscaler.web.urls import API, DASHBOARD, SIGN_IN, SIGN_OUT, STATIC
from interfaces.home import OFF, POOL, RUNNING, SCHEDULED
from interfaces.measure import check_coverage, process_cost, request_cost

if TYPE_CHECKING:
    from collections.abc import Callable

    from observed.cluster import ObservedCluster

    from interfaces.measure import Cost, Results

_OBJECT = "{namespace}/{name}"
_STREAM = f"{DASHBOARD}/stream"
_READS = (
    "/",
    STATIC,
    DASHBOARD,
    f"{DASHBOARD}/machines/{_OBJECT}",
    f"{API}/summary",
    f"{API}/pool",
    f"{API}/machines/{_OBJECT}",
    f"{API}/schema",
    f"{API}/openapi.json",
    f"{DASHBOARD}/history/{_OBJECT}",
    f"{API}/machines/{_OBJECT}/history",
    f"{API}/machines/{_OBJECT}/energy",
    f"{DASHBOARD}/energy",
    f"{API}/energy",
)
_ACTIONS = {
    # The path of an action: its object, an action that makes it possible, and an action that undoes it.
    f"/machines/{_OBJECT}/wake": (OFF, "", ""),
    f"/machines/{_OBJECT}/on": (OFF, "", "auto"),
    f"/machines/{_OBJECT}/off": (RUNNING, "", "auto"),
    f"/machines/{_OBJECT}/auto": (RUNNING, "on", ""),
    f"/machines/{_OBJECT}/reclaim": (RUNNING, "", "return"),
    f"/machines/{_OBJECT}/return": (RUNNING, "reclaim", ""),
    f"/schedules/{_OBJECT}/extend": (SCHEDULED, "", "follow"),
    f"/schedules/{_OBJECT}/skip": (SCHEDULED, "", "follow"),
    f"/schedules/{_OBJECT}/follow": (SCHEDULED, "extend", ""),
    f"/pools/{_OBJECT}/freeze": (POOL, "", "unfreeze"),
    f"/pools/{_OBJECT}/unfreeze": (POOL, "freeze", ""),
}
_TIMED_ACTIONS = {"on", "off", "extend", "freeze"}
_FORMS = [(method, prefix) for prefix in (DASHBOARD, API) for method in ("GET", "POST")]
LEFT_OUT = {
    **dict.fromkeys(
        (f"GET {SIGN_IN}", f"POST {SIGN_IN}", f"POST {SIGN_OUT}"),
        "is not served on a loopback address, and reads no machines or pods",
    ),
    **{
        f"{method} {prefix}/schedules/{_OBJECT}/{action}": "needs Cluster API. The same action on a machine is timed"
        for method, prefix in _FORMS
        for action in ("reclaim", "return")
    },
}


def check() -> None:
    mock = MagicMock()
    routes = [(route.method, route.resource.canonical) for route in Handlers(mock, ())._router.routes()]
    ui = WebUI(mock)
    outer = [*(route for route in ui.routes if route.handler != ui._handle), *SignInAuth(mock, mock, "").routes]
    routes += [(route.method, route.path) for route in outer]
    existing = [f"{method} {path.removesuffix('{slash}')}" for method, path in routes if method != "HEAD"]
    timed = [f"GET {path}" for path in (*_READS, _STREAM)]
    timed += [f"{method} {prefix}{path}" for path in _ACTIONS for method, prefix in _FORMS]
    check_coverage("routes", existing, timed, LEFT_OUT)


class Browser:
    """Sends requests to a `dashboard` process, with the cookie of a session."""

    def __init__(self, session: requests.Session, url: str, pid: int) -> None:
        self._session, self._pid = session, pid
        self._origin = url.partition(DASHBOARD)[0]
        session.trust_env = False
        session.get(url).raise_for_status()

    def _send(self, method: str, path: str, **options: object) -> requests.Response:
        response = self._session.request(method, self._origin + path, allow_redirects=False, timeout=300, **options)
        assert response.ok, f"{method} {path}: {response.status_code} {response.text[-2000:]}"
        return response

    def _cost(self, send: Callable[[], object]) -> Cost:
        self._send("GET", "/reset")
        return request_cost(self._pid, send)

    def read(self, route: str) -> Cost:
        path = route.format(namespace=POOL_NAMESPACE, name="web-ui.css" if route == STATIC else RUNNING)
        return self._cost(partial(self._send, "GET", path))

    def stream(self) -> Cost:
        def read_first_change() -> None:
            with self._send("GET", _STREAM, stream=True) as response:
                lines = response.iter_lines(chunk_size=None)
                next(line for line in lines if line.startswith(b"data:") and json.loads(line[5:]).get("number"))

        return self._cost(read_first_change)

    def act(self, method: str, prefix: str, route: str) -> Cost:
        name, before, after = _ACTIONS[route]
        target, _, action = route.format(namespace=POOL_NAMESPACE, name=name).rpartition("/")
        self._prepare(target, before)
        self._until_offered(target, action)
        path, options = f"{prefix}{target}/{action}", {}
        if (method, prefix) == ("POST", API):
            options = {"json": _fields(action)}
        elif method == "POST":
            page = self._send("GET", path).text
            path = html.unescape(re.search(r'<form class="card[^>]* action="([^"]+)"', page)[1])
            token = re.search(r'name="csrf_token"[^>]* value="([^"]+)"', page)[1]
            options = {"data": {"csrf_token": token, **_fields(action)}}
        cost = self._cost(partial(self._send, method, path, **options))
        if method == "POST":
            self._prepare(target, after)
        elif before:
            self._prepare(target, action)
        return cost

    def _prepare(self, target: str, action: str) -> None:
        if action:
            self._until_offered(target, action)
            self._send("POST", f"{API}{target}/{action}", json=_fields(action))

    def _until_offered(self, target: str, action: str) -> None:
        """Wait until the server's watches have delivered the change that makes an action possible."""
        until(lambda: self._session.get(f"{self._origin}{API}{target}/{action}").ok, 10)


def _fields(action: str) -> dict[str, str]:
    return {"for": "1h"} if action in _TIMED_ACTIONS else {}


def measure(cluster: ObservedCluster, results: Results) -> None:
    script = str(Path(__file__).with_name("dashboard.py"))
    flags = [f"--kubeconfig={cluster.kubeconfig}", "--address=127.0.0.1:0"]
    server = cluster.children.start_command("dashboard", [sys.executable, "-P", script, "dashboard", *flags])

    def find_url() -> re.Match | None:
        cluster.children.check()
        return re.search(r"http://\S+(?=\n)", server.log.read_text())

    until(find_url)
    if results.wants(name := "command: dashboard, until it serves"):
        results[name] = process_cost(server.pid)
    with requests.Session() as session:
        browser = Browser(session, find_url()[0], server.pid)
        for route in _READS:
            results.measure(f"web: GET {route}", partial(browser.read, route))
        for route in _ACTIONS:
            for method, prefix in _FORMS:
                results.measure(f"web: {method} {prefix}{route}", partial(browser.act, method, prefix, route))
        # Last, because the server renders each change until it notices that the stream is closed.
        results.measure(f"web: GET {_STREAM}", browser.stream)
    cluster.children.stop_named("dashboard")
