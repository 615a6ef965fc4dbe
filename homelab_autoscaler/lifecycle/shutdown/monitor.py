"""Monitors an unsuspended shutdown Job until it finishes or disappears, and records how it ended.

The `check` functions find out whether the shutdown has ended. They also renew the slot lock and stop an overdue Job or
its orphaned pods. The functions that take a `TransitionContext` are the state machine's callbacks, which record the
end. See docs/design/crash-safety.md.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from homelab_api.core import CoreNode, Job
from homelab_api.driver_catalog import reports_state
from homelab_api.meta import format_duration
from homelab_autoscaler.lifecycle import activity, boot, events, power_on
from homelab_autoscaler.lifecycle.jobs.client import has_check_container, job_timeout_start, was_unsuspended_by_operator
from homelab_autoscaler.lifecycle.jobs.command import CHECK_CONTAINER_SECONDS, uses_wake_on_lan
from homelab_autoscaler.lifecycle.jobs.pods import RunStatus
from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot, job_ended_at
from homelab_autoscaler.lifecycle.transition import EndEvent, OperationEnd, TransitionContext
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.power.result import ExitCode
from homelab_autoscaler.runtime import NotFoundError, get_or_none
from homelab_autoscaler.slot import pending_shutdown
from homelab_autoscaler.slot.activity_record import ActivityRecord
from homelab_autoscaler.slot.annotation_values import MAX_TEXT_LENGTH
from homelab_autoscaler.slot.job_identity import job_slot_name
from homelab_autoscaler.slot.lock import LockKind, read_lock
from homelab_autoscaler.slot.power_on_record import PowerOnRecord
from homelab_autoscaler.slot.shutdown_record import ShutdownRecord

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.lock import SlotLocks


def check(deps: Dependencies, snapshot: SlotSnapshot) -> OperationEnd | datetime | None:
    """Check the slot's shutdown Job once.

    Returns:
        How the shutdown ended, or the time to check again if it has not ended. None if there is nothing to monitor.
    """
    job = snapshot.unrecorded_shutdown_job
    if job is None:
        return None
    if not job.finished:
        return _wait_for_job(deps, snapshot, job)
    lock = read_lock(snapshot.slot)
    # Record the result only if this operator is responsible for the shutdown, and not another tool or process.
    if lock is None:
        is_ours = was_unsuspended_by_operator(job)
    else:
        is_ours = lock.kind == LockKind.SCALE_DOWN and deps.locks.can_take(lock)
    return check_finished_job(deps, snapshot, job) if is_ours else None


def check_finished_job(deps: Dependencies, snapshot: SlotSnapshot, job: Job) -> OperationEnd | datetime:
    """Return how the Job ended, or a requeue time while a failed Job's pod is still terminating.

    Once the Job's result is known, its power driver's report is also recorded for the slot's `Power` condition.
    """
    if job.succeeded:
        deps.power_status.record_once(snapshot, job)
        return OperationEnd(EndEvent.JOB_COMPLETED, job.name)
    run_status = deps.pods.run_status(job, job_ended_at(job) or snapshot.now, snapshot.now)
    if run_status is RunStatus.UNDETERMINED:
        return deps.after_requeue_delay(snapshot.now)
    deps.power_status.record_once(snapshot, job)
    failure = job.condition("Failed")
    timed_out = failure is not None and failure.reason == "DeadlineExceeded"
    return OperationEnd(
        EndEvent.JOB_TIMEOUT if timed_out else EndEvent.JOB_FAILED,
        job.name,
        events.SHUTDOWN_JOB_TIMEOUT if timed_out else events.SHUTDOWN_JOB_FAILED,
        deps.pods.failure_message(job, failure.message if failure else "", run_status),
        never_ran=run_status is RunStatus.NEVER_RAN,
        unreachable=deps.pods.exited_with(job, ExitCode.UNREACHABLE),
        inhibited=run_status is RunStatus.NEVER_RAN and deps.pods.exited_with(job, ExitCode.INHIBITED),
        last_error=deps.pods.driver_error(job) or deps.pods.last_problem(job),
    )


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


def _wait_for_job(deps: Dependencies, snapshot: SlotSnapshot, job: Job) -> OperationEnd | datetime:
    """Renew the lock and return the unfinished Job's deadline. After the deadline, delete the Job as timed out."""
    deps.locks.renew(snapshot.slot, LockKind.SCALE_DOWN)
    seconds = snapshot.slot.spec.shutdown_timeout + (CHECK_CONTAINER_SECONDS if has_check_container(job) else 0)
    timeout = timedelta(seconds=deps.settings.effective_job_timeout(seconds))
    started_at = job_timeout_start(job, snapshot.now)
    # The Job controller normally enforces the timeout. Give it one more poll interval to do so.
    deadline = started_at + timeout + timedelta(seconds=deps.settings.monitor_poll)
    failure_target = job.condition("FailureTarget")  # Kubernetes sets this before Failed, while the pods terminate.
    if failure_target is not None or snapshot.now >= started_at + deps.pods.pod_timeout:
        deps.pods.observe(job)  # Inspect the pod now. It may be gone by the time the Job has failed.
    if failure_target is not None and failure_target.last_transition_time is not None:
        # The Job has already failed, so wait only for its pods to terminate.
        deadline = failure_target.last_transition_time + timedelta(seconds=deps.settings.job_failure_target_grace)
    if snapshot.now < deadline:
        return deadline
    deps.jobs.delete(job)
    problem = deps.pods.last_problem(job)
    message = f"Job {job.name} did not finish within {format_duration(timeout)}"
    if problem:
        message += f": {problem}"
    return OperationEnd(EndEvent.JOB_TIMEOUT, job.name, events.SHUTDOWN_JOB_TIMEOUT, message, last_error=problem)


