"""Who keeps a connection to a server that is full.

To turn the newcomer away would hand the port to whoever fills it first, and a liveness probe is always a newcomer. So
room is made, at the cost of the address that has the most. Non-guarantee: a flood from as many addresses as there are
places cannot be told from fair use.
"""

from __future__ import annotations

import contextlib
import socket
import threading
import time
from collections import Counter
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

SHARED_BYTES: Final = 14 * 1024 * 1024
"""What the large requests of one server may hold together."""


@dataclass(slots=True)
class _Place:
    connection: socket.socket
    peer: str
    since: float = field(default_factory=time.monotonic)
    held: int = 0
    busy: bool = False
    lost: bool = False

    def cut(self) -> None:
        self.lost = True
        with contextlib.suppress(OSError):
            socket.socket.shutdown(self.connection, socket.SHUT_RDWR)  # Not that of TLS: another thread reads.


class Occupancy:
    """The connections of a server, each known by its thread; all but `admit` and `cut_all` are called in that thread.

    Args:
        places: how many are served. As many again may have been cut, their threads not having noticed yet.
    """

    def __init__(self, places: int) -> None:
        self._limit = places
        self._lock = threading.Lock()
        self._places: dict[threading.Thread, _Place] = {}

    def admit(self, thread: threading.Thread, connection: socket.socket, peer: str) -> bool:
        """Give it a place, if need be that of the connection that has asked nothing for longest; False for none."""
        with self._lock:
            if len(self._places) >= 2 * self._limit:
                return False
            served = [place for place in self._places.values() if not place.lost]
            if len(served) >= self._limit:
                share = Counter(place.peer for place in served)
                loser = min(served, key=lambda place: (-share[place.peer], place.busy, place.since))
                if loser.busy and loser.peer == peer:
                    return False
                loser.cut()
            self._places[thread] = _Place(connection, peer)
            return True

    def wrap(self, secure: Callable[[socket.socket], socket.socket]) -> socket.socket:
        """Put TLS around the connection. That moves its descriptor: only the new socket can be cut from then on."""
        with self._lock:
            place = self._own()
            place.connection = secure(place.connection)
            return place.connection

    def hold(self, count: int) -> None:
        """The connection now holds so many of `SHARED_BYTES`; beyond them the largest holders are cut.

        Raises:
            ConnectionAbortedError: it was cut itself.
        """
        with self._lock:
            own = self._own()
            own.held = count
            while count and not own.lost:
                holders = [place for place in self._places.values() if place.held and (place.busy or not place.lost)]
                share: Counter[str] = Counter()
                for place in holders:
                    share[place.peer] += place.held
                if share.total() <= SHARED_BYTES:
                    break
                # To cut one that is being answered would free nothing.
                max(holders, key=lambda place: (not place.busy, share[place.peer], place.held)).cut()
            if own.lost:
                raise ConnectionAbortedError

    @contextlib.contextmanager
    def answering(self) -> Iterator[None]:
        """While the work is ours, and not the peer's, the connection is the last of its address to be cut.

        Raises:
            ConnectionAbortedError: it was cut already.
        """
        with self._lock:
            place = self._own()
            if place.lost:
                raise ConnectionAbortedError
            place.busy = True
        try:
            yield
        finally:
            place.since, place.busy = time.monotonic(), False

    def leave(self) -> None:
        """Free the place; before the socket is closed, whose number may then be another's."""
        with self._lock:
            del self._places[threading.current_thread()]

    def cut_all(self) -> list[threading.Thread]:
        """Cut every connection; their threads are about to end."""
        with self._lock:
            for place in self._places.values():
                place.cut()
            return list(self._places)

    def _own(self) -> _Place:
        return self._places[threading.current_thread()]
