"""Determines which ScheduledMachine a slot follows, and whether that schedule allows claiming the slot.

If several ScheduledMachines refer to one slot, the oldest one that is not being deleted applies. A slot without a
ScheduledMachine can be claimed at any time.
"""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, override

from homelab_api.conditions import sanitize_message
from homelab_api.fivespot.v1beta1 import Mode
from homelab_api.v2alpha1 import ClaimPhase
from homelab_autoscaler.claim.sources import FROM_USERS, SCHEDULE, current_sources
from homelab_autoscaler.lifecycle.observation.slot_objects import effective_schedule
from homelab_autoscaler.lifecycle.rules.requests import ScheduleLookup
from homelab_autoscaler.schedule.grace import drain_timeout
from homelab_autoscaler.slot.schedule_mode import allows_claims_outside_windows
from homelab_autoscaler.util.time_zones import format_in_zone

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime, timedelta

    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_api.v2alpha1 import Node, NodeClaim
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.schedule.evaluation import ScheduleState, ScheduleStateCache

ON_DEMAND_UNTIL_THEN: Final = "meanwhile, the machine is on demand"


@dataclass(frozen=True, slots=True)
class ClosedSchedule:
    """The reason why a slot's schedule does not allow claims now.

    Attributes:
        message: A human-readable explanation, worded to follow `<slot name>: `.
        until: When the next window opens. None if there is none, or if a user must change the spec first.
        kill_switch: The kill switch is on, so even a user's claim is rejected.
        disabled: The schedule is disabled, so no mode allows claims.
        skip_message: Says until when a user has skipped the schedule. Empty if it is not skipped.
    """

    message: str
    until: datetime | None
    kill_switch: bool = False
    disabled: bool = False
    skip_message: str = ""

    @property
    def explanation(self) -> str:
        """The most specific reason, for the CLI and the web UI."""
        return self.skip_message or self.message

    @property
    def rejection(self) -> str:
        """The reason for a pod's event, worded to follow the machine's name. It has no times or names."""
        if self.disabled:
            return "has a schedule that is disabled"
        fix = f"to wake it at any time, set the schedule's spec.mode to {Mode.ON_DEMAND_OUTSIDE_WINDOWS}"
        return f"is outside the windows of its schedule ({fix})"


class SlotSchedules(ScheduleLookup):
    """Answers questions about a slot's schedule. Each method takes all ScheduledMachines that refer to the slot."""

    def __init__(self, states: ScheduleStateCache) -> None:
        self._states = states

    def find_closed(
        self, slot: Node | None, schedules: Iterable[ScheduledMachine], now: datetime
    ) -> ClosedSchedule | None:
        """Return why and until when the schedule forbids claiming the slot, or None if claims are allowed now.

        A schedule is *closed* whenever it forbids claims: outside its window, but also when it is disabled or invalid,
        or when its kill switch is on. In mode OnDemandOutsideWindows, only disabling and the kill switch close it.
        """
        schedule = effective_schedule(schedules)
        if schedule is None or allows_claims_outside_windows(schedule, slot):
            return None
        state = self._states.get(schedule, now)
        if state.is_open:
            return None
        return ClosedSchedule(
            _closed_message(schedule, state),
            until=_next_opening(state),
            kill_switch=state.kill_switch,
            disabled=not state.enabled,
            skip_message=_skip_message(schedule, state),
        )

    def describe(self, slot: Node | None, schedules: Iterable[ScheduledMachine], now: datetime) -> str:
        """Return a human-readable summary of the slot's schedule, or "" if it has none."""
        schedule = effective_schedule(schedules)
        if schedule is None:
            return ""
        state = self._states.get(schedule, now)
        if not state.is_open or state.calendar is None:
            on_demand = f"; {ON_DEMAND_UNTIL_THEN}" if allows_claims_outside_windows(schedule, slot) else ""
            return (_skip_message(schedule, state) or _closed_message(schedule, state)) + on_demand
        effect = "allows claims" if schedule.spec.mode is Mode.ON_DEMAND else "keeps the machine on"
        summary = f'schedule "{schedule.name}" {effect}'
        if state.change is None:
            return (
                f"{summary} while {describe_schedule_provider(schedule)}"
                if schedule.spec.schedule.is_reference
                else summary
            )
        return f"{summary} until {format_in_zone(state.change.at, state.calendar.zone)}"

    def requires_machine(self, schedules: Iterable[ScheduledMachine], now: datetime) -> bool:
        """Return whether an open window keeps the machine on, even if the slot is already claimed."""
        schedule = effective_schedule(schedules)
        if schedule is None or schedule.spec.mode is Mode.ON_DEMAND:
            return False
        return self._states.get(schedule, now).is_open

    @override
    def drain_timeout(self, schedules: Iterable[ScheduledMachine]) -> timedelta | None:
        """Return the timeout of a drain that the slot's schedule has caused, or None if it has no schedule."""
        schedule = effective_schedule(schedules)
        return drain_timeout(schedule) if schedule else None

    @override
    def why_closed(self, snapshot: SlotSnapshot) -> str:
        """Return why the schedule forbids other use of the machine now, or "". An invalid schedule ends no claim."""
        schedule, claim = effective_schedule(snapshot.schedules), snapshot.live_claim
        if schedule is None or snapshot.is_on_demand_outside_windows:
            return ""
        state = self._states.get(schedule, snapshot.now)
        is_waiting_for_answer = state.awaits_first_answer and claim is not None and is_started(claim)
        is_outside = state.calendar is not None and not state.in_window and not is_waiting_for_answer
        return _closed_message(schedule, state) if state.kill_switch or not state.enabled or is_outside else ""

    def next_change_at(self, schedules: Iterable[ScheduledMachine], now: datetime) -> datetime | None:
        """Return when the window next opens or closes, or None if it never does.

        The result is also None if the schedule is disabled or its kill switch is on.
        """
        schedule = effective_schedule(schedules)
        if schedule is None:
            return None
        state = self._states.get(schedule, now)
        return state.change.at if state.change is not None and state.in_effect else None


