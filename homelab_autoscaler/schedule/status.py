"""Builds the status of a ScheduledMachine: its phase, conditions, references and next change.

This module does no I/O. The timestamps that must survive a manager restart are computed in `snapshot.py` and only
copied into the status here. The "backend" adds and removes the machine, through either a claim or Cluster API objects.

Three properties of `ScheduleState` have similar names. `in_window` means that the current time is in a window.
`in_effect` means that the schedule is enabled and the kill switch is off. `is_open` means both.
"""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import merge_conditions, new_condition, sanitize_message
from homelab_api.fivespot.v1beta1 import MachineCondition, MachinePhase, MachineReason, ScheduledMachineStatus
from homelab_autoscaler.reclaim.auto_return import field_disabled_by_reclaim, needs_explicit_return, reenable_command
from homelab_autoscaler.schedule.backend.capi.cluster import CLUSTER_PROBLEM_REASONS
from homelab_autoscaler.schedule.slot_schedule import ON_DEMAND_UNTIL_THEN
from homelab_autoscaler.schedule.table import ScheduleAction
from homelab_autoscaler.slot.future_times import rewound_fields
from homelab_autoscaler.util.time_zones import format_in_zone

if TYPE_CHECKING:
    from datetime import datetime
    from zoneinfo import ZoneInfo

    from homelab_api.fivespot.v1beta1 import SpotScheduleStatus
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
CANNOT_FOLLOW_REASONS: Final = frozenset(
    {MachineReason.SLOT_NOT_FOUND, MachineReason.SLOT_TAKEN, MachineReason.DELETION_STUCK}
)
"""The reasons of the MachineReady condition that are a problem outside a window too."""
_REMOVAL_ACTIONS: Final = frozenset(
    {
        ScheduleAction.REMOVE_FOR_DELETION,
        ScheduleAction.REMOVE_FOR_KILL_SWITCH,
        ScheduleAction.REMOVE_AFTER_GRACE_PERIOD,
        ScheduleAction.CONTINUE_REMOVAL,
    }
)


@dataclass(frozen=True, slots=True)
class ScheduleStatusUpdate:
    """The status that results from one reconcile.

    Attributes:
        phase: The new phase.
        reason: The reason for the phase change event.
        event_message: The message of that event.
        status: The complete status as a merge patch.
    """

    phase: MachinePhase
    reason: MachineReason
    event_message: str
    status: JsonObject


def build_schedule_status(snapshot: ScheduleSnapshot, result: BackendResult) -> ScheduleStatusUpdate:
    """Build the status from a reconcile's snapshot and the backend's result."""
    machine, schedule, observed = snapshot.machine, snapshot.schedule, snapshot.observed
    timestamps = snapshot.timestamps
    phase = _phase(snapshot, result)
    # Conditions from the backend's action replace those that it observed before the action.
    reported = {entry.type: entry for entry in (*observed.conditions, *result.conditions)}
    # The backend's Scheduled condition explains why there is no machine, but it only applies in an open window.
    scheduled = reported.pop(MachineCondition.SCHEDULED, None)
    if scheduled is None or not schedule.is_open:
        scheduled = _scheduled_condition(snapshot)
    machine_ready = reported.get(MachineCondition.MACHINE_READY)
    machine_text = machine_ready.message if machine_ready is not None else ""
    message = result.error or _message(phase, snapshot, scheduled.message, machine_text)
    reason = _reason(phase, snapshot, result)
    conditions = [
        _ready_condition(snapshot, phase, reason, machine_ready, message),
        scheduled,
        _spec_valid_condition(schedule),
        *_resolved_conditions(snapshot.answer),
        *reported.values(),
        *([_kata_ignored_condition()] if machine.spec.kata is not None else []),
    ]
    # Stored conditions of other types are dropped. Those that are kept supply their transition times.
    current_types = {entry.type for entry in conditions}
    stored_conditions = [entry for entry in machine.status.conditions if entry.type in current_types]
    refs, reclaim = result.refs or observed.refs, result.reclaim or machine.status.reclaim
    status = ScheduledMachineStatus(
        phase=phase,
        message=sanitize_message(message),
        ready=phase is MachinePhase.ACTIVE,
        in_schedule=schedule.in_window,
        next_activation=schedule.opens_at if schedule.in_effect else None,
        next_cleanup=timestamps.grace_ends_at or _closes_at(schedule),
        last_scheduled_time=observed.requested_at or machine.status.last_scheduled_time,
        shutdown_started_at=timestamps.shutdown_started_at,
        node_ref=refs.node,
        workload_cluster=refs.workload_cluster,
        provider_id=refs.provider_id,
        machine_ref=refs.machine,
        bootstrap_ref=refs.bootstrap,
        infrastructure_ref=refs.infrastructure,
        claim_ref=refs.claim,
        applied_node_taints=list(refs.taints),
        spot_schedule=snapshot.answer,
        reclaim=reclaim and reclaim.model_copy(update=rewound_fields(reclaim, snapshot.now)),
        conditions=merge_conditions(stored_conditions, conditions, snapshot.now),
        observed_generation=machine.metadata.generation,
    )
    event_message = result.error or _event_message(phase, snapshot, machine_text) or message
    return ScheduleStatusUpdate(phase, reason, event_message, status.to_replacement_patch())


