"""A machine that `init` adds: a node, or a standalone machine that is known by its address."""

from dataclasses import dataclass
from ipaddress import IPv4Address
from typing import TYPE_CHECKING

from homelab_autoscaler.doctor.volumes import addresses_of
from homelab_autoscaler.lifecycle.jobs.command import driver_steps
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.slot.machine_addresses import parse_ip

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Sequence

    from homelab_api.core import CoreNode
    from homelab_api.meta import JsonObject
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.install.power_method import Operation
    from homelab_autoscaler.power.request import DriverStep


@dataclass(frozen=True, slots=True)
class Machine:
    """A running machine without a slot. It has either a `node` or a `probe`.

    Attributes:
        name: Its name in arguments and flags.
        host: The default host of its drivers, or "" if there is none.
        ip: Its IP address, or "" if that is unknown.
    """

    name: str
    host: str
    ip: str
    node: CoreNode | None = None
    probe: JsonObject | None = None

    @classmethod
    def of_node(cls, node: CoreNode) -> Machine:
        """Return the machine of a node."""
        return cls(node.name, node.internal_ip, node.internal_ip, node)


def machine_name(slot: Node) -> str:
    """Return the name of the slot's machine in flags."""
    return slot.spec.kubernetes_node_name or slot.name


def probe_host(slot: Node) -> str:
    """Return the host of the slot's probe, or "" if it has none."""
    return slot.spec.probe.target.host if slot.spec.probe and slot.spec.probe.target else ""


def find_ipv4_address(host: str) -> str:
    """Return the IPv4 address of a host according to this computer's DNS, or "" if it has none."""
    addresses = [host] if parse_ip(host) else addresses_of(host)
    return min((address for address in addresses if isinstance(parse_ip(address), IPv4Address)), default="")


def driver_steps_of(slot: Node) -> Iterator[tuple[Operation, DriverStep]]:
    """Yield the slot's drivers with their operations. A slot that uses scripts has none."""
    if slot.spec.power is not None:
        yield from (("startup", step) for step in driver_steps(slot.spec.power, PowerAction.ON))
        yield from (("shutdown", step) for step in driver_steps(slot.spec.power, PowerAction.OFF))


def index_slots(slots: Sequence[Node], nodes: Collection[str]) -> dict[str, Node]:
    """Return the slots by machine name. A standalone machine with the name of a node becomes `slot/NAME`."""
    taken = {*nodes, *(slot.spec.kubernetes_node_name for slot in slots)}
    return {
        slot.spec.kubernetes_node_name or (f"slot/{slot.name}" if slot.name in taken else slot.name): slot
        for slot in slots
    }