def unlock_and_record_result(ctx: TransitionContext) -> None:
    """Release the lock and, in the same patch, record the result and update the pending shutdown.

    The same finished Job can be seen again after the next startup. It must then not mark the pending shutdown of that
    startup as completed, because the machine is on again.
    """
    end = ctx.end
    slot = latest_slot(ctx.deps.locks, ctx.snapshot)
    job = next(entry for entry in ctx.snapshot.jobs if entry.name == end.job_name)
    lock = read_lock(slot)
    record = ShutdownRecord.read(slot)
    locked_for_other_operation = lock is not None and lock.kind != LockKind.SCALE_DOWN
    other_shutdown_in_progress = record.in_progress and record.job_name != job.name
    if locked_for_other_operation or other_shutdown_in_progress:
        return  # A later operation has begun.
    ended_at = job_ended_at(job) or ctx.snapshot.now
    renewed_at = _renewal_at_confirmed_power_off(ctx, job) if end.event is EndEvent.JOB_COMPLETED else ""
    annotations: dict[str, str | None] = {}
    if record.in_progress:
        ended_record = _with_unconfirmed_boot(ctx, record).ended(
            ended_at,
            sent_no_command=end.never_ran,
            unreachable=end.unreachable,
            inhibited=end.inhibited,
            last_error=end.last_error,
        )
        if end.event is EndEvent.JOB_COMPLETED:
            ended_record = _with_ended_boot(ctx, ended_record, renewed_at)
        if ended_record.old_boot_may_run and not (slot.spec.power and slot.spec.power.sleep):
            renewed_at = ""  # The next heartbeat may be part of a slow shutdown, and would not prove a wake.
        annotations |= ended_record.to_annotation() | _activity_changes(ctx, slot, job)
    if end.event is EndEvent.JOB_COMPLETED and (record.in_progress or pending_shutdown.is_completed_by(slot, job)):
        annotations |= pending_shutdown.completed_annotation(slot, ended_at)
        renewed_at = renewed_at if power_on.detects_wake(ctx.snapshot) else ""
        shut_down = power_on.record_after_shutdown(PowerOnRecord.read(slot), ctx.snapshot, renewed_at)
        annotations |= PowerOnRecord.changes(slot, shut_down)
    ctx.deps.locks.release_and_annotate(slot, annotations)


def _activity_changes(ctx: TransitionContext, slot: Node, job: Job) -> dict[str, str | None]:
    """Store the answer of an activity check that has stopped the Job. A successful or forced shutdown ends any use."""
    driver_exit = None if job.succeeded else ctx.deps.pods.observed_exit(job)
    if driver_exit is None or driver_exit.result.activity is None:
        ends_use = job.succeeded or not (activity.runs_full_check(job) or ctx.end.never_ran)
        return ActivityRecord.changes(slot, None) if ends_use else {}
    record = activity.record_with_answer(replace(ctx.snapshot, slot=slot), job, driver_exit.result, ctx.deps.settings)
    return ActivityRecord.changes(slot, record)


