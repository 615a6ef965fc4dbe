"""Checks the optional features of a pool: wake on demand, UPS shedding and maintenance wake.

A feature that no pool uses has no findings.
"""

from typing import TYPE_CHECKING

from homelab_api.conditions import sanitize_message
from homelab_api.control_plane import control_plane_marker
from homelab_api.v2alpha1 import ClaimCondition, UpsState
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from homelab_autoscaler.demand.usage import FIX_PREFIX
from homelab_autoscaler.doctor.conditions import condition_findings
from homelab_autoscaler.doctor.finding import DoctorCheck
from homelab_autoscaler.doctor.neighbours import Service
from homelab_autoscaler.doctor.servers import check_nut_server
from homelab_autoscaler.slot.expected_metadata import lacks_size_for_waking
from homelab_autoscaler.slot.node_slots import node_slots
from homelab_autoscaler.views.text import sentence

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.core import CoreNode
    from homelab_api.v2alpha1 import Group, Node
    from homelab_autoscaler.doctor.finding import Finding
    from homelab_autoscaler.doctor.state import DoctorState


def check_wake_on_demand(state: DoctorState) -> Iterator[Finding]:
    """Check that the operator can watch pods and knows each machine's size, and that no stray pod keeps one on."""
    check = DoctorCheck.WAKE_ON_DEMAND
    groups = [group for group in state.groups if group.spec.wake_on_demand]
    problems = condition_findings(state, check)
    for group in groups:
        for slot, node in _machines(state, group):
            if lacks_size_for_waking(slot, group, node):
                message = "The machine's size is unknown, so pods that request CPU, memory or a GPU do not wake it."
                fix = (
                    f"Set spec.nodeCapacity of the slot, or run `homelab-autoscaler on {slot.name} --for 15m` once, "
                    "so that the operator remembers its node."
                )
                problems.append(check.warning(message, state.name_of(slot), fix=fix))
    problems += _check_stray_pods(state)
    yield from problems
    if groups and not problems:
        yield check.passed(f"The size of each machine is known in {len(groups)} pool(s) with wake on demand.")


def _check_stray_pods(state: DoctorState) -> Iterator[Finding]:
    slots = {(slot.namespace, slot.name): slot for slot in state.slots}
    for claim in state.claims:
        slot, idle = slots.get((claim.namespace, claim.slot_name)), claim.condition(ClaimCondition.IDLE)
        if slot and idle and claim.wants_machine and claim.status.stray_pod:
            message = f"Only pods that did not wake the machine keep it on. {sentence(sanitize_message(idle.message))}"
            fix = f"Apply the fix for each pod. To keep the machine on, run `homelab-autoscaler on {slot.name}`."
            if FIX_PREFIX in message:  # Otherwise only Jobs are running.
                yield DoctorCheck.WAKE_ON_DEMAND.warning(message, state.name_of(slot), fix=fix)


def check_ups(state: DoctorState) -> Iterator[Finding]:
    """Check that each pool's UPS can be read, and that the pool has no machine that is needed to resume."""
    check = DoctorCheck.UPS
    groups = [group for group in state.groups if group.spec.ups]
    problems = condition_findings(state, check)
    problems += [finding for group in groups for finding in _check_essential_nodes(state, group)]
    problems += [finding for group in groups for finding in check_nut_server(state, group)]
    if groups:
        problems += state.neighbours.skipped(check, Service, PodSummary)
    yield from problems
    reported = {finding.subject for finding in problems}
    for group in groups:
        subject, status = f"pool/{state.name_of(group)}", group.status.ups
        if subject in reported:
            continue
        if status is None or status.state is UpsState.UNKNOWN:
            yield check.skipped("The operator has not read the UPS yet.", subject)
        else:
            yield check.passed("The operator can read the UPS.", subject)


def _check_essential_nodes(state: DoctorState, group: Group) -> Iterator[Finding]:
    check = DoctorCheck.UPS
    for slot, node in _machines(state, group):
        if slot.spec.kubernetes_node_name in state.operator_nodes:
            role, fix = "runs the operator", "Move the operator to a node outside the pools."
        elif node is not None and control_plane_marker(node):
            role, fix = "is a control plane node", "Move the slot to a pool without spec.ups."
        else:
            continue
        if slot.spec.allow_control_plane:
            message = f"The machine {role}. If it is powered off in a power cut, the pools may not resume."
            yield check.failed(message, state.name_of(slot), fix=fix)
        else:
            yield check.warning(f"The machine {role}, so it stays on in a power cut.", state.name_of(slot), fix=fix)


def check_maintenance(state: DoctorState) -> Iterator[Finding]:
    """Report the maintenance wakes that failed or cannot start."""
    check = DoctorCheck.MAINTENANCE
    problems = condition_findings(state, check)
    yield from problems
    if not problems and any(group.spec.maintenance for group in state.groups):
        yield check.passed("No maintenance wake has failed or is blocked.")


def _machines(state: DoctorState, group: Group) -> Iterator[tuple[Node, CoreNode | None]]:
    nodes = {node.name: node for node in state.nodes}
    for slot in node_slots(state.slots):
        if (slot.namespace, slot.group) == (group.namespace, group.name):
            yield slot, nodes.get(slot.spec.kubernetes_node_name)
