"""A manager runnable that serves an aiohttp application on its own event loop.

Each connection serves one request. Otherwise aiohttp would queue up to 32 pipelined requests for every client, and a
proxy that disagrees about where a body ends could pass on its rest as a second request.
"""

import asyncio
import logging
import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from http import HTTPStatus
from typing import TYPE_CHECKING, Final, override

import structlog
from aiohttp import web

from homelab_autoscaler.runtime.http.accept import (
    CLIENT_TIMEOUT,
    RECEIVE_BUFFER_BYTES,
    SHUTDOWN_TIMEOUT,
    Acceptor,
    open_transport,
)

if TYPE_CHECKING:
    import socket
    import ssl
    from collections.abc import Callable

    from aiohttp.typedefs import Handler

    from homelab_autoscaler.runtime.stop import StopSignal

MAX_CONNECTIONS: Final = 64
MAX_HEADERS: Final = 64
MAX_HEAD_BYTES: Final = 32 * 1024
"""The limit for the request line and all headers together."""
_MIN_COMPRESSED_SIZE: Final = 1024
_GZIP: Final = re.compile(r"gzip(;q=(1|0\.0*[1-9])[.\d]*)?")
"""Matches an Accept-Encoding entry that allows gzip: one without a quality value, or with one above 0."""

_log = structlog.get_logger("homelab_autoscaler.runtime.http")
# This logger is disabled because aiohttp logs the offending header of a malformed request, which may contain a token.
_protocol_log = logging.getLogger("homelab_autoscaler.runtime.http.protocol")
_protocol_log.disabled = True


class HttpServer:
    """Serves an aiohttp application until it is stopped. The port is bound on construction.

    Handlers run blocking work with `asyncio.to_thread`. A handler is cancelled when its client disconnects.

    Args:
        name: Prefix for the names of the worker threads.
        address: `host:port` or `:port`.
        app: The application to serve.
        tls: Returns the TLS context for a new connection, so that certificates can change without a restart.
        workers: Number of threads for blocking work.
        max_connections: At this limit, the client IP with the most connections loses its oldest one to make room.
    """

    def __init__(
        self,
        name: str,
        address: str,
        app: web.Application,
        *,
        tls: Callable[[], ssl.SSLContext] | None = None,
        workers: int = 4,
        max_connections: int = MAX_CONNECTIONS,
    ) -> None:
        app.middlewares[:0] = [_ignore_later_requests, _log_failures]
        app.on_response_prepare.append(_set_common_headers)
        self._app = app
        self._tls = tls
        self._executor = ThreadPoolExecutor(workers, f"{name}/worker")
        self._acceptor = Acceptor(address, max_connections)
        self.port = self._acceptor.port

    def run(self, stop: StopSignal) -> None:
        """Serve until `stop` is set, then close all connections and wait for the worker threads."""
        with asyncio.Runner(loop_factory=asyncio.SelectorEventLoop) as runner:  # Windows' default lacks `add_reader`.
            runner.run(self._serve(stop))

    async def _serve(self, stop: StopSignal) -> None:
        asyncio.get_running_loop().set_default_executor(self._executor)
        runner = web.AppRunner(self._app, handler_cancellation=True, shutdown_timeout=SHUTDOWN_TIMEOUT)
        await runner.setup()
        assert runner.server is not None
        try:
            await self._acceptor.serve(stop, partial(self._connect, runner.server))
        finally:
            for handler in runner.server.connections:
                if handler.transport is not None:
                    handler.transport.abort()
            await runner.cleanup()

    async def _connect(self, server: web.Server, connection: socket.socket) -> None:
        try:
            context = self._tls() if self._tls else None
        except Exception as error:  # noqa: BLE001 - the readiness check reports a missing certificate
            _log.debug("no certificate for a new connection", error=str(error))
            connection.close()
            return
        with suppress(OSError):
            self._acceptor.attach(connection, await open_transport(connection, _Connection(server), context))


class _Connection(web.RequestHandler):
    """Adds `MAX_HEAD_BYTES` to aiohttp, which limits only the number of headers and the size of each."""

    def __init__(self, server: web.Server) -> None:
        super().__init__(
            server,
            loop=asyncio.get_running_loop(),
            access_log=None,  # type: ignore[arg-type]  # Documented to disable the log.
            logger=_protocol_log,
            auto_decompress=False,
            max_headers=MAX_HEADERS,
            read_bufsize=RECEIVE_BUFFER_BYTES,
            keepalive_timeout=CLIENT_TIMEOUT,  # Limits the time until the headers are complete.
        )
        self._incomplete_head: bytes | None = b""

    @override
    def data_received(self, data: bytes) -> None:
        if self._incomplete_head is not None:
            head = (self._incomplete_head + data).lstrip(b"\r\n")[:MAX_HEAD_BYTES]
            self._incomplete_head = None if b"\r\n\r\n" in head else head
        if len(self._incomplete_head or b"") < MAX_HEAD_BYTES:
            super().data_received(data)
        elif self.transport is not None:
            self.transport.abort()


@web.middleware
async def _ignore_later_requests(request: web.Request, handler: Handler) -> web.StreamResponse:
    request.content.on_eof(request.protocol.close)
    return await handler(request)


@web.middleware
async def _log_failures(request: web.Request, handler: Handler) -> web.StreamResponse:
    try:
        return await handler(request)
    except web.HTTPException:
        raise
    except Exception as error:
        client_is_connected = request.transport is not None and not request.transport.is_closing()
        if client_is_connected:
            _log.exception("request handler failed", path=request.path)
        raise web.HTTPInternalServerError(text="the request failed: see the log for the reason\n") from error


async def _set_common_headers(_: web.Request, response: web.StreamResponse) -> None:
    response.force_close()
    response.headers["Connection"] = "close"
    response.headers["X-Content-Type-Options"] = "nosniff"
    response.headers.popall("Server", None)


@web.middleware
async def compress(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Compress large successful responses with gzip if the client accepts it."""
    response = await handler(request)
    if isinstance(response, web.Response) and response.status == HTTPStatus.OK:
        response.headers["Vary"] = "Accept-Encoding"
        # aiohttp's own negotiation prefers deflate and ignores `q=0`.
        accepted = request.headers.get("Accept-Encoding", "").lower().replace(" ", "").split(",")
        if (response.content_length or 0) >= _MIN_COMPRESSED_SIZE and any(map(_GZIP.fullmatch, accepted)):
            response.enable_compression(web.ContentCoding.gzip)
    return response
