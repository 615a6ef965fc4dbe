"""Monitors an unsuspended shutdown Job until it finishes or disappears, and records how it ended.

The `check` functions find out whether the shutdown has ended. They also renew the slot lock and stop an overdue Job or
its orphaned pods. The functions that take a `TransitionContext` are the state machine's callbacks, which record the
end. See docs/design/crash-safety.md.
"""

from dataclasses import replace
from datetime import datetime, timedelta
from functools import reduce
from typing import TYPE_CHECKING

from homelab_api.core import CoreNode, Job
from homelab_api.meta import format_duration
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.jobs.client import has_check_container, job_timeout_start, was_unsuspended_by_operator
from homelab_autoscaler.lifecycle.jobs.command import (
    CHECK_CONTAINER_SECONDS,
    confirms_power_off,
    has_counters,
    uses_wake_on_lan,
)
from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot, job_ended_at
from homelab_autoscaler.lifecycle.operation.transition import EndEvent, OperationEnd, TransitionContext
from homelab_autoscaler.lifecycle.operation.watch import find_job_failure
from homelab_autoscaler.lifecycle.rules import activity
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.power.result import ExitCode
from homelab_autoscaler.runtime import get_or_none
from homelab_autoscaler.slot.activity_record import ActivityRecord
from homelab_autoscaler.slot.boot.events import ShutdownEnds
from homelab_autoscaler.slot.boot.evidence import node_marker
from homelab_autoscaler.slot.boot.record import Failure, Outcome
from homelab_autoscaler.slot.boot.transitions import changes_for
from homelab_autoscaler.slot.job_identity import job_slot_name
from homelab_autoscaler.slot.lock import LockKind, read_lock
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress
from homelab_autoscaler.slot.timetable_record import TimetableRecord

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.jobs.pods import DriverExit


def check(deps: Dependencies, snapshot: SlotSnapshot) -> OperationEnd | datetime | None:
    """Check the slot's shutdown Job once.

    Returns:
        How the shutdown ended, or the time to check again if it has not ended. None if there is nothing to monitor.
    """
    job = snapshot.unrecorded_shutdown_job
    if job is None:
        return None
    if not job.finished:
        deps.locks.renew(snapshot.slot, LockKind.SCALE_DOWN)
        return check_job(deps, snapshot, job)
    lock = read_lock(snapshot.slot)
    # Record the result only if this operator is responsible for the shutdown, and not another tool or process.
    if lock is None:
        is_ours = was_unsuspended_by_operator(job)
    else:
        is_ours = lock.kind == LockKind.SCALE_DOWN and deps.locks.can_take(lock)
    return check_job(deps, snapshot, job) if is_ours else None


def check_job(deps: Dependencies, snapshot: SlotSnapshot, job: Job) -> OperationEnd | datetime:
    """Return how the Job ended, or when to check it again. An overdue Job is deleted."""
    if job.succeeded:
        deps.power_status.record_once(snapshot, job)
        return OperationEnd(EndEvent.JOB_COMPLETED, job.name)
    seconds = snapshot.slot.spec.shutdown_timeout + (CHECK_CONTAINER_SECONDS if has_check_container(job) else 0)
    end = find_job_failure(deps, snapshot, job, seconds, job_timeout_start(job, snapshot.now))
    if not isinstance(end, OperationEnd):
        return end
    if not job.finished:
        deps.jobs.delete(job)
    is_inhibited = end.never_ran and deps.pods.exited_with(job, ExitCode.INHIBITED)
    cause = Failure.UNREACHABLE if deps.pods.exited_with(job, ExitCode.UNREACHABLE) else None
    reason = events.SHUTDOWN_JOB_TIMEOUT if end.event is EndEvent.JOB_TIMEOUT else events.SHUTDOWN_JOB_FAILED
    return replace(end, reason=reason, failure=Failure.INHIBITED if is_inhibited else cause)


def check_missing_job(deps: Dependencies, snapshot: SlotSnapshot) -> OperationEnd | datetime:
    """Confirm that `snapshot.missing_shutdown_job` is gone. Return a requeue time if that is not certain yet.

    The Job's pod may have been orphaned and could still send the command, so it is stopped first.
    """
    name = snapshot.missing_shutdown_job
    # The cache may not have the Job yet. A Job with this name that belongs to another slot does not count.
    job = get_or_none(deps.client, Job, name, snapshot.slot.namespace)
    exists = job is not None and job_slot_name(job) == snapshot.slot.name
    if exists or deps.jobs.stop_orphaned_pods(snapshot.slot):
        return deps.after_requeue_delay(snapshot.now)
    message = f"Job {name} was deleted before the operator saw its result"
    return OperationEnd(EndEvent.FORCE_CLEANUP, name, events.JOB_DELETED, message)


