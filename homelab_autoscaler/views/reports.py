"""Builds the reports for a single machine, claim or schedule, and for energy use and blocking conditions.

A kind is *not read* if the snapshot lacks it. Values that depend on such a kind are reported as None.
"""

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import Severity
from homelab_api.core import CoreNode, Job
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, GroupCondition, NodeClaim, NodeReclaim, SlotCondition, SlotPhase
from homelab_api.v2alpha1.probe import ProbeState
from homelab_autoscaler.claim.attempts import is_exhausted
from homelab_autoscaler.claim.availability import AvailabilityInput, find_obstacles
from homelab_autoscaler.claim.sources import describe_requester
from homelab_autoscaler.energy.accounting import manager_outages
from homelab_autoscaler.lifecycle.observation.slot_objects import effective_schedule
from homelab_autoscaler.lifecycle.rules.activity import next_check_at, reported_wait
from homelab_autoscaler.lifecycle.startup.monitor import fails_at
from homelab_autoscaler.schedule.slot_schedule import SlotSchedules
from homelab_autoscaler.slot.freeze import find_active_freeze
from homelab_autoscaler.slot.schedule_mode import allows_claims_outside_windows
from homelab_autoscaler.views.energy import EnergyPeriod, EnergyUsage, Figures, claim_figures, slot_energy
from homelab_autoscaler.views.history import status_timeline
from homelab_autoscaler.views.models import ClaimReport, EnergyReport, MachineReport, Problem, ScheduleReport
from homelab_autoscaler.views.requests import delay_lines, request_reports
from homelab_autoscaler.views.slot_summary import summarize_slot

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from homelab_api.conditions import ConditionType
    from homelab_api.meta import Condition, KubeObject
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.views.machine import MachineObjects

DECISION_KINDS: Final = (Group, NodeClaim, NodeReclaim, ScheduledMachine, CoreNode, Job)
"""The kinds that must be read to determine what the operator would do with a slot."""
_UNCERTAIN_POWER_CONDITIONS: Final = frozenset({SlotCondition.POWER_UNKNOWN, SlotCondition.POWER_MISMATCH})


def machine_report(
    machine: MachineObjects, energy: EnergyUsage, schedule_cache: ScheduleStateCache, settings: Settings
) -> MachineReport:
    """Build the report for a slot."""
    slot = machine.slot
    claim = machine.claim
    slot_schedules = SlotSchedules(schedule_cache)
    summary = summarize_slot(machine, slot_schedules, settings)
    schedule = effective_schedule(machine.schedules)
    claim_conditions = claim.status.conditions if claim else ()
    blockers = blocking_conditions(slot, SlotCondition, [*claim_conditions, *slot.status.conditions])
    reported_claim = claim_report(claim, machine) if claim else None
    if claim and reported_claim and reported_claim.deadline_at and machine.has_read(*DECISION_KINDS):
        reported_claim = replace(reported_claim, deadline_at=fails_at(machine.slot_snapshot(settings), claim, settings))
    is_attended = not machine.source.operator.are_statuses_outdated
    if reported_claim and not is_attended:
        reported_claim = replace(reported_claim, deadline_at=None)
    is_checked = is_attended and reported_wait(slot) is not None
    blocker_types = {entry.condition for entry in blockers}
    return MachineReport(
        namespace=slot.namespace,
        name=slot.name,
        group=slot.group,
        status=summary.status or None,
        phase=summary.phase or None,
        since=summary.since,
        mode=summary.mode,
        mode_until=summary.mode_until,
        message=summary.reason,
        on=_is_on(machine, uncertain=bool(blocker_types & _UNCERTAIN_POWER_CONDITIONS)),
        claimed=(claim is not None and claim.wants_machine) if machine.has_read(NodeClaim) else None,
        free=SlotCondition.INVALID_SLOT not in blocker_types and _is_available(machine, slot_schedules, settings),
        exhausted=is_exhausted(slot.status.last_claim, machine.at, settings),
        requests=request_reports(slot),
        power_off_delays=delay_lines(slot),
        claim=reported_claim,
        schedule=schedule_report(schedule, schedule_cache, machine.at, machine.slot) if schedule else None,
        idle=summary.idle,
        wake_backoff_until=summary.wake_backoff_until,
        maintenance=summary.maintenance,
        shed=summary.shed,
        energy=energy_report(energy),
        timeline=status_timeline(slot, manager_outages(machine.group), machine.at),
        problems=blockers,
        next_check_at=next_check_at(machine.slot_snapshot(settings), settings) if is_checked else None,
    )