def _event_message(phase: MachinePhase, snapshot: ScheduleSnapshot, machine_text: str) -> str:
    """Return the sentence that announces a phase, or "" if the status message already is one."""
    schedule = snapshot.schedule
    changes_at = _closes_at(schedule) if phase is MachinePhase.ACTIVE else schedule.opens_at
    until = f" until {format_in_zone(changes_at, schedule.calendar.zone)}" if changes_at and schedule.calendar else ""
    waiting = f", because {machine_text}" if machine_text else ""
    return {
        MachinePhase.PENDING: f"the schedule is waiting for the machine{waiting}",
        MachinePhase.ACTIVE: f"the schedule is active{until}",
        MachinePhase.SHUTTING_DOWN: "the schedule is releasing the machine",
        MachinePhase.INACTIVE: f"the schedule does not request the machine{'' if schedule.in_window else until}",
        MachinePhase.EMERGENCY_REMOVE: "the schedule stopped because the owner reclaimed the machine",
    }.get(phase, "")


def _closes_at(schedule: ScheduleState) -> datetime | None:
    if schedule.is_open and schedule.change is not None and not schedule.change.opens:
        return schedule.change.at
    return None


def _phase(snapshot: ScheduleSnapshot, result: BackendResult) -> MachinePhase:
    """Return the phase, which mostly follows from `snapshot.rule`, the matching rule in `schedule/table.py`."""
    if result.error:
        return MachinePhase.ERROR
    action = snapshot.rule.action
    reclaimed_outside_window = action is ScheduleAction.STAY_RECLAIMED and not snapshot.schedule.is_open
    if action is ScheduleAction.IDLE or reclaimed_outside_window:
        return MachinePhase.INACTIVE if snapshot.schedule.enabled else MachinePhase.DISABLED
    return snapshot.rule.phases[0]  # The first phase is the rule's default.


def _reason(phase: MachinePhase, snapshot: ScheduleSnapshot, result: BackendResult) -> MachineReason:
    if phase is not MachinePhase.ERROR:
        return (
            MachineReason.DELETED
            if snapshot.rule.action is ScheduleAction.REMOVE_FOR_DELETION
            else _PHASE_REASONS[phase]
        )
    if result.reason is not None:
        return result.reason
    if snapshot.rule.action in _REMOVAL_ACTIONS:
        return MachineReason.MACHINE_DELETION_FAILED
    return MachineReason.INVALID_SPEC if snapshot.schedule.blocking_error else MachineReason.MACHINE_CREATION_FAILED


