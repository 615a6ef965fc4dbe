"""Keeps checking an unsuspended Job, because scheduling its pod and pulling its image can take minutes.

Until the power command has begun, the Job is stopped if a guard blocks its operation or if the Node is no longer
drained. A command that has begun is left to finish, unless an outside boot has begun since.

The container can start while the Job is being stopped. So the operation is rolled back only if it is certain that the
container never ran. Otherwise the Job counts as lost. See docs/design/crash-safety.md.
"""

from contextlib import suppress
from datetime import timedelta
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api import names
from homelab_api.meta import format_duration
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.guards.base import GuardInput
from homelab_autoscaler.lifecycle.guards.table import first_blocker
from homelab_autoscaler.lifecycle.jobs.client import was_unsuspended_by_operator
from homelab_autoscaler.lifecycle.jobs.pods import RunStatus
from homelab_autoscaler.lifecycle.lock import LockHeldError
from homelab_autoscaler.lifecycle.observation.snapshot import job_ended_at
from homelab_autoscaler.lifecycle.operation import rollback
from homelab_autoscaler.lifecycle.operation.transition import EndEvent, OperationEnd
from homelab_autoscaler.lifecycle.step import CONTINUE, StepResult, stop_and_requeue
from homelab_autoscaler.phase import Operation
from homelab_autoscaler.runtime import patch_metadata
from homelab_autoscaler.slot.job_identity import is_requested_by, job_type

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.core import Job
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.guards.base import OperatorState
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

log = structlog.get_logger(__name__)

_RUNNING_POLL_FACTOR: Final = 5
"""Once the shutdown command runs, the Node's pods are listed this many times less often."""


def watch_job(deps: Dependencies, cached: SlotSnapshot) -> StepResult:
    """Check the slot's unsuspended Job, if it has one."""
    job = _find_unsuspended_job(cached)
    if job is None:
        return CONTINUE
    if _needs_action(deps, cached, job) and (uncached := deps.uncached_snapshots.read(*cached.key)) is not None:
        stop_job_if_obsolete(deps, uncached)
    if job_type(job) != names.JOB_TYPE_SHUTDOWN:
        return CONTINUE
    factor = _RUNNING_POLL_FACTOR if job.status.ready else 1
    return StepResult(cached.now + timedelta(seconds=deps.settings.drain_interval * factor))  # Pods are not watched.


def stop_job_if_obsolete(deps: Dependencies, uncached: SlotSnapshot) -> None:
    """Restore the drain, and stop the slot's unsuspended Job if its power command must not run and has not begun."""
    job = _find_unsuspended_job(uncached)
    if job is None:
        return

    def store(record: ShutdownProgress) -> None:
        patch_metadata(deps.client, uncached.slot, {"annotations": record.changes_to(uncached.slot)})

    is_shutdown = job_type(job) == names.JOB_TYPE_SHUTDOWN
    reason = _guard_message(deps.operator, deps.settings, uncached, job)
    is_blocked = bool(reason)
    if not is_blocked and is_shutdown and deps.drainer.step(uncached, store, already_reported=True) is not None:
        reason = f"node {uncached.node_name} is no longer drained"
    if not reason or (deps.pods.has_command_begun(job) and not uncached.has_booted_during(job)):
        if is_blocked and is_shutdown:
            deps.drainer.keep_pods_away(uncached)
        return
    log.info("stopping Job before its power command", slot=uncached.slot.name, job=job.name, reason=reason)
    deps.job_stopper.stop(uncached, job)
    event_reason = events.SCALE_DOWN_DEFERRED if is_shutdown else events.SCALE_UP_DEFERRED
    deps.recorder.event(uncached.slot, "Normal", event_reason, f"Job {job.name} was stopped: {reason}")


def resolve_stopped_job(deps: Dependencies, snapshot: SlotSnapshot) -> StepResult:
    """Roll back the operation of a stopped Job if it never ran. Stop if the slot needs another reconcile first.

    Raises:
        ConflictError: The slot or its claim changed since it was read.
    """
    stopped = deps.job_stopper.stopped_job(snapshot)
    if stopped is None:
        return CONTINUE
    job = stopped.job
    run_status = deps.pods.run_status(job, stopped.stopped_at, snapshot.now)
    is_cache_stale = any(entry.uid == job.uid and not entry.deleting for entry in snapshot.jobs)
    if run_status is RunStatus.UNDETERMINED or is_cache_stale:
        deps.jobs.stop_orphaned_pods(snapshot.slot)
        return stop_and_requeue(deps, snapshot)
    never_ran = run_status is RunStatus.NEVER_RAN
    if never_ran:
        log.info("stopped Job never ran", slot=snapshot.slot.name, job=job.name)
        with suppress(LockHeldError):  # The Job then counts as lost.
            _roll_back(deps, snapshot, job)
    deps.job_stopper.forget(snapshot)
    return stop_and_requeue(deps, snapshot) if never_ran else CONTINUE


