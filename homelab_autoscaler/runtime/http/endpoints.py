"""The server for health probes and Prometheus metrics."""

import asyncio
from dataclasses import dataclass
from functools import partial
from io import BytesIO
from typing import TYPE_CHECKING, Final

from aiohttp import web
from prometheus_client import CONTENT_TYPE_LATEST, generate_latest

from homelab_autoscaler.runtime.http.server import MAX_CONNECTIONS, HttpServer, compress

if TYPE_CHECKING:
    from prometheus_client import CollectorRegistry, Metric

    from homelab_autoscaler.runtime.health import HealthChecks

_MAX_SCRAPERS: Final = 16
"""The connection limit of a metrics-only server. A client that does not read its response keeps a scrape in memory."""
_MAX_INLINE_COMPRESSION: Final = 64 * 1024
"""Bytes. A larger response is compressed in a thread, so that it does not block the event loop."""


def monitoring_server(
    address: str, *, checks: HealthChecks | None = None, registry: CollectorRegistry | None = None
) -> HttpServer:
    """Return a server for `/healthz` and `/readyz` if `checks` is given, and for `/metrics` if `registry` is."""
    app = web.Application(middlewares=[compress])
    if checks is not None:
        app.router.add_get("/{endpoint:healthz|readyz}{check:(/.*)?}", partial(_probe, checks))
    if registry is not None:
        app.router.add_get("/metrics{slash:/?}", partial(_scrape, registry))
    limit = _MAX_SCRAPERS if checks is None else MAX_CONNECTIONS
    return HttpServer("metrics", address, app, workers=1, max_connections=limit)


async def _probe(checks: HealthChecks, request: web.Request) -> web.Response:
    # Checks are quick and run on the event loop, so a probe never waits for a scrape in the worker thread.
    report = checks.handle(request.path, {name: request.query.getall(name) for name in request.query})
    if report is None:
        raise web.HTTPNotFound
    return web.Response(status=report.status, text=report.body)


async def _scrape(registry: CollectorRegistry, _: web.Request) -> web.Response:
    body = await asyncio.to_thread(_encode_metrics, registry)
    return web.Response(
        body=body, headers={"Content-Type": CONTENT_TYPE_LATEST}, zlib_executor_size=_MAX_INLINE_COMPRESSION
    )


def _encode_metrics(registry: CollectorRegistry) -> bytes:
    # Encoding one family at a time avoids holding the whole scrape as lines, as text and as bytes at once.
    body = BytesIO()
    for family in registry.collect():
        body.write(generate_latest(_SingleFamily(family)))
    return body.getvalue()


@dataclass(frozen=True, slots=True)
class _SingleFamily:
    """Presents one metric family as a registry, which is what `generate_latest` accepts."""

    family: Metric

    def collect(self) -> list[Metric]:
        return [self.family]