def is_started(claim: NodeClaim) -> bool:
    """Return whether the claim still wants its machine, which is booting or running."""
    return claim.wants_machine and claim.phase is not ClaimPhase.PENDING


def outlasts_window(claim: NodeClaim, schedule: ScheduledMachine, slot: Node) -> bool:
    """Return whether the claim has a request that also counts outside the schedule's windows."""
    others = current_sources(claim) - {SCHEDULE}
    return bool(others if allows_claims_outside_windows(schedule, slot) else others & FROM_USERS)


def has_grace_period(snapshot: SlotSnapshot) -> bool:
    """Return whether pods get time to finish after a window. They need none if they can keep the machine on."""
    can_wake = snapshot.group is not None and snapshot.group.spec.wake_on_demand
    return not (can_wake and snapshot.is_on_demand_outside_windows)


def _next_opening(state: ScheduleState) -> datetime | None:
    return state.opens_at if state.in_effect else None


def describe_schedule_provider(schedule: ScheduledMachine) -> str:
    """Return a clause with the state of the schedule provider."""
    label, answer = schedule.spec.schedule.provider_label, schedule.status.spot_schedule
    if answer is None:
        return f"the operator has not read {label} yet"
    if not answer.resolved:
        return f"{label} is unresolved ({sanitize_message(answer.reason)})"
    return f"{label} is {'active' if answer.active else 'inactive'}"


def _skip_message(schedule: ScheduledMachine, state: ScheduleState) -> str:
    if not state.in_effect or state.calendar is None or state.override is None or state.override.open:
        return ""
    return f'schedule "{schedule.name}" is skipped until {format_in_zone(state.override.until, state.calendar.zone)}'


def _closed_message(schedule: ScheduledMachine, state: ScheduleState) -> str:
    name = f'schedule "{schedule.name}"'
    if state.kill_switch:
        return f"the kill switch of {name} is on"
    if not state.enabled:
        return f"{name} is disabled"
    if state.calendar is None and state.blocking_error:
        return f"{name} is invalid: {state.blocking_error}"
    opens_at = _next_opening(state)
    if state.calendar is None or (schedule.spec.schedule.is_reference and opens_at is None):
        return f"{name} is closed while {describe_schedule_provider(schedule)}"
    outlook = (
        f"the next window opens {format_in_zone(opens_at, state.calendar.zone)}" if opens_at else "no upcoming window"
    )
    if state.exception is not None:  # An entry of `spec.schedule.exceptions`, such as a holiday.
        reason = f" ({sanitize_message(state.exception.reason)})" if state.exception.reason else ""
        return f"{name} has an exception for today{reason}; {outlook}"
    return f"{name} is outside its window; {outlook}"
