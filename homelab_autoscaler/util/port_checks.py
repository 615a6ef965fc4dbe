"""Socket options with which a check of a TCP port stays out of the server's log, and can tell why it failed.

They work only on Linux, and need no privileges. See tcp(7) and ip(7).
"""

import socket
import struct
import sys
from contextlib import suppress
from typing import Any, Final

from homelab_autoscaler.util.ssh_limits import Reply

_RESET_ON_CLOSE: Final = struct.pack("ii", 1, 0)
"""linger: enabled, with no time to wait."""
_SENDER_OF_ERROR: Final = {socket.AF_INET: slice(20, 24), socket.AF_INET6: slice(24, 40)}
"""The IP address in the sockaddr that follows a sock_extended_err."""
_ANCILLARY_BYTES: Final = 256


class BlockedError(ConnectionRefusedError):
    """The host rejected the connection with an ICMP message, as ufw and fail2ban do. A closed port sends a reset."""


def reply_of(error: OSError | None) -> Reply:
    """Return what the error of a connection attempt shows. None is a success."""
    if isinstance(error, BlockedError):
        return Reply.BLOCKED
    return Reply.ANSWERED if error is None or isinstance(error, ConnectionRefusedError) else Reply.NONE


def connect_socket(connection: socket.socket, address: tuple[Any, ...], *, half_open: bool) -> None:
    """Connect to a resolved address. Raises `BlockedError` or another OSError."""
    prepare(connection, half_open=half_open)
    try:
        connection.connect(address)
        if half_open:
            connection.getpeername()  # An ICMP message can end the wait just before the kernel stores the error.
    except ConnectionRefusedError as error:
        if was_blocked(connection, address[0]):
            raise BlockedError(error.errno, error.strerror) from None
        raise
    _keep_icmp_errors(connection, is_enabled=False)  # They would end an open connection.


def prepare(connection: socket.socket, *, half_open: bool) -> None:
    """Set the options for `was_blocked` and for a half-open connection, before the socket connects."""
    _keep_icmp_errors(connection, is_enabled=True)
    if half_open and sys.platform == "linux":
        # The kernel delays the last packet of the handshake by 200 ms. A reset before that cancels the connection.
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 0)
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _RESET_ON_CLOSE)


def was_blocked(connection: socket.socket, address: str) -> bool:
    """Return whether the host itself rejected a failed attempt with ICMP. A network policy has another address."""
    if sys.platform == "linux":
        with suppress(OSError):  # There is no ICMP message.
            connection.setblocking(False)
            ancillary_data = connection.recvmsg(0, _ANCILLARY_BYTES, socket.MSG_ERRQUEUE)[1]
            packed = socket.inet_pton(connection.family, address.partition("%")[0])
            return any(data[_SENDER_OF_ERROR[connection.family]] == packed for _, _, data in ancillary_data)
    return False


def _keep_icmp_errors(connection: socket.socket, *, is_enabled: bool) -> None:
    if sys.platform == "linux":
        is_ipv6 = connection.family == socket.AF_INET6
        option = (socket.IPPROTO_IPV6, socket.IPV6_RECVERR) if is_ipv6 else (socket.IPPROTO_IP, socket.IP_RECVERR)
        connection.setsockopt(*option, is_enabled)
