"""The routes of the web UI and the JSON API. `handlers` has the individual paths."""

# ruff: noqa: PLC0415 - templates and views are imported on the first request, to save memory if the UI is never opened

import asyncio
import threading
from importlib.resources import files
from typing import TYPE_CHECKING, Final

from aiohttp import web

from homelab_autoscaler.web.urls import API, DASHBOARD, STATIC

if TYPE_CHECKING:
    from homelab_autoscaler.web.handlers import Handlers
    from homelab_autoscaler.web.source import DataSource

_STATIC_CONTENT_TYPES: Final = {
    "web-ui.css": "text/css; charset=utf-8",
    "web-ui.js": "text/javascript; charset=utf-8",
    "history.css": "text/css; charset=utf-8",
    "history.js": "text/javascript; charset=utf-8",
    "sign-in.js": "text/javascript; charset=utf-8",
    "app.webmanifest": "application/manifest+json",
    "icon.svg": "image/svg+xml",
    "icon-192.png": "image/png",
    "icon-512.png": "image/png",
}
_HANDLED_PATHS: Final = (DASHBOARD, f"{DASHBOARD}/{{path:.*}}", f"{API}/{{path:.*}}")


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
        self._handlers: Handlers | None = None
        self.routes = [
            web.get("/", _redirect_to_dashboard),
            web.get(STATIC, _static_file),
            *(route(path, self._handle) for route in (web.get, web.post) for path in _HANDLED_PATHS),
        ]

    async def _handle(self, request: web.Request) -> web.StreamResponse:
        handlers = await asyncio.to_thread(self._load_handlers)
        return await handlers.handle(request)

    def _load_handlers(self) -> Handlers:
        with self._lock:
            if self._handlers is None:
                from homelab_autoscaler.web.handlers import Handlers

                self._handlers = Handlers(self._source, self._flags)
            return self._handlers


async def _redirect_to_dashboard(_: web.Request) -> web.Response:
    raise web.HTTPFound(DASHBOARD)


async def _static_file(request: web.Request) -> web.Response:
    name = request.match_info["name"]
    if name not in _STATIC_CONTENT_TYPES:
        raise web.HTTPNotFound
    body = (files(__package__) / "static" / name).read_bytes()
    return web.Response(body=body, headers={"Content-Type": _STATIC_CONTENT_TYPES[name]})
