"""Summarizes a slot in one row: its display status, power state and claim, and the reason for the status.

A snapshot can lack whole kinds, for example if the user may not list them. `MachineObjects.has_read` distinguishes an
object that does not exist from one whose kind was not read.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from homelab_api.conditions import find_condition, sanitize_message
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import DisplayStatus, Group, NodeClaim, SlotCondition
from homelab_autoscaler.claim.availability import find_cordon_obstacle
from homelab_autoscaler.claim.sources import describe_requester
from homelab_autoscaler.claim.wording import describe_state, is_failure
from homelab_autoscaler.lifecycle.power_status import wording
from homelab_autoscaler.lifecycle.rules import activity
from homelab_autoscaler.lifecycle.rules.conditions import STILL_REQUESTED, unanswered_wake
from homelab_autoscaler.lifecycle.rules.standalone import LEFT_ON
from homelab_autoscaler.phase.observation import Heartbeat
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.schedule.slot_schedule import SlotSchedules
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot.freeze import FreezeCause, find_active_freeze
from homelab_autoscaler.slot.job_identity import job_type
from homelab_autoscaler.slot.power_cut import find_power_cut
from homelab_autoscaler.slot.requests import find_keep_off
from homelab_autoscaler.util.time_zones import format_in_zone
from homelab_autoscaler.views.demand import backoff_ends, idle_report
from homelab_autoscaler.views.machine import MachineObjects, group_by_slot
from homelab_autoscaler.views.maintenance import maintenance_report
from homelab_autoscaler.views.requests import delay_lines, describe_request
from homelab_autoscaler.views.ups import is_shed

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.views.models import IdleReport, MaintenanceReport
    from homelab_autoscaler.views.snapshot import PoolSnapshot

_BLOCKING_CONDITIONS = (
    SlotCondition.UNKNOWN_GROUP,
    SlotCondition.INVALID_SLOT,
    SlotCondition.NEEDS_HUMAN,
    SlotCondition.POWER_UNKNOWN,
    SlotCondition.POWER_FLAPPING,
    SlotCondition.POWERS_ON_BY_ITSELF,
    SlotCondition.EXHAUSTED,
    SlotCondition.MAINTENANCE_BOOT_FAILED,
    SlotCondition.PROTECTED,
    SlotCondition.WRONG_MACHINE,
    SlotCondition.DRAIN_BLOCKED,
    SlotCondition.REQUEST_DENIED,
    SlotCondition.LOCKED,
    SlotCondition.WAITING,
)
"""Conditions that explain why a slot makes no progress, most important first."""
_DEFAULT_SETTINGS = Settings.model_construct()
"""For the CLI, which cannot read the operator's settings."""
_FIXED_REASONS = {
    None: "not reconciled yet; check that the operator is running",
    DisplayStatus.PENDING: "",
    DisplayStatus.CORDONED: "the node is cordoned and accepts no new pods",
    DisplayStatus.SCALING_DOWN: "no longer needed by Cluster Autoscaler",
    DisplayStatus.KEPT_ON: "on without a claim; the shutdown is delayed",
    DisplayStatus.UNMANAGED: "not in a pool",
    DisplayStatus.UNKNOWN: "not responding, but the shutdown is not confirmed",
}


@dataclass(frozen=True, slots=True)
class SlotSummary:
    """One row of the `status` table.

    Attributes:
        status: The display status, or "" if the slot has not been reconciled.
        power: The observed power state as text, or "" if the slot has not been reconciled.
        claim: The name of the active claim that owns the slot, or "".
        claim_deleting: Whether that claim is being deleted.
        requester: Who requests the machine with that claim, in words, or "".
        since: When the display status last changed, or None if none was ever reported.
        reason: Why the slot has this status, or what it is waiting for.
        shed: Whether a power cut overrules a stored request.
    """

    slot: str
    group: str
    status: str
    phase: str
    power: str
    claim: str
    claim_deleting: bool
    requester: str
    since: datetime | None
    reason: str
    idle: IdleReport | None
    wake_backoff_until: datetime | None
    maintenance: MaintenanceReport | None
    shed: bool


