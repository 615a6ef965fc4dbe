"""Derives what the watcher has to know about a machine from its slot."""

from contextlib import suppress
from ipaddress import IPv4Address, IPv4Network
from typing import TYPE_CHECKING

from homelab_api.v2alpha1.probe import ProbeState
from homelab_autoscaler.connections.messages import Target
from homelab_autoscaler.lifecycle.jobs.command import wake_on_lan_mac
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.connection_record import ConnectionRecord
from homelab_autoscaler.slot.machine_addresses import parse_ip
from homelab_autoscaler.slot.ssh_ports import probed_ssh_ports, ssh_ports

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import Node


def target_key(namespace: str, name: str) -> str:
    """Return a slot's key in the messages. A namespace contains no dot."""
    return f"{namespace}.{name}"


def split_target_key(key: str) -> tuple[str, str]:
    """Return the namespace and the name in the result of `target_key`."""
    namespace, _, name = key.partition(".")
    return namespace, name


def machine_address(slot: Node) -> IPv4Address | None:
    """Return the IPv4 address in the slot's probe, or else the one at which the probe last succeeded."""
    if slot.spec.probe is None or slot.spec.probe.target is None:
        return None
    last_address = slot.status.probe.address if slot.status.probe else ""
    address = parse_ip(slot.spec.probe.target.host) or parse_ip(last_address)
    return address if isinstance(address, IPv4Address) else None


def build_target(slot: Node) -> Target | None:
    """Return the slot's target, or None if it has no valid `wakeOnConnection` or no IPv4 address."""
    spec, address, status, boot = (
        slot.spec.wake_on_connection,
        machine_address(slot),
        slot.status.probe,
        Boot.read(slot),
    )
    if spec is None or address is None:
        return None
    with suppress(ValueError):  # The CRD rejects such values.
        return Target(
            address=address,
            ports=tuple(spec.ports),
            ssh_ports=tuple(sorted(ssh_ports(slot).intersection(spec.ports))),
            probed_ports=tuple(sorted(probed_ssh_ports(slot).intersection(spec.ports))),
            ignore_clients=tuple(IPv4Network(entry, strict=False) for entry in spec.ignore_clients),
            mac=ConnectionRecord.read(slot).mac or None,
            wake_mac=wake_on_lan_mac(slot),
            boot_id=boot.id,
            is_down=status is not None and status.state is ProbeState.NO_RESPONSE,
            is_shut_down=boot.is_shut_down,
        )
    return None
