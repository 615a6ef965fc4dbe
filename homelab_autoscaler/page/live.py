"""Keeps the board moving while somebody listens. With no stream open there is no thread and no handler."""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING, Final

import structlog

from homelab_autoscaler.page.board import Board
from homelab_autoscaler.page.streams import Streams

if TYPE_CHECKING:
    from homelab_autoscaler.page.source import Source
    from homelab_autoscaler.runtime.http import Request, Response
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

    def stream(self, _: Request) -> Response:
        """A route: the present state's number, then every change."""
        greeting = self.board.greeting()
        response = self._streams.open(greeting)
        if self.board.greeting() != greeting:  # A change came in between.
            self._streams.publish(self.board.greeting())
        return response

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