def _roll_back(deps: Dependencies, snapshot: SlotSnapshot, job: Job) -> None:
    """Undo what was recorded for the Job. The next reconcile retries or aborts the operation, as the guards decide."""
    if job_type(job) == names.JOB_TYPE_SHUTDOWN:
        rollback.uncount_job(deps, snapshot, job)
        return
    claim = snapshot.owning_claim
    if claim is not None and claim.wants_machine and is_requested_by(job, claim.uid):
        deps.claim_status.reset_startup(claim, f"Job {job.name} was stopped before it ran")
    rollback.forget_startup(deps, snapshot, job)


def _find_unsuspended_job(snapshot: SlotSnapshot) -> Job | None:
    """Return the startup or shutdown Job that the operator has unsuspended and that has not finished, or None."""
    jobs = snapshot.unfinished_jobs(names.JOB_TYPE_STARTUP, names.JOB_TYPE_SHUTDOWN)
    return next((job for job in jobs if not (job.suspended or job.deleting) and was_unsuspended_by_operator(job)), None)


def _needs_action(deps: Dependencies, cached: SlotSnapshot, job: Job) -> bool:
    """Return whether the caches suggest that the Job must be stopped or the drain must be restored."""
    if _guard_message(deps.operator, deps.settings, cached, job) and (
        not job.status.ready or cached.has_booted_during(job)
    ):
        return True
    return job_type(job) == names.JOB_TYPE_SHUTDOWN and deps.drainer.is_disturbed(cached)


def _guard_message(operator: OperatorState, settings: Settings, snapshot: SlotSnapshot, job: Job) -> str:
    """Return why a guard blocks the Job's operation, or ""."""
    is_startup = job_type(job) == names.JOB_TYPE_STARTUP
    claim = snapshot.owning_claim
    if is_startup and snapshot.extra_claims and not snapshot.is_reclaimed and snapshot.freeze is None:
        return ""  # The newer claim is about to wait for this startup.
    operation = Operation.START_NODE if is_startup else Operation.SHUTDOWN_NODE
    # The Job may have been created for an earlier claim. It serves the current one if that needs the same operation.
    inputs = GuardInput(operation, snapshot, settings, operator, claim.uid if claim else "", job)
    blocked = first_blocker(inputs)
    return blocked.message if blocked else ""


def find_job_failure(
    deps: Dependencies, snapshot: SlotSnapshot, job: Job, timeout_seconds: int, started_at: datetime
) -> OperationEnd | datetime:
    """Return how a Job that has not succeeded has failed or timed out, or else when to check it again.

    The result has no `reason`. The caller deletes a Job that has not finished.
    """
    now, pods, settings = snapshot.now, deps.pods, deps.settings
    timeout = timedelta(seconds=settings.effective_job_timeout(timeout_seconds))
    # The Job controller normally enforces the timeout. Give it one more poll interval to do so.
    deadline = started_at + timeout + timedelta(seconds=settings.monitor_poll)
    # Kubernetes sets FailureTarget as soon as a Job is going to fail, and Failed once its pods have terminated.
    failure = job.condition("Failed") or job.condition("FailureTarget")
    if failure is not None and failure.last_transition_time is not None:
        deadline = failure.last_transition_time + timedelta(seconds=settings.job_failure_target_grace)
    if not job.failed and (failure is not None or now >= started_at + pods.pod_timeout):
        pods.observe(job)  # The pod may be gone by the time the Job has failed.
    if not job.failed and now < deadline:
        return deadline
    # A Job that is deleted next gives no later chance to find out whether its pod ran, so do not wait for the pod.
    ended_at = (job_ended_at(job) or now) if job.failed else now - pods.pod_timeout
    run_status = pods.run_status(job, ended_at, now) if failure else RunStatus.MAY_HAVE_RUN
    if run_status is RunStatus.UNDETERMINED:
        return deps.after_requeue_delay(now)
    if job.failed:
        deps.power_status.record_once(snapshot, job)
    detail = failure.message if failure else f"timed out after {format_duration(timeout)}"
    return OperationEnd(
        EndEvent.JOB_TIMEOUT if failure is None or failure.reason == "DeadlineExceeded" else EndEvent.JOB_FAILED,
        job.name,
        message=pods.failure_message(job, detail, run_status),
        never_ran=run_status is RunStatus.NEVER_RAN,
        last_error=pods.driver_error(job) or pods.last_problem(job),
    )
