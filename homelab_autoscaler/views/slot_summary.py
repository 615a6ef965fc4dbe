"""Summarizes a slot in one row: its status, the reason that the operator has stored for it, and its mode."""

from dataclasses import dataclass
from typing import TYPE_CHECKING

from homelab_api.conditions import find_condition, sanitize_message
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import DisplayStatus, NodeClaim, SlotCondition
from homelab_autoscaler.claim.sources import describe_requester
from homelab_autoscaler.claim.wording import NOT_REQUESTED
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.schedule.slot_schedule import SlotSchedules
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot.expected_metadata import lacks_size_for_waking
from homelab_autoscaler.slot.freeze import find_active_freeze
from homelab_autoscaler.slot.requests import Mode, current_mode
from homelab_autoscaler.views.connections import connection_report, describe_ports
from homelab_autoscaler.views.demand import UNKNOWN_SIZE, backoff_ends, idle_report
from homelab_autoscaler.views.machine import MachineObjects, group_by_slot
from homelab_autoscaler.views.maintenance import maintenance_report
from homelab_autoscaler.views.ups import is_shed

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.views.models import IdleReport, MaintenanceReport
    from homelab_autoscaler.views.snapshot import PoolSnapshot

_DEFAULT_SETTINGS = Settings.model_construct()
"""For the CLI, which cannot read the operator's settings."""


@dataclass(frozen=True, slots=True)
class SlotSummary:
    """One row of the `status` table.

    Attributes:
        status: The display status, or "" if the slot has not been reconciled.
        mode_until: When the mode returns to auto, or None.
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
    mode: Mode
    mode_until: datetime | None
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
    """Return the row for one slot. `slot_schedules` finds when the next window opens."""
    slot, claim = machine.slot, machine.claim
    mode, mode_until = current_mode(slot, machine.at)
    waits_for_window = slot.status.display_status is DisplayStatus.OFF and reported_reason(slot) == NOT_REQUESTED
    closed = slot_schedules.find_closed(machine.slot, machine.schedules, machine.at) if waits_for_window else None
    reason = closed.explanation if closed else reported_reason(slot)
    if waits_for_window and not closed and slot.spec.wake_on_connection:
        connections = connection_report(machine.slot_snapshot(settings), settings)
        reason += f"; {describe_ports(slot)} wakes it" if connections and not connections.blocked_by else ""
    is_off = slot.status.display_status is DisplayStatus.OFF
    if is_off and machine.has_read(CoreNode) and lacks_size_for_waking(slot, machine.group, machine.node):
        reason += f"; {UNKNOWN_SIZE}"
    operator = machine.source.operator
    if operator.are_statuses_outdated and slot.status.display_status and not slot.spec.unsupported_reason:
        reason = f"this is the last reported status, because {operator.value}"
    # An idle timeout has no effect without the operator, or during a freeze.
    is_managed = not operator.are_statuses_outdated and find_active_freeze(machine.group, machine.at) is None
    has_maintenance = machine.has_read(NodeClaim, CoreNode) and not operator.are_statuses_outdated
    return SlotSummary(
        slot=slot.name,
        group=slot.group,
        status=slot.status.display_status or "",
        phase=slot.status.phase or "",
        mode=mode,
        mode_until=mode_until,
        claim=claim.name if claim else "",
        claim_deleting=claim is not None and claim.deleting,
        requester=describe_requester(claim) if claim else "",
        since=slot.status.display_status_since,
        reason=reason,
        idle=idle_report(claim, machine.group) if is_managed else None,
        wake_backoff_until=max(backoff_ends(slot, machine.at).values(), default=None),
        maintenance=maintenance_report(machine.slot_snapshot(settings), settings) if has_maintenance else None,
        shed=claim is None and is_shed(slot, machine.group, machine.at),
    )


def reported_reason(slot: Node) -> str:
    """Return the reason for the slot's status. `lifecycle/status/display_status.py` builds it."""
    ready = find_condition(slot.status.conditions, SlotCondition.READY)
    reported, invalid = ready.message if ready else "", sanitize_message(slot.spec.unsupported_reason or "")
    # The API server may reject the status of a slot that cannot be parsed, so the reported reason can be outdated.
    return (
        sanitize_message(invalid if invalid and invalid not in reported else reported)
        or "not reconciled yet; check that the operator is running"
    )


def describe_machine(slot: Node) -> str:
    """Return the machine's name, status and reason, such as `nas is Off: not requested`."""
    status = slot.status.display_status
    return f"{slot.name} is {f'{status}: ' if status else ''}{reported_reason(slot)}"
