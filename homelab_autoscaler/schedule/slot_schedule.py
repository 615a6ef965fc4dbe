"""Determines which ScheduledMachine a slot follows, and whether that schedule allows claiming the slot.

If several ScheduledMachines refer to one slot, the oldest one that is not being deleted applies. A slot without a
ScheduledMachine can be claimed at any time.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final

from homelab_api.fivespot.v1alpha1 import Mode
from homelab_autoscaler.lifecycle.snapshot_readers import INDEX_SCHEDULED_SLOT
from homelab_autoscaler.schedule.window import format_window_time

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.fivespot.v1alpha1 import ScheduledMachine
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.runtime import Clock, Lister
    from homelab_autoscaler.schedule.evaluation import ScheduleState, ScheduleStateCache

_NO_CREATION_TIME: Final = datetime.min.replace(tzinfo=UTC)


def effective_schedule(machines: Iterable[ScheduledMachine]) -> ScheduledMachine | None:
    """Return the ScheduledMachine that the slot follows, out of all that refer to it, or None."""
    candidates = [machine for machine in machines if not machine.deleting]
    return min(candidates, key=_creation_order, default=None)


def _creation_order(machine: ScheduledMachine) -> tuple[datetime, str]:
    return (machine.metadata.creation_timestamp or _NO_CREATION_TIME, machine.uid)


@dataclass(frozen=True, slots=True)
class ClosedSchedule:
    """The reason why a slot's schedule does not allow claims now.

    Attributes:
        message: A human-readable explanation, worded to follow `<slot name>: `.
        until: When the next window opens. None if there is none, or if a user must change the spec first.
        killed: The kill switch is on, so even a claim with the outside-window annotation is rejected.
    """

    message: str
    until: datetime | None
    killed: bool = False


class SlotSchedules:
    """Answers questions about a slot's schedule. Each method takes all ScheduledMachines that refer to the slot."""

    def __init__(self, states: ScheduleStateCache) -> None:
        self._states = states

    def closed_reason(self, machines: Iterable[ScheduledMachine], now: datetime) -> ClosedSchedule | None:
        """Return why the schedule does not allow claiming the slot now, or None if it does."""
        machine = effective_schedule(machines)
        if machine is None:
            return None
        schedule = self._states.get(machine, now)
        if schedule.is_open:
            return None
        return ClosedSchedule(
            _closed_message(machine, schedule), until=_next_opening(schedule), killed=schedule.kill_switch
        )

    def describe(self, machines: Iterable[ScheduledMachine], now: datetime) -> str:
        """Return a human-readable summary of the slot's schedule, or "" if it has none."""
        machine = effective_schedule(machines)
        if machine is None:
            return ""
        schedule = self._states.get(machine, now)
        if not schedule.is_open or schedule.calendar is None:
            return _closed_message(machine, schedule)
        effect = "wants the machine" if machine.spec.mode is Mode.ALWAYS else "lets others claim it"
        summary = f'schedule "{machine.name}" {effect}'
        if schedule.change is None:
            return summary
        return f"{summary} until {format_window_time(schedule.change.at, schedule.calendar.zone)}"

    def requires_machine(self, machines: Iterable[ScheduledMachine], now: datetime) -> bool:
        """Return whether a schedule in mode Always is open, regardless of which claim has the slot."""
        machine = effective_schedule(machines)
        return machine is not None and machine.spec.mode is Mode.ALWAYS and self._states.get(machine, now).is_open

    def is_claim_due(self, machines: Iterable[ScheduledMachine], now: datetime) -> bool:
        """Return whether the schedule requires the machine now and the window is not skipped after a manual release."""
        all_machines = tuple(machines)
        machine = effective_schedule(all_machines)
        skip_until = machine.status.skip_until if machine is not None else None
        return self.requires_machine(all_machines, now) and (skip_until is None or now >= skip_until)

    def next_change_at(self, machines: Iterable[ScheduledMachine], now: datetime) -> datetime | None:
        """Return when the window next opens or closes, or None if it never does or the schedule is not in effect."""
        machine = effective_schedule(machines)
        if machine is None:
            return None
        schedule = self._states.get(machine, now)
        return schedule.change.at if schedule.change is not None and schedule.in_effect else None


def schedules_for_slot(machines: Lister[ScheduledMachine], slot: Node) -> list[ScheduledMachine]:
    """Return the cached ScheduledMachines that refer to the slot."""
    return machines.by_index(INDEX_SCHEDULED_SLOT, f"{slot.namespace}/{slot.name}")


class CachedScheduleLookup:
    """Implements `ScheduleLookup` with the cached ScheduledMachines and the current time."""

    def __init__(self, machines: Lister[ScheduledMachine], states: ScheduleStateCache, clock: Clock) -> None:
        self._machines = machines
        self._states = states
        self._schedules = SlotSchedules(states)
        self._clock = clock

    def requires_machine(self, slot: Node) -> bool:
        """Return whether a schedule currently requests the slot's machine."""
        return self._schedules.requires_machine(schedules_for_slot(self._machines, slot), self._clock.now())

    def is_claim_due(self, slot: Node) -> bool:
        """Return whether a schedule is about to create a claim for the slot."""
        return self._schedules.is_claim_due(schedules_for_slot(self._machines, slot), self._clock.now())

    def is_closed(self, slot: Node) -> bool:
        """Return whether the slot follows an enabled, valid schedule whose window is closed."""
        machine = effective_schedule(schedules_for_slot(self._machines, slot))
        if machine is None:
            return False
        schedule = self._states.get(machine, self._clock.now())
        return schedule.enabled and schedule.calendar is not None and not schedule.in_window


def _next_opening(schedule: ScheduleState) -> datetime | None:
    return schedule.opens_at if schedule.in_effect else None


def _closed_message(machine: ScheduledMachine, schedule: ScheduleState) -> str:
    name = f'schedule "{machine.name}"'
    if schedule.kill_switch:
        return f"the kill switch of {name} is on"
    if not schedule.enabled:
        return f"{name} is switched off"
    if schedule.calendar is None:
        if not schedule.errors:
            return name
        return f"{name} cannot be read: {schedule.errors[0]}"
    opens_at = _next_opening(schedule)
    until = f"it opens {format_window_time(opens_at, schedule.calendar.zone)}" if opens_at else "no window is ahead"
    if schedule.exception is not None:
        reason = f" ({schedule.exception.reason})" if schedule.exception.reason else ""
        return f"{name} has a day off{reason}: {until}"
    return f"it is outside the hours of {name}: {until}"
