"""Describes which connections wake a standalone machine, for `init`, `doctor`, `explain` and the web UI."""

from typing import TYPE_CHECKING

from homelab_api.conditions import sanitize_message
from homelab_autoscaler.slot.machine_addresses import hosts_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.v2alpha1 import Node


def local_name_problems(slot: Node) -> Iterator[tuple[str, str]]:
    """Yield a problem and its fix for each mDNS name of the machine. Only the machine itself answers for those."""
    for host in sorted(hosts_of(slot)):
        if host.endswith(".local") and not host.endswith(".cluster.local"):
            problem = f"The name {host} does not resolve while the machine is off, so its clients cannot wake it."
            yield sanitize_message(problem), "Let clients use the IP address, or a name from your router or DNS server."
