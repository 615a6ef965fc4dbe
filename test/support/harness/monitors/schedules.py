"""Monitors for scheduled machines.

They use the operator's own pure functions, which have separate tests, to decide whether a window is open. What they
check is how the operator acts on the result.
"""

from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from harness.monitors.base import (
    Monitor,
    annotations,
    has_check,
    has_owner_now,
    is_by_operator,
    is_deleted_by_user,
    is_deleting,
    is_required_off,
    listed_sources,
    may_be_requested_by_user,
    release_reason,
    requests_machine,
)
from harness.monitors.user_requests import read_record
from harness.record import ObjectChange, PowerChange
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_autoscaler.lifecycle.observation.slot_objects import effective_schedule
from homelab_autoscaler.schedule.evaluation import evaluate_schedule
from homelab_autoscaler.schedule.grace import DEFAULT_TIMEOUT, drain_timeout
from homelab_autoscaler.schedule.parser import duration_or_default

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from harness.monitors.base import ReplayState
    from harness.record import RecordEntry
    from homelab_api.meta import JsonObject

_SLACK: Final = timedelta(seconds=5)
"""How stale a cache may be on a busy test machine."""
_SOURCES_BY_END_REASON: Final = {
    "Expired": {"Manual", "Script", "Wake", "PowerTest", "ManualPowerOn", "Dependency", "Rollout", "Maintenance"},
    "Idle": {"WakeOnDemand", "IncreaseSize", "Connection", "Timetable"},
    "ScheduleEnded": {"Schedule"},
    "Unclaimed": {"Manual", "Adopt"},
}


@dataclass(frozen=True, slots=True)
class WindowState:
    """The state of a schedule's window during a period of time.

    Attributes:
        body: The raw ScheduledMachine that was evaluated.
        machine: The parsed ScheduledMachine.
        open: Whether the window is open, or None if the schedule is invalid.
        since: When `open` last changed.
        until: When to evaluate the unchanged schedule again, or None for never.
    """

    body: JsonObject
    machine: ScheduledMachine
    open: bool | None
    since: datetime
    until: datetime | None


class WindowTracker:
    """Tracks the window state of every schedule during a replay."""

    def __init__(self) -> None:
        self._known: dict[str, WindowState] = {}

    def for_slot(self, slot: str, now: datetime, state: ReplayState) -> WindowState | None:
        """Return the window state of the schedule that controls a slot, or None if there is none."""
        candidates = [window for window in self.all(now, state) if _slot_name(window.body) == slot]
        controlling = effective_schedule([window.machine for window in candidates])
        return next((window for window in candidates if window.machine is controlling), None)

    def all(self, now: datetime, state: ReplayState) -> list[WindowState]:
        """Update and return the window state of every schedule."""
        return [self._update(body, now) for body in state.all("schedule")]

    def _update(self, body: JsonObject, now: datetime) -> WindowState:
        known = self._known.get(body["metadata"]["uid"])
        while known is not None and known.until is not None and known.until <= now:
            known = _evaluate_window(known.body, known.until, known)
        if known is None or (known.body is not body and _window_inputs(known.body) != _window_inputs(body)):
            known = _evaluate_window(body, now, known)
        self._known[body["metadata"]["uid"]] = known
        return known


def _window_inputs(body: JsonObject) -> tuple[object, ...]:
    """Return the fields that affect the window. Most writes change none of them."""
    return body["spec"], annotations(body), is_deleting(body), (body.get("status") or {}).get("spotSchedule")


def _evaluate_window(body: JsonObject, at: datetime, previous: WindowState | None) -> WindowState:
    machine = ScheduledMachine.from_json(body)
    evaluation = evaluate_schedule(machine, at)
    is_invalid = evaluation.calendar is None and evaluation.in_effect
    is_open = None if is_invalid else evaluation.is_open and not machine.deleting
    since = previous.since if previous is not None and previous.open is is_open else at
    ends = [
        evaluation.change.at if evaluation.change else None,
        evaluation.override.until if evaluation.override else None,
    ]
    return WindowState(body, machine, is_open, since, min((end for end in ends if end is not None), default=None))


class OffOutsideWindow(Monitor):
    """After its window, a machine stays on no longer than the grace period, the drain and one shutdown.

    Reclaimed machines and claims that are allowed outside the window are exempt. So are invalid schedules, and machines
    that have an owner and no activity check.
    """

    guarantee = "H1"

    def __init__(self) -> None:
        self._windows = WindowTracker()
        self._on_since: dict[str, datetime] = {}
        self._reported: set[tuple[str, datetime]] = set()

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        yield from self._check_overruns(entry.at, state)
        if isinstance(entry, PowerChange):
            if entry.power == "off":
                self._on_since.pop(entry.machine, None)
            else:
                self._on_since.setdefault(entry.machine, entry.at)

    def end(self, state: ReplayState) -> Iterator[str]:
        assert state.history.ended_at is not None
        yield from self._check_overruns(state.history.ended_at, state)

    def _check_overruns(self, now: datetime, state: ReplayState) -> Iterator[str]:
        for machine, since in self._on_since.items():
            window = self._windows.for_slot(machine, now, state)
            if window is None:
                continue
            if _is_exempt(machine, window, now, state):
                self._on_since[machine] = now
            overrun_start = max(window.since, since)
            if (
                window.open is False
                and now > overrun_start + _max_shutdown_time(window.machine, state)
                and (machine, overrun_start) not in self._reported
            ):
                self._reported.add((machine, overrun_start))
                yield f"machine {machine} is still on, {(now - overrun_start).total_seconds():.0f} s after its window"


