"""The agent's optional Prometheus endpoint. It avoids the Prometheus client library to save memory."""

import socket
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import TYPE_CHECKING, override

if TYPE_CHECKING:
    from collections.abc import Callable

AGENT_METRICS = (
    ("homelab_agent_request_open", "gauge", (), "1 while the node has an open reclaim request, else 0"),
    ("homelab_agent_requests_total", "counter", (), "Reclaim requests written by the agent"),
    ("homelab_agent_source", "gauge", ("source",), "1 for the process detection method in use, 0 for the others"),
)
"""Name, type, label names and help text of each metric."""


def _format_metrics(values: dict[str, float]) -> bytes:
    lines = []
    for name, metric_type, _, help_text in AGENT_METRICS:
        lines += [f"# HELP {name} {help_text}", f"# TYPE {name} {metric_type}"]
        lines += [f"{series} {value:g}" for series, value in values.items() if series.partition("{")[0] == name]
    return "\n".join([*lines, ""]).encode()


def _listen(host: str, port: int) -> socket.socket:
    """Open a listening socket. A wildcard host listens on both IPv4 and IPv6 if the system supports that."""
    if host not in {"", "::"}:
        family = socket.AF_INET6 if ":" in host else socket.AF_INET
        return socket.create_server((host, port), family=family)
    if socket.has_dualstack_ipv6():
        return socket.create_server(("::", port), family=socket.AF_INET6, dualstack_ipv6=True)
    return socket.create_server(("", port))


def serve_metrics(address: str, collect: Callable[[], dict[str, float]]) -> HTTPServer:
    """Serve `/metrics` in a background thread until `shutdown` is called on the returned server.

    Args:
        address: `host:port`. An empty host means all addresses.
        collect: Called on each scrape. Returns the values, keyed by series name with labels.

    Raises:
        OSError: The address cannot be bound.
        ValueError: The address is malformed.
    """
    host, _, port = address.rpartition(":")

    class Handler(BaseHTTPRequestHandler):
        timeout = 5  # The server handles one request at a time, so an idle client must not block it.

        def do_GET(self) -> None:
            if self.path != "/metrics":
                self.send_error(404)
                return
            body = _format_metrics(collect())
            self.send_response(200)
            self.send_header("Content-Type", "text/plain; version=0.0.4")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        @override
        def log_message(self, format: str, *args: object) -> None:
            """Suppress the access log, which would get a line for every scrape."""

    listener = _listen(host.strip("[]"), int(port))
    bound_host, bound_port = listener.getsockname()[:2]
    # HTTPServer creates an IPv4 socket. Replace that socket with the listener, which may use IPv6.
    server = HTTPServer((bound_host, bound_port), Handler, bind_and_activate=False)
    server.socket.close()
    server.socket = listener
    server.server_port = bound_port
    threading.Thread(target=server.serve_forever, name="metrics", daemon=True).start()
    return server
