"""From objects and figures to their reports, one at a time."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api.core import CoreNode, Job
from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, NodeClaim, NodeReclaim, SlotCondition, SlotPhase
from homelab_autoscaler.claim.attempts import exhausted
from homelab_autoscaler.claim.availability import SlotFacts, obstacles
from homelab_autoscaler.claim.deadlines import in_boot_window
from homelab_autoscaler.claim.standstill import standstill
from homelab_autoscaler.facts.energy import Energy, Figures, Period, of_claim, of_slot
from homelab_autoscaler.facts.past import band
from homelab_autoscaler.facts.refusals import refusals
from homelab_autoscaler.facts.report import ClaimReport, EnergyReport, MachineReport, ScheduleReport
from homelab_autoscaler.facts.snapshot import only_watched
from homelab_autoscaler.facts.why import slot_view
from homelab_autoscaler.lifecycle import words
from homelab_autoscaler.schedule.of_slot import SlotHours, followed

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.facts.machine import Machine
    from homelab_autoscaler.schedule.reading import Readings
    from homelab_autoscaler.settings import Settings

DECIDING: Final = (Group, NodeClaim, NodeReclaim, ScheduledMachine, CoreNode, Job)
"""The kinds without which nobody can say what a manager would do with a slot."""
_DOUBTS: Final = frozenset({SlotCondition.POWER_UNKNOWN, SlotCondition.POWER_MISMATCH})


def machine_report(machine: Machine, energy: Energy, readings: Readings, settings: Settings) -> MachineReport:
    """A slot, whose energy is given."""
    slot, claim, hours = machine.slot, machine.claim, SlotHours(readings)
    view, schedule = slot_view(machine, hours), followed(machine.schedules)
    refused = refusals(slot, SlotCondition, [*(claim.status.conditions if claim else ()), *slot.status.conditions])
    said = {entry.condition for entry in refused}
    return MachineReport(
        namespace=slot.namespace,
        name=slot.name,
        group=slot.group,
        phase=view.phase or None,
        since=view.since,
        power=None if view.power in {"", words.Known.UNKNOWN} else view.power,
        why=view.why,
        on=_on(machine, doubted=not said.isdisjoint(_DOUBTS)),
        wanted=(claim is not None and claim.wants_machine) if machine.knows(NodeClaim) else None,
        free=SlotCondition.INVALID_SLOT not in said and _free(machine, hours, settings),
        exhausted=exhausted(slot.status.last_claim, machine.at, settings),
        claim=claim_report(claim, machine) if claim else None,
        schedule=schedule_report(schedule, readings, machine.at) if schedule else None,
        energy=energy_report(energy),
        band=band(slot, machine.at, settings),
        refusals=refused,
    )


def _on(machine: Machine, *, doubted: bool) -> bool | None:
    if words.speaks(machine.node) or machine.slot.spec.too_new:
        return True
    return False if machine.knows(CoreNode) and machine.slot.status.phase is SlotPhase.OFF and not doubted else None


def _free(machine: Machine, hours: SlotHours, settings: Settings) -> bool | None:
    if not machine.knows(*DECIDING):
        return None
    held, now = machine.reclaim is not None, machine.at
    facts = SlotFacts(machine.slot, machine.claims, machine.jobs, machine.node, held, machine.rivals)
    return (
        machine.group is not None
        and not any(obstacles(facts, now, settings))
        and hours.closed(machine.schedules, now) is None
        and standstill(machine.group, now, watching=only_watched(machine.group)) is None
    )


def claim_report(claim: NodeClaim, machine: Machine) -> ClaimReport:
    """A claim of that machine."""
    return ClaimReport(
        name=claim.name,
        phase=claim.phase,
        call=claim.spec.call,
        reason=claim.status.reason,
        withdrawn=claim.marked,
        requested_at=claim.spec.requested_at,
        deadline_at=claim.spec.deadline_at if in_boot_window(claim) else None,
        expires_at=claim.spec.expires_at,
        energy=of_claim(claim, machine.slot, machine.group, machine.at),
    )


def schedule_report(schedule: ScheduledMachine, readings: Readings, now: datetime) -> ScheduleReport:
    """Its window is by the clock, phase and message are as its manager last said."""
    return ScheduleReport(
        namespace=schedule.namespace,
        name=schedule.name,
        slot=schedule.spec.slot_ref.name if schedule.spec.slot_ref else None,
        phase=schedule.status.phase,
        message=schedule.status.message,
        open=readings.of(schedule, now).open,
        changes_at=SlotHours(readings).changes_at([schedule], now),
    )


def energy_of(machine: Machine) -> Energy:
    """Unknown where pools were not read: they say when a day begins, and when nobody counted."""
    if not machine.knows(Group):
        return Energy(dict.fromkeys(Period, Figures()))
    return of_slot(machine.slot, machine.group, machine.at)


def energy_report(energy: Energy) -> EnergyReport:
    """Of figures for all three periods."""
    today, week, month = (energy.periods[period] for period in (Period.TODAY, Period.WEEK, Period.MONTH))
    return EnergyReport(energy.watts_now, energy.kwh_total, energy.time_zone, today, week, month)