def summarize_slots(snapshot: PoolSnapshot) -> list[SlotSummary]:
    """Return one row per slot, sorted by namespace, pool and name."""
    slot_schedules = SlotSchedules(ScheduleStateCache())
    return [summarize_slot(machine, slot_schedules) for machine in group_by_slot(snapshot)]


def summarize_slot(
    machine: MachineObjects, slot_schedules: SlotSchedules, settings: Settings = _DEFAULT_SETTINGS
) -> SlotSummary:
    """Return the row for one slot. `slot_schedules` evaluates whether its schedule's window is open."""
    slot, claim = machine.slot, machine.claim
    reason = _blocking_reason(machine) or _status_reason(machine, slot_schedules)
    if claim is None:  # A condition such as Exhausted must not hide that the operator keeps trying.
        reason = next((entry.message for entry in slot.status.conditions if entry.reason == STILL_REQUESTED), reason)
    idle, shed = idle_report(claim, machine.group), claim is None and is_shed(slot, machine.group)
    has_read = machine.has_read(NodeClaim, CoreNode)
    maintenance = maintenance_report(machine.slot_snapshot(settings), settings) if has_read else None
    backoff_until = max(backoff_ends(slot, machine.at).values(), default=None)
    backoff_note = (
        f"some pods cannot wake it until {format_in_zone(backoff_until)}" if backoff_until and not claim else ""
    )
    requests = "; ".join(describe_request(request, format_in_zone) for request in slot.status.requests)
    notes = (
        _keep_off_note(machine),
        reason,
        *(line.text for line in delay_lines(slot) if line.text not in reason and line.title != FreezeCause.FROZEN),
        requests and f"requested by {requests}",
        f"idle, released {format_in_zone(idle.release_at)}" if idle and idle.release_at else "",
        backoff_note,
        _maintenance_note(maintenance),
    )
    return SlotSummary(
        slot=slot.name,
        group=slot.group,
        status=slot.status.display_status or "",
        phase=slot.status.phase or "",
        power=_describe_power(machine, settings),
        claim=claim.name if claim else "",
        claim_deleting=claim is not None and claim.deleting,
        requester=describe_requester(claim) if claim else "",
        since=slot.status.display_status_since,
        reason="; ".join(filter(None, notes)),
        idle=idle,
        wake_backoff_until=backoff_until,
        maintenance=maintenance,
        shed=shed,
    )


def _keep_off_note(machine: MachineObjects) -> str:
    keep_off = find_keep_off(machine.slot, machine.at)
    return keep_off.describe(format_in_zone) if keep_off else ""


def _maintenance_note(maintenance: MaintenanceReport | None) -> str:
    if maintenance is None:
        return ""
    if maintenance.next_at:
        return f"next maintenance wake {format_in_zone(maintenance.next_at)}"
    return "a maintenance wake is due" if maintenance.due else ""


def _describe_power(machine: MachineObjects, settings: Settings) -> str:
    if machine.slot.status.phase is None:
        return ""
    if not machine.is_observable:
        return wording.KnownPower.UNKNOWN
    if machine.slot.status.claim and not (machine.has_read(NodeClaim) or machine.slot.spec.probe):
        return wording.power_from_node(machine.node, powered_off=False)
    return wording.power_from_snapshot(with_reported_heartbeat(machine.slot_snapshot(settings)))


