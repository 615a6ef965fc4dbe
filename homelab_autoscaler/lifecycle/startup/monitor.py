"""Monitors a startup from its Job to the readiness gate, and records a failure.

The Job monitor calls `check` to find out whether the startup has ended. If it has failed, the state machine in
`lifecycle/fsm.py` then calls the callbacks at the end of this module.

See docs/design/state-machine.md.
"""

from dataclasses import replace
from datetime import datetime, timedelta
from functools import partial
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.conditions import new_condition
from homelab_api.v2alpha1 import ClaimCondition, ClaimPhase, Group, NodeClaim, PowerState, Reason
from homelab_autoscaler.claim.deadlines import awaits_startup_retry
from homelab_autoscaler.claim.status import is_condition_true
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.jobs.client import is_awaiting_unsuspend, job_timeout_start, template_annotations
from homelab_autoscaler.lifecycle.jobs.command import SHUTTING_DOWN, uses_wake_on_lan
from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot, job_ended_at
from homelab_autoscaler.lifecycle.operation.transition import EndEvent, OperationEnd, TransitionContext
from homelab_autoscaler.lifecycle.operation.watch import find_job_failure
from homelab_autoscaler.lifecycle.rules.conditions import with_start_problem
from homelab_autoscaler.lifecycle.rules.pause import timeout_start
from homelab_autoscaler.lifecycle.startup import already_on, launch, readiness
from homelab_autoscaler.lifecycle.startup.readiness import GateStart
from homelab_autoscaler.runtime import reread
from homelab_autoscaler.slot.boot.events import StartupNotSent
from homelab_autoscaler.slot.boot.transitions import changes_for
from homelab_autoscaler.slot.job_identity import is_requested_by, job_type
from homelab_autoscaler.slot.lock import LockKind

if TYPE_CHECKING:
    from homelab_api.core import Job
    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.settings import Settings


def check(deps: Dependencies, snapshot: SlotSnapshot, claim: NodeClaim) -> OperationEnd | datetime | None:
    """Advance the startup by one step, from the Job through the readiness gate.

    This also writes: it renews the slot lock, updates the claim's status, and deletes a Job that is failing or overdue.

    Returns:
        How the startup ended, or else the time by which to check again. None if there is nothing to monitor.
    """
    group = snapshot.group
    if group is None:  # The readiness gate needs the Group's settings, so wait for the Group.
        return snapshot.now + timedelta(seconds=deps.settings.monitor_poll)
    for other in snapshot.unfinished_jobs(names.JOB_TYPE_STARTUP):
        if not is_requested_by(other, claim.uid):  # The Job of a superseded claim. See `earlier_startup`.
            deps.locks.renew(snapshot.slot, LockKind.SCALE_UP)
            _stop_packets(deps, snapshot, other)
            return snapshot.now + timedelta(seconds=deps.settings.monitor_poll)
    job = _find_job(snapshot, claim)
    if job is not None and not job.suspended and claim.status.power_requested_at is None:
        # The Job was unsuspended, but the claim does not show it yet, for example because of a crash.
        requested_at = job_timeout_start(job, snapshot.now)
        message = launch.power_requested_message(job.name, snapshot.slot.name)
        claim = deps.claim_status.set_machine_committed(claim, message, power_requested=True, at=requested_at)
    if job is not None and not job.succeeded and not (job.failed and is_condition_true(claim, ClaimCondition.JOB_LOST)):
        # The Job has failed or is still running.
        return check_job(deps, snapshot, claim, job)
    if claim.phase is ClaimPhase.PENDING:
        # A pending claim has no startup Job to follow. It only makes progress here if its machine is already on.
        return already_on.check(deps, snapshot, claim, group)
    if awaits_startup_retry(claim) and snapshot.power is PowerState.OFF:
        return None  # The slot controller retries the startup.
    return _run_readiness_gate(deps, snapshot, claim, group, job)


def fails_at(snapshot: SlotSnapshot, claim: NodeClaim, settings: Settings) -> datetime | None:
    """Return when the claim fails at the latest if its machine makes no progress. Only views use this."""
    job, group, gate_deadline = _find_job(snapshot, claim), snapshot.group, None
    has_begun = claim.status.power_requested_at is not None
    if has_begun and group is not None and not snapshot.is_usable and snapshot.freeze is None:
        gate_deadline = readiness.times_out_at(settings, snapshot, claim, group, _gate_start(snapshot, claim, job))
    if gate_deadline is None or gate_deadline < snapshot.now or claim.spec.deadline_at is None:
        return claim.spec.deadline_at
    return min(gate_deadline, claim.spec.deadline_at)


def _find_job(snapshot: SlotSnapshot, claim: NodeClaim) -> Job | None:
    jobs = (job for job in snapshot.jobs if job_type(job) == names.JOB_TYPE_STARTUP)
    return next((job for job in jobs if is_requested_by(job, claim.uid)), None)


