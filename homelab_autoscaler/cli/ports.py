"""Checks listen addresses before startup, so that a port in use gives a clear error instead of a traceback."""

import errno

from homelab_autoscaler.cli.errors import CommandError, UsageError
from homelab_autoscaler.runtime.http import listen, parse_address


def check_free(flag: str, address: str) -> None:
    """Check that `host:port` is available. Another process can still take it afterwards.

    Args:
        flag: The flag's name, for error messages.
        address: The flag's value.

    Raises:
        UsageError: The address is malformed or cannot be bound on this machine.
        CommandError: The address is in use.
    """
    host, port = split_address(flag, address)
    try:
        for listener in listen(host, port):
            listener.close()
    except OSError as error:
        if error.errno == errno.EADDRINUSE:
            raise CommandError(
                f"{flag}: {address} is already in use. Stop the process that listens there, or choose another address."
            ) from error
        raise UsageError(f'{flag}: cannot listen on "{address}": {error.strerror or error}') from error


def split_address(flag: str, address: str) -> tuple[str, int]:
    """Split `host:port`, `[ipv6]:port` or `:port` (all interfaces) into host and port.

    Raises:
        UsageError: The address is malformed. The message names `flag`.
    """
    try:
        return parse_address(address)
    except ValueError as error:
        raise UsageError(f"{flag}: {error}") from error