def _scheduled_condition(snapshot: ScheduleSnapshot) -> Condition:
    """Return the Scheduled condition. Its message is shown in the `Next` printer column."""
    schedule = snapshot.schedule
    if schedule.kill_switch:
        return _scheduled(False, MachineReason.KILL_SWITCH, "never, while spec.killSwitch is true")
    if not schedule.enabled:
        return _scheduled_while_disabled(snapshot)
    if schedule.calendar is None:
        return _scheduled(None, MachineReason.INVALID_SPEC, "unknown, because the schedule is invalid")
    if schedule.in_window:
        return _scheduled_in_window(snapshot, schedule.calendar.zone)
    return _scheduled_outside_window(snapshot, schedule.calendar.zone)


def _scheduled(status: bool | None, reason: MachineReason, text: str) -> Condition:  # noqa: FBT001 - condition status
    return new_condition(MachineCondition.SCHEDULED, status, reason, text)


def _scheduled_while_disabled(snapshot: ScheduleSnapshot) -> Condition:
    machine = snapshot.machine
    field = field_disabled_by_reclaim(machine)
    if field is None:
        return _scheduled(False, MachineReason.SCHEDULE_DISABLED, f"never, while {machine.spec.disabled_reason}")
    reclaim = machine.status.reclaim
    detail = f" ({reclaim.reason})" if reclaim is not None and reclaim.reason else ""
    text = f"disabled by a reclaim{detail}. To enable the schedule, run: {reenable_command(machine, field)}"
    return _scheduled(False, MachineReason.RECLAIM_DISABLED_SCHEDULE, text)


def _scheduled_outside_window(snapshot: ScheduleSnapshot, zone: ZoneInfo) -> Condition:
    schedule = snapshot.schedule
    keeps_machine = snapshot.rule.action is ScheduleAction.MAINTAIN
    template = "the machine stays until {} answers" if keeps_machine else "opens when {} is active"
    text = _provider_text(snapshot, template) or "no upcoming window"
    if schedule.opens_at is not None:
        text = f"opens {format_in_zone(schedule.opens_at, zone)}"
    on_demand = f"; {ON_DEMAND_UNTIL_THEN}" if snapshot.observed.is_on_demand else ""
    if schedule.exception is None:
        return _scheduled(False, MachineReason.OUTSIDE_WINDOW, text + on_demand)
    detail = f" ({sanitize_message(schedule.exception.reason)})" if schedule.exception.reason else ""
    return _scheduled(False, MachineReason.EXCEPTION_DAY, f"{text}, after an exception{detail}{on_demand}")


def _scheduled_in_window(snapshot: ScheduleSnapshot, zone: ZoneInfo) -> Condition:
    schedule, action = snapshot.schedule, snapshot.rule.action
    closing = schedule.change
    text = _provider_text(snapshot, "closes when {} is inactive") or "open with no end time"
    if closing is not None:
        text = f"closes {format_in_zone(closing.at, zone)}"
    if action is ScheduleAction.STAY_RECLAIMED:
        return _scheduled(False, MachineReason.EMERGENCY_RECLAIM, f"{text}; the machine is reclaimed")
    if action is ScheduleAction.WAIT:
        return _scheduled(True, MachineReason.WAITING_FOR_CLAIMS, text)
    reason = MachineReason.WINDOW_OPEN if schedule.override is None else MachineReason.OVERRIDDEN
    return _scheduled(True, reason, text)


def _provider_text(snapshot: ScheduleSnapshot, template: str) -> str:
    """Fill in the schedule provider, and add why it gives no answer. Return "" for an inline schedule."""
    if snapshot.answer is None:
        return ""
    text = template.format(snapshot.machine.spec.schedule.provider_label)
    return text if snapshot.answer.resolved else f"{text} (unresolved: {snapshot.answer.reason})"


def _resolved_conditions(answer: SpotScheduleStatus | None) -> list[Condition]:
    if answer is None:
        return []
    return [new_condition(MachineCondition.SPOT_SCHEDULE_RESOLVED, answer.resolved, answer.reason, answer.message)]


