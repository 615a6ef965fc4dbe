"""Real TCP ports on loopback that behave like those of a machine that is on or off."""

import contextlib
import ctypes
import socket
import struct
import threading

_SO_ATTACH_FILTER, _SO_DETACH_FILTER = 26, 27
_DROP_ALL = ctypes.create_string_buffer(struct.pack("HBBI", 0x06, 0, 0, 0))
"""The BPF program `ret #0`. See socket(7)."""


def drop_packets(listener, *, enabled=True):
    """Make the kernel discard every packet for a listening socket, without a reset. This needs no privileges."""
    if enabled:
        listener.setsockopt(socket.SOL_SOCKET, _SO_ATTACH_FILTER, struct.pack("HP", 1, ctypes.addressof(_DROP_ALL)))
    else:
        with contextlib.suppress(FileNotFoundError):  # There is no filter.
            listener.setsockopt(socket.SOL_SOCKET, _SO_DETACH_FILTER, 0)


def reply_with(response):
    """Return a connection handler that reads a request and sends `response`."""
    return lambda connection: connection.recv(4096) and connection.sendall(response)


@contextlib.contextmanager
def serve(handle, host="127.0.0.1", port=0):
    """Call `handle` for one connection after another. Yields the listening socket."""

    def accept():
        with contextlib.suppress(OSError):
            while True:
                with listener.accept()[0] as connection, contextlib.suppress(OSError):
                    handle(connection)

    with socket.create_server((host, port), family=socket.AF_INET6 if ":" in host else socket.AF_INET) as listener:
        thread = threading.Thread(target=accept, daemon=True)
        thread.start()
        try:
            yield listener
        finally:
            listener.shutdown(socket.SHUT_RDWR)
            thread.join()
