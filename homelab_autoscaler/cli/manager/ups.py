"""Parses the flag that names the NUT servers which the operator may contact."""

import re
from pathlib import Path
from typing import TYPE_CHECKING

from homelab_api.v2alpha1.ups import NUT_ADDRESS_PATTERN
from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.ups.nut import AllowedServer

if TYPE_CHECKING:
    from collections.abc import Sequence


def parse_ups_servers(flags: Sequence[str]) -> list[AllowedServer]:
    """Return the servers from the values of `--ups-server`.

    Raises:
        UsageError: A value is invalid.
    """
    servers = []
    for flag in flags:
        address, _, directory = flag.partition("=")
        if not re.fullmatch(NUT_ADDRESS_PATTERN, address):
            raise UsageError(
                f'--ups-server: "{flag.rpartition("@")[2]}" is invalid. Use HOST:PORT or HOST:PORT=DIR, without user '
                "or password, for example ups.lan:3493 or [fd00::5]:3493"
            )
        servers.append(AllowedServer(address, Path(directory) if directory else None))
    return servers
