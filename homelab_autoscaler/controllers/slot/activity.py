"""The steps that run a slot's activity check in a Job and store its answer. See `lifecycle/rules/activity.py`."""

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.v2alpha1 import ClaimCondition, Node, ReclaimSource
from homelab_autoscaler.claim.names import job_name
from homelab_autoscaler.demand.idle_claims import AWAITS_ACTIVITY_CHECK, release_due_at
from homelab_autoscaler.lifecycle.drain.policy import current_drain_start
from homelab_autoscaler.lifecycle.jobs.client import has_check_container, job_timeout_start
from homelab_autoscaler.lifecycle.jobs.command import PROBE_TIMEOUT_SECONDS, build_activity_check_command, has_counters
from homelab_autoscaler.lifecycle.rules import activity, holds, responder, silence
from homelab_autoscaler.lifecycle.step import CONTINUE, StepResult
from homelab_autoscaler.power.result import PowerResult
from homelab_autoscaler.runtime import ConflictError, patch_metadata
from homelab_autoscaler.slot.activity_record import ActivityRecord
from homelab_autoscaler.slot.boot.record import State
from homelab_autoscaler.slot.device_certificates import certificate_changes
from homelab_autoscaler.slot.following_apps import FollowingApps
from homelab_autoscaler.slot.timetable_record import TimetableRecord
from homelab_autoscaler.timetable.requests import recent_run

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.core import Job
    from homelab_api.meta import Condition
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings

_WAIT_REASONS: Final = frozenset({activity.CHECKING.reason, activity.IN_USE, activity.UNKNOWN})
_TIMETABLE_INTERVAL: Final = timedelta(hours=1)
"""Each login can restart a machine's own sleep timer, so this is longer than such timers usually are."""
_JOB_LIMIT: Final = timedelta(seconds=2 * PROBE_TIMEOUT_SECONDS)
"""For a Job that Kubernetes does not end, for example because the node of its pod is gone."""


def check_activity(deps: ControllerDependencies, snapshot: SlotSnapshot, result: StepResult) -> StepResult:
    """Keep asking the machine while an earlier step, the idle release, a reclaim or a silence needs an answer."""
    slot = snapshot.slot
    if slot.spec.activity_check is None and ActivityRecord.annotation not in slot.metadata.annotations:
        return CONTINUE
    wait = next((entry for entry in result.conditions if entry.reason in _WAIT_REASONS), None) or _idle_wait(snapshot)
    ask_at = None if wait else _next_question_at(snapshot, deps.settings)
    try:
        if ask_at is not None and find_check_job(deps, slot) is None:
            return StepResult(_ask(deps, snapshot, ask_at))
        requeue_at = _advance(deps, snapshot, wait, baseline_interval=_baseline_interval(snapshot, deps.settings))
    except ConflictError:  # An earlier step has written the slot.
        requeue_at = deps.after_requeue_delay(snapshot.now)
    return StepResult(requeue_at, (wait,) if wait else ())


def _next_question_at(snapshot: SlotSnapshot, settings: Settings) -> datetime | None:
    """Return when to ask although no power-off waits for the answer, or None."""
    claim, reclaim = snapshot.live_claim, snapshot.reclaim
    if snapshot.slot.spec.activity_check is None or (claim is not None and claim.is_starting_up):
        return None
    if reclaim is not None and reclaim.spec.source is ReclaimSource.POWER_BUTTON and snapshot.is_running:
        return activity.next_check_at(snapshot, settings)
    return None if snapshot.is_assumed_on and not claim else silence.check_question_at(snapshot, settings)


def _idle_wait(snapshot: SlotSnapshot) -> Condition | None:
    claim = snapshot.owning_claim
    idle = claim.condition(ClaimCondition.IDLE) if claim and claim.wants_machine else None
    is_waiting = idle is not None and idle.reason == AWAITS_ACTIVITY_CHECK and snapshot.is_running
    return activity.find_wait(snapshot.slot, snapshot.now) if is_waiting and not snapshot.is_reclaimed else None


