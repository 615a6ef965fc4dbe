"""A small threaded HTTP(S) server: sleeps until something comes, and leaves no thread behind when it ends."""

from __future__ import annotations

import contextlib
import selectors
import socket
import threading
from functools import partial
from http.server import BaseHTTPRequestHandler, HTTPServer
from socketserver import BaseServer
from typing import TYPE_CHECKING, cast

from homelab_autoscaler.runtime.http.listen import listen
from homelab_autoscaler.runtime.http.lobby import Lobby
from homelab_autoscaler.runtime.http.occupancy import Occupancy

if TYPE_CHECKING:
    import ssl
    from collections.abc import Callable

    from homelab_autoscaler.runtime.stop import StopSignal

MAX_CONNECTIONS = 64
_CONNECTION_TIMEOUT = 30.0


class ThreadedServer(HTTPServer):
    """One thread per connection, with TLS if a context is given.

    It listens from construction on; connections are answered once `serve_until` runs.

    Args:
        name: of its threads.
        address: host and port, see `listen`.
        handler: of one connection.
        tls: gives the context for the next connection, so that certificates can change while it runs.
        max_connections: one more than these takes the place of another, see `Occupancy`.
    """

    request_queue_size = 1024  # Where it overflows, a probe loses a second before it is even seen.

    def __init__(
        self,
        name: str,
        address: tuple[str, int],
        handler: Callable[..., BaseHTTPRequestHandler],
        tls: Callable[[], ssl.SSLContext] | None = None,
        max_connections: int = MAX_CONNECTIONS,
    ) -> None:
        # Past the base classes' own socket, which serves one family alone, and their look-up of our own name.
        BaseServer.__init__(self, address, handler)
        self._listeners = listen(*address, backlog=self.request_queue_size)
        self.socket = self._listeners[0]
        self.server_address = self.socket.getsockname()
        self.server_name, self.server_port = address[0], int(self.server_address[1])
        self._name = name
        self._tls = tls
        self._lobby = Lobby()
        self.occupancy = Occupancy(max_connections)
        for listener in self._listeners:
            # accept() after a readable event may still find nobody: it must not block then.
            listener.setblocking(False)

    @property
    def port(self) -> int:
        """The port it listens on."""
        return self.server_port

    def serve_until(self, stop: StopSignal) -> None:
        """Serve until stopped; open connections are cut then."""
        waker, wakened = socket.socketpair()

        def wake() -> None:
            # The signal is set before its callbacks run: the loop may have seen it, and closed this, already.
            with contextlib.suppress(OSError):
                waker.send(b"x")

        remove = stop.on_set(wake)
        try:
            with selectors.DefaultSelector() as selector:
                for listener in self._listeners:
                    selector.register(listener, selectors.EVENT_READ)
                selector.register(wakened, selectors.EVENT_READ)
                while not stop.is_set():
                    for key, _ in selector.select(0 if self._lobby else None):
                        if key.fileobj is not wakened:
                            self._lobby.fill(cast("socket.socket", key.fileobj))
                    if self._lobby:
                        self._admit(*self._lobby.take())
        finally:
            remove()
            self._end()
            waker.close()
            wakened.close()

    def _admit(self, connection: socket.socket, address: tuple[str, int]) -> None:
        connection.settimeout(_CONNECTION_TIMEOUT)
        thread = threading.Thread(
            target=self._serve_connection, args=(connection, address), name=f"{self._name}/connection", daemon=True
        )
        if self.occupancy.admit(thread, connection, address[0]):
            thread.start()
        else:
            connection.close()

    def _serve_connection(self, connection: socket.socket, address: tuple[str, int]) -> None:
        wrapped = connection
        try:
            if self._tls is not None:
                secure = partial(self._tls().wrap_socket, server_side=True, do_handshake_on_connect=False)
                wrapped = self.occupancy.wrap(secure)
                # The handshake is here, not in accept: a silent client must not keep others out.
                cast("ssl.SSLSocket", wrapped).do_handshake()
            self.finish_request(wrapped, address)
        except (OSError, ValueError):
            pass  # the other side went away or speaks something else, or we are stopping
        finally:
            self.occupancy.leave()
            self.shutdown_request(wrapped)

    def _end(self) -> None:
        for listener in self._listeners:
            listener.close()
        while self._lobby:
            self._lobby.take()[0].close()
        for thread in self.occupancy.cut_all():
            thread.join(timeout=1.0)
