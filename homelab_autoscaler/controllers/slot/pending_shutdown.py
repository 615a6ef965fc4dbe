"""Maintain a slot's pending shutdown record and finalizer outside of power operations.

Operations write and complete the record together with the lock. This module handles the remaining cases: restoring a
removed finalizer, repairing annotations, giving up on a shutdown that cannot be proven, and cleaning up once the
machine is off.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import new_condition
from homelab_api.v2alpha1 import Node, PowerState, SlotCondition
from homelab_autoscaler.controllers.slot import conditions
from homelab_autoscaler.controllers.slot.conditions import SlotConditionWriter
from homelab_autoscaler.lifecycle import annotation_repair, events, pending_shutdown
from homelab_autoscaler.lifecycle.lock import read_lock
from homelab_autoscaler.lifecycle.node.heartbeat import Heartbeat
from homelab_autoscaler.lifecycle.node.patches import has_drain_changes
from homelab_autoscaler.lifecycle.power_status import wording
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown

if TYPE_CHECKING:
    from collections.abc import Mapping

    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.runtime import Client

_RECLAIMED_WARNING: Final = (
    "its owner took the machine while a shutdown was owed, and nobody saw it going off; look at it"
)


def sync(deps: Dependencies, snapshot: SlotSnapshot) -> bool:
    """Drop the pending shutdown of a reclaimed or abandoned machine, or add a missing finalizer.

    Call this before evaluating the decision table.

    Returns:
        True if the slot was patched and must be reconciled again.
    """
    slot, record = snapshot.slot, PendingShutdown.read(snapshot.slot)
    if record is not None and record.is_pending:
        if snapshot.reclaim is not None:
            return _drop_pending_shutdown(
                deps, snapshot, _RECLAIMED_WARNING if snapshot.power is PowerState.OFF else ""
            )
        if snapshot.slot_pending_shutdown is not None and conditions.is_abandoned(slot) and not slot.deleting:
            return _drop_pending_shutdown(deps, snapshot, "")
    finalizers = pending_shutdown.with_finalizer(slot)
    if finalizers is not None and _needs_finalizer(snapshot, record):
        patch_slot_metadata(deps.client, slot, {"finalizers": finalizers})
        return True
    return False


def repair_annotations(deps: Dependencies, snapshot: SlotSnapshot) -> bool:
    """Rewrite the operator's annotations if they are unreadable. Return True if the slot was patched.

    Raises:
        ConflictError: The slot has changed since it was read.
    """
    repairs = annotation_repair.find_repairs(snapshot, deps.settings)
    if not repairs:
        return False
    patch_slot_metadata(deps.client, snapshot.slot, {"annotations": {repair.key: repair.value for repair in repairs}})
    for repair in repairs:
        deps.recorder.event(snapshot.slot, "Warning", events.ANNOTATION_UNREADABLE, repair.message)
    return True


def give_up_if_unprovable(deps: Dependencies, snapshot: SlotSnapshot) -> bool:
    """Drop a pending shutdown that has no claim, no attempts left and no heartbeat. Return True if dropped.

    As with a claim's pending shutdown, the node is kept and PowerUnknown asks a user to check the machine.
    """
    out_of_attempts = snapshot.shutdown_record.attempts >= deps.settings.max_attempts
    has_no_heartbeat = snapshot.power is PowerState.OFF and snapshot.heartbeat in {
        Heartbeat.STOPPED,
        Heartbeat.NOT_FOUND,
    }
    if (
        snapshot.owning_claim is not None
        or snapshot.slot_pending_shutdown is None
        or not (out_of_attempts and has_no_heartbeat)
    ):
        return False
    return _drop_pending_shutdown(
        deps, snapshot, f"{wording.describe_unconfirmed_shutdown(snapshot.shutdown_record)}; look at it"
    )


def clean_up(deps: Dependencies, snapshot: SlotSnapshot) -> None:
    """Reset the shutdown attempts of a machine that is off and unclaimed.

    If the slot is completely idle, the same write removes its pending shutdown record and its finalizer.
    """
    slot = snapshot.slot
    annotations: dict[str, str | None] = {}
    if snapshot.shutdown_record.attempts:
        annotations[names.ANNOTATION_SHUTDOWN_LEDGER] = snapshot.shutdown_record.with_attempts_reset().serialize()
    metadata: dict[str, object] = {}
    if _is_idle(snapshot):
        annotations |= pending_shutdown.removed_annotation(slot)
        if names.FINALIZER_SLOT in slot.metadata.finalizers and not slot.deleting:
            metadata["finalizers"] = pending_shutdown.without_finalizer(slot) or None
    if annotations:
        metadata["annotations"] = annotations
    if metadata:
        patch_slot_metadata(deps.client, slot, metadata)


def _is_idle(snapshot: SlotSnapshot) -> bool:
    """Return whether the machine is confirmed off, with no claim, Job, lock, drain or pending shutdown."""
    has_claims = any(claim.active or claim.committed for claim in snapshot.claims)
    busy = (
        has_claims
        or snapshot.unfinished_jobs()
        or snapshot.shutdown_record.in_progress
        or read_lock(snapshot.slot) is not None
    )
    return (
        not busy
        and snapshot.decision_input().off_confirmed
        and not snapshot.has_pending_shutdown
        and not has_drain_changes(snapshot.node)
    )


def _needs_finalizer(snapshot: SlotSnapshot, record: PendingShutdown | None) -> bool:
    """Return whether the machine is on and about to be shut down, or may be on because of a claim."""
    if snapshot.owning_claim is None and snapshot.reclaim is None and snapshot.power is PowerState.ON:
        return True
    return any(claim.committed for claim in snapshot.claims) or (record is not None and record.is_pending)


def _drop_pending_shutdown(deps: Dependencies, snapshot: SlotSnapshot, warning: str) -> bool:
    """Remove the pending shutdown without proof that the machine is off. Always return True.

    A non-empty `warning` is written to PowerUnknown first, so that a crash between the two writes cannot lose it.
    """
    if warning:
        SlotConditionWriter(deps.client, deps.clock, deps.recorder).set(
            snapshot.slot, new_condition(SlotCondition.POWER_UNKNOWN, True, "ShutdownUnproven", warning)
        )
    annotations = {
        **pending_shutdown.removed_annotation(snapshot.slot),
        names.ANNOTATION_SHUTDOWN_LEDGER: snapshot.shutdown_record.with_attempts_reset().serialize(),
    }
    body = {"metadata": {"annotations": annotations}}
    deps.client.patch(Node, snapshot.slot.name, snapshot.slot.namespace, MergePatch(body))
    return True


def patch_slot_metadata(client: Client, slot: Node, metadata: Mapping[str, object]) -> None:
    """Patch a slot's metadata, requiring the resourceVersion that was read.

    Raises:
        ConflictError: The slot has changed since it was read.
    """
    body = {"metadata": {**metadata, "resourceVersion": slot.metadata.resource_version}}
    client.patch(Node, slot.name, slot.namespace, MergePatch(body))
