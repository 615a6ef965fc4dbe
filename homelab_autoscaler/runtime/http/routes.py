"""A server of routes, and those for probes and metrics."""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from io import BytesIO
from typing import TYPE_CHECKING

from homelab_autoscaler.runtime.http.handler import RouteHandler
from homelab_autoscaler.runtime.http.listen import parse_address
from homelab_autoscaler.runtime.http.messages import TEXT, Response
from homelab_autoscaler.runtime.http.ration import Ration
from homelab_autoscaler.runtime.http.server import MAX_CONNECTIONS, ThreadedServer

if TYPE_CHECKING:
    import ssl
    from collections.abc import Callable, Mapping, Sequence

    from prometheus_client import CollectorRegistry, Metric

    from homelab_autoscaler.runtime.health.checks import HealthChecks
    from homelab_autoscaler.runtime.http.messages import Request, Route
    from homelab_autoscaler.runtime.stop import StopSignal


class HttpServer:
    """Serves GET and HEAD from a list of routes until stopped, in threads of its own. A Runnable.

    Args:
        name: of its threads.
        address: see parse_address.
        routes: asked in turn; if none answers, the reply is 404.
        headers: of every answer, errors included.
        tls: see ThreadedServer.
        max_connections: see ThreadedServer.
    """

    def __init__(
        self,
        name: str,
        address: str,
        routes: Sequence[Route],
        *,
        headers: Mapping[str, str] | None = None,
        tls: Callable[[], ssl.SSLContext] | None = None,
        max_connections: int = MAX_CONNECTIONS,
    ) -> None:
        handler = partial(RouteHandler, first_of(routes), headers or {})
        self._server = ThreadedServer(name, parse_address(address), handler, tls, max_connections)

    @property
    def port(self) -> int:
        """The port it listens on."""
        return self._server.port

    def run(self, stop: StopSignal) -> None:
        """Serve until stopped; open connections are cut then."""
        self._server.serve_until(stop)


def first_of(routes: Sequence[Route]) -> Route:
    """The first of these that answers."""
    return lambda request: next((found for route in routes if (found := route(request)) is not None), None)


def exact_route(path: str, answer: Route) -> Route:
    """One path, with or without a slash at its end."""
    return lambda request: answer(request) if request.path.rstrip("/") == path.rstrip("/") else None


def prefix_route(prefix: str, answer: Callable[[Request, str], Response | None]) -> Route:
    """Every path that begins so; `answer` is given the rest of it, which is the client's word and may hold `..`."""
    return lambda request: answer(request, request.path[len(prefix) :]) if request.path.startswith(prefix) else None


def health_route(checks: HealthChecks) -> Route:
    """`/healthz` and `/readyz`."""

    def route(request: Request) -> Response | None:
        report = checks.handle(request.path, request.query)
        return None if report is None else Response(report.status, TEXT, report.body.encode())

    return route


def metrics_route(registry: CollectorRegistry) -> Route:
    """`/metrics` in the Prometheus text format."""
    from prometheus_client import CONTENT_TYPE_LATEST, generate_latest  # noqa: PLC0415 - with the first metric

    ration = Ration()

    def answer(_: Request) -> Response:
        # A family at a time: all at once would be in memory as lines, as one text and as bytes.
        body = BytesIO()
        with ration.turn():
            for family in registry.collect():
                body.write(generate_latest(_Alone(family)))
        return Response(200, CONTENT_TYPE_LATEST, body.getvalue())

    return exact_route("/metrics", answer)


@dataclass(frozen=True, slots=True)
class _Alone:
    family: Metric

    def collect(self) -> list[Metric]:
        return [self.family]
