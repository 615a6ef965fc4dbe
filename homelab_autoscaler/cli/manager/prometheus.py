"""Parses the flags that name the servers which PrometheusSpotSchedules may query."""

import re
from pathlib import Path
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.cli.errors import UsageError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_autoscaler.schedule.shipped.prometheus import PrometheusServer

URL_PATTERN: Final = r"https?://([-A-Za-z0-9_.]+|\[[0-9A-Fa-f:.]+\])(:[0-9]{1,5})?(/[-A-Za-z0-9_.~:%/]*)?"
"""A server's address, without user, password or query."""
CREDENTIALS_DIR: Final = "/etc/prometheus-servers"
"""Contains one directory per server, with the files `ca.crt` and either `token` or `username` and `password`."""
_SERVER: Final = re.compile(f"(?P<name>[a-z0-9]([-a-z0-9]*[a-z0-9])?)=(?P<url>{URL_PATTERN})")


def parse_prometheus_servers(flags: Sequence[str]) -> dict[str, PrometheusServer]:
    """Return the servers by name, from the values of `--prometheus-server`.

    Raises:
        UsageError: A value is invalid, or a name is used twice.
    """
    if not flags:
        return {}
    from homelab_autoscaler.schedule.shipped.prometheus import PrometheusServer  # noqa: PLC0415 - optional feature

    servers: dict[str, PrometheusServer] = {}
    for flag in flags:
        match = _SERVER.fullmatch(flag)
        if match is None:
            name = re.split(r"[^-\w]", flag)[0]  # The rest may contain a password.
            raise UsageError(
                f'--prometheus-server: the value that begins with "{name}" is invalid. Use NAME=URL with a lower-case '
                "name and without user, password or query, for example default=http://prometheus.monitoring:9090"
            )
        name = match["name"]
        if name in servers:
            raise UsageError(f'--prometheus-server: the name "{name}" is used twice. Give each server its own name')
        servers[name] = PrometheusServer(name, match["url"], Path(CREDENTIALS_DIR, name))
    return servers
