"""A small threaded HTTP(S) server: sleeps until something comes, and leaves no thread behind when it ends."""

from __future__ import annotations

import contextlib
import selectors
import socket
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from socketserver import BaseServer
from typing import TYPE_CHECKING, cast

from homelab_autoscaler.runtime.http.listen import listen

if TYPE_CHECKING:
    import ssl
    from collections.abc import Callable

    from homelab_autoscaler.runtime.stop import StopSignal

_CONNECTION_TIMEOUT = 30.0


class ThreadedServer(HTTPServer):
    """One thread per connection, with TLS if a context is given.

    It listens from construction on; connections are answered once `serve_until` runs.

    Args:
        name: of its threads.
        address: host and port, see `listen`.
        handler: of one connection.
        tls: gives the context for the next connection, so that certificates can change while it runs.
        max_connections: one more than these is closed unanswered; None for no limit.
    """

    request_queue_size = 64

    def __init__(
        self,
        name: str,
        address: tuple[str, int],
        handler: Callable[..., BaseHTTPRequestHandler],
        tls: Callable[[], ssl.SSLContext] | None = None,
        max_connections: int | None = None,
    ) -> None:
        # Past the base classes' own socket, which serves one family alone, and their look-up of our own name.
        BaseServer.__init__(self, address, handler)
        self._listeners = listen(*address, backlog=self.request_queue_size)
        self.socket = self._listeners[0]
        self.server_address = self.socket.getsockname()
        self.server_name, self.server_port = address[0], int(self.server_address[1])
        self._name = name
        self._tls = tls
        self._max_connections = max_connections
        self._lock = threading.Lock()
        self._connections: dict[socket.socket, threading.Thread] = {}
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
                    for key, _ in selector.select():
                        if key.fileobj is not wakened:
                            self._accept(cast("socket.socket", key.fileobj))
        finally:
            remove()
            self._end()
            waker.close()
            wakened.close()

    def _accept(self, listener: socket.socket) -> None:
        try:
            connection, address = listener.accept()
        except OSError:
            return
        if self._max_connections is not None and len(self._connections) >= self._max_connections:
            connection.close()
            return
        connection.settimeout(_CONNECTION_TIMEOUT)
        thread = threading.Thread(
            target=self._serve_connection, args=(connection, address), name=f"{self._name}/connection", daemon=True
        )
        with self._lock:
            self._connections[connection] = thread
        thread.start()

    def _serve_connection(self, connection: socket.socket, address: tuple[str, int]) -> None:
        wrapped = connection
        try:
            if self._tls is not None:
                context = self._tls()
                with self._lock:
                    # Wrapping moved the descriptor: only the wrapped socket can be cut from now on.
                    wrapped = secured = context.wrap_socket(connection, server_side=True, do_handshake_on_connect=False)
                    self._connections[wrapped] = self._connections.pop(connection)
                # The handshake is here, not in accept: a silent client must not keep others out.
                secured.do_handshake()
            self.finish_request(wrapped, address)
        except (OSError, ValueError):
            pass  # the other side went away or speaks something else, or we are stopping
        finally:
            self.shutdown_request(wrapped)
            with self._lock:
                self._connections.pop(wrapped, None)

    def _end(self) -> None:
        for listener in self._listeners:
            listener.close()
        with self._lock:
            open_now = dict(self._connections)
        for connection in open_now:
            with contextlib.suppress(OSError):
                socket.socket.shutdown(connection, socket.SHUT_RDWR)
        for thread in open_now.values():
            thread.join(timeout=1.0)