def unlock_and_record_result(ctx: TransitionContext) -> None:
    """Release the lock and, in the same patch, record the Job's result, unless that has already happened."""
    end, slot = ctx.end, ctx.deps.locks.latest_slot(ctx.slot)
    node = get_or_none(ctx.deps.client, CoreNode, ctx.snapshot.node_name, namespace=None)
    snapshot, lock = replace(ctx.snapshot, slot=slot, node=node), read_lock(slot)
    job = snapshot.unrecorded_shutdown_job
    if job is None or job.name != end.job_name or (lock is not None and lock.kind != LockKind.SCALE_DOWN):
        return
    stored = snapshot.shutdown_progress
    if stored.job_name == job.name and stored.ended_at and not stored.in_progress:
        return  # The cache still has a Job that has timed out.
    result, ended_at = ctx.deps.pods.driver_exit(job), min(job_ended_at(job) or snapshot.now, snapshot.now)
    if job.succeeded:
        # After a failed pod, the Job's next pod may have found the effect of the first pod's command.
        outcome = Outcome.ALREADY_OFF if result and result.changed_nothing and not job.status.failed else Outcome.SENT
    else:
        outcome = Outcome.NOT_SENT if end.never_ran else Outcome.UNKNOWN
    event = ShutdownEnds(ended_at, outcome, end.last_error, end.failure)
    progress = replace(stored, job_name=job.name).ended(ended_at, outcome, end.failure)
    annotations = progress.changes_to(slot) | _activity_changes(ctx, slot, job) | _timetable_changes(ctx, slot, job)
    if not _has_booted_since(snapshot, ended_at):
        annotations |= changes_for(slot, _with_evidence(ctx, snapshot, event, result) if job.succeeded else event)
    ctx.deps.locks.release_and_annotate(slot, annotations)


def _has_booted_since(snapshot: SlotSnapshot, ended_at: datetime) -> bool:
    """Return whether the stored boot began after the Job. Its command may have reached a boot that began during it."""
    came_up_at = min(snapshot.boot.since or ended_at, snapshot.observation.since or ended_at)
    return snapshot.is_running and came_up_at > ended_at


def _activity_changes(ctx: TransitionContext, slot: Node, job: Job) -> dict[str, str | None]:
    """Store the answer of an activity check that has stopped the Job. A successful or forced shutdown ends any use."""
    driver_exit = None if job.succeeded else ctx.deps.pods.observed_exit(job)
    if driver_exit is None or driver_exit.result.activity is None:
        ends_use = job.succeeded or not (activity.runs_full_check(job) or ctx.end.never_ran)
        return ActivityRecord.changes(slot, None) if ends_use else {}
    record = activity.record_with_answer(replace(ctx.snapshot, slot=slot), job, driver_exit.result, ctx.deps.settings)
    return ActivityRecord.changes(slot, record)


def _timetable_changes(ctx: TransitionContext, slot: Node, job: Job) -> dict[str, str | None]:
    """Store the tasks that the Job's check has reported, which is the last one before the machine is off."""
    results = ctx.deps.pods.check_results(job) if has_counters(slot) else ()
    return reduce(TimetableRecord.with_result, results, TimetableRecord.read(slot)).changes_or_removal(slot)


def _with_evidence(
    ctx: TransitionContext, snapshot: SlotSnapshot, event: ShutdownEnds, result: DriverExit | None
) -> ShutdownEnds:
    """Add what the kubelet had last reported when the Job succeeded, and whether a startup may follow at once."""
    slot, node = snapshot.slot, snapshot.node
    if node is None:
        return event
    # SSH and Talos only see that the machine no longer responds. It may still be shutting down and miss a power-on.
    is_confirmed = result and result.reported_power is PowerAction.OFF and confirms_power_off(slot)
    renewed_at = ctx.deps.heartbeats.last_renewal(node.name) if is_confirmed else None
    # Only Wake-on-LAN repeats its command until such a machine is off.
    repeats_until_off = uses_wake_on_lan(slot) and slot.spec.startup_timeout > snapshot.power_off_wait
    if renewed_at:
        node_before = node_marker(node, "True", "False", "Unknown")  # Only a later change can be the return.
    elif slot.may_suspend:
        # A change to Ready=True since the command is already the return, so it must not replace the stored marker.
        node_before = node_marker(node, "False") or snapshot.command.node_before or node_marker(node, "True", "Unknown")
    else:
        node_before = ""
    return replace(
        event,
        node_before=node_before,
        last_heartbeat=renewed_at.isoformat() if renewed_at else "",
        is_stopping=bool(renewed_at or repeats_until_off) and not node.status_unknown,
    )


def report_failure(ctx: TransitionContext) -> None:
    """Publish an event. The decision table requests another attempt if the machine stays on."""
    if ctx.end.failure is Failure.INHIBITED:
        ctx.deps.recorder.event(ctx.slot, "Normal", events.SCALE_DOWN_DEFERRED, ctx.end.message)
    else:
        ctx.deps.recorder.event(ctx.slot, "Warning", ctx.end.reason, ctx.end.message)


def unlock_and_record_lost_job(ctx: TransitionContext) -> None:
    """Record that the Job's result is unknown. The settle time begins."""
    deps, end = ctx.deps, ctx.end
    slot = deps.locks.latest_slot(ctx.slot)
    record = ShutdownProgress.read(slot)
    if not record.in_progress or record.job_name != end.job_name:
        return
    # The Job began only because the machine was idle or its use was overridden.
    end_of_use = {} if end.never_ran else ActivityRecord.changes(slot, None)
    deps.locks.release_and_annotate(slot, lost_job_changes(replace(ctx.snapshot, slot=slot), end.message) | end_of_use)
    settle = format_duration(timedelta(seconds=deps.settings.power_off_wait))
    message = f"{end.message}. If the machine is still on after {settle}, the shutdown is retried"
    deps.recorder.event(ctx.claim or slot, "Warning", end.reason, message)


def lost_job_changes(snapshot: SlotSnapshot, error: str) -> dict[str, str | None]:
    """Return the annotation changes that end the shutdown with an unknown result."""
    event = ShutdownEnds(snapshot.now, Outcome.UNKNOWN, error)
    progress = snapshot.shutdown_progress.ended(snapshot.now, Outcome.UNKNOWN)
    return changes_for(snapshot.slot, event) | progress.changes_to(snapshot.slot)
