"""How the operator, its Jobs and the watcher recognize each other's packets. See docs/design/wake-on-connection.md."""

import socket
import sys
from typing import Final

OWN_DSCP: Final = 3
"""Marks the connections that must not wake a machine. RFC 2474 reserves this value for local use."""
OWN_SOCKET_OPTIONS: Final = [(socket.IPPROTO_IP, socket.IP_TOS, OWN_DSCP << 2)] if sys.platform == "linux" else []
"""Other systems run only the CLI, and may reject this option on an IPv6 socket."""
PLACEHOLDER_PREFIX: Final = "06:48:41:"
"""The start of the locally administered MAC addresses with which the watcher answers for a machine that is down."""


def connect(address: tuple[str, int], timeout: float) -> socket.socket:
    """Like `socket.create_connection`, which cannot mark the first packet."""
    failure = OSError(f"{address[0]} has no address")
    for family, kind, protocol, _, resolved in socket.getaddrinfo(*address, type=socket.SOCK_STREAM):
        connection = None
        try:
            connection = marked_socket(family, kind, protocol)
            connection.settimeout(timeout)
            connection.connect(resolved)
        except OSError as error:
            failure = error
            if connection is not None:
                connection.close()
        else:
            return connection
    raise failure


def marked_socket(family: int = socket.AF_INET, kind: int = socket.SOCK_STREAM, protocol: int = 0) -> socket.socket:
    """Return a new socket whose packets have `OWN_DSCP`."""
    created = socket.socket(family, kind, protocol)
    for option in OWN_SOCKET_OPTIONS:
        created.setsockopt(*option)
    return created


def is_placeholder(mac: str) -> bool:
    """Return whether a MAC address in lower case with colons belongs to a watcher."""
    return mac.startswith(PLACEHOLDER_PREFIX)
