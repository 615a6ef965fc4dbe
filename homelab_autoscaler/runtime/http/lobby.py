"""Connections that are accepted and have no thread yet.

In the kernel's queue a probe would wait until each of a flood before it has been given a thread. To accept is much
cheaper than that: so the queue is emptied first, and addresses then take turns. Behind address translation a
flood and a probe look like one address: those of it that have asked something get a line of their own.
"""

from __future__ import annotations

import socket
from collections import deque
from typing import Final

ROOM: Final = 128


class Lobby:
    """Holds `ROOM` connections; beyond that the address with the most loses its oldest. For one thread."""

    def __init__(self) -> None:
        self._waiting: dict[tuple[str, bool], deque[tuple[socket.socket, tuple[str, int]]]] = {}

    def __len__(self) -> int:
        """How many wait."""
        return sum(map(len, self._waiting.values()))

    def fill(self, listener: socket.socket) -> None:
        """Accept what has come to a listener that does not block."""
        for _ in range(ROOM):
            try:
                connection, address = listener.accept()
            except OSError:
                return
            self._waiting.setdefault((address[0], False), deque()).append((connection, address))
            while len(self) > ROOM:
                self._thin_out()

    def _thin_out(self) -> None:
        peer, asked = line = max(self._waiting, key=lambda line: len(self._waiting[line]))
        connection, address = self._oldest_of(line)
        if not asked and _has_asked(connection):
            self._waiting.setdefault((peer, True), deque()).append((connection, address))
        else:
            connection.close()

    def take(self) -> tuple[socket.socket, tuple[str, int]]:
        """The connection whose turn it is, and where it comes from; one has to wait."""
        return self._oldest_of(next(iter(self._waiting)))

    def _oldest_of(self, line: tuple[str, bool]) -> tuple[socket.socket, tuple[str, int]]:
        queue = self._waiting.pop(line)
        if len(queue) > 1:
            self._waiting[line] = queue  # Behind all others.
        return queue.popleft()


def _has_asked(connection: socket.socket) -> bool:
    """Whether the whole head of a request has come, or the beginning of a TLS handshake."""
    try:
        connection.setblocking(False)
        start = connection.recv(2048, socket.MSG_PEEK)
    except OSError:
        return False
    return b"\r\n\r\n" in start or start.startswith(b"\x16\x03")
