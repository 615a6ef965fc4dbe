"""The agent's few figures for Prometheus, on a port that is only opened when asked for."""

from __future__ import annotations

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

    server = HTTPServer((host.strip("[]"), int(port)), Handler)
    threading.Thread(target=server.serve_forever, name="metrics", daemon=True).start()
    return server