def is_on_demand_outside(window: WindowState, state: ReplayState) -> bool:
    """Return whether requests other than a user's count outside the windows."""
    spec, slot = window.machine.spec, state.objects.get(("slot", _slot_name(window.body)))
    is_default = spec.mode is None and slot is not None and "probe" in slot["spec"]
    return (is_default or spec.mode == "OnDemandOutsideWindows") and spec.is_enabled and not spec.kill_switch


def _is_exempt(machine: str, window: WindowState, now: datetime, state: ReplayState) -> bool:
    reclaimed = any(body["spec"]["slotRef"]["name"] == machine for body in state.all("reclaim"))
    is_left_on = has_owner_now(machine, state) and not has_check(machine, state) and not window.machine.spec.kill_switch
    return (
        reclaimed
        or is_left_on
        or any(
            may_be_requested_by_user(machine, now, state)
            or "ManualPowerOn" in listed_sources(claim)
            or (is_on_demand_outside(window, state) and listed_sources(claim) != {"Schedule"})
            for claim in filter(requests_machine, state.claims(machine))
        )
    )


def _max_shutdown_time(machine: ScheduledMachine, state: ReplayState) -> timedelta:
    settings = state.history.settings
    killed = machine.spec.kill_switch
    grace = timedelta() if killed else duration_or_default(machine.spec.graceful_shutdown_timeout, DEFAULT_TIMEOUT)
    return grace + drain_timeout(machine) + timedelta(seconds=settings.detach_wait + settings.job_timeout) + _SLACK


class NoClaimLeftBehind(Monitor):
    """A slot without a ScheduledMachine gets no claim for a schedule, and does not keep one.

    `ListedRequestsExist` limits the time from the deletion of the ScheduledMachine to the end of its request.
    """

    guarantee = "H2"

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if isinstance(entry, ObjectChange) and entry.kind == "claim" and entry.created and state.author(entry):
            yield from self._check([entry.after], state)

    def end(self, state: ReplayState) -> Iterator[str]:
        yield from self._check(state.all("claim"), state)

    def _check(self, claims: list[JsonObject], state: ReplayState) -> Iterator[str]:
        scheduled = {_slot_name(schedule) for schedule in state.all("schedule")}
        for claim in filter(requests_machine, claims):
            if "Schedule" in listed_sources(claim) and claim["spec"]["slotRef"]["name"] not in scheduled:
                yield f"claim {claim['metadata']['name']} requests a machine for a deleted ScheduledMachine"


class ClaimKeptDuringWindow(Monitor):
    """The operator does not release a slot's claim while an open window requests the machine. A user may.

    It may release a duplicate claim, and the claim of a slot that is deleted, shed or required to be off.
    In the mode OnDemand, the window requests nothing. A release then needs the end of one of the claim's own requests.
    A claim can also fail, for example when its startup fails or its machine disappears.
    """

    guarantee = "H4"

    def __init__(self) -> None:
        self._windows = WindowTracker()

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        self._windows.all(entry.at, state)
        if (reason := release_reason(entry)) in {"", "UpsShed"} or not is_by_operator(entry, state):
            return
        slot = entry.before["spec"]["slotRef"]["name"]
        window = self._windows.for_slot(slot, entry.at, state)
        if window is None or not window.open or entry.at < window.since + _SLACK:
            return
        slot_exists = ("slot", slot) in state.objects and not is_deleting(state.objects["slot", slot])
        if not slot_exists or is_required_off(slot, entry.at, state) or any(map(requests_machine, state.claims(slot))):
            return
        record = read_record(state.objects["slot", slot])
        has_request_ended = bool(listed_sources(entry.before) & _SOURCES_BY_END_REASON.get(reason, set()))
        others = (claim for claim in state.claims(slot) if claim is not entry.after)
        has_request_ended |= reason == "DeletedByHand" and any(map(is_deleted_by_user, others))
        reasons = {condition.get("reason") for condition in entry.before.get("status", {}).get("conditions", ())}
        # The idle timeout ends an adoption, but the slot's record can show that later than the claim.
        is_adopted = record.adopted and "IdleTimeoutEnded" not in reasons
        if window.body["spec"].get("mode") != "OnDemand" or not has_request_ended or is_adopted or record.untested:
            yield f"claim {entry.name} was ended by a manager while its window is open"


def _slot_name(schedule: JsonObject) -> str:
    return str((schedule["spec"].get("slotRef") or {}).get("name", ""))
