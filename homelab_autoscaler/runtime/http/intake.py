"""How much of a request is read, and for how long, before anybody knows who sent it."""

from __future__ import annotations

import io
import time
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    import socket

    from _typeshed import WriteableBuffer

LARGEST_HEAD: Final = 32 * 1024
"""Bytes. The standard library takes 6 MB from each connection: thirty of them would fill a manager's memory."""


class HeadTooLargeError(Exception):
    """Request line and headers are longer than `LARGEST_HEAD`."""


class Intake(io.RawIOBase):
    """The reading side of a connection whose requests have no body.

    Args:
        connection: stays its owner's to close.
        patience: seconds from a request's first byte, after which no more of it is read. The socket's own timeout
            begins anew with each byte.
    """

    def __init__(self, connection: socket.socket, patience: float) -> None:
        self._connection = connection
        self._patience = patience
        self.next_request()

    def next_request(self) -> None:
        """Count bytes and time anew."""
        self._left = LARGEST_HEAD
        self._deadline: float | None = None

    def readable(self) -> bool:
        """Always."""
        return True

    def readinto(self, buffer: WriteableBuffer) -> int:
        """What has come.

        Raises:
            HeadTooLargeError, TimeoutError: the request has had its bytes, or its time.
        """
        if self._left <= 0:
            raise HeadTooLargeError
        if self._deadline is not None and time.monotonic() > self._deadline:
            raise TimeoutError
        count = self._connection.recv_into(memoryview(buffer)[: self._left])
        self._left -= count
        self._deadline = self._deadline or time.monotonic() + self._patience
        return count
