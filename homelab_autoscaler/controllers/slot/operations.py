"""The steps that start, resume, follow and end a startup or a shutdown. See also `lifecycle/fsm.py`."""

from contextlib import nullcontext
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import ClaimPhase, PowerState, SlotCondition
from homelab_autoscaler import phase
from homelab_autoscaler.claim.deadlines import is_past_deadline, stuck_timeout
from homelab_autoscaler.controllers.slot import owner
from homelab_autoscaler.controllers.slot.status import publish_if_changed
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.fsm import NodeFSM, end_operation
from homelab_autoscaler.lifecycle.guards.base import Blocked, Effect
from homelab_autoscaler.lifecycle.jobs.client import was_unsuspended_by_operator
from homelab_autoscaler.lifecycle.lock import LockHeldError
from homelab_autoscaler.lifecycle.monitor import end_if_finished, needs_monitor
from homelab_autoscaler.lifecycle.node.patches import has_drain_changes
from homelab_autoscaler.lifecycle.operation import rollback
from homelab_autoscaler.lifecycle.operation.transition import EndEvent, OperationEnd, RequeueError, TransitionContext
from homelab_autoscaler.lifecycle.rules import conditions
from homelab_autoscaler.lifecycle.rules.earlier_startup import earlier_startup_end
from homelab_autoscaler.lifecycle.rules.pause import (
    cordon_pause_end,
    found_machine_running,
    timeout_start,
    unusable_node_wait,
)
from homelab_autoscaler.lifecycle.rules.throttle import has_boot_limit
from homelab_autoscaler.lifecycle.shutdown import monitor as shutdown_monitor
from homelab_autoscaler.lifecycle.startup import launch as startup
from homelab_autoscaler.lifecycle.startup import monitor as startup_monitor
from homelab_autoscaler.lifecycle.step import CONTINUE, STOP, StepResult, stop_and_requeue
from homelab_autoscaler.phase import MachineState, Operation, next_event
from homelab_autoscaler.slot.boot.record import Failure
from homelab_autoscaler.slot.job_identity import is_requested_by, job_type
from homelab_autoscaler.slot.lock import LockKind, read_lock

if TYPE_CHECKING:
    from homelab_api.core import Job
    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.lock import SlotLocks
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.lifecycle.observation.snapshot_readers import SnapshotReader

log = structlog.get_logger(__name__)

_CONDITIONS_KEPT_ON_CLAIM: Final = (SlotCondition.NEEDS_HUMAN, SlotCondition.PROTECTED)
"""Conditions that stay on the claim after a guard has stopped blocking, to show why the operation was delayed."""


