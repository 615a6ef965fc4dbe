"""Connects the real Wake-on-LAN driver to a simulated machine on virtual time."""

from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from ipaddress import ip_interface
from typing import TYPE_CHECKING, Final
from unittest import mock

from homelab_autoscaler.power.drivers import wake_on_lan
from homelab_autoscaler.power.transport.network import NetworkInterface
from homelab_autoscaler.slot.pod_policy import PodPolicy
from homelab_simulation.machines.spec import Power

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.meta import JsonObject
    from virtual.cluster import VirtualCluster

_UP_WITH_BROADCAST: Final = 0x3
_INTERFACE: Final = NetworkInterface(2, "eth0", "", _UP_WITH_BROADCAST, 0, (ip_interface("127.0.0.2/8"),))


def wake_on_lan_slot_spec(**power: object) -> JsonObject:
    """Return the spec fields of a slot that boots with Wake-on-LAN."""
    return {"startupPodSpec": None, "power": {"startup": {"wakeOnLan": {"mac": "52:54:00:12:34:56"}}, **power}}


@dataclass
class NetworkCard:
    """A machine's network card.

    Attributes:
        packets: When each magic packet arrived, in virtual seconds. Only a packet that wakes is in the power ledger.
        drops_probes: The sender gets no answer from the machine, as behind a firewall.
        drops_packets: No magic packet arrives.
    """

    packets: list[float] = field(default_factory=list)
    drops_probes: bool = False
    drops_packets: bool = False


@contextmanager
def network_card(cluster: VirtualCluster, name: str) -> Iterator[NetworkCard]:
    """Deliver all magic packets to this machine. Enter the context before the operator starts."""
    cluster.assembly = replace(cluster.assembly, pod_policy=PodPolicy(allow_wake_on_lan=True))
    card = NetworkCard()

    woken_periods: set[int] = set()

    def receive(job: str) -> None:
        if card.drops_packets:
            return
        card.packets.append(cluster.seconds)
        machine = cluster.simulated_machine(name)
        period = len(machine.history)  # After a power loss, the last command is still "on".
        if not machine.is_on and (period not in woken_periods or cluster.commands(name)[-1:] != ["on"]):
            woken_periods.add(period)
            machine.command("on", job)

    def send(driver: wake_on_lan.WakeOnLanDriver, _route: object) -> None:
        driver.context.clock.request("call", lambda: receive(driver.context.job_name))

    with (
        mock.patch.object(wake_on_lan.WakeOnLanDriver, "_send", send),
        mock.patch.multiple(
            wake_on_lan,
            list_interfaces=lambda: [_INTERFACE],
            answers_tcp=lambda *_: not card.drops_probes and cluster.power(name) in {Power.UP, Power.STOPPING},
            lookup_mac=lambda *_: None,
        ),
    ):
        yield card
