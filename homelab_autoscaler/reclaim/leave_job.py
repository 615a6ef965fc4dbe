"""Runs the *leave Job*: a slot's `reclaimPodSpec`, which makes a reclaimed machine leave the cluster and keep running.

The leave Job is the only Job that runs during a reclaim, and it must not power anything off. It is created suspended.
It is only unsuspended while the NodeReclaim exists and is not being deleted, and while the slot has no other unfinished
Job. There are up to three attempts, one minute apart. Each attempt is a new Job, and its number is recorded in an
annotation of the NodeReclaim before it starts.
"""

from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import new_condition
from homelab_api.v2alpha1 import NodeReclaim, ReclaimCondition
from homelab_autoscaler.claim.names import job_name
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.jobs.client import template_annotations
from homelab_autoscaler.lifecycle.jobs.command import PowerCommand
from homelab_autoscaler.lifecycle.observation.snapshot import job_ended_at
from homelab_autoscaler.lifecycle.rules.conditions import job_cannot_start
from homelab_autoscaler.runtime import patch_metadata, reread
from homelab_autoscaler.slot import annotation_values
from homelab_autoscaler.slot.job_identity import job_type

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.core import Job
    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import MinimalPodSpec, Node
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

_MAX_ATTEMPTS: Final = 3
_RETRY_DELAY: Final = timedelta(minutes=1)
_REQUEUE_DELAY: Final = timedelta(seconds=1)


@dataclass(frozen=True, slots=True)
class LeaveJobResult:
    """The result of reconciling the leave Job.

    Attributes:
        conditions: Conditions to set on the NodeReclaim.
        requeue_at: When to reconcile again, or None to wait for a watch event.
    """

    conditions: tuple[Condition, ...] = ()
    requeue_at: datetime | None = None


