"""HTTP servers of a manager."""

from homelab_autoscaler.runtime.http.listen import WILDCARDS, listen, parse_address, shown
from homelab_autoscaler.runtime.http.messages import Request, Response, Route, Stream, plain
from homelab_autoscaler.runtime.http.routes import (
    HttpServer,
    exact_route,
    first_of,
    health_route,
    metrics_route,
    prefix_route,
)
from homelab_autoscaler.runtime.http.server import ThreadedServer
from homelab_autoscaler.runtime.http.tls import load_pair

__all__ = [
    "WILDCARDS",
    "HttpServer",
    "Request",
    "Response",
    "Route",
    "Stream",
    "ThreadedServer",
    "exact_route",
    "first_of",
    "health_route",
    "listen",
    "load_pair",
    "metrics_route",
    "parse_address",
    "plain",
    "prefix_route",
    "shown",
]
