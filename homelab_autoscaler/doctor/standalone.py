"""Checks `spec.probe` and `spec.dependsOn`. It sends no probe, because the user may be in another network."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import DisplayStatus
from homelab_api.v2alpha1.probe import ProbeState
from homelab_autoscaler.doctor.finding import DoctorCheck
from homelab_autoscaler.lifecycle.missing_kubelet import PROBE_FAILED
from homelab_autoscaler.phase.observation import observe_probe
from homelab_autoscaler.slot.depends_on import paths_to_hosts
from homelab_autoscaler.slot.machine_addresses import find_node_at_address
from homelab_autoscaler.views.text import sentence

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.doctor.finding import Finding
    from homelab_autoscaler.doctor.state import DoctorState

_SHOULD_RESPOND: Final = frozenset({DisplayStatus.NOT_READY, DisplayStatus.UNKNOWN, DisplayStatus.KEPT_ON})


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
    if slot.status.display_status in _SHOULD_RESPOND or any(c.reason == PROBE_FAILED for c in slot.status.conditions):
        return check.failed(problem, name, fix="Check the machine, the network and spec.probe of the slot.")
    return check.skipped(f"{problem} This is normal while the machine is off or booting.", name)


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
