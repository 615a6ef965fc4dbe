"""The first questions of `init`: which machines to add, and how each is powered on and off."""

import re
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.cli.errors import CommandError, UsageError
from homelab_autoscaler.cli.init.apps import needs_following_apps
from homelab_autoscaler.cli.init.discovery import lookup_slot
from homelab_autoscaler.cli.init.helm_values import Needs
from homelab_autoscaler.cli.init.machine import Machine, driver_steps_of, find_ipv4_address, probe_host
from homelab_autoscaler.cli.init.standalone import ProbeNotAllowedError, check_probe, find_machine
from homelab_autoscaler.install.power_method import NO_SHUTDOWN, PowerMethod, suggested_methods
from homelab_autoscaler.util.sorting import natural_key
from homelab_autoscaler.util.typed_text import fold

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence
    from pathlib import Path

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.cli.init.connections import ConnectionSetup
    from homelab_autoscaler.cli.init.settings import Session

_METHOD_DESCRIPTIONS: Final = {
    "wakeOnLan+ssh": "Wake-on-LAN, shut down over SSH (most PCs)",
    "ssh+ssh": "a command on another host, such as a hypervisor or a router",
    "ipmi": "a server's BMC with IPMI",
    "redfish": "a server's BMC with Redfish (iDRAC, iLO, OpenBMC), or PiKVM",
    "amt": "Intel AMT (vPro). Without Intel LMS on the machine, enter amt+ssh",
    "plug+ssh": "a Shelly, Tasmota or Home Assistant plug. For a button or script, enter plug",
    "mqtt+ssh": "a smart plug on MQTT, shut down over SSH",
    "proxmox": "a Proxmox VE virtual machine",
    "wakeOnLan+talos": "Wake-on-LAN, shut down through the Talos API",
    "snmp+ssh": "a PDU outlet or a PoE port, shut down over SSH",
    "http+ssh": "any HTTP API (ESPHome, Turing Pi, MikroTik). For a power button, enter http",
    "wakeOnLan+none": "only wake a machine that sleeps by itself (Windows, macOS)",
}


def clean_names(typed: Iterable[str]) -> list[str]:
    """Return each name once, in lower case. A URL is left unchanged, because its path is case-sensitive."""
    return list(dict.fromkeys(text if "://" in text else fold(text) for text in typed))


