"""Deletes lifecycle Jobs that a user or another controller has unsuspended or suspended.

The operator writes a token into each Job that it unsuspends. A Job that runs without the token has skipped the uncached
check. A suspended Job with the token was stopped by someone else, usually a queueing controller, and could resume when
it is no longer needed.

In both cases the Job's result is unknown. It counts as neither success nor failure.
"""

from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api import names
from homelab_api.v2alpha1 import ClaimPhase
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.fsm import end_operation
from homelab_autoscaler.lifecycle.jobs.client import was_unsuspended_by_operator
from homelab_autoscaler.lifecycle.operation.transition import EndEvent, OperationEnd
from homelab_autoscaler.lifecycle.startup.monitor import job_lost_condition
from homelab_autoscaler.lifecycle.step import CONTINUE, StepResult, stop_and_requeue
from homelab_autoscaler.phase import Operation
from homelab_autoscaler.slot.job_identity import is_requested_by, job_type

if TYPE_CHECKING:
    from homelab_api.core import Job
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

_ADVICE: Final = "Exclude the operator's Jobs from job queueing controllers and mutating webhooks"


class _Tampering(NamedTuple):
    """The reason and message of the warning event about a tampered Job."""

    reason: str
    message: str


def delete_tampered_jobs(deps: Dependencies, snapshot: SlotSnapshot) -> StepResult:
    """Delete the slot's tampered Jobs.

    A startup Job or leave Job is reported in a warning event. For a shutdown Job, the shutdown is ended with an unknown
    result. If no shutdown is waiting for its end to be recorded, the Job is deleted without a report.
    """
    # During a reclaim, the reclaim controller deletes all Jobs of the slot.
    jobs = () if snapshot.is_reclaimed else (job for job in snapshot.jobs if not job.deleting)
    found = [(job, tampering) for job in jobs if (tampering := _detect_tampering(job))]
    for job, tampering in found:
        if job_type(job) != names.JOB_TYPE_SHUTDOWN:
            _report_non_shutdown_job(deps, snapshot, job, tampering)
        elif snapshot.unrecorded_operation() is Operation.SHUTDOWN_NODE:
            # The end of this shutdown is not recorded yet. End it now with an unknown result.
            end = OperationEnd(EndEvent.FORCE_CLEANUP, job.name, tampering.reason, tampering.message)
            end_operation(deps, snapshot, end)
        deps.jobs.delete(job)
    return stop_and_requeue(deps, snapshot) if found else CONTINUE


def _report_non_shutdown_job(deps: Dependencies, snapshot: SlotSnapshot, job: Job, tampering: _Tampering) -> None:
    """Publish the warning event, and set `JobLost` on a claim that is still waiting for this Job's boot."""
    claim = next((entry for entry in snapshot.claims if is_requested_by(job, entry.uid)), None)
    deps.recorder.event(claim or snapshot.slot, "Warning", tampering.reason, tampering.message)
    if claim is not None and claim.phase in {ClaimPhase.PENDING, ClaimPhase.BOOTING}:
        deps.claim_status.set_conditions(claim, job_lost_condition(tampering.reason, tampering.message))


def _detect_tampering(job: Job) -> _Tampering | None:
    if job.suspended:
        if was_unsuspended_by_operator(job) and not job.finished:
            message = (
                f"Job {job.name} was suspended by another controller or a user after the operator started it. {_ADVICE}"
            )
            return _Tampering(events.JOB_SUSPENDED, message)
    elif not was_unsuspended_by_operator(job):
        message = f"Job {job.name} was unsuspended by another controller or a user, not by the operator. {_ADVICE}"
        return _Tampering(events.JOB_RESUMED_EXTERNALLY, message)
    return None
