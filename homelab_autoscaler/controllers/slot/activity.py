"""The step that runs a slot's activity check in a Job and stores its answer. `lifecycle/activity.py` has the rules."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.v2alpha1 import ClaimCondition
from homelab_autoscaler.claim.names import job_name
from homelab_autoscaler.controllers.slot.result import CONTINUE, StepResult
from homelab_autoscaler.demand.idle_claims import AWAITS_ACTIVITY_CHECK
from homelab_autoscaler.lifecycle import activity
from homelab_autoscaler.lifecycle.jobs.client import job_timeout_start
from homelab_autoscaler.lifecycle.jobs.command import PROBE_TIMEOUT_SECONDS, build_activity_check_command
from homelab_autoscaler.lifecycle.jobs.spec import build_job
from homelab_autoscaler.lifecycle.shutdown.drain_policy import current_drain_start
from homelab_autoscaler.power.result import PowerResult
from homelab_autoscaler.runtime import ConflictError, patch_metadata
from homelab_autoscaler.slot.activity_record import ActivityRecord
from homelab_autoscaler.slot.power_test import is_under_test

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.core import Job
    from homelab_api.meta import Condition
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot

_WAIT_REASONS: Final = frozenset({activity.CHECKING.reason, activity.IN_USE, activity.UNKNOWN})
_JOB_LIMIT: Final = timedelta(seconds=2 * PROBE_TIMEOUT_SECONDS)
"""For a Job that Kubernetes does not end, for example because the node of its pod is gone."""


def check_activity(deps: ControllerDependencies, snapshot: SlotSnapshot, result: StepResult) -> StepResult:
    """Keep asking the machine while an earlier step or the idle release waits for an answer."""
    slot, claim = snapshot.slot, snapshot.owning_claim
    if slot.spec.activity_check is None and ActivityRecord.annotation not in slot.metadata.annotations:
        return CONTINUE
    if claim is not None and claim.wants_machine and claim.is_starting_up:
        return CONTINUE  # A write could conflict with those of the startup, and delay it.
    wait = next((entry for entry in result.conditions if entry.reason in _WAIT_REASONS), None) or _idle_wait(snapshot)
    try:
        requeue_at = _advance(deps, snapshot, wait)
    except ConflictError:  # An earlier step has written the slot.
        requeue_at = deps.after_requeue_delay(snapshot.now)
    return StepResult(requeue_at, (wait,) if wait else ())


def _idle_wait(snapshot: SlotSnapshot) -> Condition | None:
    claim = snapshot.owning_claim
    idle = claim.condition(ClaimCondition.IDLE) if claim and claim.wants_machine else None
    is_waiting = idle is not None and idle.reason == AWAITS_ACTIVITY_CHECK and snapshot.is_kubelet_running
    return activity.find_wait(snapshot.slot, snapshot.now) if is_waiting and not snapshot.is_reclaimed else None


def _advance(deps: ControllerDependencies, snapshot: SlotSnapshot, wait: Condition | None) -> datetime | None:
    """Follow the check's Job, start one or discard an obsolete answer. Return when to requeue, or None."""
    slot, record = snapshot.slot, snapshot.activity
    name = job_name(slot.name, "activity", slot.uid)  # The fixed name allows only one check at a time.
    if (job := deps.cached.jobs.get(name, slot.namespace)) is not None:
        return _follow_job(deps, snapshot, job)
    if wait is None and not _is_script_starting(deps, snapshot):
        if slot.spec.activity_check is None or not _is_power_off_due(snapshot):
            _store(deps, snapshot, record.without_answer())
        return None
    _store(deps, snapshot, replace(record, due_since=record.due_since or snapshot.now.replace(microsecond=0)))
    if wait is not None and wait != activity.CHECKING and record.answered_at is not None:
        interval = deps.settings.retry_interval if is_under_test(slot) else deps.settings.activity_interval
        if snapshot.now < (ask_at := record.answered_at + timedelta(seconds=interval)):
            return ask_at
    if (check := activity.current_check(snapshot)) is not None:
        options = deps.options.jobs
        command = build_activity_check_command(slot, check, options.driver_image())
        job_type = names.JOB_TYPE_ACTIVITY
        deps.jobs.create_probe(build_job(name, job_type, slot, None, command, options, deps.pool_node_names()))
    return deps.after_retry_interval(snapshot.now)


def _follow_job(deps: ControllerDependencies, snapshot: SlotSnapshot, job: Job) -> datetime | None:
    """Store the Job's answer once it has one, then delete the Job."""
    if not job.finished and abs(snapshot.now - job_timeout_start(job, snapshot.now)) < _JOB_LIMIT:
        _, check_at = deps.pods.check_start_problem(job, snapshot.now)  # Remembers why its pod cannot start.
        return check_at or deps.after_retry_interval(snapshot.now)
    owner = job.metadata.controller_owner()
    if job.uid != snapshot.activity.job_uid and owner is not None and owner.uid == snapshot.slot.uid:
        driver_exit = deps.pods.driver_exit(job)
        result = driver_exit.result if driver_exit else PowerResult()
        if result.activity is None:
            problem = result.message or deps.pods.last_problem(job) or f"Job {job.name} ended without an answer"
            result = PowerResult(message=f"{problem}. Run `homelab-autoscaler doctor`")
        _store(deps, snapshot, activity.record_with_answer(snapshot, job, result, deps.settings))
    deps.jobs.delete(job)
    return deps.after_retry_interval(snapshot.now)


def _is_script_starting(deps: ControllerDependencies, snapshot: SlotSnapshot) -> bool:
    """Return whether a shutdown script is so slow to start, as during an image pull, that it needs a new answer."""
    job = snapshot.unrecorded_shutdown_job
    if job is None or job.finished or snapshot.slot.spec.shutdown_pod_spec is None:
        return False
    return activity.find_job_wait(snapshot) == activity.CHECKING and not deps.pods.has_command_begun(job)


def _is_power_off_due(snapshot: SlotSnapshot) -> bool:
    """Return whether nothing has needed the machine since the record's `due_since`."""
    claim, due_since = snapshot.owning_claim, snapshot.activity.due_since
    if due_since is None or snapshot.is_reclaimed:
        return False
    if claim is None or not claim.wants_machine:
        return claim is not None or snapshot.decision_input().counts_as_on
    idle = claim.condition(ClaimCondition.IDLE)
    return idle is not None and idle.status == "True" and (idle.last_transition_time or due_since) <= due_since


def _store(deps: ControllerDependencies, snapshot: SlotSnapshot, record: ActivityRecord) -> None:
    changes = ActivityRecord.changes(snapshot.slot, None if record == ActivityRecord() else record)
    shutdown = snapshot.shutdown_record
    if record.reports_use_or_failure and not shutdown.in_progress and current_drain_start(snapshot):
        # Pods can arrive during the wait, so the next drain needs its full timeout.
        changes |= shutdown.with_drain_paused().to_annotation()
    if changes:
        patch_metadata(deps.client, snapshot.slot, {"annotations": changes})
