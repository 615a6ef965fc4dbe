"""The step that keeps a slot's records up to date. Each record has a function that returns its changes."""

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.v2alpha1 import ClaimPhase, Node
from homelab_autoscaler.lifecycle.jobs.command import uses_wake_on_lan
from homelab_autoscaler.lifecycle.rules.hosts import is_active
from homelab_autoscaler.lifecycle.rules.user_requests import is_test_over, updated_record
from homelab_autoscaler.lifecycle.status.writer import patch_slot_records
from homelab_autoscaler.lifecycle.step import CONTINUE, StepResult, stop_and_requeue
from homelab_autoscaler.runtime import steady_for
from homelab_autoscaler.slot import annotation_values
from homelab_autoscaler.slot.depends_on import HostRecord
from homelab_autoscaler.slot.device_conflicts import PowerDevices, device_record, find_device_conflicts
from homelab_autoscaler.slot.power_test import PowerTest
from homelab_autoscaler.slot.requests import StoredRequests

if TYPE_CHECKING:
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

_KEEP_ENDED: Final = timedelta(days=1)
"""How long the clock can be ahead before a mode that has ended too early is lost."""


def store_records(deps: ControllerDependencies, cached: SlotSnapshot) -> StepResult:
    """Write all changes in one patch. A stale cache could undo a user's command."""
    snapshot = deps.uncached_snapshots.read(*cached.key) if _all_changes(deps, cached) else None
    if snapshot is None:
        return CONTINUE
    patch_slot_records(deps.client, snapshot.slot, _all_changes(deps, snapshot))
    return stop_and_requeue(deps, snapshot)


def _all_changes(deps: ControllerDependencies, snapshot: SlotSnapshot) -> dict[str, str | None]:
    changes = _request_changes(deps, snapshot) | _host_changes(deps, snapshot)
    return changes | device_changes(deps, snapshot.slot) | _address_changes(snapshot)


def _request_changes(deps: ControllerDependencies, snapshot: SlotSnapshot) -> dict[str, str | None]:
    """Return the changes to the stored requests, and remove a power test that is over."""
    slot, record = snapshot.slot, updated_record(deps.request_input(snapshot))
    record = record.with_ended(_worth_keeping(deps, snapshot, record), snapshot.now)
    return record.changes_to(slot) | (PowerTest.changes(slot, None) if is_test_over(snapshot) else {})


def _worth_keeping(deps: ControllerDependencies, snapshot: SlotSnapshot, current: StoredRequests) -> StoredRequests:
    """Return the slot's record without the ended entries that must not count again if the clock is set back."""
    stored = StoredRequests.read(snapshot.slot)
    if steady_for(deps.clock) >= _KEEP_ENDED:
        stored = stored.without_ended(snapshot.now - _KEEP_ENDED)
    # A later *on* replaces an ended *off*. A user who may not change *off* cannot remove it.
    return replace(stored, off=replace(stored.off, forced_at=None) if stored.off and not current.on else None)


def _host_changes(deps: ControllerDependencies, snapshot: SlotSnapshot) -> dict[str, str | None]:
    """Return the change that brings the slot's `HostRecord` up to date, or {}."""
    slot, dependents = snapshot.slot, set(snapshot.dependent_names)
    recorded = HostRecord.read(slot)
    for name in recorded.dependents:
        other = deps.cached.slots.get(name, slot.namespace)
        is_off = snapshot.boot.is_shut_down and not snapshot.may_be_running
        if other.spec.unsupported_reason if other else not is_off:
            dependents.add(name)

    def counts_as_running(name: str) -> bool:
        dependent = snapshot.related(name)
        if dependent is None or dependent.awaits_probe:
            return name in recorded.running
        return is_active(dependent)

    kept = tuple(sorted(dependents))
    return HostRecord.changes(slot, HostRecord(kept, tuple(filter(counts_as_running, kept))) if kept else None)


def device_changes(deps: Dependencies, slot: Node) -> dict[str, str | None]:
    """Return the change that brings the slot's `power-devices` up to date, or {}."""

    def may_be_on(other: Node) -> bool:
        snapshot = deps.snapshots.read(other.namespace, other.name, include_deleted=True)
        return snapshot is None or snapshot.is_reclaimed or snapshot.may_be_running

    conflicts = find_device_conflicts(slot, deps.cached.slots_for_device)
    record = device_record(slot, conflicts, may_be_on, lambda uid: any(o.uid == uid for o in deps.cached.slots.list()))
    return PowerDevices.changes(slot, record)


def _address_changes(snapshot: SlotSnapshot) -> dict[str, str]:
    """Return the change to `last-address`, from which Wake-on-LAN takes the subnet of a machine that is off."""
    slot, claim, node = snapshot.slot, snapshot.owning_claim, snapshot.node
    if claim is None or claim.phase is not ClaimPhase.READY or node is None or not uses_wake_on_lan(slot):
        return {}
    if snapshot.unusable_reason or snapshot.is_foreign_node:
        return {}
    key, address = names.ANNOTATION_LAST_ADDRESS, annotation_values.read_address(node.internal_ip)
    return {key: address} if address and address != slot.metadata.annotations.get(key) else {}
