"""Determines which ScheduledMachine a slot follows, and whether that schedule allows claiming the slot.

If several ScheduledMachines refer to one slot, the oldest one that is not being deleted applies. A slot without a
ScheduledMachine can be claimed at any time.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import sanitize_message
from homelab_api.fivespot.v1beta1 import ANNOTATION_MACHINE_UID, ANNOTATION_OUTSIDE_WINDOW, Mode
from homelab_api.v2alpha1 import ClaimPhase, Reason
from homelab_autoscaler.claim.create import ClaimRequest
from homelab_autoscaler.claim.sources import SCHEDULE, SOURCES, source_of
from homelab_autoscaler.claim.transitions import end_reason
from homelab_autoscaler.lifecycle.slot_objects import effective_schedule, is_on_demand_outside_windows
from homelab_autoscaler.schedule.grace import skip_until
from homelab_autoscaler.util.time_zones import format_in_zone

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.schedule.evaluation import ScheduleState, ScheduleStateCache

ON_DEMAND_UNTIL_THEN: Final = "meanwhile, the machine is on demand"
_USER_RELEASE_REASONS: Final = frozenset({Reason.DELETED_BY_HAND, Reason.ABANDONED})
"""Reasons for a claim's end that mean a user deliberately released the machine."""
_AUTOSCALER_RELEASE_REASONS: Final = frozenset({Reason.NODE_DELETED, Reason.CANCELLED_BY_DECREASE})
"""Reasons for a claim's end that mean the autoscaler deliberately released the machine, if the claim was ready."""


@dataclass(frozen=True, slots=True)
class ClosedSchedule:
    """The reason why a slot's schedule does not allow claims now.

    Attributes:
        message: A human-readable explanation, worded to follow `<slot name>: `.
        until: When the next window opens. None if there is none, or if a user must change the spec first.
        kill_switch: The kill switch is on, so even a claim that is annotated to run outside the window is rejected.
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


class SlotSchedules:
    """Answers questions about a slot's schedule. Each method takes all ScheduledMachines that refer to the slot."""

    def __init__(self, states: ScheduleStateCache) -> None:
        self._states = states

    def find_closed(self, schedules: Iterable[ScheduledMachine], now: datetime) -> ClosedSchedule | None:
        """Return why and until when the schedule forbids claiming the slot, or None if claims are allowed now.

        A schedule is *closed* whenever it forbids claims: outside its window, but also when it is disabled or invalid,
        or when its kill switch is on. In mode OnDemandOutsideWindows, only disabling and the kill switch close it.
        """
        schedule = effective_schedule(schedules)
        if schedule is None or schedule.spec.allows_claims_outside_windows:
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

    def describe(self, schedules: Iterable[ScheduledMachine], now: datetime) -> str:
        """Return a human-readable summary of the slot's schedule, or "" if it has none."""
        schedule = effective_schedule(schedules)
        if schedule is None:
            return ""
        state = self._states.get(schedule, now)
        if not state.is_open or state.calendar is None:
            on_demand = f"; {ON_DEMAND_UNTIL_THEN}" if schedule.spec.allows_claims_outside_windows else ""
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

    def is_claim_due(self, schedules: Iterable[ScheduledMachine], now: datetime) -> bool:
        """Return whether the schedule should claim the machine now.

        After a user deletes the schedule's claim, the schedule does not create another before `status.skipUntil`.
        """
        schedules = tuple(schedules)  # They are iterated twice.
        schedule = effective_schedule(schedules)
        skip_end = schedule.status.skip_until if schedule is not None else None
        return self.requires_machine(schedules, now) and (skip_end is None or now >= skip_end)

    def due_request(self, snapshot: SlotSnapshot) -> ClaimRequest | None:
        """Return the claim with which a schedule requests the machine now, or None."""
        schedule, now = effective_schedule(snapshot.schedules), snapshot.now
        if schedule is None or not self.is_claim_due(snapshot.schedules, now):
            return None
        state = self._states.get(schedule, now)
        released = released_at(schedule, snapshot, now)  # The skip may not be in the schedule's status yet.
        if state.blocking_error or (released is not None and skip_until(state, released, now) is not None):
            return None
        return schedule_request(schedule, snapshot)

    def objection_to(self, snapshot: SlotSnapshot, claim: NodeClaim | None) -> str:
        """Return why a schedule releases this claim, or a new one for None. An invalid schedule releases nothing."""
        if claim is not None and has_lost_schedule(claim, snapshot.schedules):
            return "its schedule no longer exists"
        for deleted in snapshot.schedules:
            if deleted.deleting and claim is not None and was_created_for(claim, deleted):
                return f'schedule "{deleted.name}" is being deleted'
        schedule = effective_schedule(snapshot.schedules)
        if schedule is None:
            return ""
        state = self._states.get(schedule, snapshot.now)
        is_waiting_for_answer = state.awaits_first_answer and claim is not None and is_started(claim)
        is_closed = not state.enabled or (
            state.calendar is not None and not state.in_window and not is_waiting_for_answer
        )
        is_exempt = outlasts_window(claim, schedule)
        return _closed_message(schedule, state) if state.kill_switch or (is_closed and not is_exempt) else ""

    def next_change_at(self, schedules: Iterable[ScheduledMachine], now: datetime) -> datetime | None:
        """Return when the window next opens or closes, or None if it never does.

        The result is also None if the schedule is disabled or its kill switch is on.
        """
        schedule = effective_schedule(schedules)
        if schedule is None:
            return None
        state = self._states.get(schedule, now)
        return state.change.at if state.change is not None and state.in_effect else None


