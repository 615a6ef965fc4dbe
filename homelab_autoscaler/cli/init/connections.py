"""Writes `spec.wakeOnConnection` into the slots of standalone machines."""

from typing import TYPE_CHECKING

from homelab_autoscaler.cli.errors import CommandError, UsageError
from homelab_autoscaler.cli.init.machine import find_ipv4_address, probe_host
from homelab_autoscaler.cli.init.wake_ports import ask_ports, find_open_ports
from homelab_autoscaler.connections.targets import machine_address

if TYPE_CHECKING:
    from collections.abc import Mapping

    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.cli.init.definitions import Definitions
    from homelab_autoscaler.cli.init.settings import Session


def ipv4_of(slot: Node, ips: Mapping[str, str]) -> str:
    """Return the IPv4 address at which the operator reaches a standalone machine, or "". See `Selection.ips`."""
    return find_ipv4_address(ips.get(slot.name) or str(machine_address(slot) or probe_host(slot)))


class ConnectionSetup:
    """Takes a machine's ports from `flag`, which is the value of `--wake-ports`, or from the user or the sample."""

    def __init__(self, session: Session, definitions: Definitions, flag: tuple[int, ...] | None) -> None:
        self._session = session
        self._terminal = session.terminal
        self._definitions = definitions
        self._flag = flag
        self.has_flag = flag is not None

    def may_be_watched(self, slot: Node | None) -> bool:
        """Return whether a connection may have to wake a standalone machine. `slot` is None for a new one."""
        if self._flag is not None:
            return bool(self._flag)
        if slot is not None:
            return slot.spec.wake_on_connection is not None
        return self._terminal.is_interactive or self._definitions.suggested_connections() is not None

    def with_ports(self, slot: Node, ips: Mapping[str, str], *, may_offer: bool) -> Node:
        """Return the slot with the ports that wake its machine. Only the flag replaces the ports that it has."""
        ports, current, definitions = self._flag, slot.spec.wake_on_connection, self._definitions
        if slot.spec.probe is None or (
            ports is None and (current or not may_offer or self._session.helm.is_watcher_declined)
        ):
            return slot
        if current and not ports:
            raise UsageError(f"--wake-ports none: {slot.name} has ports. Remove spec.wakeOnConnection from its file.")
        address, suggested = ipv4_of(slot, ips), definitions.suggested_connections(slot)
        if not address and ports:
            raise UsageError(f"--wake-ports: {probe_host(slot)} has no IPv4 address. Use one, or omit the flag.")
        if ports is None and address:
            ports = tuple(suggested.ports) if suggested else ()
            if self._terminal.is_interactive:
                # This computer may be unable to reach a port at which the operator has just found the machine.
                target = slot.spec.probe.target
                probed = [target.port] if target and ips.get(slot.name) else []
                self._session.ssh_limit.reserve(address)
                ports = ask_ports(self._terminal, slot.name, {*find_open_ports(address), *probed}, ports)
        if not ports or (current and set(current.ports) == set(ports)):
            return slot
        if suggested and suggested.ignore_clients and not current:
            definitions.edit_slot(slot, ("spec", "wakeOnConnection", "ignoreClients"), suggested.ignore_clients)
        definitions.edit_slot(slot, ("spec", "wakeOnConnection", "ports"), list(ports))
        slot = definitions.slot(slot.name)
        if slot.spec.wake_on_connection is None:
            raise CommandError("the cluster does not support spec.wakeOnConnection. Upgrade the operator and its CRDs.")
        return slot
