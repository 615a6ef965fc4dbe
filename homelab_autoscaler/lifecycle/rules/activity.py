"""Decides whether a slot's activity check keeps its machine on. See docs/design/power-off.md#activity-checks.

The idle release and the shutdown guards wait for an idle answer. Each reports a `Waiting` condition, for which
`controllers/slot/activity.py` runs the check. The shutdown Job then asks once more. A forced shutdown asks only in its
Job, until that finds a reason to wait. This module writes nothing.
"""

import math
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import new_condition
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.lifecycle.jobs.client import check_request_of
from homelab_autoscaler.lifecycle.jobs.command import (
    build_power_command,
    check_request,
    has_counters,
    with_activity_check,
)
from homelab_autoscaler.lifecycle.observation.snapshot import job_ended_at
from homelab_autoscaler.power.activity import MEASURING_TEXT
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.power.result import FAILED_ANSWERS, USE_ANSWERS, Activity
from homelab_autoscaler.slot.activity_record import ActivityRecord
from homelab_autoscaler.slot.power_test import find_active_test, is_under_test

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.core import Job
    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.lifecycle.jobs.command import PowerCommand
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.lifecycle.rules.requests import SourceState
    from homelab_autoscaler.power.request import CheckRequest
    from homelab_autoscaler.power.result import PowerResult
    from homelab_autoscaler.settings import Settings

IN_USE: Final = "InUse"
UNKNOWN: Final = "ActivityUnknown"
CHECKING: Final = new_condition(SlotCondition.WAITING, True, "CheckingActivity", "checking whether it is in use")
MEASURING: Final = new_condition(SlotCondition.WAITING, True, CHECKING.reason, MEASURING_TEXT)
USE_PREFIX: Final = "in use: "
RECENTLY_USED: Final = "it was recently in use, so it stays on until a second check in a row finds it idle"
MAX_ANSWER_AGE: Final = timedelta(minutes=5)
MEASURING_TIME: Final = timedelta(minutes=2)
"""`MIN_WINDOW` of the check's script."""
SAMPLE_INTERVAL: Final = timedelta(minutes=5)
"""Well below `MAX_WINDOW` of the check's script, so that each check finds a baseline for its counters."""
_SHORT_INTERVAL_SECONDS: Final = 60
_URGENT_INTERVAL_SECONDS: Final = 20


def find_wait(
    slot: Node, now: datetime, max_age: timedelta = MAX_ANSWER_AGE, *, heartbeat_lost: bool = False
) -> Condition | None:
    """Return why the check delays an ordinary power-off, or None. `CHECKING` means that a new answer is needed now."""
    if slot.spec.activity_check is None:
        return None
    record = ActivityRecord.read(slot)
    mode = heartbeat_lost, _ignores_logins(slot, now), _skips_counters(slot, now)
    applies = (record.heartbeat_lost, record.ignored_logins, record.skipped_counters) == mode
    if record.answer is None or record.answered_at is None or not applies:
        return CHECKING
    if record.answer is not Activity.IDLE:
        return describe_answer(record)
    if record.recently_used and find_active_test(slot, now) is None:
        return new_condition(SlotCondition.WAITING, True, IN_USE, RECENTLY_USED)
    return None if now - record.answered_at <= max_age else CHECKING


def describe_answer(record: ActivityRecord) -> Condition:
    """Return the condition that reports an answer other than idle."""
    if record.answer in USE_ANSWERS:
        return new_condition(SlotCondition.WAITING, True, IN_USE, USE_PREFIX + record.message)
    message = f"it may be in use, because its activity check failed: {record.message}"
    failure = new_condition(SlotCondition.WAITING, True, UNKNOWN, message)
    return MEASURING if record.answer is Activity.MEASURING else failure


def runs_full_check(job: Job) -> bool:
    """Return whether a shutdown Job stops for any use. The Job of a forced shutdown does not."""
    check = check_request_of(job)
    return check is not None and not check.is_forced


def asks_for_guests(snapshot: SlotSnapshot) -> bool:
    """Return whether a forced shutdown still runs the check, as it does on a standalone machine or a host."""
    return snapshot.is_host or snapshot.slot.spec.probe is not None


def find_shutdown_wait(snapshot: SlotSnapshot, max_age: timedelta = MAX_ANSWER_AGE) -> Condition | None:
    """Like `find_wait`, for a machine that no claim requests."""
    return find_wait(snapshot.slot, snapshot.now, max_age, heartbeat_lost=bool(snapshot.heartbeat_lost))