def schedule_request(scheduled_machine: ScheduledMachine, snapshot: SlotSnapshot) -> ClaimRequest:
    """Return the parameters of the schedule's claim."""
    return ClaimRequest(
        source=SCHEDULE,
        max_node_provision_time=snapshot.group.spec.max_node_provision_time if snapshot.group else None,
        annotations={ANNOTATION_MACHINE_UID: scheduled_machine.uid},
    )


def was_created_for(claim: NodeClaim, scheduled_machine: ScheduledMachine) -> bool:
    """Return whether the claim was created for this ScheduledMachine."""
    return claim.metadata.annotations.get(ANNOTATION_MACHINE_UID) == scheduled_machine.uid


def has_lost_schedule(claim: NodeClaim, schedules: Iterable[ScheduledMachine]) -> bool:
    """Return whether the claim was created for a ScheduledMachine that is not among its slot's `schedules`."""
    is_scheduled = source_of(claim) is SCHEDULE and ANNOTATION_MACHINE_UID in claim.metadata.annotations
    return is_scheduled and not any(was_created_for(claim, schedule) for schedule in schedules)


def is_started(claim: NodeClaim) -> bool:
    """Return whether the claim still wants its machine, which is booting or running."""
    return claim.wants_machine and claim.phase is not ClaimPhase.PENDING


def ignores_schedule(claim: NodeClaim) -> bool:
    """Return whether the claim is annotated to keep its machine on outside the schedule's windows."""
    return claim.metadata.annotations.get(ANNOTATION_OUTSIDE_WINDOW) == "true"


def outlasts_window(claim: NodeClaim | None, schedule: ScheduledMachine) -> bool:
    """Return whether this claim, or a new one of another source for None, may exist outside the schedule's windows."""
    if claim is not None and ignores_schedule(claim):
        return True
    return schedule.spec.allows_claims_outside_windows and (claim is None or source_of(claim) is not SCHEDULE)


def has_grace_period(snapshot: SlotSnapshot) -> bool:
    """Return whether pods get time to finish after a window. They need none if wake on demand can take over."""
    can_wake = snapshot.group is not None and snapshot.group.spec.wake_on_demand
    return not (can_wake and is_on_demand_outside_windows(snapshot.schedules))


def released_at(scheduled_machine: ScheduledMachine, snapshot: SlotSnapshot, now: datetime) -> datetime | None:
    """Return when a user or the autoscaler deliberately ended the claim in `status.claimRef`, or None.

    The schedule then skips the rest of its window instead of claiming the machine again. A claim that ends after the
    schedule's grace period has started (`shutdown_started_at`) does not count.
    """
    claim_ref = scheduled_machine.status.claim_ref
    if claim_ref is None or scheduled_machine.status.shutdown_started_at is not None:
        return None
    claim = next((claim for claim in snapshot.claims if claim.uid == claim_ref.uid), None)
    last = snapshot.slot.status.last_claim  # A summary that outlives the claim.
    if claim is not None:
        if claim.wants_machine:
            return None
        reason = claim.status.reason if claim.phase.terminal else end_reason(claim)
        was_ready = claim.status.ready_at is not None
        ended_at = claim.metadata.deletion_timestamp or claim.status.finished_at
    elif last is not None and last.uid == claim_ref.uid:
        reason = last.reason
        was_ready = last.reached_ready
        ended_at = last.scaled_down_at or last.finished_at
    else:
        # The claim was deleted before its startup began and left no record. Only its source (`call`) is known.
        return now if claim_ref.call and SOURCES[claim_ref.call].early_deletion_is_deliberate else None
    # The end of any other source's claim only means that this source no longer needs the machine.
    scaled_down = was_ready and reason in _AUTOSCALER_RELEASE_REASONS and claim_ref.call is SCHEDULE.call
    return ended_at if scaled_down or reason in _USER_RELEASE_REASONS else None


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
