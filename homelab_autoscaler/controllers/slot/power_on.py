"""The slot controller's steps for a machine that the operator did not power on.

`record_power_on` keeps the slot's power-on record up to date. `adopt` and `leave_to_owner` run instead of a
shutdown. `lifecycle/power_on.py` and the guard table make the decisions. See docs/design/powered-on.md.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.meta import ObjectMeta
from homelab_api.v2alpha1 import NodeReclaim, NodeReclaimSpec, ReclaimSource, SlotRef
from homelab_autoscaler.controllers.slot.operations import report_lock
from homelab_autoscaler.controllers.slot.result import CONTINUE, StepResult, stop_and_requeue
from homelab_autoscaler.lifecycle import boot, events, manual_power_on, power_on
from homelab_autoscaler.lifecycle.guards.base import Alternative
from homelab_autoscaler.lifecycle.jobs.client import runs_power_driver
from homelab_autoscaler.lifecycle.jobs.unsuspend import check_guards
from homelab_autoscaler.lifecycle.lock import LockHeldError
from homelab_autoscaler.lifecycle.node.patches import returning_patch
from homelab_autoscaler.lifecycle.shutdown import launch as shutdown
from homelab_autoscaler.lifecycle.shutdown.drain_policy import current_drain_start
from homelab_autoscaler.lifecycle.status.writer import patch_slot_records
from homelab_autoscaler.lifecycle.transition import RequeueError, TransitionContext
from homelab_autoscaler.phase import Operation
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.runtime import AlreadyExistsError, get_or_none
from homelab_autoscaler.slot.power_on_record import BootStage, PowerOnRecord, PowerOnState
from homelab_autoscaler.slot.power_test import is_under_test
from homelab_autoscaler.slot.requests import why_unreadable
from homelab_autoscaler.slot.shutdown_record import ShutdownRecord

if TYPE_CHECKING:
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.jobs.pods import JobPodInspector
    from homelab_autoscaler.lifecycle.node.heartbeat import HeartbeatTracker
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings


def record_power_on(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Store who powered the machine on, or that it is off, as soon as there is evidence."""
    slot, stored = snapshot.slot, snapshot.power_on_record
    if snapshot.group is None or snapshot.unsupported_spec or snapshot.namespace_conflict:
        return CONTINUE
    cached_record = power_on.current_record(snapshot, deps.settings)
    if cached_record.is_manual and not (stored and stored.is_manual) and not _is_manual_uncached(deps, snapshot):
        return stop_and_requeue(deps, snapshot)
    record = with_uncached_evidence(deps, snapshot, cached_record)

    is_absent = PowerOnRecord.annotation not in slot.metadata.annotations
    if record == stored or (is_absent and record.state is PowerOnState.OFF):
        if _watches_lease(snapshot, record) and snapshot.settle_until() is not None:
            return StepResult(snapshot.now + timedelta(seconds=deps.heartbeats.poll_seconds))
        deadline = power_on.reboot_deadline(snapshot, deps.settings)
        return StepResult(deadline if deadline and deadline > snapshot.now else None)
    patch_slot_records(deps.client, deps.recorder, slot, PowerOnRecord.changes(slot, record))
    return stop_and_requeue(deps, snapshot)


def with_uncached_evidence(
    deps: ControllerDependencies, snapshot: SlotSnapshot, record: PowerOnRecord
) -> PowerOnRecord:
    """Return the record, corrected by what the startup Job's pod, the kubelet's Lease and the claim sources show."""
    record = _with_startup_result(deps.pods, deps.settings, snapshot, record)
    if _watches_lease(snapshot, record) and (record.renewed_late or _has_resumed(deps.heartbeats, snapshot, record)):
        if _may_be_slow_shutdown(snapshot, record):
            return replace(record, renewed_late=True)
        return power_on.manual_record(snapshot, record, deps.settings)
    return power_on.with_boot_during_claim(deps.request_input(snapshot), record)


def _is_manual_uncached(deps: ControllerDependencies, snapshot: SlotSnapshot) -> bool:
    """Confirm a manual power-on. The caches may lack the operator's own startup, or show a Node that is gone."""
    uncached = deps.uncached_snapshots.read(*snapshot.key)
    return uncached is not None and power_on.current_record(uncached, deps.settings).is_manual