class Selection:
    """The machines of one run, and the Helm values without which they cannot be added.

    Attributes:
        new: The selected machines that have no slot, by name.
        ips: The addresses at which standalone machines have responded in this run, by name.
    """

    def __init__(
        self, session: Session, slots: Mapping[str, Node], pool: str, file: Path, connections: ConnectionSetup
    ) -> None:
        self._session = session
        self._installation = session.installation
        self._terminal = session.terminal
        self._slots = slots
        self._pool = pool
        self._file = file
        self._connections = connections
        self._last_method = suggested_methods()[0]
        self._early_methods: dict[str, PowerMethod] = {}
        """Answers that were needed before a probe, by host."""
        self.new: dict[str, Machine] = {}
        self.ips: dict[str, str] = {}

    def select(self, names: Sequence[str], address: str = "") -> list[str]:
        """Return the names of the machines. Ask if there are neither names nor an address. Raises CommandError."""
        if not (names or address):
            return self._ask_machines()
        self.new, known = {}, [*self._slots, *self._installation.nodes]
        if not address and len(names) == 1 and names[0] not in known and re.search("[.:]", names[0]):
            self._terminal.print(f'No node has the name "{names[0]}", so it is used as an address.')
            names, address = [], names[0]
        if address and len(names) > 1:
            raise UsageError(f"--address describes one machine, not {', '.join(names)}. Run init once for each.")
        found = None
        if address:
            found = find_machine(self._session, self._slots, "".join(names), address, self._check_probe)
        names = [found.name] if found else list(names)
        for name in names:
            if slot := self._slots.get(name):
                if slot.spec.probe and slot not in self._installation.slots:
                    _, self.ips[slot.name] = self._check_probe(slot, may_choose_port=False)
            elif found:
                self.new[name], self.ips[name] = found, found.ip
            else:
                self._installation.check_available(name, self._pool)
                self.new[name] = Machine.of_node(self._installation.nodes[name])
        return names

    def _check_probe(self, slot: Node, may_choose_port: bool) -> tuple[JsonObject, str]:  # noqa: FBT001 - a ProbeCheck
        """Call `check_probe`, and allow the address if necessary. The slot of a new machine has only a probe."""
        try:
            return check_probe(self._session, slot, may_choose_port=may_choose_port)
        except ProbeNotAllowedError as error:
            host = probe_host(slot)
            machine = Machine(slot.name, host, find_ipv4_address(host))
            wake_on_lan = self._rejects_wake_on_lan(machine) and self._will_use_wake_on_lan(machine, slot)
            needs = replace(self._foresee(slot, machine.ip), hosts=[host], wake_on_lan=wake_on_lan)
            if instructions := self._session.helm.provide(needs):
                raise CommandError(f"{error} Add it to the Helm value probes.allowed. {instructions}") from error
        return check_probe(self._session, slot, may_choose_port=may_choose_port)

    def _foresee(self, slot: Node, ip: str) -> Needs:
        """Return what a standalone machine will need later, so that one upgrade is enough."""
        existing = slot if slot in self._slots.values() else None
        return Needs(
            watched=[ip] if self._connections.may_be_watched(existing) else (),
            is_watching_decided=existing is not None or self._connections.has_flag,
            has_apps=needs_following_apps(self._installation, slot, ip),
        )

    def _rejects_wake_on_lan(self, machine: Machine) -> bool:
        return self._installation.rejects_wake_on_lan(lookup_slot(machine, {}))

    def _will_use_wake_on_lan(self, machine: Machine, slot: Node) -> bool:
        if slot in self._slots.values():
            return any(step.driver == "wakeOnLan" for _, step in driver_steps_of(slot))
        method = self._session.flags.method(machine.name)
        if method is None and self._terminal.is_interactive:
            method = self._early_methods[machine.host] = self._terminal.retry(partial(self._ask_method, machine))
        return method is not None and method.on == "wakeOnLan"

    def _enable_wake_on_lan(self, machine: Machine) -> None:
        needs = Needs()
        if machine.probe:
            draft = Node.from_json({"metadata": {"name": machine.name}, "spec": {"probe": machine.probe}})
            needs = self._foresee(draft, find_ipv4_address(machine.ip))
        if instructions := self._session.helm.provide(replace(needs, wake_on_lan=True)):
            raise CommandError(
                "Wake-on-LAN is disabled in this installation. Set the Helm value wakeOnLan.enabled=true. "
                + instructions
            )

    def _ask_machines(self) -> list[str]:
        """List the nodes and return those that the user selects."""
        nodes, terminal = self._installation.nodes, self._terminal
        available = []
        rows = [("NODE", "ADDRESS", "CAN BE MANAGED")]
        for name in sorted({*nodes, *self._slots}, key=natural_key):
            if name in self._slots:
                slot = self._slots[name]
                is_applied = slot in self._installation.slots
                note = f"already in {f'pool {slot.group}' if is_applied else self._file}"
                available += [] if is_applied else [name]
            elif reason := self._installation.unavailable_reason(nodes[name]):
                note = f"no, it {reason}"
            else:
                note = "yes"
                available.append(name)
            rows.append((name, nodes[name].internal_ip if name in nodes else probe_host(self._slots[name]), note))
        widths = [max(len(row[column]) for row in rows) for column in range(2)]
        for name, address, note in rows:
            terminal.print(f"{name:{widths[0]}}   {address:{widths[1]}}   {note}")
        if not terminal.is_interactive:
            example = available[0] if available else "NODE"
            raise UsageError(
                "no node selected. Without a terminal, name the nodes and their power method, for example:\n"
                f"  {self._installation.command('init', example, '--power=wakeOnLan+ssh', '--apply')}"
            )

        terminal.print("\nFor a machine that is not a node, such as a NAS, enter its address: HOST or HOST:PORT.")

        def ask() -> list[str]:
            answer = terminal.ask("\nWhich nodes should be powered on and off? (names, or all)")
            selected = available if fold(answer) == "all" else clean_names(answer.replace(",", " ").split())
            if not selected:
                raise UsageError("no node selected. Enter the name of a node.")
            return self.select(selected)

        return terminal.retry(ask)

    def power_method(self, machine: Machine) -> PowerMethod:
        """Return the method from the flags or the user, once the operator accepts it. Raises CommandError."""
        method = self._session.flags.method(machine.name) or self._early_methods.pop(machine.host, None)
        method = method or self._ask_method(machine)
        if machine.node and method.off == NO_SHUTDOWN:
            raise UsageError(f"{machine.name} is a node, so it needs a shutdown. Use for example {method.on}+ssh.")
        if method.on == "wakeOnLan" and self._rejects_wake_on_lan(machine):
            self._enable_wake_on_lan(machine)
        return method

    def _ask_method(self, machine: Machine) -> PowerMethod:
        name = machine.name
        methods = [*suggested_methods(), *([] if machine.node else [PowerMethod("wakeOnLan", NO_SHUTDOWN)])]
        if not self._terminal.is_interactive:
            raise UsageError(
                f"{name} needs a power method. Add --power METHOD, or --power {name}:METHOD for this machine "
                f"only. Common methods are {', '.join(map(str, methods))}."
            )
        choices = {str(number): str(method) for number, method in enumerate(methods, 1)}
        self._terminal.print(f"\nHow is {name} powered on and off?")
        for number, method in choices.items():
            self._terminal.print(f"  {number:>2}  {method:16} {_METHOD_DESCRIPTIONS.get(method, '')}")
        answer = self._terminal.ask(
            "Number, or a power-on and a power-off driver such as ipmi+ssh", str(self._last_method)
        )
        try:
            self._last_method = PowerMethod.parse(choices.get(answer, answer))
        except ValueError as error:
            raise UsageError(str(error)) from error
        return self._last_method
