"""Keeps the board moving while somebody listens. With no stream open there is no thread and no handler."""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING, Final

import structlog

from homelab_autoscaler.page.board import Board
from homelab_autoscaler.page.rendering import html_page
from homelab_autoscaler.page.streams import Streams

if TYPE_CHECKING:
    from aiohttp import web

    from homelab_autoscaler.page.source import Source
    from homelab_autoscaler.schedule.reading import Readings

_log = structlog.get_logger("homelab_autoscaler.page")
_TICK: Final = 15.0
"""Seconds between looks while no object changes: time passes, and the lead may change hands."""


class Live:
    """A board and its streams."""

    def __init__(self, source: Source, readings: Readings) -> None:
        self._source = source
        self._streams = Streams(self._readers_changed)
        self.board = Board(source, readings, self._streams.publish)
        self._changed = threading.Event()
        self._lock = threading.Lock()
        self._running = False

    def page(self) -> web.Response:
        """Return the overview page."""
        return html_page("Machines", self._source.clock.now(), self.board.page())

    async def stream(self, request: web.Request) -> web.StreamResponse:
        """Stream the current revision number, and then every change."""
        return await self._streams.serve(request, self.board.greeting)

    def _readers_changed(self) -> None:
        with self._lock:
            if self._streams.listening and not self._running:
                self._running = True
                threading.Thread(target=self._run, name="page/live", daemon=True).start()
        self._changed.set()

    def _wanted(self) -> bool:
        with self._lock:
            self._running = self._streams.listening
            return self._running

    def _run(self) -> None:
        with self._source.watching(self._changed.set):
            while self._wanted():
                self._changed.clear()
                if early := self._advance():
                    self._source.clock.sleep(early)
                elif self._streams.listening:
                    self._changed.wait(_TICK)

    def _advance(self) -> float:
        try:
            return self.board.advance()
        except Exception:  # noqa: BLE001 - the object that cannot be shown may be gone by the next look
            _log.exception("the page could not be rendered")
            return _TICK