def _baseline_interval(snapshot: SlotSnapshot, settings: Settings) -> timedelta | None:
    """Return how often the installed check of a standalone machine runs although no answer is awaited, or None.

    During the idle timeout, it saves its counters, so that new work does not hide in a long average. At other times,
    it only reports the timetable, because the machine can go down without a last check. After following apps have
    stopped, any machine's check runs once, so that the next one does not see their shutdown.
    """
    claim = snapshot.owning_claim
    if snapshot.is_running and FollowingApps.read(snapshot.slot).awaits_baseline:
        return activity.SAMPLE_INTERVAL
    if responder.needs_check(snapshot) and not snapshot.is_reclaimed:
        return activity.SAMPLE_INTERVAL
    if not snapshot.is_running or snapshot.is_reclaimed or not has_counters(snapshot.slot):
        return None
    is_held = holds.kept_until(snapshot) or holds.grace_until(snapshot) or recent_run(snapshot, settings)
    if is_held or (claim is not None and release_due_at(claim, snapshot.group)):
        return activity.SAMPLE_INTERVAL
    is_going_off = snapshot.shutdown_progress.in_progress or snapshot.is_kept_from_pods
    return _TIMETABLE_INTERVAL if snapshot.boot.state is State.UP and not is_going_off else None


def _advance(
    deps: ControllerDependencies, snapshot: SlotSnapshot, wait: Condition | None, *, baseline_interval: timedelta | None
) -> datetime | None:
    """Follow the check's Job, start one or discard an obsolete answer. Return when to requeue, or None."""
    slot, record, claim = snapshot.slot, snapshot.activity, snapshot.owning_claim
    if claim is not None and claim.wants_machine and claim.is_starting_up:
        return None  # A write could conflict with those of the startup.
    if (job := find_check_job(deps, slot)) is not None:
        return _follow_job(deps, snapshot, job, needs_baseline=baseline_interval is not None)
    if wait is None and not _is_script_starting(deps, snapshot):
        if _is_power_off_due(snapshot):
            return None
        kept = ActivityRecord() if _is_claimed_in_new_boot(snapshot) else record.without_answer()
        _store(deps, snapshot, replace(kept, baseline_at=record.baseline_at if baseline_interval else None))
        return _take_baseline(deps, snapshot, baseline_interval) if baseline_interval else None
    ask_at = snapshot.now if wait in (None, activity.CHECKING) else activity.next_check_at(snapshot, deps.settings)
    return _ask(deps, snapshot, ask_at)


def _ask(deps: ControllerDependencies, snapshot: SlotSnapshot, ask_at: datetime) -> datetime:
    """Store that an answer is awaited, and start the check if its time has come. Return when to requeue."""
    record = snapshot.activity
    due_since = record.due_since or snapshot.now.replace(microsecond=0)
    _store(deps, snapshot, replace(record, due_since=due_since, baseline_at=None))
    return ask_at if snapshot.now < ask_at else _create_job(deps, snapshot)


def _take_baseline(deps: ControllerDependencies, snapshot: SlotSnapshot, interval: timedelta) -> datetime:
    """Run the check if it is due. Without `due_since`, only its timetable is stored. Return when to requeue."""
    last = snapshot.activity.baseline_at
    if last and abs(snapshot.now - last) < interval:
        return last + interval
    return _create_job(deps, snapshot)


def find_check_job(deps: ControllerDependencies, slot: Node) -> Job | None:
    """Return the cached Job of the slot's activity check, or None."""
    return deps.cached.jobs.get(_job_name(slot), slot.namespace)


def _job_name(slot: Node) -> str:
    return job_name(slot.name, "activity", slot.uid)  # The fixed name allows only one check at a time.


def _create_job(deps: ControllerDependencies, snapshot: SlotSnapshot) -> datetime:
    """Start the check, and return when to requeue."""
    if check := activity.current_check(snapshot):
        slot = snapshot.slot
        command = build_activity_check_command(slot, check, deps.options.jobs.driver_image())
        deps.jobs.create_if_absent(deps.build_job(_job_name(slot), names.JOB_TYPE_ACTIVITY, slot, None, command))
    return deps.after_retry_interval(snapshot.now)


