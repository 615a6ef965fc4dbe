"""Assigns a machine that is already on to a pending claim. No Job is created and no power command is sent.

The machine may only appear to be on, because a shutdown takes a while to have an effect. The claim therefore goes
through three steps:

1. It waits until no earlier shutdown can still take effect.
2. It is committed: the slot is locked and the claim gets its finalizer, as in any other startup.
3. It passes the readiness gate. The claim stays `pending` until then. Unless the machine has a pending shutdown from
   an earlier claim, this wait has no timeout and does not keep the lock.

See docs/design/claims.md.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import NodeClaim, PowerState
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.lock import LockHeldError
from homelab_autoscaler.lifecycle.node.patches import drain_taint_time
from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot, job_ended_at
from homelab_autoscaler.lifecycle.operation.transition import OperationEnd, TransitionContext
from homelab_autoscaler.lifecycle.startup import launch, readiness
from homelab_autoscaler.lifecycle.startup.readiness import GateStart
from homelab_autoscaler.runtime import reread

if TYPE_CHECKING:
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.settings import Settings


def check(deps: Dependencies, snapshot: SlotSnapshot, claim: NodeClaim) -> OperationEnd | datetime | None:
    """Run the claim's current step.

    Returns:
        How the startup ended, or else the time by which to check again. None if the machine is not on.
    """
    if snapshot.power is not PowerState.ON:
        return None
    poll_at = snapshot.now + timedelta(seconds=deps.settings.monitor_poll)
    if snapshot.identity.wrong_machine_message:
        return poll_at  # The Node is another slot's machine.
    if claim.committed and claim.status.started_at is not None:  # Steps 1 and 2 are done.
        group = snapshot.group
        assert group is not None  # The caller, `monitor.check`, returns early without a Group.
        return readiness.check(deps, snapshot, claim, group, GateStart(at=claim.status.started_at))
    # A Job, or a pod that has outlived its Job, could still send a power command. `stop_orphaned_pods` deletes such
    # pods and returns True while any remain.
    if snapshot.unfinished_jobs() or deps.jobs.stop_orphaned_pods(snapshot.slot):
        return poll_at
    until = shutdown_possible_until(deps.settings, snapshot, claim)
    if until is not None:
        return _sample_heartbeat_before(deps, snapshot, until)
    _commit(deps, snapshot, claim)
    return deps.after_requeue_delay(snapshot.now)  # Only a fallback: the claim's watch event normally comes first.


def shutdown_possible_until(settings: Settings, snapshot: SlotSnapshot, claim: NodeClaim) -> datetime | None:
    """Return the time until which an earlier shutdown may still take effect, or None if the claim need not wait.

    A command that the slot has recorded must be outlasted. If the operator has not followed the machine since its last
    claim, a Job may also have left no trace. The claim then waits for `lock_timeout`, the time after which the operator
    considers an unattended operation to be over.
    """
    until = snapshot.take_back.outlasted_at(snapshot.node, snapshot.now, settings) or snapshot.now
    if not _is_history_known(snapshot, claim):
        times = (*map(job_ended_at, snapshot.jobs), claim.metadata.creation_timestamp or snapshot.now)
        timeout = timedelta(seconds=settings.lock_timeout)
        until = max([until, *(at + timeout for at in times if at)])
    return until if snapshot.now < until else None


def _is_history_known(snapshot: SlotSnapshot, claim: NodeClaim) -> bool:
    """Return whether the progress record covers every Job since the machine was powered on."""
    if snapshot.boot.is_owners or snapshot.claimed_during_return_grace(claim):
        return True  # The operator has sent no power command since then.
    drained_at = drain_taint_time(snapshot.node) if snapshot.node else None
    created_at = snapshot.slot.metadata.creation_timestamp
    if snapshot.shutdown_progress.in_progress or (drained_at and created_at and drained_at <= created_at):
        return False  # A deleted slot leaves its taint if it may have sent a power-off.
    has_replaced_claim = any(other.committed and other.uid != claim.uid for other in snapshot.claims)
    return not claim.is_applied or has_replaced_claim or bool(snapshot.slot.spec.probe or snapshot.command.refused_at)


def _commit(deps: Dependencies, snapshot: SlotSnapshot, claim: NodeClaim) -> None:
    """Lock the slot and add the claim's finalizer, as a startup does, but create no Job.

    Raises:
        LockHeldError: Another operation holds the slot lock.
    """
    # The snapshot may be stale. Do not commit a claim that was released or replaced in the meantime.
    fresh_claim = reread(deps.client, claim)
    if fresh_claim is None or not fresh_claim.wants_machine:
        return
    ctx = TransitionContext(deps, snapshot)
    ctx.claim = fresh_claim
    # If the claim ends before it has its finalizer, `cancel.py` then removes the lock and the pending shutdown.
    ctx.job_may_exist = False
    try:
        launch.lock_slot_and_record_pending_shutdown(ctx)
    except LockHeldError as error:
        deps.recorder.event(snapshot.slot, "Normal", events.SCALE_UP_DEFERRED, str(error))
        raise
    launch.add_claim_finalizer(ctx)
    deps.unlaunched.discard(snapshot.key)
    message = f"machine {snapshot.slot.name} was already on"
    deps.claim_status.set_machine_committed(ctx.require_claim(), message, power_requested=False)
    if snapshot.command.refused_at and snapshot.node and snapshot.is_usable:
        deps.node_writer.uncordon(snapshot.node_name)  # The readiness gate would first wait for the next heartbeat.


def _sample_heartbeat_before(deps: Dependencies, snapshot: SlotSnapshot, until: datetime) -> datetime:
    """Read the kubelet's Lease shortly before the wait ends, so that the readiness gate can detect a renewal.

    Returns:
        The time by which to check again.
    """
    sample_at = until - timedelta(seconds=deps.heartbeats.recent_seconds)
    if snapshot.now < sample_at:
        return sample_at
    deps.heartbeats.renewed_recently(snapshot.node)  # Stores the first of two samples. The result is not needed yet.
    return until
