"""Monitors an unsuspended shutdown Job until it finishes or disappears.

The patch that releases the lock also records the result, the end time and, on success, that the pending shutdown is
complete. See docs/design/crash-safety.md.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.core import Job
from homelab_api.meta import format_duration
from homelab_autoscaler.lifecycle import events, pending_shutdown
from homelab_autoscaler.lifecycle.fsm import LifecycleEvent, NodeFSM
from homelab_autoscaler.lifecycle.jobs.client import job_timeout_start, was_unsuspended_by_operator
from homelab_autoscaler.lifecycle.jobs.pods import RunStatus
from homelab_autoscaler.lifecycle.lock import LockKind, read_lock
from homelab_autoscaler.lifecycle.shutdown.record import ShutdownRecord
from homelab_autoscaler.lifecycle.snapshot import job_ended_at
from homelab_autoscaler.phase import MachineState
from homelab_autoscaler.runtime import NotFoundError
from homelab_autoscaler.slot.job_identity import job_slot_name, job_type

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.lifecycle.jobs.client import JobClient
    from homelab_autoscaler.lifecycle.jobs.pods import JobPodInspector
    from homelab_autoscaler.lifecycle.lock import SlotLocks
    from homelab_autoscaler.lifecycle.power_status.condition import PowerConditionTracker
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.runtime import Client, EventRecorder
    from homelab_autoscaler.settings import Settings


class ShutdownMonitor:
    """Monitors shutdown Jobs and records their results."""

    def __init__(
        self,
        *,
        client: Client,
        locks: SlotLocks,
        jobs: JobClient,
        recorder: EventRecorder,
        settings: Settings,
        pods: JobPodInspector,
        power_condition: PowerConditionTracker,
    ) -> None:
        self._power_condition = power_condition
        self._client = client
        self._locks = locks
        self._jobs = jobs
        self._recorder = recorder
        self._settings = settings
        self._pods = pods

    def step(self, snapshot: SlotSnapshot) -> datetime | None:
        """Check the slot's shutdown Job once, and release the lock if it has ended.

        Returns:
            The latest time to requeue, or None if there is no shutdown to monitor.
        """
        jobs = [job for job in snapshot.jobs if job_type(job) == names.JOB_TYPE_SHUTDOWN and not job.suspended]
        if not jobs:
            return None
        recorded_job = next((entry for entry in jobs if entry.name == snapshot.shutdown_record.job_name), None)
        job = recorded_job or max(jobs, key=lambda entry: entry.metadata.creation_timestamp or snapshot.now)
        if not job.finished:
            return self._wait_for_job(snapshot, job)
        if _is_other_job_in_progress(snapshot.shutdown_record, job):
            return None  # The lock is for a later shutdown whose Job is not created or not unsuspended yet.
        lock = read_lock(snapshot.slot)
        if lock is not None and lock.kind == LockKind.SCALE_DOWN and self._locks.can_take(lock):
            return self._handle_finished_job(snapshot, job)
        if lock is None:
            self.record_unmonitored_result(snapshot)
        return None

    def handle_missing_job(self, snapshot: SlotSnapshot) -> datetime | None:
        """Record a shutdown Job that has disappeared as lost, with the current time as its end.

        The Job's pod may have been orphaned and could still send the command, so it is stopped first.

        Returns:
            When to requeue, or None if no Job is missing.
        """
        name = snapshot.missing_shutdown_job
        if not name:
            return None
        try:
            job = self._client.get(Job, name, snapshot.slot.namespace)
        except NotFoundError:
            job = None
        if job is not None and job_slot_name(job) == snapshot.slot.name:
            return requeue_soon(snapshot, self._settings)
        if not self._jobs.stop_orphaned_pods(snapshot.slot):
            self.record_lost_job(
                snapshot, name, events.JOB_VANISHED, f"Job {name} is gone, and nobody saw how it ended"
            )
        return requeue_soon(snapshot, self._settings)

    def record_lost_job(self, snapshot: SlotSnapshot, job_name: str, reason: str, message: str) -> None:
        """Record that the Job's result is unknown. The shutdown stays pending and the settle time starts."""
        slot = latest_slot(self._locks, snapshot)
        record = ShutdownRecord.read(slot)
        if not record.in_progress or record.job_name != job_name:
            return
        self._locks.release_and_annotate(
            slot, {names.ANNOTATION_SHUTDOWN_LEDGER: record.ended(snapshot.now, reason).serialize()}
        )
        settle = format_duration(timedelta(seconds=self._settings.off_settle))
        self._recorder.event(
            snapshot.owning_claim or slot,
            "Warning",
            reason,
            f"{message}: after {settle} it is judged by whether its machine is on",
        )

    def record_unmonitored_result(self, snapshot: SlotSnapshot) -> bool:
        """Record the result of a Job that finished unmonitored, before the Job is deleted.

        Returns:
            True if there was such a Job.
        """
        record = snapshot.shutdown_record
        job = next((entry for entry in snapshot.jobs if entry.name == record.job_name), None)
        if not record.in_progress or job is None or not job.finished or not was_unsuspended_by_operator(job):
            return False
        self._handle_finished_job(snapshot, job)
        return True

    def _wait_for_job(self, snapshot: SlotSnapshot, job: Job) -> datetime | None:
        self._locks.renew(snapshot.slot, LockKind.SCALE_DOWN)
        timeout = timedelta(seconds=self._settings.effective_job_timeout(snapshot.slot.spec.shutdown_timeout))
        started_at = job_timeout_start(job, snapshot.now)
        deadline = started_at + timeout + timedelta(seconds=self._settings.monitor_poll)
        failure_target = job.condition("FailureTarget")
        if failure_target is not None or snapshot.now >= started_at + self._pods.pod_timeout:
            self._pods.observe(job)  # Inspect the pod now. It may be gone by the time the Job has failed.
        if failure_target is not None and failure_target.last_transition_time is not None:
            deadline = failure_target.last_transition_time + timedelta(seconds=self._settings.job_failure_target_grace)
        if snapshot.now < deadline:
            return deadline
        self._jobs.delete(job)
        error_message = self._pods.last_problem(job)
        message = (
            f"Job {job.name} did not finish within "
            f"{format_duration(timeout)}{f': {error_message}' if error_message else ''}"
        )
        self._record_result(
            snapshot,
            job,
            LifecycleEvent.JOB_TIMEOUT,
            message,
            lambda record, at: record.ended(at, last_error=error_message),
        )
        return None

    def _handle_finished_job(self, snapshot: SlotSnapshot, job: Job) -> datetime | None:
        """Record a finished Job's result. Return a requeue time while a failed Job's pod is still terminating."""
        if job.succeeded:
            self._power_condition.record_once(snapshot, job)
            self._record_result(snapshot, job, LifecycleEvent.JOB_COMPLETED, "")
            return None
        run_status = self._pods.run_status(job, job_ended_at(job) or snapshot.now, snapshot.now)
        if run_status is RunStatus.UNDETERMINED:
            return requeue_soon(snapshot, self._settings)
        self._power_condition.record_once(snapshot, job)
        failure = job.condition("Failed")
        timed_out = failure is not None and failure.reason == "DeadlineExceeded"
        message = self._pods.failure_message(job, failure.message if failure else "", run_status)
        error_message = self._pods.driver_error(job) or self._pods.last_problem(job)
        never_ran, unreachable = run_status is RunStatus.NEVER_RAN, self._pods.was_unreachable(job)
        event = LifecycleEvent.JOB_TIMEOUT if timed_out else LifecycleEvent.JOB_FAILED
        self._record_result(
            snapshot,
            job,
            event,
            message,
            lambda record, at: record.ended(at, never_ran=never_ran, unreachable=unreachable, last_error=error_message),
        )
        return None

    def _record_result(
        self,
        snapshot: SlotSnapshot,
        job: Job,
        event: LifecycleEvent,
        message: str,
        update_record: Callable[[ShutdownRecord, datetime], ShutdownRecord] = ShutdownRecord.ended,
    ) -> None:
        """Release the lock and, in the same patch, record the result and update the pending shutdown.

        A Job counts only once. If it is seen again after the next startup, it must not complete that startup's pending
        shutdown.
        """
        finished_at = job_ended_at(job) or snapshot.now

        def write_result() -> None:
            slot = latest_slot(self._locks, snapshot)
            lock, record = read_lock(slot), ShutdownRecord.read(slot)
            if (lock is not None and lock.kind != LockKind.SCALE_DOWN) or _is_other_job_in_progress(record, job):
                return
            annotations: dict[str, str | None] = {}
            if record.in_progress:
                annotations[names.ANNOTATION_SHUTDOWN_LEDGER] = update_record(record, finished_at).serialize()
            if event is LifecycleEvent.JOB_COMPLETED and (
                record.in_progress or pending_shutdown.is_completed_by(slot, job)
            ):
                annotations |= pending_shutdown.completed_annotation(slot, finished_at)
            self._locks.release_and_annotate(slot, annotations)

        NodeFSM(MachineState.SHUTTINGDOWN).trigger(event, write_result)
        if event is LifecycleEvent.JOB_FAILED:
            self._recorder.event(snapshot.slot, "Warning", events.SHUTDOWN_JOB_FAILED, message)
        elif event is LifecycleEvent.JOB_TIMEOUT:
            self._recorder.event(snapshot.slot, "Warning", events.SHUTDOWN_JOB_TIMEOUT, message)


def latest_slot(locks: SlotLocks, snapshot: SlotSnapshot) -> Node:
    """Read the slot uncached, so that a write does not undo changes that the cache has not seen yet."""
    try:
        return locks.refresh_slot(snapshot.slot)
    except NotFoundError:
        return snapshot.slot


def requeue_soon(snapshot: SlotSnapshot, settings: Settings) -> datetime:
    """Return the requeue time for a change that is expected shortly."""
    return snapshot.now + timedelta(seconds=settings.drain_pass)


def _is_other_job_in_progress(record: ShutdownRecord, job: Job) -> bool:
    """Return whether a shutdown with a different Job is in progress."""
    return record.in_progress and record.job_name != job.name
