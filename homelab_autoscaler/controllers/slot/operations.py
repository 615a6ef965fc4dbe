"""The steps that trigger events of the state machine, and what happens when a guard blocks one."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api import names
from homelab_api.v2alpha1 import PowerState, SlotCondition
from homelab_autoscaler.claim.create import ClaimRequest, SlotUnavailableError
from homelab_autoscaler.claim.sources import ADOPTION
from homelab_autoscaler.controllers.slot.pending_shutdown import give_up_if_unprovable
from homelab_autoscaler.controllers.slot.result import CONTINUE, STOP, StepResult, restart_if
from homelab_autoscaler.lifecycle import conditions as waits
from homelab_autoscaler.lifecycle import events, pending_shutdown
from homelab_autoscaler.lifecycle.fsm import NodeFSM
from homelab_autoscaler.lifecycle.guard_types import Blocked, Effect
from homelab_autoscaler.lifecycle.guards import ADOPTING, POWERED_ON_BY_OWNER
from homelab_autoscaler.lifecycle.jobs.client import was_unsuspended_by_operator
from homelab_autoscaler.lifecycle.lock import LockHeldError, LockKind, read_lock
from homelab_autoscaler.lifecycle.monitor import end_or_requeue, needs_monitor
from homelab_autoscaler.lifecycle.node.patches import undrain_patch
from homelab_autoscaler.lifecycle.shutdown import monitor as shutdown_monitor
from homelab_autoscaler.lifecycle.shutdown import rollback
from homelab_autoscaler.lifecycle.startup import launch as startup
from homelab_autoscaler.lifecycle.startup import monitor as startup_monitor
from homelab_autoscaler.lifecycle.transition import RequeueError, TransitionContext
from homelab_autoscaler.phase import MachineState, Operation, next_event
from homelab_autoscaler.slot.job_identity import identify_job, is_requested_by, job_type

if TYPE_CHECKING:
    from homelab_api.core import Job
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot

log = structlog.get_logger(__name__)

_ALSO_ON_CLAIM: Final = (SlotCondition.NEEDS_HUMAN, SlotCondition.PROTECTED)
"""Conditions that stay on the claim after the block has ended, as a record of why it took so long."""


def trigger_next_event(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Start or continue the operation that the decision table requests, if there is one."""
    operation = next_event(snapshot.decision_input())
    if operation is None:
        return CONTINUE
    deps.denials.keep_pod_denial()
    return _trigger(deps, TransitionContext(deps, snapshot), operation) | STOP


