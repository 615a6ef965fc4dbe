"""The connections that the operator, its Jobs and the watcher open, and how they recognize each other's packets.

See docs/design/wake-on-connection.md.
"""

import socket
import sys
from contextlib import ExitStack
from typing import Final

from homelab_autoscaler.util.port_checks import connect_socket

OWN_DSCP: Final = 3
"""Marks the connections that must not wake a machine. RFC 2474 reserves this value for local use."""
OWN_SOCKET_OPTIONS: Final = [(socket.IPPROTO_IP, socket.IP_TOS, OWN_DSCP << 2)] if sys.platform == "linux" else []
"""Other systems run only the CLI, and may reject this option on an IPv6 socket."""
PLACEHOLDER_PREFIX: Final = "06:48:41:"
"""The start of the locally administered MAC addresses with which the watcher answers for a machine that is down."""


def connect(address: tuple[str, int], timeout: float, *, half_open: bool = False) -> socket.socket:
    """Like `socket.create_connection`, which cannot mark the first packet.

    With `half_open`, close the socket at once. The server then never sees the connection.

    Raises:
        OSError: The attempt failed. It is a `BlockedError` if the host's firewall rejected it.
    """
    failure = OSError(f"{address[0]} has no address")
    for family, kind, protocol, _, resolved in socket.getaddrinfo(*address, type=socket.SOCK_STREAM):
        try:
            with ExitStack() as on_failure:
                connection = on_failure.enter_context(marked_socket(family, kind, protocol))
                connection.settimeout(timeout)
                connect_socket(connection, resolved, half_open=half_open)
                on_failure.pop_all()
        except OSError as error:
            failure = error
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
