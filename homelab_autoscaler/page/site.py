"""Which path is answered by what. Templates and facts are imported with the first request that needs them."""

# ruff: noqa: PLC0415, PLW0108 - a manager at which nobody looks does not pay for its page

from __future__ import annotations

import threading
from http import HTTPStatus
from importlib.resources import files
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_autoscaler.page.access import DASHBOARD
from homelab_autoscaler.page.early import early_response
from homelab_autoscaler.runtime.http import Request, Response, Route, exact_route, plain, prefix_route
from homelab_autoscaler.schedule.reading import Readings

if TYPE_CHECKING:
    from homelab_autoscaler.page.api import Api
    from homelab_autoscaler.page.live import Live
    from homelab_autoscaler.page.machine_page import MachinePages
    from homelab_autoscaler.page.source import Source

_STATIC: Final = {"page.css": "text/css", "page.js": "text/javascript", "icon.svg": "image/svg+xml"}


class _Parts(NamedTuple):
    live: Live
    machines: MachinePages
    api: Api


class Site:
    """The page and its JSON, as `routes` for a PageServer.

    Args:
        source: of the facts.
        flags: by which a command that is copied from the page finds the cluster that the page shows.
    """

    def __init__(self, source: Source, flags: tuple[str, ...] = ()) -> None:
        self._flags = flags
        self._source = source
        self._lock = threading.Lock()
        self._made: _Parts | None = None
        self.routes: list[Route] = [
            exact_route("/", lambda _: plain(HTTPStatus.FOUND, DASHBOARD, {"Location": DASHBOARD})),
            exact_route(DASHBOARD, self._pool),
            exact_route(f"{DASHBOARD}/stream", lambda request: self._parts().live.stream(request)),
            prefix_route(f"{DASHBOARD}/machines/", lambda request, path: self._parts().machines.answer(request, path)),
            prefix_route(f"{DASHBOARD}/static/", _static),
            prefix_route("/api/v1/", lambda request, path: self._parts().api.answer(request, path)),
        ]

    def _pool(self, request: Request) -> Response:
        from homelab_autoscaler.page.rendering import render

        opening = render("opening", "opening", "Machines", self._source.clock.now()).encode()
        return early_response(request, opening, lambda: self._parts().live.board.page())

    def _parts(self) -> _Parts:
        with self._lock:
            if self._made is None:
                from homelab_autoscaler.facts.detail import Details
                from homelab_autoscaler.page.api import Api
                from homelab_autoscaler.page.live import Live
                from homelab_autoscaler.page.machine_page import MachinePages

                source, readings = self._source, Readings()
                details = Details(source.client, source.clock, source.settings, readings, self._flags)
                self._made = _Parts(
                    Live(source, readings), MachinePages(source, details), Api(source, details, readings)
                )
            return self._made


def _static(_: Request, name: str) -> Response | None:
    if name not in _STATIC:
        return None
    body = (files("homelab_autoscaler.page") / "static" / name).read_bytes()
    return Response(HTTPStatus.OK, f"{_STATIC[name]}; charset=utf-8", body)
