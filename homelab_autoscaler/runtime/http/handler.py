"""One connection to a server that only reads: from the wire to a route, and back."""

from __future__ import annotations

import contextlib
import selectors
import socket
from http import HTTPStatus
from typing import TYPE_CHECKING, Final
from urllib.parse import parse_qs, unquote, urlsplit

import structlog

from homelab_autoscaler.runtime.http.encoding import encode
from homelab_autoscaler.runtime.http.intake import BoundedHandler
from homelab_autoscaler.runtime.http.messages import Request, Response, plain

if TYPE_CHECKING:
    from collections.abc import Mapping
    from socketserver import BaseServer

    from homelab_autoscaler.runtime.http.messages import Route, Stream

_log = structlog.get_logger("homelab_autoscaler.runtime.http")
_SILENCE: Final = 25.0
"""Seconds; proxies tend to cut a connection that has been silent for 30 or 60."""


class RouteHandler(BoundedHandler):
    """Answers GET and HEAD from `route` and refuses every other method; `always` are the headers of every answer."""

    def __init__(
        self, route: Route, always: Mapping[str, str], request: socket.socket, peer: tuple[str, int], server: BaseServer
    ) -> None:
        self._route = route
        self._always = {"X-Content-Type-Options": "nosniff", **always}
        super().__init__(request, peer, server)

    def do_GET(self) -> None:  # noqa: N802 - as http.server calls it
        """Ask the route; a route that raises is a 500."""
        try:
            parts = urlsplit(self.path)
        except ValueError:
            self.send_error(HTTPStatus.BAD_REQUEST)
            return
        headers = {name.lower(): ",".join(self.headers.get_all(name, ())) for name in self.headers}
        if headers.get("content-length", "0") != "0" or "transfer-encoding" in headers:
            # No body is read, and it must not be taken for the next request.
            self.close_connection = True
        request = Request(unquote(parts.path), parse_qs(parts.query, keep_blank_values=True), headers)
        with self.server.occupancy.answering():
            response = self._answer(request)
        self._send(response)

    def _answer(self, request: Request) -> Response:
        try:
            response = self._route(request) or plain(HTTPStatus.NOT_FOUND, "not found")
        except Exception:  # noqa: BLE001 - a bug in one route must not leave its reader without an answer
            _log.exception("a request could not be answered", path=request.path)
            response = plain(HTTPStatus.INTERNAL_SERVER_ERROR, "this could not be answered: the log says why")
        if response.status == HTTPStatus.OK and isinstance(response.body, bytes):
            status, body, more = encode(request, response.body)
            response = Response(status, response.content_type, body, {**response.headers, **more})
        return response

    def do_HEAD(self) -> None:  # noqa: N802 - as http.server calls it
        """As GET, without the body."""
        self.do_GET()

    def send_error(self, code: int, message: str | None = None, explain: str | None = None) -> None:
        """What the base class refuses gets our headers too, and repeats nothing of the request."""
        del message, explain
        self.close_connection = True
        if code == HTTPStatus.NOT_IMPLEMENTED:
            self._send(plain(HTTPStatus.METHOD_NOT_ALLOWED, "nothing can be changed here", {"Allow": "GET, HEAD"}))
        else:
            self._send(plain(code, HTTPStatus(code).phrase))

    def _send(self, response: Response) -> None:
        body = response.body
        if isinstance(body, bytes):
            unchanged = response.status == HTTPStatus.NOT_MODIFIED
            self._begin(response, {} if unchanged else {"Content-Length": str(len(body))})
            if body and self.command != "HEAD":
                self.wfile.write(body)
            return
        with contextlib.closing(body), self.server.occupancy.answering():
            self.close_connection = True
            self._begin(response, {})
            if self.command != "HEAD":
                self._pour(body)

    def _begin(self, response: Response, more: Mapping[str, str]) -> None:
        self.send_response_only(response.status)
        self.send_header("Date", self.date_time_string())
        for name, value in {"Content-Type": response.content_type, **response.headers, **more, **self._always}.items():
            self.send_header(name, value)
        if self.close_connection:
            self.send_header("Connection", "close")
        self.end_headers()

    def _pour(self, stream: Stream) -> None:
        waker, wakened = socket.socketpair()
        waker.setblocking(False)

        def wake() -> None:
            with contextlib.suppress(OSError):  # full of earlier wakes, or closed
                waker.send(b"x")

        with waker, wakened, selectors.DefaultSelector() as selector:
            selector.register(wakened, selectors.EVENT_READ)
            selector.register(self.connection, selectors.EVENT_READ)
            stream.on_ready(wake)
            try:
                while (chunk := stream.take()) is not None:
                    self.wfile.write(chunk)
                    for key, _ in selector.select(_SILENCE):
                        if key.fileobj is not wakened:
                            return  # a reader has nothing more to say: it left, or the server cut the connection
                        wakened.recv(4096)
            finally:
                stream.on_ready(lambda: None)  # the descriptor's number may soon be another connection's
