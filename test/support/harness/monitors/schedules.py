"""Monitors for scheduled machines.

They use the operator's own pure functions, which have separate tests, to decide whether a window is open. What they
check is how the operator acts on the result.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from harness.monitors.base import (
    Monitor,
    annotations,
    ended_by_reclaim,
    is_committed,
    is_deleting,
    is_kept_off,
    is_requested_by_user,
    parse_timestamp,
    requests_machine,
)
from harness.record import ObjectChange, PowerChange
from homelab_api import names
from homelab_api.fivespot.v1beta1 import ANNOTATION_MACHINE_UID, ScheduledMachine
from homelab_autoscaler.lifecycle.slot_objects import effective_schedule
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

    Reclaimed machines and claims that are allowed outside the window are exempt. So are invalid schedules.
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
            if _is_exempt(machine, window, state):
                self._on_since[machine] = now
            overrun_start = max(window.since, since)
            if (
                window.open is False
                and now > overrun_start + _max_shutdown_time(window.machine, state)
                and (machine, overrun_start) not in self._reported
            ):
                self._reported.add((machine, overrun_start))
                yield f"machine {machine} is still on, {(now - overrun_start).total_seconds():.0f} s after its window"


def _is_exempt(machine: str, window: WindowState, state: ReplayState) -> bool:
    reclaimed = any(body["spec"]["slotRef"]["name"] == machine for body in state.all("reclaim"))
    return reclaimed or any(
        is_requested_by_user(machine, state)
        or (window.machine.spec.allows_claims_outside_windows and not _schedule_uid(claim))
        for claim in filter(requests_machine, state.claims(machine))
    )


def _max_shutdown_time(machine: ScheduledMachine, state: ReplayState) -> timedelta:
    settings = state.history.settings
    killed = machine.spec.kill_switch
    grace = timedelta() if killed else duration_or_default(machine.spec.graceful_shutdown_timeout, DEFAULT_TIMEOUT)
    return grace + drain_timeout(machine) + timedelta(seconds=settings.detach_wait + settings.job_timeout) + _SLACK


class NoClaimLeftBehind(Monitor):
    """After a ScheduledMachine is deleted, none of its claims still requests a machine."""

    guarantee = "H2"

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if not isinstance(entry, ObjectChange):
            return
        may_orphan_a_claim = entry.created if entry.kind == "claim" else entry.deleted
        if may_orphan_a_claim:
            yield from self._orphaned_claims(state)

    def end(self, state: ReplayState) -> Iterator[str]:
        yield from self._orphaned_claims(state)

    def _orphaned_claims(self, state: ReplayState) -> Iterator[str]:
        schedule_uids = {schedule["metadata"]["uid"] for schedule in state.all("schedule")}
        for claim in state.all("claim"):
            if _schedule_uid(claim) and _schedule_uid(claim) not in schedule_uids and requests_machine(claim):
                yield f"claim {claim['metadata']['name']} requests a machine for a deleted ScheduledMachine"


class OneClaimPerWindow(Monitor):
    """A schedule creates a new claim only after its previous claim has ended and released the machine.

    A previous claim that ended because of a reclaim may still have its finalizer. So may the predecessor in a handover.
    """

    guarantee = "H3"

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if not isinstance(entry, ObjectChange) or entry.kind != "claim" or not entry.created or entry.after is None:
            return
        schedule = _schedule_uid(entry.after)
        if not schedule:
            return
        for other in state.claims(entry.after["spec"]["slotRef"]["name"]):
            if other is entry.after or _schedule_uid(other) != schedule:
                continue
            may_keep_finalizer = ended_by_reclaim(other) or names.ANNOTATION_REPLACES in annotations(entry.after)
            if requests_machine(other) or (is_committed(other) and not may_keep_finalizer):
                yield f"claim {entry.name} was created while {other['metadata']['name']} had the machine"


class ClaimKeptDuringWindow(Monitor):
    """The operator does not delete a slot's claim while the window is open. Users and the autoscaler may.

    The operator may delete a duplicate claim, an expired, idle or shed claim, and that of a deleted or kept-off slot.
    In the mode OnDemand, a host's claim is idle when its dependents are no longer requested.
    A claim can also fail, for example when its startup fails or its machine disappears.
    """

    guarantee = "H4"

    def __init__(self) -> None:
        self._windows = WindowTracker()

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        self._windows.all(entry.at, state)
        if not isinstance(entry, ObjectChange) or entry.kind != "claim" or entry.before is None:
            return
        if not requests_machine(entry.before) or not (entry.deleted or is_deleting(entry.after or {})):
            return
        slot = entry.before["spec"]["slotRef"]["name"]
        window = self._windows.for_slot(slot, entry.at, state)
        slot_exists = ("slot", slot) in state.objects and not is_deleting(state.objects["slot", slot])
        other_claims = [claim for claim in state.claims(slot) if requests_machine(claim)]
        is_open = window is not None and window.open and entry.at >= window.since + _SLACK
        expires_at = parse_timestamp(entry.before["spec"].get("expiresAt"))
        is_open = is_open and not is_kept_off(slot, entry.at, state)
        if not is_open or not slot_exists or other_claims or (expires_at is not None and expires_at <= entry.at):
            return
        reason, call = (
            annotations(entry.before).get(names.ANNOTATION_END_REASON),
            entry.before["spec"]["request"]["call"],
        )
        if reason in {"UpsShed", "Idle"} or (
            (call, reason) == ("Dependency", "Expired") and window.body["spec"].get("mode") == "OnDemand"
        ):
            return
        if state.author(entry) or (entry.deleted and deleted_by_operator(entry.uid, state)):
            yield f"claim {entry.name} was ended by a manager while its window is open"


def deleted_by_operator(uid: str, state: ReplayState) -> bool:
    """Return whether a manager sent the DELETE. The response to an immediate deletion has no resourceVersion."""
    deletes = (write.json for write in state.history.requests if write.method == "DELETE" and write.status < 300)
    return any((body.get("preconditions") or {}).get("uid") == uid for body in deletes)


def _schedule_uid(claim: JsonObject) -> str:
    """Return the UID of the ScheduledMachine that created a claim, or ""."""
    return annotations(claim).get(ANNOTATION_MACHINE_UID, "")


def _slot_name(schedule: JsonObject) -> str:
    return str((schedule["spec"].get("slotRef") or {}).get("name", ""))