def reported_wait(slot: Node) -> Condition | None:
    """Return the slot's condition if it reports that use or a failed check keeps the machine on."""
    return next((entry for entry in slot.status.conditions if entry.reason in {IN_USE, UNKNOWN}), None)


def must_pods_leave(snapshot: SlotSnapshot, operator: SourceState) -> bool:
    """Return whether the node is drained even while it is in use, because no pod could keep the machine on."""
    return snapshot.is_kept_from_pods or bool(operator.schedules.why_closed(snapshot))


def record_with_answer(snapshot: SlotSnapshot, job: Job, result: PowerResult, settings: Settings) -> ActivityRecord:
    """Return the slot's record with the answer of a Job that has ended."""
    previous, check = snapshot.activity, check_request_of(job)
    at = min(job_ended_at(job) or snapshot.now, snapshot.now).replace(microsecond=0)
    record = replace(
        previous,
        due_since=previous.due_since or at,  # A forced shutdown first asks in its Job.
        answer=result.activity or Activity.UNKNOWN,
        message=result.message,
        answered_at=at,
        job_uid=job.uid,
        heartbeat_lost=bool(snapshot.heartbeat_lost),
        ignored_logins=bool(check and check.ignores_logins),
        skipped_counters=bool(check and check.uses_counters is False),
        idle_since=(previous.idle_since or at) if result.activity is Activity.IDLE else None,
    )
    if record.answer not in FAILED_ANSWERS:
        record = replace(record, has_guest=record.answer is Activity.GUEST)
    if record.answer in USE_ANSWERS:
        return replace(record, recently_used=True, boot_id=snapshot.boot.id if snapshot.node else "")
    if record.answer is not Activity.IDLE or record.is_partial:
        return record
    # Two answers in quick succession could both fall into one short logout.
    is_apart = (at - (previous.answered_at or at)).total_seconds() >= check_interval(snapshot.slot, settings) / 2
    is_second = previous.answer is Activity.IDLE and not previous.is_partial and is_apart
    return replace(record, recently_used=False, boot_id="") if is_second else record


def check_interval(slot: Node, settings: Settings) -> float:
    """Return the seconds between two checks of a machine that is in use."""
    return min(settings.activity_interval, SAMPLE_INTERVAL.total_seconds() if has_counters(slot) else math.inf)


def next_check_at(snapshot: SlotSnapshot, settings: Settings) -> datetime:
    """Return when the check runs again while a power-off waits for an idle answer."""
    record, seconds = snapshot.activity, check_interval(snapshot.slot, settings)
    if record.answer is Activity.MEASURING:
        seconds = min(seconds, MEASURING_TIME.total_seconds())
    # Without a kubelet, only the check shows that the user has shut the machine down, and a wake waits for that.
    if is_under_test(snapshot.slot) or (record.heartbeat_lost and record.answer in USE_ANSWERS):
        seconds = min(seconds, _SHORT_INTERVAL_SECONDS)
    if snapshot.is_shed:  # The machine runs on battery.
        seconds = min(seconds, _URGENT_INTERVAL_SECONDS)
    return record.answered_at + timedelta(seconds=seconds) if record.answered_at else snapshot.now


def current_check(snapshot: SlotSnapshot) -> CheckRequest | None:
    """Return the check as it applies now, or None if the slot has none or a forced shutdown skips it."""
    check = check_request(snapshot.slot)
    if check is None or (snapshot.is_forced_off and not asks_for_guests(snapshot)):
        return None
    skips_counters = snapshot.is_forced_off or _skips_counters(snapshot.slot, snapshot.now)
    return replace(
        check,
        uses_counters=check.uses_counters and not skips_counters,
        ignores_logins=_ignores_logins(snapshot.slot, snapshot.now),
        is_host=snapshot.is_host,
        is_forced=snapshot.is_forced_off,
    )


def build_shutdown_command(snapshot: SlotSnapshot, image: str) -> PowerCommand:
    """Return the slot's power-off command, with its check. That ignores no client, because the apps are gone."""
    command = build_power_command(snapshot.slot, PowerAction.OFF, image)
    if command.request is not None:
        command = replace(command, request=replace(command.request, overrides_use=snapshot.is_forced_off))
    check = current_check(snapshot)
    return with_activity_check(command, replace(check, ignored_clients=()), image) if check else command


def _skips_counters(slot: Node, now: datetime) -> bool:
    return has_counters(slot) and find_active_test(slot, now) is not None


def _ignores_logins(slot: Node, now: datetime) -> bool:
    test = find_active_test(slot, now)
    return test is not None and test.ignores_logins
