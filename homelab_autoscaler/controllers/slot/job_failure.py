"""Keeps a slot's `JobFailed` condition after the Job, its pod and its claim are gone.

A Job that cannot start, for example without its Secret, will not start next time either. So the cause is reported
until a later Job of that type starts, or until the slot's spec changes. The same applies to any other failed startup
while the machine is down. The condition itself is the only memory, and no power decision reads it.
"""

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import new_condition
from homelab_api.v2alpha1 import STARTUP_FAILURE_REASONS, SlotCondition
from homelab_autoscaler.controllers.slot.activity import find_check_job
from homelab_autoscaler.lifecycle.events import JOB_CANNOT_START
from homelab_autoscaler.lifecycle.observation.snapshot import job_ended_at
from homelab_autoscaler.lifecycle.rules.conditions import find_start_problem, job_cannot_start
from homelab_autoscaler.power.result import Activity
from homelab_autoscaler.slot.job_identity import job_type

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_api.meta import Condition
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

_TO_PAST_TENSE: Final = " cannot start:", " could not start (reported until a later Job starts):"


def lasting_job_failure(
    deps: ControllerDependencies, snapshot: SlotSnapshot, reported: Sequence[Condition]
) -> Condition | None:
    """Return the `JobFailed` condition to keep, or None. `reported` holds the conditions of this reconcile."""
    slot, check = snapshot.slot, find_check_job(deps, snapshot.slot)
    if find_start_problem(reported):
        return None
    failure = find_start_problem(slot.status.conditions)
    if check and not (check.finished or check.status.ready) and (cause := deps.pods.last_problem(check)):
        failure = job_cannot_start(check, cause)
    if not (failure or snapshot.is_running or any(entry.type == SlotCondition.JOB_FAILED for entry in reported)):
        failure = next((entry for entry in slot.status.conditions if entry.reason in STARTUP_FAILURE_REASONS), None)
    if not failure or slot.status.observed_generation != slot.metadata.generation or _is_fixed(deps, snapshot, failure):
        return None
    return new_condition(SlotCondition.JOB_FAILED, True, failure.reason, failure.message.replace(*_TO_PAST_TENSE, 1))


def _is_fixed(deps: ControllerDependencies, snapshot: SlotSnapshot, failure: Condition) -> bool:
    """Return whether a Job of the failed type has started since the failure was reported."""
    now, record, since = snapshot.now, snapshot.activity, failure.last_transition_time or snapshot.now
    failed_type = failure.message.partition(" ")[0] if failure.reason == JOB_CANNOT_START else names.JOB_TYPE_STARTUP
    if failed_type == names.JOB_TYPE_ACTIVITY:  # Its Job is deleted as soon as it has ended.
        return record.answer is not Activity.UNKNOWN and (record.answered_at or since) > since
    return any(
        job.status.ready or job.succeeded or (job.failed and deps.pods.has_command_begun(job))
        for job in snapshot.jobs
        if job_type(job) == failed_type and (not job.finished or (job_ended_at(job) or now) > since)
    )