def _renewal_at_confirmed_power_off(ctx: TransitionContext, job: Job) -> str:
    """Return the last renewal time of the kubelet's Lease if the power device reported that it is off, otherwise ""."""
    result = ctx.deps.pods.driver_exit(job)
    if result is None or result.reported_power is not PowerAction.OFF:
        return ""
    renewed_at = ctx.deps.heartbeats.last_renewal(ctx.snapshot.node_name)
    return renewed_at.isoformat() if renewed_at else ""


def _with_ended_boot(ctx: TransitionContext, record: ShutdownRecord, renewed_at: str) -> ShutdownRecord:
    """Add the Node's status if a startup may follow at once, and the Node shows neither the power-off nor a boot."""
    snapshot, power = ctx.snapshot, ctx.slot.spec.power
    steps = [(name, spec) for path, name, spec in (power.drivers() if power else ()) if ".startup." not in path]
    # SSH and Talos only see that the machine no longer responds. It may still be shutting down and miss a power-on.
    is_confirmed = renewed_at and steps and reports_state(*steps[-1])
    # Only Wake-on-LAN repeats its command until such a machine is off.
    repeats_until_off = uses_wake_on_lan(ctx.slot) and ctx.slot.spec.startup_timeout > snapshot.power_off_wait
    if not (is_confirmed or repeats_until_off) or snapshot.power_on_record is None:
        return record
    node = get_or_none(ctx.deps.client, CoreNode, snapshot.node_name, namespace=None)
    if node is None or node.status_unknown or boot.has_come_on(replace(snapshot, node=node), snapshot.power_on_record):
        return record
    return record.with_power_off(node, renewed_at if is_confirmed else "")


def report_failure(ctx: TransitionContext) -> None:
    """Publish an event. The decision table requests another attempt if the machine stays on."""
    if ctx.end.inhibited:
        ctx.deps.recorder.event(ctx.slot, "Normal", events.SCALE_DOWN_DEFERRED, ctx.end.message)
    else:
        ctx.deps.recorder.event(ctx.slot, "Warning", ctx.end.reason, ctx.end.message)


def unlock_and_record_lost_job(ctx: TransitionContext) -> None:
    """Record that the Job's result is unknown. The shutdown stays pending, and the settle time begins."""
    deps, end = ctx.deps, ctx.end
    slot = latest_slot(deps.locks, ctx.snapshot)
    record = ShutdownRecord.read(slot)
    if not record.in_progress or record.job_name != end.job_name:
        return
    ended_record = _with_unconfirmed_boot(ctx, record).ended(ctx.snapshot.now, job_lost_reason=end.reason)
    # The Job began only because the machine was idle or its use was overridden.
    end_of_use = {} if end.never_ran else ActivityRecord.changes(slot, None)
    deps.locks.release_and_annotate(slot, {**ended_record.to_annotation(), **end_of_use})
    settle = format_duration(timedelta(seconds=deps.settings.power_off_wait))
    message = f"{end.message}. If the machine is still on after {settle}, the shutdown is retried"
    deps.recorder.event(ctx.claim or slot, "Warning", end.reason, message)


def _with_unconfirmed_boot(ctx: TransitionContext, record: ShutdownRecord) -> ShutdownRecord:
    """Add the boot ID after a Job without a result, so that a network outage is not mistaken for its power-off."""
    if ctx.end.never_ran:
        return record
    node, power = ctx.snapshot.node, ctx.slot.spec.power
    is_unconfirmed = ctx.end.event is not EndEvent.JOB_COMPLETED and not (power and power.sleep)
    boot_id = node.status.node_info.boot_id if node and is_unconfirmed else ""
    return replace(record, unconfirmed_boot_id=boot_id[:MAX_TEXT_LENGTH])


def latest_slot(locks: SlotLocks, snapshot: SlotSnapshot) -> Node:
    """Read the slot uncached, so that a write does not undo changes that the cache has not seen yet."""
    try:
        return locks.refresh_slot(snapshot.slot)
    except NotFoundError:
        return snapshot.slot
