"""Server-sent events: bytes that were made once, handed to everybody who listens."""

from __future__ import annotations

import re
import threading
from http import HTTPStatus
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.runtime.http import Response, plain

if TYPE_CHECKING:
    from collections.abc import Callable

MAX_STREAMS: Final = 32
RETRY_AFTER: Final = 15
"""Seconds after which a reader that found no place may ask again."""
QUEUE_EVENTS: Final = 64
QUEUE_BYTES: Final = 1 << 20
"""A reader for which this many events or bytes wait when the next one comes has fallen behind."""
_SIGN_OF_LIFE: Final = b":\n\n"


def event(name: str, data: str) -> bytes:
    """One event on the wire. No line break in `data` can end it or begin another."""
    lines = "".join(f"data: {line}\n" for line in re.split(r"\r\n|\r|\n", data))
    return f"event: {name}\n{lines}\n".encode()


RELOAD: Final = event("reload", "load anew")
"""The last thing that a reader hears which has missed something."""


class Streams:
    """The open streams of one server. It has no thread; streams end with their connections, so with the server.

    Args:
        on_change: called when the first reader has come and when the last has left; ask `listening` then.
    """

    def __init__(self, on_change: Callable[[], None] = lambda: None) -> None:
        self._on_change = on_change
        self._lock = threading.Lock()
        self._readers: set[_Reader] = set()

    @property
    def listening(self) -> bool:
        """Whether any stream is open: if none is, nothing needs to be rendered."""
        return bool(self._readers)

    def open(self, first: bytes = b"") -> Response:
        """A stream of `first` and all that is published from now on, for a route to return; 503 when 32 are open."""
        with self._lock:
            if len(self._readers) >= MAX_STREAMS:
                full = f"{MAX_STREAMS} streams are open already"
                return plain(HTTPStatus.SERVICE_UNAVAILABLE, full, {"Retry-After": str(RETRY_AFTER)})
            reader = _Reader(first, self._leave)
            self._readers.add(reader)
            alone = len(self._readers) == 1
        if alone:
            self._on_change()
        return Response(HTTPStatus.OK, "text/event-stream", reader, {"X-Accel-Buffering": "no"})

    def publish(self, events: bytes) -> None:
        """Hand whole events (see `event`) to every reader. Never waits for one."""
        with self._lock:
            for reader in self._readers:
                reader.put(events)

    def _leave(self, reader: _Reader) -> None:
        with self._lock:
            last = self._readers == {reader}
            self._readers.discard(reader)
        if last:
            self._on_change()


class _Reader:
    """What waits for one connection. A Stream."""

    def __init__(self, first: bytes, leave: Callable[[_Reader], None]) -> None:
        self._leave = leave
        self._lock = threading.Lock()
        self._waiting = [first] if first else []
        self._behind = False
        self._wake: Callable[[], None] = lambda: None

    def put(self, events: bytes) -> None:
        with self._lock:
            if self._behind:
                return
            if len(self._waiting) >= QUEUE_EVENTS or sum(map(len, self._waiting)) >= QUEUE_BYTES:
                self._waiting, self._behind = [RELOAD], True
            else:
                self._waiting.append(events)
            if len(self._waiting) == 1:
                self._wake()

    def on_ready(self, wake: Callable[[], None]) -> None:
        with self._lock:
            self._wake = wake

    def take(self) -> bytes | None:
        with self._lock:
            if not self._waiting:
                return None if self._behind else _SIGN_OF_LIFE
            # One at a time: joining them would be a copy for each reader.
            taken = self._waiting.pop(0)
            if self._waiting or self._behind:
                self._wake()
            return taken

    def close(self) -> None:
        self._leave(self)
