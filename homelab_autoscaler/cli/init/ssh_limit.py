"""Keeps the SSH connections of `init` within `ufw limit ssh`, which rejects the sixth connection in 30 seconds."""

from collections import defaultdict
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.cli.init.machine import find_ipv4_address

if TYPE_CHECKING:
    from homelab_autoscaler.cli.init.answers import Terminal
    from homelab_autoscaler.runtime import Clock

SSH_PORT: Final = 22
_MAX_CONNECTIONS: Final = 5
_WINDOW: Final = 33.0
"""The firewall counts a connection a moment after `init` does."""


class SshLimit:
    """Counts the connections to each SSH server."""

    def __init__(self, clock: Clock, terminal: Terminal) -> None:
        self._clock = clock
        self._terminal = terminal
        self._times: dict[tuple[str, int], list[float]] = defaultdict(list)

    def reserve(self, host: str, port: int = SSH_PORT, connections: int = 1) -> None:
        """Wait until this many connections stay within the limit, and count them."""
        times = self._times[find_ipv4_address(host) or host, port]
        must_expire = times[: max(len(times) + connections - _MAX_CONNECTIONS, 0)]
        if must_expire and (wait := must_expire[-1] + _WINDOW - self._clock.monotonic()) > 0:
            self._terminal.print(f"  Waiting {wait:.0f}s, because a firewall may limit SSH connections to {host}.")
            self._clock.sleep(wait)
        times += [self._clock.monotonic()] * connections
