"""Finds the interface of the watcher's node on which it may answer for an address."""

from dataclasses import dataclass
from ipaddress import IPv4Address, IPv4Interface
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from homelab_autoscaler.connections.messages import Problem
from homelab_autoscaler.connections.watcher.proxy import Station
from homelab_autoscaler.power.transport.network import list_gateways, list_interfaces

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_autoscaler.power.transport.network import NetworkInterface
    from homelab_autoscaler.slot.allowed_probes import AllowedProbes


class Attachment(NamedTuple):
    """An interface, by its name and index, and the node's addresses on it."""

    name: str
    interface_index: int
    station: Station


@dataclass(frozen=True, slots=True)
class HostNetwork:
    """The node's interfaces, the gateways of all its routes, and the names of its Wi-Fi interfaces."""

    interfaces: Sequence[NetworkInterface]
    gateways: frozenset[IPv4Address]
    wireless: frozenset[str]

    @classmethod
    def read(cls) -> HostNetwork:
        """Ask the kernel. Raises OSError."""
        wireless = frozenset(path.parent.name for path in Path("/sys/class/net").glob("*/phy80211"))
        return cls(list_interfaces(), frozenset(list_gateways()), wireless)

    def attach(self, address: IPv4Address, allowed: AllowedProbes) -> Attachment | Problem:
        """Return where to answer for the address, or why that is forbidden or impossible.

        An allowed host name does not count, because only the operator knows its address.
        """
        own = [(link, ip) for link in self.interfaces for ip in link.addresses if isinstance(ip, IPv4Interface)]
        if not allowed.allows(str(address)):
            return Problem.NOT_ALLOWED
        if any(ip.ip == address for _, ip in own):
            return Problem.NODE
        if address in self.gateways:
            return Problem.GATEWAY
        in_segment = [(link, ip) for link, ip in own if link.can_broadcast and _is_host_in(address, ip)]
        wired = [(link, ip) for link, ip in in_segment if link.name not in self.wireless]
        if not wired:
            return Problem.WIRELESS if in_segment else Problem.OTHER_NETWORK
        link, ip = max(wired, key=lambda entry: entry[1].network.prefixlen)
        return Attachment(link.name, link.index, Station(link.mac, ip.ip))


def _is_host_in(address: IPv4Address, own: IPv4Interface) -> bool:
    return address in own.network and address not in {own.network.network_address, own.network.broadcast_address}
