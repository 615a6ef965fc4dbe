"""The steps of the slot controller for `spec.dependsOn`."""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api.conditions import new_condition
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.controllers.slot.result import CONTINUE, StepResult
from homelab_autoscaler.lifecycle.hosts import find_host_problem, uses_host
from homelab_autoscaler.runtime import patch_metadata
from homelab_autoscaler.slot.depends_on import HOST_UNAVAILABLE, HostRecord

if TYPE_CHECKING:
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot


def record_dependents(deps: ControllerDependencies, snapshot: SlotSnapshot) -> bool:
    """Update the slot's `HostRecord`. Return whether the slot was patched."""
    slot, dependents = snapshot.slot, set(snapshot.dependent_names)
    recorded = HostRecord.read(slot)
    for name in recorded.dependents:
        other = deps.cached.slots.get(name, slot.namespace)
        is_off = snapshot.shutdown_succeeded_since_boot and not snapshot.may_be_running
        if other.spec.unsupported_reason if other else not is_off:
            dependents.add(name)

    def counts_as_running(name: str) -> bool:
        dependent = snapshot.related(name)
        if dependent is None or dependent.awaits_probe:
            return name in recorded.running
        return uses_host(dependent)

    names = tuple(sorted(dependents))
    changes = HostRecord.changes(slot, HostRecord(names, tuple(filter(counts_as_running, names))) if names else None)
    if changes:
        patch_metadata(deps.client, slot, {"annotations": changes})
    return bool(changes)


def report_unavailable_host(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Report that the machine could not start, even if it has no claim. Claim sources then choose another slot."""
    if snapshot.is_running or not snapshot.awaited_host:
        return CONTINUE
    problem = find_host_problem(snapshot, deps.request_input(snapshot))
    if not problem:
        return CONTINUE
    waiting = new_condition(SlotCondition.WAITING, True, HOST_UNAVAILABLE, problem)
    return StepResult(deps.after_retry_interval(snapshot.now), (waiting,))
