"""Builds the status of a ScheduledMachine: its phase, conditions, references and next change.

This module does no I/O. The timestamps that must survive a manager restart are computed in `snapshot` and only copied
into the status here.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import merge_conditions, new_condition
from homelab_api.fivespot.v1alpha1 import (
    ANNOTATION_RECLAIM_DISABLED,
    MachineCondition,
    MachinePhase,
    MachineReason,
    ScheduledMachineStatus,
)
from homelab_autoscaler.reclaim.auto_return import is_manually_reclaimed, reenable_command
from homelab_autoscaler.schedule.table import ScheduleAction
from homelab_autoscaler.schedule.window import format_window_time

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.meta import Condition, JsonObject
    from homelab_autoscaler.schedule.backend.base import BackendResult
    from homelab_autoscaler.schedule.evaluation import ScheduleState
    from homelab_autoscaler.schedule.snapshot import ScheduleSnapshot

_PHASE_REASONS: Final = {
    MachinePhase.PENDING: MachineReason.SCHEDULE_ACTIVE,
    MachinePhase.ACTIVE: MachineReason.MACHINE_CREATED,
    MachinePhase.SHUTTING_DOWN: MachineReason.GRACE_PERIOD_ACTIVE,
    MachinePhase.INACTIVE: MachineReason.SCHEDULE_INACTIVE,
    MachinePhase.DISABLED: MachineReason.SCHEDULE_DISABLED,
    MachinePhase.TERMINATED: MachineReason.KILL_SWITCH_ACTIVATED,
    MachinePhase.EMERGENCY_REMOVE: MachineReason.EMERGENCY_RECLAIM,
}
"""The default reason of each phase, used for the phase change event and the Ready condition."""
_REMOVAL_ACTIONS: Final = frozenset(
    {ScheduleAction.REMOVE, ScheduleAction.KILL, ScheduleAction.END, ScheduleAction.FINISH_REMOVAL}
)
_FIXED_MESSAGES: Final = {
    MachinePhase.TERMINATED: "the kill switch keeps the machine away: set spec.killSwitch to false to bring it back",
    MachinePhase.DISABLED: "the schedule is switched off: set spec.schedule.enabled to true to follow it",
}
"""Phases that always have the same message."""


@dataclass(frozen=True, slots=True)
class ScheduleStatusUpdate:
    """The status that results from one reconcile.

    Attributes:
        phase: The new phase.
        reason: The reason for the phase change event.
        message: A human-readable explanation of the phase.
        status: The complete status as a merge patch.
    """

    phase: MachinePhase
    reason: MachineReason
    message: str
    status: JsonObject


def build_schedule_status(snapshot: ScheduleSnapshot, result: BackendResult) -> ScheduleStatusUpdate:
    """Build the status from a reconcile's snapshot and the backend's result."""
    machine, schedule, observed, timestamps = (
        snapshot.machine,
        snapshot.schedule,
        snapshot.observed,
        snapshot.timestamps,
    )
    phase = _phase(snapshot, result)
    reported = {entry.type: entry for entry in (*observed.conditions, *result.conditions)}
    # During an open window, the backend knows best why there is no machine. A closed window is reason enough.
    backend_scheduled = reported.pop(MachineCondition.SCHEDULED, None)
    scheduled = (
        backend_scheduled if backend_scheduled is not None and schedule.is_open else _scheduled_condition(snapshot)
    )
    machine_ready = reported.get(MachineCondition.MACHINE_READY)
    message = _message(
        phase, snapshot, result, scheduled.message, machine_ready.message if machine_ready is not None else ""
    )
    reason = _reason(phase, snapshot, result)
    changes = [
        _ready_condition(phase, reason, machine_ready, message),
        scheduled,
        _spec_valid_condition(schedule),
        *reported.values(),
    ]
    current_types = {entry.type for entry in changes}
    refs = result.refs or observed.refs
    status = ScheduledMachineStatus(
        phase=phase,
        message=message,
        in_schedule=schedule.in_window,
        next_activation=schedule.opens_at if schedule.in_effect else None,
        next_cleanup=timestamps.grace_ends_at or _closes_at(schedule),
        last_scheduled_time=observed.requested_at or machine.status.last_scheduled_time,
        shutdown_started_at=timestamps.shutdown_started_at,
        skip_until=timestamps.skip_until,
        node_ref=refs.node,
        provider_id=refs.provider_id,
        machine_ref=refs.machine,
        bootstrap_ref=refs.bootstrap,
        infrastructure_ref=refs.infrastructure,
        claim_ref=refs.claim,
        applied_node_taints=list(refs.taints),
        reclaim=result.reclaim or machine.status.reclaim,
        conditions=merge_conditions(
            [entry for entry in machine.status.conditions if entry.type in current_types], changes, snapshot.now
        ),
        observed_generation=machine.metadata.generation,
    )
    return ScheduleStatusUpdate(phase, reason, message, status.to_replacement_patch())


def _closes_at(schedule: ScheduleState) -> datetime | None:
    return (
        schedule.change.at if schedule.is_open and schedule.change is not None and not schedule.change.opens else None
    )


def _phase(snapshot: ScheduleSnapshot, result: BackendResult) -> MachinePhase:
    if result.error:
        return MachinePhase.ERROR
    if snapshot.rule.action is ScheduleAction.IDLE or (
        snapshot.rule.action is ScheduleAction.STAY_RECLAIMED and not snapshot.schedule.is_open
    ):
        return MachinePhase.INACTIVE if snapshot.schedule.enabled else MachinePhase.DISABLED
    return snapshot.rule.phases[0]


def _reason(phase: MachinePhase, snapshot: ScheduleSnapshot, result: BackendResult) -> MachineReason:
    if phase is not MachinePhase.ERROR:
        return MachineReason.DELETED if snapshot.rule.action is ScheduleAction.REMOVE else _PHASE_REASONS[phase]
    if result.reason is not None:
        return result.reason
    if snapshot.rule.action in _REMOVAL_ACTIONS:
        return MachineReason.MACHINE_DELETION_FAILED
    return MachineReason.INVALID_SPEC if snapshot.schedule.blocking_error else MachineReason.MACHINE_CREATION_FAILED


def _scheduled_condition(snapshot: ScheduleSnapshot) -> Condition:
    """Return the Scheduled condition. Its message is shown in the `Next` printer column."""
    schedule = snapshot.schedule
    fields: tuple[bool | None, MachineReason, str]
    if schedule.kill_switch:
        fields = (False, MachineReason.KILL_SWITCH, "never, while spec.killSwitch is on")
    elif not schedule.enabled and ANNOTATION_RECLAIM_DISABLED in snapshot.machine.metadata.annotations:
        reclaim = snapshot.machine.status.reclaim
        detail = f" ({reclaim.reason})" if reclaim is not None and reclaim.reason else ""
        text = (
            f"never: switched off by emergency reclaim{detail}. To follow it again: "
            f"{reenable_command(snapshot.machine)}"
        )
        fields = (False, MachineReason.RECLAIM_DISABLED_SCHEDULE, text)
    elif not schedule.enabled:
        fields = (False, MachineReason.SCHEDULE_DISABLED, "never, while spec.schedule.enabled is false")
    elif schedule.calendar is None:
        fields = (None, MachineReason.INVALID_SPEC, "not known: the schedule cannot be read")
    elif schedule.in_window:
        fields = _scheduled_in_window(snapshot)
    else:
        fields = _scheduled_outside_window(schedule)
    return new_condition(MachineCondition.SCHEDULED, *fields)


def _scheduled_outside_window(schedule: ScheduleState) -> tuple[bool, MachineReason, str]:
    assert schedule.calendar is not None
    text = (
        f"opens {format_window_time(schedule.opens_at, schedule.calendar.zone)}"
        if schedule.opens_at
        else "no window is ahead"
    )
    if schedule.exception is None:
        return False, MachineReason.OUTSIDE_WINDOW, text
    detail = f" ({schedule.exception.reason})" if schedule.exception.reason else ""
    return False, MachineReason.EXCEPTION_DAY, f"{text}, after a day off{detail}"


def _scheduled_in_window(snapshot: ScheduleSnapshot) -> tuple[bool, MachineReason, str]:
    schedule, action, skip_until = snapshot.schedule, snapshot.rule.action, snapshot.timestamps.skip_until
    assert schedule.calendar is not None
    text = (
        f"closes {format_window_time(schedule.change.at, schedule.calendar.zone)}"
        if schedule.change is not None
        else "open without an end"
    )
    if skip_until is not None and action is ScheduleAction.WAIT:
        return (
            False,
            MachineReason.ENDED_BY_HAND,
            f"again {format_window_time(skip_until, schedule.calendar.zone)}: its claim was ended",
        )
    if action is ScheduleAction.STAY_RECLAIMED:
        return False, MachineReason.HELD_BY_HAND, f"{text}; its owner has the machine"
    if action is ScheduleAction.WAIT:
        return True, MachineReason.WAITING_FOR_CLAIMS, text
    return True, MachineReason.WINDOW_OPEN if schedule.override is None else MachineReason.OVERRIDDEN, text


def _spec_valid_condition(schedule: ScheduleState) -> Condition:
    if not schedule.errors:
        return new_condition(MachineCondition.SPEC_VALID, True, MachineReason.VALID)
    text = "; ".join(f"{error.field}: {error.message}" for error in schedule.errors)
    return new_condition(MachineCondition.SPEC_VALID, False, MachineReason.INVALID_SPEC, text)


def _ready_condition(
    phase: MachinePhase, reason: MachineReason, machine_ready: Condition | None, message: str
) -> Condition:
    """Return the Ready condition, which is True if the phase is Active and the machine is ready."""
    is_ready = phase is MachinePhase.ACTIVE and machine_ready is not None and machine_ready.status == "True"
    use_machine_reason = machine_ready is not None and phase in {MachinePhase.ACTIVE, MachinePhase.PENDING}
    return new_condition(
        MachineCondition.READY,
        is_ready,
        machine_ready.reason if machine_ready and use_machine_reason else reason,
        message,
    )


def _message(
    phase: MachinePhase, snapshot: ScheduleSnapshot, result: BackendResult, schedule_text: str, machine_text: str
) -> str:
    """Return a one-sentence explanation of the phase."""
    if phase is MachinePhase.DISABLED and is_manually_reclaimed(snapshot.machine):
        # Use the Inactive message, because the advice to enable the schedule would not return this machine.
        phase = MachinePhase.INACTIVE
    if result.error or phase in _FIXED_MESSAGES:
        return result.error or _FIXED_MESSAGES[phase]
    schedule, grace_end = snapshot.schedule, snapshot.timestamps.grace_ends_at
    if phase is MachinePhase.ERROR:
        return schedule.blocking_error or machine_text
    if phase is MachinePhase.INACTIVE:
        return f"no machine is asked for: {schedule_text}"
    if phase is MachinePhase.SHUTTING_DOWN:
        if snapshot.in_grace_period and grace_end is not None and schedule.calendar is not None:
            return (
                f"the machine leaves: work may end until {format_window_time(grace_end, schedule.calendar.zone)}; "
                f"{machine_text}"
            )
        return f"the machine leaves: {machine_text}"
    return f"{machine_text}; {schedule_text}" if machine_text else schedule_text
