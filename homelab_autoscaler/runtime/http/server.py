"""A manager runnable that serves an aiohttp application on its own event loop."""

from __future__ import annotations

import asyncio
import logging
import re
import socket
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from http import HTTPStatus
from typing import TYPE_CHECKING, Final

import structlog
from aiohttp import web

from homelab_autoscaler.runtime.http.listen import listen, parse_address

if TYPE_CHECKING:
    import ssl
    from collections.abc import Callable

    from aiohttp.typedefs import Handler

    from homelab_autoscaler.runtime.stop import StopSignal

MAX_CONNECTIONS: Final = 64
MAX_HEADERS: Final = 64
CLIENT_TIMEOUT: Final = 30.0
"""Seconds that a client may take to finish the TLS handshake, send its headers, or accept more of a response."""
_SHUTDOWN_TIMEOUT: Final = 1.0
_BACKLOG: Final = 1024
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
        app.middlewares.insert(0, _log_failures)
        app.on_response_prepare.append(_set_common_headers)
        self._app = app
        self._tls = tls
        self._executor = ThreadPoolExecutor(workers, f"{name}/worker")
        self._max_connections = max_connections
        self._client_ips: dict[socket.socket, str] = {}
        self._handshakes: set[asyncio.Task[None]] = set()
        self._listeners = listen(*parse_address(address), backlog=_BACKLOG)
        self.port: int = self._listeners[0].getsockname()[1]

    def run(self, stop: StopSignal) -> None:
        """Serve until `stop` is set, then close all connections and wait for the worker threads."""
        try:
            asyncio.run(self._serve(stop))
        finally:
            for listener in self._listeners:
                listener.close()

    async def _serve(self, stop: StopSignal) -> None:
        loop = asyncio.get_running_loop()
        stopped = asyncio.Event()
        loop.set_default_executor(self._executor)
        runner = web.AppRunner(
            self._app,
            access_log=None,
            logger=_protocol_log,
            handler_cancellation=True,
            auto_decompress=False,
            max_headers=MAX_HEADERS,
            keepalive_timeout=CLIENT_TIMEOUT,  # Also limits the time until the headers are complete.
            shutdown_timeout=_SHUTDOWN_TIMEOUT,
        )
        await runner.setup()
        assert runner.server is not None

        def wake() -> None:
            with suppress(RuntimeError):  # The loop has already ended with an error.
                loop.call_soon_threadsafe(stopped.set)

        # Accept connections here, because aiohttp's `TCPSite` has no connection limit and keeps one TLS context.
        for listener in self._listeners:
            listener.setblocking(False)
            loop.add_reader(listener, self._accept, listener, runner.server)
        unsubscribe = stop.on_set(wake)
        try:
            await stopped.wait()
        finally:
            unsubscribe()
            for listener in self._listeners:
                loop.remove_reader(listener)
            await self._close_connections(runner.server)
            await runner.cleanup()

    def _accept(self, listener: socket.socket, server: web.Server) -> None:
        try:
            connection, (client_ip, *_) = listener.accept()
        except OSError:  # For example, the client has already disconnected.
            return
        self._make_room()
        self._client_ips[connection] = client_ip
        handshake = asyncio.create_task(self._connect(connection, server))
        self._handshakes.add(handshake)
        handshake.add_done_callback(self._handshakes.discard)

    def _make_room(self) -> None:
        """At the connection limit, close the oldest connection of the client IP that has the most connections.

        Rejecting the new connection instead would let one client block the kubelet's probes.
        """
        # Forget closed connections, whose file descriptor is -1.
        self._client_ips = {
            connection: client_ip for connection, client_ip in self._client_ips.items() if connection.fileno() != -1
        }
        if len(self._client_ips) >= self._max_connections:
            counts = Counter(self._client_ips.values())
            # The dict is ordered oldest first, and `max` returns the first of several equal entries.
            oldest = max(self._client_ips, key=lambda connection: counts[self._client_ips[connection]])
            del self._client_ips[oldest]
            _disconnect(oldest)

    async def _connect(self, connection: socket.socket, server: web.Server) -> None:
        try:
            context = self._tls() if self._tls else None
        except Exception as error:  # noqa: BLE001 - the readiness check reports a missing certificate
            _log.debug("no certificate for a new connection", error=str(error))
            connection.close()
            return
        with suppress(AttributeError, OSError):  # Only Linux has this option. It drops clients that stop reading.
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, int(CLIENT_TIMEOUT * 1000))
        with suppress(OSError):  # The handshake failed, and asyncio has closed the socket.
            await asyncio.get_running_loop().connect_accepted_socket(
                server, connection, ssl=context, ssl_handshake_timeout=CLIENT_TIMEOUT if context else None
            )

    async def _close_connections(self, server: web.Server) -> None:
        for connection in self._client_ips:
            _disconnect(connection)
        if self._handshakes:
            await asyncio.wait(self._handshakes, timeout=_SHUTDOWN_TIMEOUT)
        for handler in server.connections:
            if handler.transport is not None:
                handler.transport.abort()


def _disconnect(connection: socket.socket) -> None:
    """End a connection in any state. The transport that owns the socket sees the end of input and closes it."""
    with suppress(OSError):
        connection.shutdown(socket.SHUT_RDWR)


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