def resume_suspended_jobs(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Continue from each suspended Job that is still needed, and delete the others."""
    result, claim = CONTINUE, snapshot.owning_claim
    for job in snapshot.unfinished_jobs(names.JOB_TYPE_STARTUP, names.JOB_TYPE_SHUTDOWN):
        if not job.suspended or job.deleting:
            continue
        operation = Operation.START_NODE if job_type(job) == names.JOB_TYPE_STARTUP else Operation.SHUTDOWN_NODE
        is_due = next_event(snapshot.decision_input(unsuspending=job.uid)) is operation
        if is_due and is_requested_by(job, (claim or snapshot.slot).uid):
            result |= _trigger(deps, TransitionContext(deps, snapshot, job), operation) | STOP
        else:
            _delete_obsolete_job(deps, snapshot, job)
            result |= StepResult(deps.soon(snapshot.now), stop=True)
    return result


def cancel_unwanted_startup(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Delete the running startup Job of a claim that no longer wants its machine."""
    if deps.startup_canceller.step(snapshot):
        return StepResult(deps.soon(snapshot.now), stop=True)
    return StepResult(deps.startup_canceller.next_check_at(snapshot))


def record_finished_job(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Record the end of a Job that the Job monitor does not follow, for example after a restart."""
    claim, startup_job, shutdown_job = (
        snapshot.owning_claim,
        snapshot.unrecorded_startup_job,
        snapshot.unrecorded_shutdown_job,
    )
    match snapshot.unrecorded_operation():
        case Operation.SHUTDOWN_NODE if shutdown_job and shutdown_job.finished and snapshot.settle_until() is None:
            if not snapshot.shutdown_record.in_progress or not was_unsuspended_by_operator(shutdown_job):
                return CONTINUE
            end_or_requeue(deps, snapshot, shutdown_monitor.check_finished_job(deps, snapshot, shutdown_job))
        case Operation.START_NODE if claim and startup_job and not claim.wants_machine:
            if (error := deps.locks.conflict(snapshot.slot)) is not None:
                return _report_lock(deps, snapshot, error) | STOP
            if not deps.locks.holds(snapshot.slot, LockKind.SCALE_UP):
                deps.locks.acquire(snapshot.slot, LockKind.SCALE_UP)  # Only the lock's owner can release it.
            # With a stale cache, the lock that is released could already be that of the following shutdown.
            elif read_lock(shutdown_monitor.latest_slot(deps, snapshot)) == read_lock(snapshot.slot):
                end_or_requeue(deps, snapshot, startup_monitor.check_finished_job(deps, snapshot, claim, startup_job))
        case _:
            return CONTINUE
    return StepResult(deps.soon(snapshot.now), stop=True)


def record_missing_shutdown_job(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """End a shutdown whose Job has disappeared."""
    if not snapshot.missing_shutdown_job:
        return CONTINUE
    end_or_requeue(deps, snapshot, shutdown_monitor.check_missing_job(deps, snapshot))
    return StepResult(deps.soon(snapshot.now), stop=True)


def give_up_unprovable_shutdown(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Stop trying to shut down an unclaimed machine that is unreachable and has used up its attempts."""
    is_due = next_event(snapshot.decision_input()) is Operation.SHUTDOWN_NODE
    return restart_if(is_due and give_up_if_unprovable(deps, snapshot), deps, snapshot)


def _trigger(deps: ControllerDependencies, ctx: TransitionContext, operation: Operation) -> StepResult:
    """Trigger the operation, and turn each way in which it can end into a result."""
    fsm, keep_queue_position = NodeFSM(ctx), False
    try:
        if fsm.trigger(operation):
            keep_queue_position = True  # Until the cache shows the Job, so that other startups count this one.
            return StepResult(monitor=fsm.state in {MachineState.STARTINGUP, MachineState.SHUTTINGDOWN})
        assert ctx.blocked is not None
        keep_queue_position = ctx.blocked.extends_deadline
        return _handle_blocked(deps, ctx, operation, ctx.blocked)
    except RequeueError as wait:
        keep_queue_position = not wait.conditions
        return StepResult(wait.requeue_at, wait.conditions)
    except LockHeldError as error:
        return _report_lock(deps, ctx.snapshot, error)
    finally:
        if not keep_queue_position:
            deps.startup_throttle.dequeue(ctx.snapshot)


def _handle_blocked(
    deps: ControllerDependencies, ctx: TransitionContext, operation: Operation, blocked: Blocked
) -> StepResult:
    """Carry out the block's effect and report it."""
    snapshot, node = ctx.snapshot, ctx.snapshot.node
    result = StepResult(blocked.until, blocked.conditions)
    if blocked.condition_type == SlotCondition.LOCKED:
        return result | _report_deferred(deps, snapshot, blocked.message)
    if ctx.job is not None:
        if blocked.effect is not Effect.PAUSE and not _may_discard(deps, snapshot, ctx.job):
            return StepResult(deps.soon(snapshot.now), monitor=True)
        (startup.discard_job if operation is Operation.START_NODE else rollback.discard_job)(ctx, blocked)
    elif operation is Operation.SHUTDOWN_NODE and blocked.effect is Effect.PAUSE:
        rollback.pause_drain(deps, snapshot)
    elif operation is Operation.SHUTDOWN_NODE and blocked.effect is Effect.CANCEL and node and undrain_patch(node):
        rollback.abort(deps, snapshot, blocked.message)

    if blocked.reason == ADOPTING:
        result |= _adopt(deps, snapshot)
    elif blocked.reason == POWERED_ON_BY_OWNER and not deps.schedules.is_claim_due(snapshot.slot):
        deps.manual_power_on.reclaim_for_owner(snapshot.slot, "the machine came on by itself")
    _report_block(deps, ctx, blocked)
    return result


def _report_block(deps: ControllerDependencies, ctx: TransitionContext, blocked: Blocked) -> None:
    """Publish the block's warning and update the claim. The slot's condition is written with its status."""
    claim = ctx.claim
    if blocked.warning:
        needs_human = blocked.condition_type == SlotCondition.NEEDS_HUMAN
        deps.recorder.event(claim if claim and needs_human else ctx.slot, "Warning", blocked.warning, blocked.message)
    if claim is not None and blocked.condition_type in _ALSO_ON_CLAIM:
        deps.claim_status.set_conditions(claim, *blocked.conditions)
    if claim is not None and blocked.extends_deadline:
        deps.claim_status.extend_deadline(claim, ctx.slot, deps.settings)


def _may_discard(deps: ControllerDependencies, snapshot: SlotSnapshot, job: Job) -> bool:
    """Return whether the API server confirms that the Job is still suspended and is not another manager's."""
    uncached = deps.uncached_snapshots.read(*snapshot.key)
    if uncached is None:
        return True
    is_suspended = any(entry.uid == job.uid and entry.suspended for entry in uncached.jobs)
    return is_suspended and deps.locks.conflict(uncached.slot) is None


def _adopt(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Create a claim for a running machine whose slot was never used."""
    if snapshot.power is PowerState.OFF:
        return CONTINUE  # The machine runs but is not Ready, so a claim would send a power-on command.
    try:
        # Adoption is rare, so always have the slot read again.
        claim = deps.claim_factory.create(snapshot.slot, ClaimRequest(ADOPTION), read_at=-math.inf)
        log.info("adopted running machine", slot=snapshot.slot.name, claim=claim.name)
    except SlotUnavailableError as error:
        log.info("could not adopt running machine", slot=snapshot.slot.name, because=str(error))
    return StepResult(deps.soon(snapshot.now))


def _report_lock(deps: ControllerDependencies, snapshot: SlotSnapshot, error: LockHeldError) -> StepResult:
    return StepResult(error.until, (waits.locked(error),)) | _report_deferred(deps, snapshot, str(error))


def _report_deferred(deps: ControllerDependencies, snapshot: SlotSnapshot, message: str) -> StepResult:
    is_requested = snapshot.owning_claim is not None and snapshot.owning_claim.wants_machine
    reason = events.SCALE_UP_DEFERRED if is_requested else events.SCALE_DOWN_DEFERRED
    deps.recorder.event(snapshot.slot, "Normal", reason, message)
    return StepResult(monitor=needs_monitor(snapshot))


def _delete_obsolete_job(deps: ControllerDependencies, snapshot: SlotSnapshot, job: Job) -> None:
    """Delete a suspended Job that is no longer needed, and clear its record on the slot."""
    log.info("deleting suspended Job that is no longer needed", slot=snapshot.slot.name, job=job.name)
    never_ran = deps.jobs.cancel(job)
    if job_type(job) == names.JOB_TYPE_SHUTDOWN:
        rollback.close(deps, snapshot, job.name)
    elif never_ran and (job_id := identify_job(job)):
        cancelled = pending_shutdown.cancelled_annotation(snapshot.slot, job_id.requester_uid)
        if cancelled:
            deps.locks.release_and_annotate(snapshot.slot, cancelled)
