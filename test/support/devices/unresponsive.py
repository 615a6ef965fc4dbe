"""A TCP port that behaves like a machine that is off: connections time out instead of being refused."""

import socket
import threading
import time


class UnresponsivePort:
    """Listens on a port and fills its accept queue, so that the kernel drops further connection attempts."""

    def __init__(self, port, host="127.0.0.1"):
        self._listener = self._bind(host, port)
        self.port = self._listener.getsockname()[1]
        self._queue = [socket.socket() for _ in range(3)]
        for waiting in self._queue:
            waiting.setblocking(False)
            waiting.connect_ex((host, self.port))

    @staticmethod
    def _bind(host, port):
        """Bind with retries, because a child of the previous server may still hold the port."""
        pause, deadline = threading.Event(), time.monotonic() + 30
        while True:
            try:
                return socket.create_server((host, port), backlog=0)
            except OSError:
                if time.monotonic() > deadline:
                    raise
            pause.wait(0.01)

    def close(self):
        for waiting in [*self._queue, self._listener]:
            waiting.close()
