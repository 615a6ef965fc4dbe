"""The steps that repair a slot's stored state and clean up after operations."""

from contextlib import suppress
from datetime import timedelta
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.v2alpha1 import ClaimPhase, PowerState
from homelab_autoscaler.controllers.slot import slot_finalizer
from homelab_autoscaler.controllers.slot.conditions import find_older_slot
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.monitor import needs_monitor
from homelab_autoscaler.lifecycle.node.patches import cleanup_patch, has_drain_changes
from homelab_autoscaler.lifecycle.node.writer import NodeWriter
from homelab_autoscaler.lifecycle.operation import rollback
from homelab_autoscaler.lifecycle.rules import annotation_repair, conditions
from homelab_autoscaler.lifecycle.rules.earlier_startup import earlier_startup_end
from homelab_autoscaler.lifecycle.shutdown.monitor import lost_job_changes
from homelab_autoscaler.lifecycle.step import CONTINUE, StepResult, stop_and_requeue
from homelab_autoscaler.phase import RuleName, matching_rule
from homelab_autoscaler.phase.observation import Heartbeat
from homelab_autoscaler.reclaim.restore import Restorer
from homelab_autoscaler.runtime import ConflictError, NotFoundError, patch_metadata
from homelab_autoscaler.slot.lock import LockKind, read_lock
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

if TYPE_CHECKING:
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot


def finish_missed_return(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Finish returning a machine to the cluster if its NodeReclaim was force-deleted."""
    return stop_and_requeue(deps, snapshot) if Restorer(deps).finish_missed_return(snapshot) else CONTINUE


def restore_protected_node(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Remove the operator's cordon and taints from a node that has become protected, even if the slot is invalid."""
    node = snapshot.node
    writer = NodeWriter(deps.client, deps.protection.removal_reason) if snapshot.is_reclaimed else deps.node_writer
    is_protected = node is not None and not snapshot.namespace_conflict and writer.protection_reason(node)
    if node and is_protected and not find_older_slot(snapshot.slot, deps.cached.slots_for_node(node.name)):
        with suppress(ConflictError, NotFoundError):  # The node's watch event triggers another reconcile.
            writer.try_apply(node, cleanup_patch(node))  # `ErrorReporter` requeues after an error.
    return CONTINUE


def repair_annotations(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Rewrite the operator's annotations if they cannot be parsed."""
    repairs = annotation_repair.find_repairs(snapshot, deps.settings)
    if not repairs:
        return CONTINUE
    patch_metadata(deps.client, snapshot.slot, {"annotations": repairs})
    for key, value in repairs.items():
        if value != snapshot.slot.metadata.annotations.get(key):
            message = f"annotation {key} was missing or invalid, so it was reset to {value}"
            deps.recorder.event(snapshot.slot, "Warning", events.ANNOTATION_UNREADABLE, message)
    return stop_and_requeue(deps, snapshot)


def unlock_after_reclaim(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Release the lock of an operation that a reclaim interrupted. Nothing else would release it."""
    if snapshot.reclaim is None or snapshot.needs_ejection(snapshot.reclaim) or snapshot.unfinished_jobs():
        return CONTINUE
    record = snapshot.shutdown_progress
    if record.in_progress and snapshot.unrecorded_shutdown_job is None:
        # A drain alone is no shutdown. A lost Job ends now, or it would seem recent when the machine is returned.
        annotations = ShutdownProgress.changes(snapshot.slot, record.rolled_back())
        if snapshot.missing_shutdown_job:
            annotations = lost_job_changes(snapshot, f"Job {record.job_name} was stopped for a reclaim")
        patch_metadata(deps.client, snapshot.slot, {"annotations": annotations})
        return stop_and_requeue(deps, snapshot)
    return stop_and_requeue(deps, snapshot) if deps.locks.clear_stale(snapshot.slot) else CONTINUE


def abort_obsolete_drain(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Undo the drain of a machine that was claimed again before its shutdown Job was created."""
    lock = read_lock(snapshot.slot)
    has_begun = snapshot.shutdown_progress.in_progress or (lock is not None and lock.kind == LockKind.SCALE_DOWN)
    if not has_begun or deps.locks.conflict(snapshot.slot) or not _is_drain_obsolete(snapshot):
        return CONTINUE
    rollback.abort(deps, snapshot)
    deps.locks.clear_stale(snapshot.slot)
    # If the claim needs the Job monitor, continue to the next step, which hands the slot over.
    return StepResult(requeue_at=deps.after_requeue_delay(snapshot.now), stop=not needs_monitor(snapshot))


def clear_stale_lock(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Remove a leftover lock when no operation is running. Wait until another process's lock expires."""
    claim, settle_until = snapshot.owning_claim, snapshot.settle_until()
    result = StepResult(requeue_at=settle_until)
    conflict = deps.locks.conflict(snapshot.slot)
    if conflict is not None and has_drain_changes(snapshot.node) and _is_drain_obsolete(snapshot):
        # Another process's lock prevents `abort_obsolete_drain`, so report why the node stays drained.
        result |= StepResult(conditions=(conditions.locked(conflict),))
    # A machine with a ready claim has no operation in progress, even if its last shutdown ended very recently.
    has_ready_claim = claim is not None and claim.wants_machine and claim.phase is ClaimPhase.READY
    if settle_until is not None and not has_ready_claim:
        return result  # The machine may still be powering off.
    deps.locks.clear_stale(snapshot.slot)
    return result | StepResult(conflict.until if conflict else None)


def unlock_after_earlier_startup(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Remove the lock that a deleted claim's startup has left, while the next claim waits for that boot."""
    if earlier_startup_end(snapshot) and not snapshot.unfinished_jobs():
        deps.locks.clear_stale(snapshot.slot)
    return CONTINUE


def clean_up_powered_off(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Delete the node of an unclaimed machine that a shutdown Job has powered off, and reset the shutdown attempts.

    If the machine only lost its heartbeat, the node is kept and the next boot reuses it. A kubelet that was only
    disconnected or hung would not register a deleted node again, so the machine would keep running unnoticed.
    """
    inputs = snapshot.decision_input()
    is_unused = matching_rule(inputs).name in {RuleName.UNCLAIMED_OFF, RuleName.ENDED_OFF}
    if snapshot.power is PowerState.ON or not is_unused:
        return CONTINUE
    result = CONTINUE
    if snapshot.heartbeat in {Heartbeat.UNKNOWN, Heartbeat.ALIVE} and snapshot.node is not None:
        # The heartbeat counts as stopped only after the kubelet's Lease has stayed unchanged for this long.
        result = StepResult(requeue_at=snapshot.now + timedelta(seconds=deps.settings.heartbeat_timeout))
    # A stopped heartbeat (`off_confirmed`) is not enough to delete the node. A shutdown Job must also have succeeded.
    if inputs.off_confirmed and snapshot.owning_claim is None and snapshot.boot.is_shut_down:
        requeue_at = deps.node_deleter.delete_or_wait(snapshot, off_since=snapshot.shutdown_ended_at())
        if requeue_at is not None:
            return result | StepResult(requeue_at=requeue_at)  # For example, volumes have not detached yet.
    slot_finalizer.clean_up(deps, snapshot)
    return result


def _is_drain_obsolete(snapshot: SlotSnapshot) -> bool:
    """Return whether a claim requests the machine again before a shutdown Job was created.

    While a shutdown Job runs, and shortly afterwards, the machine may be powering off and the claim must wait.
    """
    return bool(snapshot.live_claim) and not (
        snapshot.settle_until() or snapshot.unfinished_jobs(names.JOB_TYPE_SHUTDOWN)
    )