def trigger_due_operation(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Start or continue the operation that the decision table requests, if there is one."""
    operation = next_event(snapshot.decision_input())
    return _trigger(deps, TransitionContext(deps, snapshot), operation) | STOP if operation else CONTINUE


def resume_suspended_jobs(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Resume each interrupted operation whose suspended Job is still needed, and delete the other suspended Jobs."""
    result = CONTINUE
    requester = snapshot.owning_claim or snapshot.slot
    for job in snapshot.unfinished_jobs(names.JOB_TYPE_STARTUP, names.JOB_TYPE_SHUTDOWN):
        if not job.suspended or job.deleting:
            continue
        operation = Operation.START_NODE if job_type(job) == names.JOB_TYPE_STARTUP else Operation.SHUTDOWN_NODE
        # Would the operation be due if this Job did not exist?
        is_due = next_event(snapshot.decision_input(ignore_job_uid=job.uid)) is operation
        if is_due and is_requested_by(job, requester.uid):
            result |= _trigger(deps, TransitionContext(deps, snapshot, job=job), operation) | STOP
        else:
            _delete_obsolete_job(deps, snapshot, job)
            result |= stop_and_requeue(deps, snapshot)
    return result


def record_finished_job(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Record the end of a Job that the Job monitor does not follow, for example after a manager restart."""
    operation = snapshot.unrecorded_operation()
    if operation is Operation.SHUTDOWN_NODE and snapshot.unrecorded_shutdown_job:
        return _record_finished_shutdown(deps, snapshot, snapshot.unrecorded_shutdown_job)
    # The Job monitor follows the startup of a claim that still wants its machine.
    job, claim = snapshot.unrecorded_startup_job, snapshot.owning_claim
    if operation is Operation.START_NODE and job and claim and not claim.wants_machine:
        return _record_finished_startup(deps, snapshot, job, claim)
    return CONTINUE


def _record_finished_shutdown(deps: ControllerDependencies, snapshot: SlotSnapshot, job: Job) -> StepResult:
    """End the shutdown with its Job's result, once the Job has failed or its settle time is over."""
    if not job.finished or (job.succeeded and snapshot.settle_until() is not None):
        # The Job monitor has missed a Job that ended quickly or during a restart. A wake may wait for its result.
        return StepResult(monitor=job.finished)
    if not snapshot.shutdown_progress.in_progress or not was_unsuspended_by_operator(job):
        return CONTINUE  # There is no shutdown to end, or `lifecycle/tampering.py` handles the Job.
    end_if_finished(deps, snapshot, shutdown_monitor.check_job(deps, snapshot, job))
    return stop_and_requeue(deps, snapshot)


def _record_finished_startup(
    deps: ControllerDependencies, snapshot: SlotSnapshot, job: Job, claim: NodeClaim
) -> StepResult:
    """End the startup of a claim that no longer wants its machine with its Job's result."""
    if lock_error := deps.locks.conflict(snapshot.slot):
        return _report_lock(deps, snapshot, lock_error) | STOP
    if not deps.locks.holds(snapshot.slot, LockKind.SCALE_UP):
        # Recording the result releases the lock, which only its holder can do. Take the lock now, and record the
        # result in the next reconcile.
        deps.locks.acquire(snapshot.slot, LockKind.SCALE_UP)
    elif read_lock(deps.locks.latest_slot(snapshot.slot)) == read_lock(snapshot.slot):
        # With a stale cache, the lock could already belong to the next shutdown.
        end_if_finished(deps, snapshot, startup_monitor.check_job(deps, snapshot, claim, job))
    return stop_and_requeue(deps, snapshot)


def record_missing_shutdown_job(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """End a shutdown whose Job has disappeared."""
    if not snapshot.missing_shutdown_job:
        return CONTINUE
    end_if_finished(deps, snapshot, shutdown_monitor.check_missing_job(deps, snapshot))
    return stop_and_requeue(deps, snapshot)


def uncount_inhibited_job(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Give the claim back the attempt of a Job that an inhibitor refused."""
    claim, record = snapshot.owning_claim, snapshot.shutdown_progress
    if claim is None or record.ended_at is None or snapshot.command.failure is not Failure.INHIBITED:
        return CONTINUE
    if claim.status.shutdown_job_name != record.job_name:
        return CONTINUE
    deps.claim_status.revert_shutdown_attempt(claim, record.job_name)
    return stop_and_requeue(deps, snapshot)


def follow_operation(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """If an operation is in progress, have it monitored, report what it waits for and skip the remaining steps."""
    if not needs_monitor(snapshot):
        return CONTINUE
    result = StepResult(stop=True, monitor=True)
    if snapshot.unfinished_jobs() and (deadline := earlier_startup_end(snapshot)):
        result |= StepResult(deadline, (conditions.earlier_startup_running(),))
    result |= _report_already_on_wait(deps, snapshot)
    if (snapshot.node or snapshot.is_running) and (problem := unusable_node_wait(snapshot)):
        result |= StepResult(conditions=(conditions.node_unusable(snapshot.node, problem),))
    if (pause_end := cordon_pause_end(snapshot)) is not None:
        result |= StepResult(pause_end, (conditions.startup_paused(snapshot.node_name),))
    if snapshot.live_claim and is_past_deadline(snapshot.live_claim, snapshot.now) and snapshot.is_running:
        result = StepResult(conditions=(conditions.startup_overdue(snapshot),)) | result
    result |= _fail_stuck_startup(deps, snapshot)
    return result | _report_blocked_jobs(deps, snapshot)


def _trigger(deps: ControllerDependencies, ctx: TransitionContext, operation: Operation) -> StepResult:
    """Trigger the operation, and convert each possible outcome to a result."""
    is_limited = operation is Operation.START_NODE and has_boot_limit(ctx.snapshot)
    result = CONTINUE
    try:
        with deps.circuit_lock if is_limited else nullcontext():
            if NodeFSM(ctx).trigger(operation):
                return StepResult(monitor=True)
        assert ctx.blocked is not None
        result = _handle_blocked(deps, ctx, operation, ctx.blocked)
        if ctx.blocked.effect is Effect.DRAIN_AND_RECLAIM:
            result |= owner.drain_and_reclaim(deps, ctx.snapshot)
        elif ctx.blocked.effect is Effect.DRAIN_AND_LEAVE:
            result |= owner.drain_and_leave_on(deps, ctx.snapshot)
    except RequeueError as wait:
        result |= StepResult(wait.requeue_at, wait.conditions)
    except LockHeldError as error:
        result |= _report_lock(deps, ctx.snapshot, error)
    return result


def _handle_blocked(
    deps: ControllerDependencies, ctx: TransitionContext, operation: Operation, blocked: Blocked
) -> StepResult:
    """Undo as much of the operation as the guard's `Effect` requires, and report the block."""
    snapshot = ctx.snapshot
    result = StepResult(blocked.until, blocked.conditions)
    if blocked.condition_type == SlotCondition.LOCKED:
        return result | _report_deferred(deps, snapshot, blocked.message)  # Only the lock's holder may undo work.

    if ctx.job is None and operation is Operation.SHUTDOWN_NODE:
        can_uncordon = has_drain_changes(snapshot.node) and not snapshot.command.may_take_effect
        if blocked.effect is Effect.CANCEL and (can_uncordon or snapshot.shutdown_progress.in_progress):
            rollback.abort(deps, snapshot, blocked.message)
    elif ctx.job is None and found_machine_running(snapshot):
        deps.locks.clear_stale(snapshot.slot)  # The claim took the lock for its readiness gate, and now has to wait.
    elif ctx.job is not None and blocked.effect is not Effect.PAUSE:
        # An earlier reconcile has left a suspended Job.
        if not _may_discard(deps.locks, deps.uncached_snapshots, snapshot, ctx.job):
            # The cached Job or lock is outdated, and the Job may be running.
            return StepResult(deps.after_requeue_delay(snapshot.now), monitor=True)
        discard_job = startup.discard_job if operation is Operation.START_NODE else rollback.discard_job
        discard_job(ctx, blocked)

    _report_block(deps, ctx, blocked)
    return result


def _report_block(deps: ControllerDependencies, ctx: TransitionContext, blocked: Blocked) -> None:
    """Publish the block's warning and update the claim. The slot's condition is written with its status."""
    claim = ctx.claim
    if blocked.warning:
        needs_human = blocked.condition_type == SlotCondition.NEEDS_HUMAN
        subject = claim if claim and needs_human else ctx.slot
        deps.recorder.event(subject, "Warning", blocked.warning, blocked.message)
    if claim is not None and blocked.condition_type in _CONDITIONS_KEPT_ON_CLAIM:
        deps.claim_status.set_conditions(claim, *blocked.conditions)
    if claim is not None and blocked.is_throttled:
        deps.claim_status.extend_deadline(claim, ctx.slot, deps.settings)


def _may_discard(locks: SlotLocks, uncached_snapshots: SnapshotReader, snapshot: SlotSnapshot, job: Job) -> bool:
    """Return whether the API server confirms that the Job is still suspended and no other manager holds the lock."""
    uncached = uncached_snapshots.read(*snapshot.key)
    if uncached is None:
        return True  # The slot is gone.
    is_suspended = any(entry.uid == job.uid and entry.suspended for entry in uncached.jobs)
    return is_suspended and locks.conflict(uncached.slot) is None


def _report_lock(deps: ControllerDependencies, snapshot: SlotSnapshot, error: LockHeldError) -> StepResult:
    """Report the wait for another operation's lock with a condition and an event. Requeue when the lock expires."""
    return StepResult(error.until, (conditions.locked(error),)) | _report_deferred(deps, snapshot, str(error))


def _report_deferred(deps: ControllerDependencies, snapshot: SlotSnapshot, message: str) -> StepResult:
    """Publish an event that the startup or shutdown is waiting for the slot lock.

    The result hands the slot to the Job monitor if an operation is in progress.
    """
    reason = events.SCALE_UP_DEFERRED if snapshot.live_claim else events.SCALE_DOWN_DEFERRED
    deps.recorder.event(snapshot.slot, "Normal", reason, message)
    return StepResult(monitor=needs_monitor(snapshot))


def _delete_obsolete_job(deps: ControllerDependencies, snapshot: SlotSnapshot, job: Job) -> None:
    """Delete a suspended Job that is no longer needed, and undo the records that it caused."""
    log.info("deleting suspended Job that is no longer needed", slot=snapshot.slot.name, job=job.name)
    if not deps.jobs.cancel(job):
        return  # The Job may have run, so it counts as lost.
    if job_type(job) == names.JOB_TYPE_SHUTDOWN:
        rollback.unlock_as_aborted(deps, snapshot, job.name)
    else:
        rollback.forget_startup(deps, snapshot, job)


def _report_already_on_wait(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Report that a pending claim whose machine is on waits for an earlier power-off command, or for the lock."""
    claim = snapshot.owning_claim
    if claim is None or claim.phase is not ClaimPhase.PENDING or claim.committed or snapshot.power is PowerState.OFF:
        return CONTINUE
    if until := snapshot.take_back.outlasted_at(snapshot.node, snapshot.now, deps.settings):
        message = (
            "the machine was already on, but an earlier shutdown may still be in progress. The startup continues at"
        )
        return StepResult(until, (conditions.waiting("EarlierShutdownPossible", f"{message} {format_time(until)}"),))
    conflict = deps.locks.conflict(snapshot.slot)
    return _report_lock(deps, snapshot, conflict) if conflict else CONTINUE


def _fail_stuck_startup(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Fail a startup that has taken longer than `stuck_timeout`, even if its claim has no deadline."""
    claim = snapshot.owning_claim
    if claim is None or claim.phase is not ClaimPhase.BOOTING or claim.status.started_at is None or claim.deleting:
        return CONTINUE
    # The timeout cannot expire during a pause, and it restarts when the pause ends.
    stuck_at = timeout_start(snapshot, claim.status.started_at) + stuck_timeout(claim, snapshot.slot, deps.settings)
    if snapshot.now < stuck_at:
        return StepResult(requeue_at=stuck_at)
    is_starting = phase.state(snapshot.decision_input()) is MachineState.STARTINGUP
    if is_starting and not deps.overdue_startups.is_postponed(snapshot):
        end_operation(deps, snapshot, OperationEnd(EndEvent.FORCE_CLEANUP))
    return CONTINUE


def _report_blocked_jobs(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Report why a Job's pod cannot start. The Job is not failed, because the pod may still start."""
    result = CONTINUE
    for job in snapshot.unfinished_jobs(names.JOB_TYPE_STARTUP, names.JOB_TYPE_SHUTDOWN):
        cause, recheck_at = deps.pods.check_start_problem(job, snapshot.now)
        result |= StepResult(requeue_at=recheck_at)
        if cause:
            cannot_start = conditions.job_cannot_start(job, cause)
            publish_if_changed(deps, snapshot, cannot_start, events.JOB_CANNOT_START)
            result |= StepResult(conditions=(cannot_start,))
    return result