def _is_on(machine: MachineObjects, *, uncertain: bool) -> bool | None:
    """Return whether the machine is on, or None if that is unknown.

    A slot that needs a newer version of the operator counts as on, because this version leaves its machine as it is.
    """
    if machine.observation.is_running or machine.slot.spec.unsupported_reason:
        return True
    probe = machine.slot.status.probe
    uncertain |= probe is not None and probe.state is ProbeState.NOT_ALLOWED
    if machine.is_observable and machine.slot.status.phase is SlotPhase.OFF and not uncertain:
        return False
    return None


def _is_available(machine: MachineObjects, slot_schedules: SlotSchedules, settings: Settings) -> bool | None:
    """Return whether the slot could be claimed now, or None if a required kind was not read."""
    if not machine.has_read(*DECISION_KINDS):
        return None
    reclaimed = machine.reclaim is not None
    now = machine.at
    availability = AvailabilityInput(
        machine.slot, machine.claims, machine.jobs, machine.node, reclaimed, machine.duplicate_slots, machine.group
    )
    return (
        machine.group is not None
        and not any(find_obstacles(availability, now, settings))
        and slot_schedules.find_closed(machine.slot, machine.schedules, now) is None
        and find_active_freeze(machine.group, now) is None
    )


def claim_report(claim: NodeClaim, machine: MachineObjects) -> ClaimReport:
    """Build the report for one of the machine's claims."""
    return ClaimReport(
        name=claim.name,
        phase=claim.phase,
        source=claim.spec.request.call,
        requester=describe_requester(claim),
        reason=claim.status.reason,
        released=claim.deleting,
        requested_at=claim.spec.requested_at,
        deadline_at=claim.spec.deadline_at if claim.is_starting_up else None,
        expires_at=claim.spec.expires_at,
        energy=claim_figures(claim, machine.slot, machine.group, machine.at),
    )


def schedule_report(
    schedule: ScheduledMachine, schedule_cache: ScheduleStateCache, now: datetime, slot: Node | None
) -> ScheduleReport:
    """Build the report for a ScheduledMachine. The window is computed for `now`, the rest comes from its status."""
    state = schedule_cache.get(schedule, now)
    return ScheduleReport(
        namespace=schedule.namespace,
        name=schedule.name,
        slot=schedule.spec.slot_ref.name if schedule.spec.slot_ref else None,
        phase=schedule.status.phase,
        message=schedule.status.message,
        open=state.is_open,
        on_demand_outside_windows=allows_claims_outside_windows(schedule, slot),
        changes_at=SlotSchedules(schedule_cache).next_change_at([schedule], now),
        schedule_provider=(schedule.spec.schedule.provider_label or None) if state.in_effect else None,
    )


def machine_energy(machine: MachineObjects) -> EnergyUsage:
    """Return the machine's energy use.

    All figures are unknown if Groups were not read. The Group holds the time zone, and the periods in which no energy
    use was recorded.
    """
    if not machine.has_read(Group):
        return EnergyUsage(dict.fromkeys(EnergyPeriod, Figures()))
    return slot_energy(machine.slot, machine.group, machine.at)


def energy_report(energy: EnergyUsage) -> EnergyReport:
    """Convert energy use to its report. `energy` must contain all three periods."""
    today, week, month = (
        energy.periods[period] for period in (EnergyPeriod.TODAY, EnergyPeriod.WEEK, EnergyPeriod.MONTH)
    )
    return EnergyReport(energy.watts_now, energy.kwh_total, energy.time_zone, today, week, month, energy.late_start)


_BLOCKING_INFO_CONDITIONS: Final = frozenset({GroupCondition.FROZEN, SlotCondition.DRAIN_BLOCKED})
"""Informational conditions that count as blocking, like problems. The rest are left out, because they are routine."""


def blocking_conditions(
    obj: KubeObject, types: type[ConditionType], conditions: Iterable[Condition]
) -> tuple[Problem, ...]:
    """Return an entry for each condition that reports a problem, a freeze or a blocked drain.

    There is at most one entry per condition type, because a slot and its claim often report the same condition.

    Args:
        obj: The object that the entries name.
        types: The enum that defines the severity of each condition type, for example `SlotCondition`.
        conditions: The conditions to filter. Of several blocking ones with the same type, the last is used.
    """
    by_type = {
        entry.type: entry
        for entry in types.abnormal(conditions)
        if types.severity(entry) is Severity.PROBLEM or entry.type in _BLOCKING_INFO_CONDITIONS
    }
    return tuple(
        Problem(
            obj.resource.kind,
            obj.namespace,
            obj.name,
            condition_type,
            entry.message or entry.reason,
            entry.last_transition_time,
        )
        for condition_type, entry in by_type.items()
    )
