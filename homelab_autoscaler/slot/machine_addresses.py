"""The names and addresses of machines."""

import socket
from ipaddress import IPv4Address, IPv6Address, ip_address
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.core import CoreNode
    from homelab_api.v2alpha1 import Node

HOST_NAME_PATTERN: Final = r"^[-.0-9A-Z_a-z]{0,253}$"
"""A client may choose its own DNS name, so no other name is shown."""


def parse_ip(host: str) -> IPv4Address | IPv6Address | None:
    """Return the IP address that a connection to `host` uses, or None for a name. "10.21" is short for 10.0.0.21."""
    try:
        address = ip_address(host.strip("[]") if ":" in host or " " in host else socket.inet_aton(host))
    except ValueError, OSError:
        return None
    return (address.ipv4_mapped or address) if isinstance(address, IPv6Address) else address


def canonical_host(host: str) -> str:
    """Return a host name or IP address in a form that can be compared."""
    return str(parse_ip(host) or host.lower().rstrip("."))


def without_domain(host: str) -> str:
    """Return the first label of a host name. An IP address stays as it is."""
    return host if parse_ip(host) else host.partition(".")[0]


def hosts_of(slot: Node) -> set[str]:
    """Return the probes' hosts, the aliases and the address that last responded. Empty for a slot without a probe."""
    probe, status = slot.spec.probe, slot.status.probe
    if probe is None:
        return set()
    hosts = (
        *(entry.target.host for entry in probe.handlers if entry.target),
        *probe.aliases,
        status.address if status else "",
    )
    return {canonical_host(host) for host in hosts if host}


def hosts_of_node(node: CoreNode) -> set[str]:
    """Return the name and the addresses of a Node."""
    return {node.name, *(canonical_host(entry.address) for entry in node.status.addresses)}


def find_node_at_address(slot: Node, nodes: Iterable[CoreNode]) -> CoreNode | None:
    """Return a Node that has one of `hosts_of(slot)` as its name or address, or None."""
    hosts = hosts_of(slot)
    return next((node for node in nodes if hosts & hosts_of_node(node)), None)
