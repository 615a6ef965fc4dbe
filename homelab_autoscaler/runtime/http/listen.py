"""Dual-stack listening sockets, with a fallback for hosts that have only one IP family.

- `:8080` or `[::]:8080` listens on all IPv4 and IPv6 addresses, or only on IPv4 if IPv6 is unavailable.
- `0.0.0.0:8080` listens on all IPv4 addresses.
- `localhost:8080` listens on 127.0.0.1 and ::1, or on whichever exists.
- Any other IP address or host name listens only on that address.

IPv6 support is detected by trying it, because it can fail in three places: creating the socket, enabling dual-stack
mode, or binding the address.
"""

import errno
import socket
from contextlib import suppress

WILDCARDS = frozenset({"", "::"})
BOTH_LOOPBACKS = "localhost"
_MAX_ATTEMPTS = 16
_FAMILY_UNAVAILABLE = frozenset({errno.EAFNOSUPPORT, errno.EPROTONOSUPPORT, errno.ENOPROTOOPT, errno.EADDRNOTAVAIL})


def parse_address(address: str) -> tuple[str, int]:
    """Split `host:port` or `:port` into host and port. An IPv6 host must be in brackets.

    An empty host means all addresses, and port 0 means any free port.

    Raises:
        ValueError: The address is invalid.
    """
    host, separator, port = address.rpartition(":")
    bare_host = host[1:-1] if host.startswith("[") and host.endswith("]") else host
    is_valid_port = port.isascii() and port.isdigit() and int(port) <= 65535
    has_brackets = bare_host != host
    is_ipv6 = ":" in bare_host
    is_valid_host = (has_brackets == is_ipv6) and "[" not in bare_host and "]" not in bare_host
    if not (separator and is_valid_host and is_valid_port):
        raise ValueError(
            f'"{address}" is not a valid address: use host:port or :port, such as 127.0.0.1:8080 or [::1]:8080'
        )
    return bare_host, int(port)


def format_address(host: str, port: int) -> str:
    """Return `host:port` as used in a URL, with an IPv6 host in brackets."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def listen(host: str, port: int, backlog: int = 128) -> list[socket.socket]:
    """Return listening sockets for `host`, all on the same port. The module docstring lists the cases.

    Raises:
        OSError: The address is in use or does not belong to this host.
    """
    if host in WILDCARDS:
        return [_listen_on_all_addresses(port, backlog)]
    if host == BOTH_LOOPBACKS:
        return _listen_on_loopback(port, backlog)
    family, resolved = _resolve(host, port)
    return [_listener(family, resolved, backlog)]


def _listen_on_all_addresses(port: int, backlog: int) -> socket.socket:
    try:
        return _listener(socket.AF_INET6, ("::", port), backlog, only_ipv6=False)
    except OSError as error:
        if error.errno not in _FAMILY_UNAVAILABLE:
            raise
    return _listener(socket.AF_INET, ("0.0.0.0", port), backlog)  # noqa: S104 - the caller asked for every address


def _listen_on_loopback(port: int, backlog: int) -> list[socket.socket]:
    """Listen on both loopback addresses. With port 0, retry if the port chosen for IPv4 is in use on IPv6."""
    for tries_left in reversed(range(_MAX_ATTEMPTS)):
        opened = [*_listen_if_available(socket.AF_INET, "127.0.0.1", port, backlog)]
        chosen_port = opened[0].getsockname()[1] if opened else port
        try:
            opened += _listen_if_available(socket.AF_INET6, "::1", chosen_port, backlog)
        except OSError:
            for listener in opened:
                listener.close()
            if port or not tries_left:  # Only port 0 can get a different port on the next try.
                raise
            continue
        if not opened:
            raise OSError(errno.EADDRNOTAVAIL, "this machine has no loopback address")
        return opened
    raise AssertionError("unreachable")


def _listen_if_available(family: socket.AddressFamily, host: str, port: int, backlog: int) -> list[socket.socket]:
    """Return a list with one listening socket, or an empty list if this host lacks the IP family."""
    try:
        return [_listener(family, (host, port), backlog)]
    except OSError as error:
        if error.errno not in _FAMILY_UNAVAILABLE:
            raise
    return []


def _resolve(host: str, port: int) -> tuple[socket.AddressFamily, tuple[object, ...]]:
    candidates = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE)
    # Prefer IPv4 if the name resolves to both families.
    family, *_, address = min(candidates, key=lambda entry: entry[0] != socket.AF_INET)
    return family, address


def _listener(
    family: socket.AddressFamily, address: tuple[object, ...], backlog: int, *, only_ipv6: bool = True
) -> socket.socket:
    listener = socket.socket(family, socket.SOCK_STREAM)
    try:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        if family == socket.AF_INET6:
            # Always set this option, because its default depends on the sysctl net.ipv6.bindv6only.
            listener.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, int(only_ipv6))
        listener.bind(address)
        listener.listen(backlog)
    except BaseException:
        with suppress(OSError):
            listener.close()
        raise
    return listener
