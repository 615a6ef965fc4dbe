"""Socket helpers: dual-stack listening, and reserving ports for programs that are started later."""

import asyncio
import errno
import functools
import os
import socket
import threading
from pathlib import Path
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterator

_WILDCARDS: Final = ("", "::")
_BIND_ATTEMPTS: Final = 16


def listen(host: str, port: int, backlog: int = 128) -> list[socket.socket]:
    """Open listening sockets, on both IPv4 and IPv6 where possible.

    Args:
        host: An empty string or `::` means all addresses. `localhost` means 127.0.0.1 and, if available, ::1 on the
            same port. Any other value means that address only.
        port: The port, or 0 to pick a free one.
        backlog: The length of the accept queue.

    Raises:
        OSError: The address is in use or does not belong to this host.
    """
    if host in _WILDCARDS:
        if socket.has_dualstack_ipv6():
            return [_create_listener("::", port, backlog, dualstack=True)]
        return [_create_listener("0.0.0.0", port, backlog)]  # noqa: S104 - the caller requested all addresses
    if host != "localhost":
        return [_create_listener(host, port, backlog)]
    for tries_left in reversed(range(_BIND_ATTEMPTS)):
        ipv4_listener = _create_listener("127.0.0.1", port, backlog)
        try:
            return [ipv4_listener, _create_listener("::1", ipv4_listener.getsockname()[1], backlog)]
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                return [ipv4_listener]  # IPv6 is not available.
            ipv4_listener.close()
            if port or not tries_left:
                raise
        # The port that was free on IPv4 is in use on IPv6, so try another one.
    raise AssertionError("unreachable")


def _create_listener(host: str, port: int, backlog: int, *, dualstack: bool = False) -> socket.socket:
    # Prefer IPv4 if the name resolves to both address families.
    addresses = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
    family, *_, address = min(addresses, key=lambda entry: entry[0] != socket.AF_INET)
    return socket.create_server(address, family=family, backlog=backlog, dualstack_ipv6=dualstack)


def host_port(listener: socket.socket) -> str:
    """Return the `host:port` for a URL that reaches the socket. A wildcard address becomes 127.0.0.1."""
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


_PORT_BLOCKS: Final = range(20_000, 30_000, 50)
"""The first port of each block. The range is above the ports that browsers block and below the NodePort range."""
_port_lock: Final = threading.Lock()


def free_port() -> int:
    """Return a port that is free for TCP and UDP, for a program that needs its port before it starts.

    While this process lives, no other call in any process returns the same port. Each process reserves a block of ports
    by binding the block's first port.

    Binding to port 0 would be racy, because the kernel may give the released port to any new connection. The blocks
    therefore lie outside the ephemeral range, unless the host's range covers all of 20000 to 29999.

    Raises:
        OSError: No port is left.
    """
    with _port_lock:
        for port in _reserved_ports(os.getpid()):
            if _is_port_free(port):
                return port
    raise OSError(
        f"all ports from {_PORT_BLOCKS.start} to {_PORT_BLOCKS.stop - 1} are in use. Stop programs that use them."
    )


@functools.cache
def _reserved_ports(pid: int) -> Iterator[int]:
    """Yield the ports of this process, reserving one block at a time.

    The generator itself is cached, so each caller continues where the previous one stopped and no port repeats. The
    cache is keyed by PID so that a forked child does not share its parent's block. The PID also selects the first
    block, so that consecutive processes do not reuse the same ports.
    """
    low, high = _ephemeral_port_range()
    offset = pid % len(_PORT_BLOCKS)
    rotated_blocks = [*_PORT_BLOCKS[offset:], *_PORT_BLOCKS[:offset]]
    # Blocks that overlap the ephemeral range sort last, so they are used only when no other block is left.
    for first in sorted(rotated_blocks, key=lambda first: low - _PORT_BLOCKS.step < first <= high):
        with socket.socket() as holder:
            try:
                holder.bind(("127.0.0.1", first))
            except OSError:
                continue  # Another process has reserved this block or uses the port.
            holder.detach()  # Leaves the socket open, so the block stays reserved until the process exits.
        yield from range(first + 1, first + _PORT_BLOCKS.step)


def _ephemeral_port_range() -> tuple[int, int]:
    try:
        low, high = Path("/proc/sys/net/ipv4/ip_local_port_range").read_text("ascii").split()
    except OSError:
        return 49_152, 65_535  # The RFC 6335 range, used by non-Linux systems.
    return int(low), int(high)


def _is_port_free(port: int) -> bool:
    try:
        for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
            with socket.socket(type=kind) as probe:
                probe.bind(("127.0.0.1", port))
    except OSError:
        return False
    return True
