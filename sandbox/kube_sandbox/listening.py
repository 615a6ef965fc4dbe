"""Listening on IPv6 and IPv4 at once where a machine has both.

| host | listens on |
|---|---|
| ``, `::` | every address of both families; where there is no IPv6, every one of IPv4 |
| `localhost` | 127.0.0.1 and, where there is one, ::1, on one port |
| anything else | that address alone |
"""

from __future__ import annotations

import asyncio
import errno
import socket
from typing import Final

_WILDCARDS: Final = ("", "::")
_TRIES: Final = 16


def listen(host: str, port: int, backlog: int = 128) -> list[socket.socket]:
    """Sockets that listen where the table above says; port 0 takes a free one.

    Raises:
        OSError: the address is in use, or not this machine's.
    """
    if host in _WILDCARDS:
        if socket.has_dualstack_ipv6():
            return [_listener("::", port, backlog, dualstack=True)]
        return [_listener("0.0.0.0", port, backlog)]  # noqa: S104 - the caller asked for every address
    if host != "localhost":
        return [_listener(host, port, backlog)]
    for tries_left in reversed(range(_TRIES)):
        first = _listener("127.0.0.1", port, backlog)
        try:
            return [first, _listener("::1", first.getsockname()[1], backlog)]
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                return [first]  # There is no IPv6.
            first.close()
            if port or not tries_left:
                raise
        # A free port of the one address was taken at the other: another one.
    raise AssertionError("unreachable")


def _listener(host: str, port: int, backlog: int, *, dualstack: bool = False) -> socket.socket:
    # Of a name with addresses of both families the IPv4 one is taken.
    found = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
    family, *_, address = min(found, key=lambda entry: entry[0] != socket.AF_INET)
    return socket.create_server(address, family=family, backlog=backlog, dualstack_ipv6=dualstack)


def authority(listener: socket.socket) -> str:
    """`host:port` of a URL that leads to a socket; whoever asked for every address is told 127.0.0.1."""
    host, port = listener.getsockname()[:2]
    if host in ("::", "0.0.0.0"):  # noqa: S104 - compared, not bound
        host = "127.0.0.1"
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


async def stop_accepting(listeners: list[socket.socket]) -> None:
    """Stop accepting connections on the listeners, and empty the list. Call this before closing their server.

    asyncio leaks a connection that it has accepted but not yet set up when the server closes.
    """
    while listeners:
        asyncio.get_running_loop().remove_reader(listeners.pop())
    for _ in range(3):  # Setting up a connection takes this many loop iterations.
        await asyncio.sleep(0)