def check_job(deps: Dependencies, snapshot: SlotSnapshot, claim: NodeClaim, job: Job) -> OperationEnd | datetime:
    """Renew the slot lock, and return how the Job ended or when to check it again. An overdue Job is deleted.

    A killed Job shows nothing about the machine, so the readiness gate decides, as it does for a deleted Job.
    """
    # After a leader change, renewing makes this process the lock's owner. Only the owner can unlock.
    deps.locks.renew(snapshot.slot, LockKind.SCALE_UP)
    if job.succeeded:
        return OperationEnd(EndEvent.JOB_COMPLETED, claim=claim)
    # A Job that has never been unsuspended has not failed. The claim's deadline ends that wait.
    if is_awaiting_unsuspend(job) and not job.finished:
        return snapshot.now + timedelta(seconds=deps.settings.monitor_poll)
    if not job.finished and _stop_packets(deps, snapshot, job):
        return deps.after_requeue_delay(snapshot.now)
    started_at = timeout_start(snapshot, job_timeout_start(job, snapshot.now))  # A pause restarts the timeout.
    end = find_job_failure(deps, snapshot, job, snapshot.slot.spec.startup_timeout, started_at)
    if not isinstance(end, OperationEnd):
        return end
    timed_out, may_be_booting = end.event is EndEvent.JOB_TIMEOUT, not (end.never_ran or job.suspended)
    if was_killed := claim.is_starting_up and may_be_booting and deps.pods.was_killed(job, timed_out=timed_out):
        deps.claim_status.set_conditions(claim, job_lost_condition(events.JOB_KILLED, end.message))
        deps.recorder.event(claim, "Warning", events.JOB_KILLED, end.message)
    if not job.finished:
        deps.jobs.delete(job)
    reason = Reason.STARTUP_JOB_TIMEOUT if timed_out else Reason.STARTUP_JOB_FAILED
    return deps.after_requeue_delay(snapshot.now) if was_killed else replace(end, reason=reason, claim=claim)


def _run_readiness_gate(
    deps: Dependencies, snapshot: SlotSnapshot, claim: NodeClaim, group: Group, job: Job | None
) -> OperationEnd | datetime | None:
    """Check the gate. `job` has finished, or is None if it is gone."""
    start = _gate_start(snapshot, claim, job)
    if job is None:
        return readiness.check(deps, snapshot, claim, group, start)
    deps.power_status.record_once(snapshot, job)
    return readiness.check(
        deps, snapshot, claim, group, replace(start, driver_exit=partial(deps.pods.driver_exit, job))
    )


def _gate_start(snapshot: SlotSnapshot, claim: NodeClaim, job: Job | None) -> GateStart:
    if job is None:
        return GateStart(at=claim.status.started_at or snapshot.now)
    ended_at = job_ended_at(job) or snapshot.now
    # The node has a limited time to register, which counts from the power request. Use the best known time for it.
    requested_at = job.status.start_time or claim.status.power_requested_at or claim.status.started_at or ended_at
    return GateStart(at=ended_at, power_requested_at=requested_at)


def _stop_packets(deps: Dependencies, snapshot: SlotSnapshot, job: Job) -> bool:
    """Delete a Wake-on-LAN Job whose machine is already usable. Return whether it was deleted.

    The sender cannot always see the machine, for example at a new address. No shutdown begins until its pod is gone.
    """
    if not uses_wake_on_lan(snapshot.slot) or not snapshot.is_usable or snapshot.command.may_take_effect:
        return False
    awaits_return = f'"{SHUTTING_DOWN}"' in template_annotations(job).get(names.ANNOTATION_POWER_REQUEST, "")
    if not (awaits_return or snapshot.slot.spec.probe) and not _is_only_sending(deps, snapshot, job):
        return False
    deps.jobs.delete(job)
    return True


def _is_only_sending(deps: Dependencies, snapshot: SlotSnapshot, job: Job) -> bool:
    """Return whether the Job only sends packets: its command has begun, and no `after` container follows."""
    power = snapshot.slot.spec.power
    return not (power and power.startup and power.startup.after) and deps.pods.has_command_begun(job)


def job_lost_condition(reason: str, message: str) -> Condition:
    """Return the `JobLost` condition for a claim whose startup continues without its Job."""
    outlook = "The operator waits for the node to become ready, at most until the claim's deadline"
    return new_condition(ClaimCondition.JOB_LOST, True, reason, f"{message}. {outlook}")


# Callbacks of the state machine


def fail_claim(ctx: TransitionContext) -> None:
    """Fail the claim for its failed Job, unless it has been released or has ended in the meantime."""
    fresh_claim = reread(ctx.deps.client, ctx.require_claim())
    if fresh_claim and fresh_claim.is_starting_up:
        ctx.deps.claim_status.fail(fresh_claim, Reason(ctx.end.reason), with_start_problem(ctx.end.message, ctx.slot))


def unlock(ctx: TransitionContext) -> None:
    """Release the lock. If no power command was sent, the same patch removes the startup's record."""
    cancelled = changes_for(ctx.slot, StartupNotSent(ctx.snapshot.now, ctx.claim_uid)) if ctx.end.never_ran else None
    ctx.deps.locks.release(ctx.slot, cancelled)


def fail_stuck_claim(ctx: TransitionContext) -> None:
    """Fail the claim of a stuck startup and remove its lock, which an earlier process may have taken."""
    ctx.deps.claim_status.fail(
        ctx.require_claim(),
        Reason.STUCK_TRANSITION,
        with_start_problem(
            "the startup did not finish in time. Check the machine and the logs of its startup Job", ctx.slot
        ),
    )
    ctx.deps.locks.clear_stale(ctx.slot)