class LeaveJobRunner:
    """Creates, unsuspends and retries the leave Job of a reclaimed slot."""

    def __init__(self, deps: Dependencies) -> None:
        self._deps = deps

    def reconcile(self, snapshot: SlotSnapshot, reclaim: NodeReclaim) -> LeaveJobResult:
        """Advance the leave Job by one step. Do nothing if the slot has no `reclaimPodSpec`."""
        pod_spec = snapshot.slot.spec.reclaim_pod_spec
        recorded_attempt = reclaim.metadata.annotations.get(names.ANNOTATION_LEAVE_ATTEMPTS, "0")
        if pod_spec is None or recorded_attempt == names.LEAVE_ATTEMPTS_DONE:
            return LeaveJobResult()
        attempts = annotation_values.read_count(recorded_attempt) or 0
        name = _leave_job_name(snapshot.slot, reclaim, attempts)
        job = next((entry for entry in snapshot.jobs if entry.name == name), None)
        if job is not None and not job.finished:
            return self._monitor(snapshot, reclaim, job, recorded_attempt)
        if job is not None and job.succeeded:
            self._record_attempt(reclaim, names.LEAVE_ATTEMPTS_DONE)
            return LeaveJobResult((new_condition(ReclaimCondition.LEFT_CLUSTER, True, "Left"),))
        if attempts >= _MAX_ATTEMPTS:
            return self._give_up(reclaim, name, job, attempts)
        if job is not None:
            retry_at = (job_ended_at(job) or snapshot.now) + _RETRY_DELAY
            if snapshot.now < retry_at:
                return _in_progress(f"Job {name} failed{self._failure_details(job)} and will be retried", retry_at)
        # This is the first attempt, or the latest attempt's Job has failed or no longer exists.
        return self._start_attempt(snapshot, reclaim, pod_spec, attempts + 1)

    def _start_attempt(
        self, snapshot: SlotSnapshot, reclaim: NodeReclaim, pod_spec: MinimalPodSpec, number: int
    ) -> LeaveJobResult:
        attempt = str(number)
        self._record_attempt(reclaim, attempt)
        name = _leave_job_name(snapshot.slot, reclaim, number)
        body = self._deps.build_job(name, names.JOB_TYPE_RECLAIM, snapshot.slot, None, PowerCommand(pod_spec))
        job = self._deps.jobs.ensure(body, snapshot.slot.uid)
        return self._unsuspend(snapshot, reclaim, job, attempt)

    def _monitor(self, snapshot: SlotSnapshot, reclaim: NodeReclaim, job: Job, attempt: str) -> LeaveJobResult:
        """Handle an unfinished Job: unsuspend it if it is new, or report why its pod cannot start."""
        if job.suspended and names.ANNOTATION_UNSUSPEND_TOKEN not in template_annotations(job):
            return self._unsuspend(snapshot, reclaim, job, attempt)
        if job.suspended:
            # The token shows that the operator has unsuspended the Job, so something else has suspended it again. It
            # would never finish and would block all other Jobs of the slot.
            self._deps.jobs.delete(job)
        problem, requeue_at = self._deps.pods.check_start_problem(job, snapshot.now)
        if not problem:
            return _in_progress(f"Job {job.name} is running", requeue_at)
        text = job_cannot_start(job, problem).message
        cannot_start = new_condition(ReclaimCondition.LEFT_CLUSTER, False, events.JOB_CANNOT_START, text)
        if all(existing.message != cannot_start.message for existing in reclaim.status.conditions):
            self._deps.recorder.event(snapshot.slot, "Warning", events.JOB_CANNOT_START, text)
        return LeaveJobResult((cannot_start,), requeue_at)

    def _give_up(self, reclaim: NodeReclaim, name: str, job: Job | None, attempts: int) -> LeaveJobResult:
        """Report the final failure only once, so that the message keeps its details after the Job's pod is gone."""
        condition_type = ReclaimCondition.LEFT_CLUSTER
        if any(
            (existing.type, existing.reason) == (condition_type, "GivenUp") for existing in reclaim.status.conditions
        ):
            return LeaveJobResult()
        failure_text = f"Job {name} failed{self._failure_details(job)} on the last of {attempts} attempts"
        return LeaveJobResult(
            (
                new_condition(
                    condition_type,
                    False,
                    "GivenUp",
                    f"{failure_text}. The machine may still be in the cluster. Check spec.reclaimPodSpec of the slot",
                ),
            )
        )

    def _failure_details(self, job: Job | None) -> str:
        if job is None:
            return ""
        problem = self._deps.pods.observe(job).problem
        return f" ({problem})" if problem else ""

    def _unsuspend(self, snapshot: SlotSnapshot, reclaim: NodeReclaim, job: Job, attempt: str) -> LeaveJobResult:
        """Unsuspend the Job if the machine is still reclaimed and no other Job is running for it.

        A manager that stalled and lost its leadership may get here with an outdated attempt, so the attempt is checked
        against the API server. The check is repeated after unsuspending, because the owner may return the machine at
        the same moment.
        """
        requeue_at = None
        if not self._is_current_attempt(reclaim, attempt):
            self._deps.jobs.cancel(job)
        elif self._deps.jobs.stop_orphaned_pods(snapshot.slot):
            requeue_at = snapshot.now + _REQUEUE_DELAY  # The pod of an earlier attempt is still running.
        elif all(job_type(other) == names.JOB_TYPE_RECLAIM for other in snapshot.unfinished_jobs()):
            self._deps.jobs.unsuspend(job, self._deps.locks.unsuspend_token(snapshot.slot.uid))
            if not self._is_current_attempt(reclaim, attempt):
                self._deps.jobs.delete(job)
        return _in_progress(f"Job {job.name} is running", requeue_at)

    def _is_current_attempt(self, reclaim: NodeReclaim, attempt: str) -> bool:
        """Return whether the NodeReclaim is still in effect and this is its latest attempt. Bypasses the cache."""
        current = reread(self._deps.client, reclaim)
        if current is None or current.deleting:
            return False
        return current.metadata.annotations.get(names.ANNOTATION_LEAVE_ATTEMPTS) == attempt

    def _record_attempt(self, reclaim: NodeReclaim, attempt: str) -> None:
        """Record an attempt number or `LEAVE_ATTEMPTS_DONE` on the NodeReclaim.

        The resourceVersion makes the patch fail for a former leader with outdated data, so that it starts no attempt.
        """
        metadata = {"uid": reclaim.uid, "annotations": {names.ANNOTATION_LEAVE_ATTEMPTS: attempt}}
        patch_metadata(self._deps.client, reclaim, metadata)


def _leave_job_name(slot: Node, reclaim: NodeReclaim, attempt: int) -> str:
    return job_name(slot.name, f"reclaim-{reclaim.uid[:8]}-{attempt}", slot.uid)


def _in_progress(message: str, requeue_at: datetime | None) -> LeaveJobResult:
    """Return the result for a machine that has not left the cluster yet."""
    return LeaveJobResult((new_condition(ReclaimCondition.LEFT_CLUSTER, False, "Leaving", message),), requeue_at)
