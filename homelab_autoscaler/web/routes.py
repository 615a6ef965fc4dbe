"""The routes of the web UI and the JSON API."""

# ruff: noqa: PLC0415 - templates and views are imported on the first request, to save memory if the UI is never opened

from __future__ import annotations

import asyncio
import threading
from importlib.resources import files
from typing import TYPE_CHECKING, Final, NamedTuple

from aiohttp import web

from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.web.urls import DASHBOARD, STATIC

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.web.api import JsonApi
    from homelab_autoscaler.web.pages import LiveOverview, MachinePages
    from homelab_autoscaler.web.source import DataSource

_STATIC_CONTENT_TYPES: Final = {"web-ui.css": "text/css", "web-ui.js": "text/javascript", "icon.svg": "image/svg+xml"}
_OPTIONAL_SLASH: Final = "{slash:/?}"
"""The aiohttp route pattern for an optional trailing slash."""


class _Views(NamedTuple):
    overview: LiveOverview
    machines: MachinePages
    api: JsonApi


class WebUI:
    """The web UI and the JSON API. Pass `routes` to a `WebServer`.

    Args:
        source: Provides the data to show.
        flags: Added to the commands that the UI offers for copying, so that they reach the cluster that is shown.
    """

    def __init__(self, source: DataSource, flags: tuple[str, ...] = ()) -> None:
        self._flags = flags
        self._source = source
        self._lock = threading.Lock()
        self._views: _Views | None = None
        self.routes = [
            web.get("/", _redirect_to_dashboard),
            web.get(f"{DASHBOARD}/stream{_OPTIONAL_SLASH}", self._stream, allow_head=False),
            web.get(STATIC, _static_file),
            self._route(DASHBOARD, lambda views, _: views.overview.page()),
            self._route(
                f"{DASHBOARD}/machines/{{namespace}}/{{name:.+?}}",
                lambda views, path: views.machines.page(path["namespace"], path["name"]),
            ),
            self._route("/api/v1/summary", lambda views, _: views.api.summary()),
            self._route("/api/v1/pool", lambda views, _: views.api.pool()),
            self._route("/api/v1/schema", lambda views, _: views.api.schema()),
            self._route(
                "/api/v1/machines/{namespace}/{name}",
                lambda views, path: views.api.machine(path["namespace"], path["name"]),
            ),
            self._route("/api/v1/{unknown:.*}", lambda views, _: views.api.unknown_path()),
        ]

    def _route(self, path: str, render: Callable[[_Views, dict[str, str]], web.Response]) -> web.RouteDef:
        """Return a route that renders its response in a worker thread."""

        async def handle(request: web.Request) -> web.Response:
            return await asyncio.to_thread(lambda: render(self._load_views(), request.match_info))

        return web.get(path + _OPTIONAL_SLASH, handle)

    async def _stream(self, request: web.Request) -> web.StreamResponse:
        views = await asyncio.to_thread(self._load_views)
        return await views.overview.stream(request)

    def _load_views(self) -> _Views:
        with self._lock:
            if self._views is None:
                from homelab_autoscaler.views.detail import MachineDetailReader
                from homelab_autoscaler.web.api import JsonApi
                from homelab_autoscaler.web.pages import LiveOverview, MachinePages

                source = self._source
                schedule_cache = ScheduleStateCache()
                details = MachineDetailReader(source.client, source.clock, source.settings, schedule_cache, self._flags)
                self._views = _Views(
                    LiveOverview(source, schedule_cache),
                    MachinePages(source, details),
                    JsonApi(source, details, schedule_cache),
                )
            return self._views


async def _redirect_to_dashboard(_: web.Request) -> web.Response:
    raise web.HTTPFound(DASHBOARD)


async def _static_file(request: web.Request) -> web.Response:
    name = request.match_info["name"]
    if name not in _STATIC_CONTENT_TYPES:
        raise web.HTTPNotFound
    body = (files(__package__) / "static" / name).read_bytes()
    return web.Response(body=body, content_type=_STATIC_CONTENT_TYPES[name], charset="utf-8")
