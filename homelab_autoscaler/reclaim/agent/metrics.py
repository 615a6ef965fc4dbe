"""The agent's few figures for Prometheus, on a port that is only opened when asked for."""

from __future__ import annotations

import socket
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable

FIGURES = (
    ("homelab_agent_request_standing", "gauge", (), "1 while a request for the machine stands on its node"),
    ("homelab_agent_requests_total", "counter", (), "Requests for the machine that the agent wrote"),
    ("homelab_agent_source", "gauge", ("source",), "1 for the way in which the agent notices programs, 0 for others"),
)
"""Name, type, labels and meaning of each. Without the Prometheus client, since the agent loads next to nothing."""


def _exposition(figures: dict[str, float]) -> bytes:
    lines = []
    for name, kind, _, meaning in FIGURES:
        lines += [f"# HELP {name} {meaning}", f"# TYPE {name} {kind}"]
        lines += [f"{series} {value:g}" for series, value in figures.items() if series.partition("{")[0] == name]
    return "\n".join([*lines, ""]).encode()


def _listen(host: str, port: int) -> socket.socket:
    """On both families where every address is meant, and on IPv4 where there is no other."""
    if host not in {"", "::"}:
        return socket.create_server((host, port), family=socket.AF_INET6 if ":" in host else socket.AF_INET)
    if socket.has_dualstack_ipv6():
        return socket.create_server(("::", port), family=socket.AF_INET6, dualstack_ipv6=True)
    return socket.create_server(("", port))


def serve_metrics(address: str, figures: Callable[[], dict[str, float]]) -> HTTPServer:
    """Answer `/metrics` on a thread of its own, until the server's `shutdown`.

    Args:
        address: `host:port`; without a host every address of the machine.
        figures: asked for each time; the names with their labels.

    Raises:
        OSError: the address is not to be had.
        ValueError: it is none.
    """
    host, _, port = address.rpartition(":")

    class Handler(BaseHTTPRequestHandler):
        timeout = 5  # One is served at a time: who says nothing must not keep the port.

        def do_GET(self) -> None:
            if self.path != "/metrics":
                self.send_error(404)
                return
            body = _exposition(figures())
            self.send_response(200)
            self.send_header("Content-Type", "text/plain; version=0.0.4")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, format: str, *args: object) -> None:  # noqa: A002 - as it is called
            """Says nothing: each scrape would be a line."""

    listener = _listen(host.strip("[]"), int(port))
    server = HTTPServer(listener.getsockname()[:2], Handler, bind_and_activate=False)
    server.socket.close()
    server.socket, server.server_port = listener, listener.getsockname()[1]
    threading.Thread(target=server.serve_forever, name="metrics", daemon=True).start()
    return server
