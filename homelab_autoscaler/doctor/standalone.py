"""Checks `spec.probe` and `spec.dependsOn`. It sends no probe, because the user may be in another network."""

from datetime import timedelta
from itertools import pairwise
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import sanitize_message
from homelab_api.v2alpha1 import DisplayStatus
from homelab_api.v2alpha1.probe import ProbeState
from homelab_autoscaler.doctor.finding import DoctorCheck
from homelab_autoscaler.doctor.volumes import VOLUME_KINDS, volumes_by_server
from homelab_autoscaler.lifecycle.rules.silence import PROBE_FAILED
from homelab_autoscaler.phase.observation import observe_probe
from homelab_autoscaler.slot.depends_on import paths_to_hosts
from homelab_autoscaler.slot.machine_addresses import find_node_at_address, hosts_of
from homelab_autoscaler.views.text import sentence

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.doctor.finding import Finding
    from homelab_autoscaler.doctor.state import DoctorState

_UP: Final = frozenset({DisplayStatus.ON, DisplayStatus.RECLAIMED})
_SHORT_OFF_TIME: Final = timedelta(minutes=5)
"""Enough for one probe to wake a machine, and for a later probe to find it running."""
_SUSPICIOUS_WAKES: Final = 2


def check_probes(state: DoctorState) -> Iterator[Finding]:
    """Report the probe of each standalone machine."""
    return (_check_probe(state, slot) for slot in state.slots if slot.spec.probe)


def _check_probe(state: DoctorState, slot: Node) -> Finding:
    check, name, status = DoctorCheck.PROBES, state.name_of(slot), slot.status.probe
    problem = sentence(observe_probe(status).unusable_reason or "")
    if node := find_node_at_address(slot, state.nodes):
        fix = f"Correct the address, or replace spec.probe with kubernetesNodeName: {node.name}."
        return check.failed(f"The address belongs to node {node.name}, which blocks the power-off.", name, fix=fix)
    if not problem:
        return check.passed("The machine responds to its probe.", name)
    if status and status.state is ProbeState.NOT_ALLOWED:
        return check.failed(problem, name, fix="Add the address to the Helm value probes.allowed.")
    should_respond = slot.status.display_status in {DisplayStatus.ON, DisplayStatus.PROBLEM}
    if should_respond or any(entry.reason == PROBE_FAILED for entry in slot.status.conditions):
        return check.failed(problem, name, fix="Check the machine, the network and spec.probe of the slot.")
    return check.skipped(f"{problem} This is normal while the machine is off or booting.", name)


def check_unwanted_wakes(state: DoctorState) -> Iterator[Finding]:
    """Warn about each machine that the probe itself seems to wake."""
    message = (
        f"The last {_SUSPICIOUS_WAKES} times that the machine was off, it came up within minutes by itself. It "
        "probably wakes on any network packet, including the operator's probe."
    )
    fix = (
        "Let it wake only on magic packets. On Linux, `ethtool INTERFACE` must show `Wake-on: g`. On Windows, enable "
        '"Only allow a magic packet to wake the computer" for the network adapter.'
    )
    for slot in state.slots:
        if slot.spec.probe and _keeps_coming_up(slot, state.at):
            yield DoctorCheck.PROBES.warning(message, state.name_of(slot), fix=fix)


def _keeps_coming_up(slot: Node, now: datetime) -> bool:
    changes = slot.status.display_status_history  # Only a startup is Starting.
    wakes = [
        after.to in _UP and after.at - before.at <= _SHORT_OFF_TIME
        for before, after in pairwise(changes)
        if before.to is DisplayStatus.OFF
    ]
    stays_off = any(last.to is DisplayStatus.OFF and now - last.at > _SHORT_OFF_TIME for last in changes[-1:])
    return sum(wakes[-_SUSPICIOUS_WAKES:]) == _SUSPICIOUS_WAKES and not stays_off


def check_volumes(state: DoctorState) -> Iterator[Finding]:
    """Warn about each unlisted server that has an address of a machine. The operator does not resolve names."""
    check, slots = DoctorCheck.VOLUMES, [slot for slot in state.slots if slot.spec.probe]
    yield from state.neighbours.skipped(check, *VOLUME_KINDS) if slots else ()
    volumes = volumes_by_server(state.neighbours.view) if state.addresses else {}
    for slot in slots:
        own = {address for host in hosts_of(slot) for address in state.addresses.get(host, ())}
        for server in sorted(volumes.keys() - hosts_of(slot)):
            if not own.isdisjoint(state.addresses.get(server, ())):
                message = (
                    f"The server {server} of {min(volumes[server])} has this machine's address, but the slot does not "
                    "list it. Such volumes do not wake the machine, and it can power off while they are mounted."
                )
                fix = f"Add {server} to spec.probe.aliases of the slot."
                yield check.warning(sanitize_message(message), state.name_of(slot), fix=fix)


def check_dependencies(state: DoctorState) -> Iterator[Finding]:
    """Report missing hosts and cycles, which the webhook cannot rule out."""
    check = DoctorCheck.DEPENDENCIES
    for slot in (slot for slot in state.slots if slot.spec.depends_on):
        name, slots = state.name_of(slot), state.slots_in(slot.namespace)
        if missing := ", ".join(host for host in slot.spec.depends_on if host not in slots):
            fix = "Create each slot in the same namespace, or remove its name from spec.dependsOn."
            yield check.failed(f"The machine cannot start, because these hosts have no slot: {missing}.", name, fix=fix)
        elif cycle := paths_to_hosts(slot, slots.get).get(slot.name):
            fix = "Remove one of these entries from spec.dependsOn."
            yield check.failed(f"The machine cannot start, because it depends on itself: {cycle}.", name, fix=fix)
        else:
            yield check.passed(f"The machine starts after {', '.join(slot.spec.depends_on)}.", name)
