"""Ports, before anything is started: a port that is taken is one sentence and not a traceback half-way."""

from __future__ import annotations

import errno

from homelab_autoscaler.cli.failure import CommandError, UsageError
from homelab_autoscaler.runtime.http import listen, parse_address


def check_free(flag: str, address: str) -> None:
    """Make sure that `host:port` can be listened on now. Somebody may still take it before we do.

    Raises:
        UsageError: it is no address, or not one of this machine.
        CommandError: it is in use.
    """
    host, port = split_address(flag, address)
    try:
        for listener in listen(host, port):
            listener.close()
    except OSError as error:
        if error.errno == errno.EADDRINUSE:
            raise CommandError(
                f"{flag}: {address} is in use already: stop what listens there, or choose another address"
            ) from error
        raise UsageError(f'{flag}: cannot listen on "{address}": {error.strerror or error}') from error


def split_address(flag: str, address: str) -> tuple[str, int]:
    """Host and port of `host:port` or `:port` (all addresses); IPv6 hosts stand in brackets.

    Raises:
        UsageError: naming flag and text.
    """
    try:
        return parse_address(address)
    except ValueError as error:
        raise UsageError(f"{flag}: {error}") from error