def _follow_job(
    deps: ControllerDependencies, snapshot: SlotSnapshot, job: Job, *, needs_baseline: bool
) -> datetime | None:
    """Store the Job's answer once it has one, then delete the Job."""
    if not job.finished and abs(snapshot.now - job_timeout_start(job, snapshot.now)) < _JOB_LIMIT:
        _, check_at = deps.pods.check_start_problem(job, snapshot.now)  # Remembers why its pod cannot start.
        return check_at or deps.after_retry_interval(snapshot.now)
    owner = job.metadata.controller_owner()
    record = snapshot.activity
    is_new = job.uid != record.job_uid and owner is not None and owner.uid == snapshot.slot.uid
    result = _read_result(deps, job) if is_new else None
    if result and record.due_since:  # A check can outlast the shutdown, and report its command.
        record = activity.record_with_answer(snapshot, job, result, deps.settings)
    elif needs_baseline:
        record = replace(record, baseline_at=snapshot.now.replace(microsecond=0))
    _store(deps, snapshot, record, result)
    deps.jobs.delete(job)
    return deps.after_retry_interval(snapshot.now)


def _read_result(deps: ControllerDependencies, job: Job) -> PowerResult:
    """Return the result of a Job that has ended. Without an answer, its message has the cause and the fix."""
    driver_exit = deps.pods.driver_exit(job)
    result = driver_exit.result if driver_exit else PowerResult()
    if result.activity is not None:
        return result
    problem = result.message or deps.pods.last_problem(job) or f"Job {job.name} ended without an answer"
    return PowerResult(message=f"{problem}. Run `homelab-autoscaler doctor`")


def _is_script_starting(deps: ControllerDependencies, snapshot: SlotSnapshot) -> bool:
    """Return whether the user's container is still starting after its check, for example during an image pull."""
    job = snapshot.unrecorded_shutdown_job
    return bool(
        job and not job.finished and has_check_container(job) and deps.pods.is_waiting_after_check(job, snapshot.now)
    )


def _is_power_off_due(snapshot: SlotSnapshot) -> bool:
    """Return whether nothing has needed the machine since the record's `due_since`."""
    claim, due_since = snapshot.owning_claim, snapshot.activity.due_since
    if due_since is None or snapshot.is_reclaimed:
        return False
    if claim is None or not claim.wants_machine:
        return claim is not None or snapshot.decision_input().counts_as_on
    idle = claim.condition(ClaimCondition.IDLE)
    return idle is not None and idle.status == "True" and (idle.last_transition_time or due_since) <= due_since


def _is_claimed_in_new_boot(snapshot: SlotSnapshot) -> bool:
    claim, used_boot = snapshot.owning_claim, snapshot.activity.boot_id
    return bool(claim and claim.wants_machine and used_boot) and snapshot.boot.id != used_boot


def _store(
    deps: ControllerDependencies, snapshot: SlotSnapshot, record: ActivityRecord, result: PowerResult | None = None
) -> None:
    """Write the record and the timetable of `result` in one patch, so that an idle answer never precedes its tasks."""
    changes = record.changes_or_removal(snapshot.slot)
    if result is not None:
        changes |= responder.changes_for_result(snapshot, result) | certificate_changes(snapshot.slot, result)
    if result is not None and has_counters(snapshot.slot):
        changes |= TimetableRecord.read(snapshot.slot).with_result(result).changes_or_removal(snapshot.slot)
    shutdown = snapshot.shutdown_progress
    if record.reports_use_or_failure and not shutdown.in_progress and current_drain_start(snapshot):
        # Pods can arrive during the wait, so the next drain needs its full timeout.
        changes |= shutdown.with_drain_paused().changes_to(snapshot.slot)
    if changes:
        patch_metadata(deps.client, snapshot.slot, {"annotations": changes})
