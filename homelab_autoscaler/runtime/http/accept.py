"""Accepts TCP connections on an event loop, with a limit that one client cannot use to lock out the others."""

import asyncio
import socket
from collections import Counter
from contextlib import suppress
from typing import TYPE_CHECKING, Final
from weakref import WeakValueDictionary

from homelab_autoscaler.runtime.http.listen import listen, parse_address

if TYPE_CHECKING:
    import ssl
    from collections.abc import Callable, Coroutine

    from homelab_autoscaler.runtime.stop import StopSignal

CLIENT_TIMEOUT: Final = 30.0
"""Seconds that a client may take to send its headers, or to accept more of a response."""
_HANDSHAKE_TIMEOUT: Final = 10.0
SHUTDOWN_TIMEOUT: Final = 1.0
RECEIVE_BUFFER_BYTES: Final = 32 * 1024
"""The kernel would grow each buffer to several MiB, which count towards the container's memory limit."""
_BACKLOG: Final = 256


class Acceptor:
    """Listens on an address. The port is bound on construction.

    The servers of asyncio and aiohttp have no connection limit, and cannot replace their TLS context.

    Args:
        address: `host:port` or `:port`.
        max_connections: At this limit, the client IP with the most connections loses its oldest one to make room.

    Raises:
        ValueError: The address is invalid.
        OSError: The address is in use or does not belong to this host.
    """

    def __init__(self, address: str, max_connections: int) -> None:
        self._max_connections = max_connections
        self._client_ips: dict[socket.socket, str] = {}
        self._transports: WeakValueDictionary[socket.socket, asyncio.Transport] = WeakValueDictionary()
        self._tasks: set[asyncio.Task[None]] = set()
        self._listeners = listen(*parse_address(address), backlog=_BACKLOG)
        for listener in self._listeners:
            listener.setblocking(False)
            listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, RECEIVE_BUFFER_BYTES)
        self.port: int = self._listeners[0].getsockname()[1]

    async def serve(self, stop: StopSignal, handle: Callable[[socket.socket], Coroutine[None, None, None]]) -> None:
        """Run `handle` as a task for each connection until `stop` is set. Then end the connections."""
        loop = asyncio.get_running_loop()
        stopped = asyncio.Event()

        def wake() -> None:
            with suppress(RuntimeError):  # The loop has already ended with an error.
                loop.call_soon_threadsafe(stopped.set)

        for listener in self._listeners:
            loop.add_reader(listener, self._accept, listener, handle)
        unsubscribe = stop.on_set(wake)
        try:
            await stopped.wait()
        finally:
            unsubscribe()
            for listener in self._listeners:
                loop.remove_reader(listener)
                listener.close()
            for connection in self._client_ips:
                self._disconnect(connection)
            if self._tasks:
                await asyncio.wait(self._tasks, timeout=SHUTDOWN_TIMEOUT)

    def exempt(self, connection: socket.socket) -> None:
        """Stop counting a connection, so that no other client can displace it. The caller must end it."""
        self._client_ips.pop(connection, None)

    def attach(self, connection: socket.socket, transport: asyncio.Transport) -> None:
        """Register the transport of a connection that stays counted, so that the limit can abort it."""
        self._transports[connection] = transport
        if connection not in self._client_ips:  # It was displaced while the transport was being opened.
            self._disconnect(connection)

    def _accept(self, listener: socket.socket, handle: Callable[[socket.socket], Coroutine[None, None, None]]) -> None:
        try:
            connection, (client_ip, *_) = listener.accept()
        except OSError:  # For example, the client has already disconnected.
            return
        with suppress(AttributeError, OSError):  # Only Linux has this option. It drops clients that stop reading.
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, int(CLIENT_TIMEOUT * 1000))
        self._make_room()
        self._client_ips[connection] = client_ip
        task = asyncio.create_task(handle(connection))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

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
            self._disconnect(oldest)

    def _disconnect(self, connection: socket.socket) -> None:
        """End a connection in any state."""
        with suppress(OSError):
            connection.shutdown(socket.SHUT_RDWR)
        # A transport with full buffers has stopped reading. It would miss the end of input and keep its memory.
        transport = self._transports.get(connection)
        if transport is not None and not transport.is_closing():
            transport.abort()


async def open_transport(
    connection: socket.socket, protocol: asyncio.Protocol, context: ssl.SSLContext | None
) -> asyncio.Transport:
    """Attach a protocol to an accepted connection, after the TLS handshake if `context` is given.

    Raises:
        OSError: The handshake failed. The connection is closed.
    """
    try:
        transport, _ = await asyncio.get_running_loop().connect_accepted_socket(
            lambda: protocol,
            connection,
            ssl=context,
            ssl_handshake_timeout=_HANDSHAKE_TIMEOUT if context else None,
            ssl_shutdown_timeout=SHUTDOWN_TIMEOUT if context else None,
        )
    except OSError as error:
        # The traceback is part of a reference cycle, which would keep the connection's 256 KiB buffer in memory.
        raise error.with_traceback(None) from None
    return transport