def _status_reason(machine: MachineObjects, slot_schedules: SlotSchedules) -> str:  # noqa: PLR0911 - one per status
    match status := machine.slot.status.display_status:
        case DisplayStatus.OFF:
            return "" if _keep_off_note(machine) else _off_reason(machine, slot_schedules)
        case DisplayStatus.BOOTING | DisplayStatus.NOT_READY:
            return _describe_unfinished_job(machine) or _not_ready_reason(machine)
        case DisplayStatus.READY:
            return {None: "", 1: "1 pod"}.get(machine.pod_count, f"{machine.pod_count} pods")
        case DisplayStatus.DRAINING:
            return "evicting pods" + (f", {machine.pod_count} left" if machine.pod_count else "")
        case DisplayStatus.POWERING_OFF:
            failure = find_condition(machine.slot.status.conditions, SlotCondition.JOB_FAILED)
            wait = failure.message if failure else "waiting to confirm that the machine is off"
            return _describe_unfinished_job(machine) or wait
        case DisplayStatus.RECLAIMED:
            reason = sanitize_message(machine.reclaim.spec.reason) if machine.reclaim else ""
            return f"in use by its owner: {reason}" if reason else "in use by its owner"
        case _:
            return _FIXED_REASONS[status]


def _blocking_reason(machine: MachineObjects) -> str:
    slot, claim = machine.slot, machine.claim
    claim_conditions = claim.status.conditions if claim else ()
    conditions = SlotCondition.abnormal([*slot.status.conditions, *claim_conditions])
    for condition_type in _BLOCKING_CONDITIONS:
        condition = next((entry for entry in conditions if entry.type == condition_type), None)
        if condition is None:
            continue
        if condition.reason in {activity.IN_USE, LEFT_ON}:
            return condition.message
        freeze = find_active_freeze(machine.group, machine.at) if condition.reason == FreezeCause.FROZEN else None
        if freeze and freeze.until:  # The details are the same for all rows, and are shown with the pool.
            return f"{condition_type}: pool {slot.group} is frozen until {format_in_zone(freeze.until)}"
        return f"{condition_type}: {condition.message or condition.reason}"
    # The API server may reject the condition of a slot that cannot be parsed.
    return slot.spec.unsupported_reason and f"{SlotCondition.INVALID_SLOT}: {slot.spec.unsupported_reason}"


def _off_reason(machine: MachineObjects, slot_schedules: SlotSchedules) -> str:
    if find_power_cut(machine.group):
        return "stays off during the power cut"
    if cordon := find_cordon_obstacle(machine.slot, machine.group, machine.node):
        return f"not offered for claims, because {cordon.message}"
    closed_schedule = slot_schedules.find_closed(machine.schedules, machine.at)
    if closed_schedule is not None:
        return closed_schedule.explanation
    last_claim = machine.slot.status.last_claim
    if last_claim is None or not is_failure(last_claim.phase, last_claim.reason):
        return "not claimed"
    return f"not claimed; the last claim {describe_state(last_claim.phase, last_claim.reason)}"


def _describe_unfinished_job(machine: MachineObjects) -> str:
    job = next((job for job in machine.jobs if not job.finished), None)
    if job is None:
        return ""
    return f"the {job_type(job)} Job is {'about to start' if job.suspended else 'running'}"


def _not_ready_reason(machine: MachineObjects) -> str:
    is_booting = machine.slot.status.display_status is DisplayStatus.BOOTING
    if is_booting and not machine.observation.is_running and (report := unanswered_wake(machine.slot, machine.claim)):
        return report
    if machine.slot.spec.probe:
        return machine.observation.unusable_reason or "finishing the startup"
    if not machine.has_read(CoreNode, Group):
        return "the node could not be read"
    if machine.node is None and is_booting:
        return "waiting for the node to join the cluster"
    return machine.observation.unusable_reason or "the node can accept pods; finishing the startup"


def with_reported_heartbeat(snapshot: SlotSnapshot) -> SlotSnapshot:
    """Take the heartbeat from the slot's status, so that views agree whether or not they can read the kubelet's Lease.

    Only a live heartbeat is taken. An outdated status must not make a running machine look off.
    """
    observed = find_condition(snapshot.slot.status.conditions, SlotCondition.OBSERVED)
    is_alive = snapshot.node and observed and observed.reason == wording.POWER_REASONS[wording.KnownPower.NOT_READY]
    return replace(snapshot, heartbeat=Heartbeat.ALIVE if is_alive else Heartbeat.UNKNOWN)
