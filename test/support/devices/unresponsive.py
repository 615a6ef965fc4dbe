"""A TCP port that behaves like a machine that is off: connections time out instead of being refused."""

import ctypes
import socket
import struct
import threading
import time

_SO_ATTACH_FILTER = 26
_DROP_EVERY_PACKET = ctypes.create_string_buffer(struct.pack("HBBI", 0x06, 0, 0, 0))
"""The BPF instruction `ret #0`. See SO_ATTACH_FILTER in socket(7)."""


class UnresponsivePort:
    """Listens on a port with a filter that drops each connection attempt."""

    def __init__(self, port, host="127.0.0.1"):
        self._listener = socket.socket()
        self._listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        program = struct.pack("HP", 1, ctypes.addressof(_DROP_EVERY_PACKET))
        self._listener.setsockopt(socket.SOL_SOCKET, _SO_ATTACH_FILTER, program)
        self._bind(host, port)
        self._listener.listen()
        self.port = self._listener.getsockname()[1]

    def _bind(self, host, port):
        """Bind with retries, because a child of the previous server may still hold the port."""
        pause, deadline = threading.Event(), time.monotonic() + 30
        while True:
            try:
                return self._listener.bind((host, port))
            except OSError:
                if time.monotonic() > deadline:
                    raise
            pause.wait(0.01)

    def close(self):
        self._listener.close()
