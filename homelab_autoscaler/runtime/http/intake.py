"""How much of a request is read, and for how long, before anybody knows who sent it."""

from __future__ import annotations

import io
import time
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    import socket

    from _typeshed import WriteableBuffer

    from homelab_autoscaler.runtime.http.server import ThreadedServer

LARGEST_HEAD: Final = 32 * 1024
"""Bytes. The standard library takes 6 MB from each connection: thirty of them would fill a manager's memory."""


class HeadTooLargeError(Exception):
    """Request line and headers are longer than `LARGEST_HEAD`."""


class Intake(io.RawIOBase):
    """The reading side of a connection.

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

    def allow(self, count: int) -> None:
        """The request has a body of so many bytes, and they are wanted."""
        self._left += count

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


class BoundedHandler(BaseHTTPRequestHandler):
    """A connection of a `ThreadedServer` that is read through an `Intake`."""

    server: ThreadedServer
    protocol_version = "HTTP/1.1"
    timeout = 10
    disable_nagle_algorithm = True

    def setup(self) -> None:
        """Read through an Intake."""
        super().setup()
        self.rfile.close()
        self._intake = Intake(self.connection, self.timeout)
        self.rfile = io.BufferedReader(self._intake)

    def handle_one_request(self) -> None:
        """One that is too large is a 431; one that is too slow loses its connection."""
        self._intake.next_request()
        try:
            super().handle_one_request()
        except HeadTooLargeError:
            self.requestline = ""
            self.command, self.request_version = "", self.protocol_version  # Its first line may not have ended.
            self.send_error(HTTPStatus.REQUEST_HEADER_FIELDS_TOO_LARGE)

    def log_message(self, format: str, *args: object) -> None:  # noqa: A002 - the base class's name
        """Requests come every few seconds: they are not worth a line."""