def _with_startup_result(
    pods: JobPodInspector, settings: Settings, snapshot: SlotSnapshot, record: PowerOnRecord
) -> PowerOnRecord:
    """Correct the record if the startup Job's pod shows that the machine was on before the operator's command."""
    job = power_on.startup_job(snapshot, record) if record.startup_claim_uid else None
    if job is None:
        return record
    if not job.finished:
        was_on = boot.has_come_on(snapshot, record) and not pods.has_command_begun(job)
    elif job.succeeded and runs_power_driver(job):
        result = pods.driver_exit(job)
        # After a failed pod, the Job's next pod may have found the effect of the first pod's command.
        was_on = result is not None and result.was_already_on and not job.status.failed
        record = replace(record, startup_claim_uid="")
    else:
        return record
    return power_on.manual_record(snapshot, record, settings) if was_on else record


def _watches_lease(snapshot: SlotSnapshot, record: PowerOnRecord) -> bool:
    """Return whether only the Lease can show a wake from suspend, because the Node has stayed Ready."""
    return record.state is PowerOnState.SHUT_DOWN and power_on.detects_wake(snapshot)


def _has_resumed(heartbeats: HeartbeatTracker, snapshot: SlotSnapshot, record: PowerOnRecord) -> bool:
    """Return whether the kubelet has renewed its Lease after a confirmed power-off or after a pause.

    Any other renewal proves nothing. The machine may be slow to shut down, or may have ignored the command.
    """
    if not record.node_lease_renewed_at:
        return heartbeats.renewed_after_pause(snapshot.node_name, snapshot.observation.since)
    renewed_at = heartbeats.last_renewal(snapshot.node_name)
    return renewed_at is not None and renewed_at.isoformat() != record.node_lease_renewed_at


def _may_be_slow_shutdown(snapshot: SlotSnapshot, record: PowerOnRecord) -> bool:
    """Return whether a late renewal counts as a wake only if the node is still Ready after `power_off_wait`.

    A machine with an owner does not wait, because a claim could take it meanwhile.
    """
    if record.node_lease_renewed_at or snapshot.settle_until() is None or snapshot.is_reclaimable:
        return False
    slot = snapshot.slot
    script_may_suspend = slot.spec.shutdown_pod_spec is not None and slot.always_keeps_node(snapshot.group)
    return not (slot.may_suspend or script_may_suspend)