def _spec_valid_condition(schedule: ScheduleState) -> Condition:
    if not schedule.errors:
        return new_condition(MachineCondition.SPEC_VALID, True, MachineReason.VALID)
    text = "; ".join(f"{error.field}: {error.message}" for error in schedule.errors)
    return new_condition(MachineCondition.SPEC_VALID, False, MachineReason.INVALID_SPEC, text)


def _kata_ignored_condition() -> Condition:
    text = "spec.kata is ignored. Install the Kata configuration with the bootstrap provider, and remove the field"
    return new_condition(MachineCondition.KATA_IGNORED, True, MachineReason.NOT_SUPPORTED, text)


def _ready_condition(
    snapshot: ScheduleSnapshot, phase: MachinePhase, reason: MachineReason, machine: Condition | None, message: str
) -> Condition:
    """Return the Ready condition, which is True while the schedule is being followed, also outside its windows.

    `machine` is the MachineReady condition. GitOps tools use Ready as a health check. See docs/guides/gitops.md.
    """
    answer = snapshot.answer
    if answer is not None and not answer.resolved and snapshot.schedule.in_effect and phase is not MachinePhase.ERROR:
        return new_condition(MachineCondition.READY, False, answer.reason, answer.message)
    requests_machine = phase in {MachinePhase.ACTIVE, MachinePhase.PENDING}
    if machine is None or phase is MachinePhase.ERROR:
        is_followed = not requests_machine and phase is not MachinePhase.ERROR
        return new_condition(MachineCondition.READY, is_followed, reason, message)
    if machine.reason in CANNOT_FOLLOW_REASONS | CLUSTER_PROBLEM_REASONS and snapshot.schedule.enabled:
        return new_condition(MachineCondition.READY, False, machine.reason, machine.message)
    if not requests_machine:
        return new_condition(MachineCondition.READY, True, reason, message)
    # The status is Unknown if the node is in another cluster.
    is_followed = machine.status != "False" or snapshot.observed.in_intended_state
    return new_condition(MachineCondition.READY, is_followed, machine.reason, message)


def _message(phase: MachinePhase, snapshot: ScheduleSnapshot, schedule_text: str, machine_text: str) -> str:
    """Return a one-sentence explanation of the phase."""
    if phase is MachinePhase.DISABLED and needs_explicit_return(snapshot.machine):
        # Use the Inactive message, because the Disabled one advises enabling the schedule, which would not end
        # this reclaim.
        phase = MachinePhase.INACTIVE
    is_being_removed = snapshot.observed.exists and snapshot.machine.spec.slot_ref is None
    if phase is MachinePhase.TERMINATED and not is_being_removed:
        return "the kill switch keeps the machine out of service. To bring it back, set spec.killSwitch to false"
    if phase is MachinePhase.DISABLED:
        return _disabled_message(snapshot)
    if phase is MachinePhase.ERROR:
        return snapshot.schedule.blocking_error or machine_text
    if phase is MachinePhase.INACTIVE:
        return f"the schedule does not request the machine: {schedule_text}"
    if phase in {MachinePhase.SHUTTING_DOWN, MachinePhase.TERMINATED}:
        return _shutdown_message(snapshot, machine_text)
    return f"{machine_text}; {schedule_text}" if machine_text else schedule_text


def _disabled_message(snapshot: ScheduleSnapshot) -> str:
    if snapshot.observed.reclaimed and field_disabled_by_reclaim(snapshot.machine):
        return "the schedule is disabled while its machine is reclaimed. To enable it, return the machine"
    return f"the schedule is disabled. To enable it, set {' and '.join(snapshot.machine.spec.disabled_fields)} to true"


def _shutdown_message(snapshot: ScheduleSnapshot, machine_text: str) -> str:
    calendar, grace_end = snapshot.schedule.calendar, snapshot.timestamps.grace_ends_at
    if snapshot.in_grace_period and grace_end is not None and calendar is not None:
        return (
            f"removing the machine after the grace period, which ends {format_in_zone(grace_end, calendar.zone)}; "
            f"{machine_text}"
        )
    return f"removing the machine: {machine_text}"