def record_end_of_old_boot(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Store that an unconfirmed power-off can no longer take effect. Later, the Node may not show that."""
    record = snapshot.shutdown_record
    if not record.old_boot_may_run:
        return CONTINUE
    if not _is_old_boot_over(deps, replace(snapshot, node=deps.cached.nodes.get(snapshot.node_name))):
        return StepResult(snapshot.now + timedelta(seconds=deps.heartbeats.poll_seconds))
    # A cached Node may be older than the record.
    node = get_or_none(deps.client, CoreNode, snapshot.node_name, namespace=None)
    if not _is_old_boot_over(deps, replace(snapshot, node=node)):
        return StepResult(deps.after_requeue_delay(snapshot.now))
    claim, power = snapshot.owning_claim, snapshot.slot.spec.power
    if node and node.status_unknown and claim and claim.is_starting_up and not (power and power.sleep):
        # The machine may only be disconnected, so the readiness gate still has to reject this boot.
        record = replace(record, unconfirmed_boot_id=record.boot_id_at_power_off)
    changes = ShutdownRecord.changes(snapshot.slot, replace(record, old_boot_may_run=False))
    was_patched = patch_slot_records(deps.client, deps.recorder, snapshot.slot, changes)
    return stop_and_requeue(deps, snapshot) if was_patched else CONTINUE


def _is_old_boot_over(deps: ControllerDependencies, snapshot: SlotSnapshot) -> bool:
    """Return whether the machine has gone since its shutdown Job, or has ignored that Job."""
    record, power, take_back = snapshot.shutdown_record, snapshot.slot.spec.power, snapshot.take_back
    if not record.is_old_boot(snapshot.node) or take_back.maybe_sent_at is None:
        return True
    outlasted_at = take_back.outlasted_at(snapshot.node, snapshot.now, deps.settings)
    if outlasted_at is not None and snapshot.now >= outlasted_at:
        return True
    claim = snapshot.owning_claim
    if power is None or power.sleep is None or claim is None or not claim.is_starting_up:
        return False
    # A suspend keeps the boot ID, and a short one does not change the Node at all.
    results = (
        deps.pods.driver_exit(job) for job in snapshot.jobs if job.succeeded and job.name == claim.status.job_name
    )
    has_returned = any(result and result.reported_power is PowerAction.ON for result in results)
    return has_returned or deps.heartbeats.renewed_after_pause(snapshot.node_name, ready_since=None)


def adopt(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Store the adoption of a running machine. Its claim follows from that request."""
    if is_under_test(snapshot.slot) or why_unreadable(snapshot.slot):
        return CONTINUE
    record = replace(snapshot.stored_requests, adopted=True)
    patch_slot_records(deps.client, deps.recorder, snapshot.slot, record.changes_to(snapshot.slot))
    return stop_and_requeue(deps, snapshot)


def leave_to_owner(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Drain the node as for a shutdown, then create a PowerButton reclaim, which ends the claim."""
    ctx, claim = TransitionContext(deps, snapshot), snapshot.owning_claim
    if claim is not None and claim.active and manual_power_on.has_outlived_claim(snapshot, deps.settings):
        return CONTINUE  # The claim controller completes the claim first.
    if current_drain_start(snapshot) is None and not _is_chosen_uncached(ctx, Alternative.LEAVE_TO_OWNER):
        return stop_and_requeue(deps, snapshot)
    try:
        shutdown.lock_slot(ctx)
        shutdown.cordon_and_drain_node(ctx)
    except RequeueError as wait:
        return StepResult(wait.requeue_at, wait.conditions)
    except LockHeldError as error:
        return report_lock(deps, snapshot, error)
    if _is_chosen_uncached(ctx, Alternative.LEAVE_TO_OWNER):
        _create_reclaim(deps, snapshot)
    return stop_and_requeue(deps, snapshot)


def taint_sleeping_node(deps: ControllerDependencies, snapshot: SlotSnapshot) -> None:
    """Keep pods off a machine that its owner may have suspended during a window, until its boot ID is known."""
    record, node = snapshot.power_on_record, snapshot.node
    if record is None or record.reclaimed_boot_stage is not BootStage.STOPPED or node is None:
        return
    if snapshot.is_reclaimed or snapshot.freeze or snapshot.is_foreign_node:
        return
    if all(taint.key != names.TAINT_RETURNING for taint in node.spec.taints):
        deps.node_writer.try_apply(node, returning_patch(node))


def reclaim_resumed_machine(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Give a machine that was only asleep back to its owner, whatever requests it."""
    if not _needs_new_reclaim(snapshot):
        return CONTINUE
    uncached = deps.uncached_snapshots.read(*snapshot.key)  # The cached slot may be from before a return.
    if uncached is not None and _needs_new_reclaim(uncached):
        _create_reclaim(deps, uncached)
    return stop_and_requeue(deps, snapshot)


def _needs_new_reclaim(snapshot: SlotSnapshot) -> bool:
    record = snapshot.power_on_record
    return record is not None and record.has_resumed and not snapshot.is_reclaimed


def _create_reclaim(deps: ControllerDependencies, snapshot: SlotSnapshot) -> None:
    slot, reason = snapshot.slot, manual_power_on.button_reclaim_reason(snapshot)
    spec = NodeReclaimSpec(slot_ref=SlotRef(name=slot.name), reason=reason, source=ReclaimSource.POWER_BUTTON)
    try:
        deps.client.create(NodeReclaim(metadata=ObjectMeta(name=slot.name, namespace=slot.namespace), spec=spec))
    except AlreadyExistsError:
        return
    message = (
        "the machine was powered on manually, so it is treated as reclaimed by its owner and stays on. To return it to "
        f"its pool, run `homelab-autoscaler return {slot.name}`"
    )
    deps.recorder.event(slot, "Normal", events.POWERED_ON_BY_OWNER, message)


def _is_chosen_uncached(ctx: TransitionContext, alternative: Alternative) -> bool:
    """Return whether an uncached read leads to the same alternative. The machine may have just been claimed."""
    blocked = check_guards(ctx, Operation.SHUTDOWN_NODE, ctx.deps.uncached_snapshots.read(*ctx.snapshot.key))
    return blocked is not None and blocked.alternative is alternative
