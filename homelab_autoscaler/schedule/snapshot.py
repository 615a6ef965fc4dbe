"""Combines the evaluated schedule and the observed machine into the snapshot that one reconcile works on."""

from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from homelab_api.fivespot.v1beta1 import MachineReason, Mode
from homelab_autoscaler.schedule.backend.base import RemovalCause, RemovalRequest
from homelab_autoscaler.schedule.grace import drain_timeout, grace_period
from homelab_autoscaler.schedule.table import ScheduleAction, ScheduleInput, ScheduleRule, match_schedule_rule

if TYPE_CHECKING:
    from homelab_api.fivespot.v1beta1 import ScheduledMachine, SpotScheduleStatus
    from homelab_autoscaler.runtime import ClockJump
    from homelab_autoscaler.schedule.backend.base import ObservedMachine
    from homelab_autoscaler.schedule.evaluation import ScheduleState

_REMOVAL_CAUSES = {
    ScheduleAction.REMOVE_FOR_KILL_SWITCH: RemovalCause.KILL_SWITCH,
    ScheduleAction.REMOVE_FOR_DELETION: RemovalCause.DELETION,
}
_WINDOW_ACTIONS = {ScheduleAction.CREATE, ScheduleAction.REMOVE_AFTER_GRACE_PERIOD, ScheduleAction.STAY_RECLAIMED}
"""The actions that add, remove or return a machine because of the state of the window."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ScheduleTimestamps:
    """Timestamps that are stored in the status, so that they survive a manager restart.

    Attributes:
        shutdown_started_at: When the current grace period or removal started.
        grace_ends_at: When the grace period ends.
    """

    shutdown_started_at: datetime | None = None
    grace_ends_at: datetime | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class ScheduleSnapshot:
    """Everything that one reconcile knows about a ScheduledMachine.

    Attributes:
        machine: The ScheduledMachine.
        schedule: The state of its schedule.
        observed: The state of the slot or of the Cluster API machine.
        rule: The matching rule of the decision table.
        timestamps: The timestamps to store in the status.
        now: The API server's time.
        answer: The new `status.spotSchedule`, on which `schedule` is based. None for an inline schedule.
    """

    machine: ScheduledMachine
    schedule: ScheduleState
    observed: ObservedMachine
    rule: ScheduleRule
    timestamps: ScheduleTimestamps
    now: datetime
    answer: SpotScheduleStatus | None = None

    @property
    def must_store_answer(self) -> bool:
        """Whether the schedule provider's answer is not the one in the status yet."""
        stored = self.machine.status.spot_schedule
        return self.answer is not None and (stored is None or stored.active is not self.answer.active)

    @property
    def must_wait_for_answer(self) -> bool:
        """Whether the action depends on an answer that the operator itself is about to replace."""
        is_outdated = self.answer is not None and self.answer.reason == MachineReason.PROVIDER_OUTDATED
        follows_answer = self.schedule.enabled and self.schedule.override is None
        return is_outdated and follows_answer and self.rule.action in _WINDOW_ACTIONS

    @property
    def in_grace_period(self) -> bool:
        """Whether the window has closed but the grace period is still running."""
        grace_end = self.timestamps.grace_ends_at
        return (
            self.rule.action is ScheduleAction.REMOVE_AFTER_GRACE_PERIOD
            and grace_end is not None
            and self.now < grace_end
        )

    @property
    def must_store_shutdown_start(self) -> bool:
        """Whether a shutdown is starting and its start time is not stored in the status yet."""
        started = self.timestamps.shutdown_started_at
        return started is not None and started != self.machine.status.shutdown_started_at

    @property
    def removal(self) -> RemovalRequest:
        """The parameters for removing the machine, if the rule calls for that."""
        drain_start = self.timestamps.grace_ends_at or self.timestamps.shutdown_started_at or self.now
        cause = _REMOVAL_CAUSES.get(self.rule.action, RemovalCause.WINDOW)
        timeout = timedelta() if cause is RemovalCause.KILL_SWITCH else drain_timeout(self.machine)
        return RemovalRequest(cause, drain_start, timeout)


def build_schedule_snapshot(
    machine: ScheduledMachine,
    schedule: ScheduleState,
    observed: ObservedMachine,
    now: datetime,
    answer: SpotScheduleStatus | None = None,
    *,
    jump: ClockJump | None = None,
) -> ScheduleSnapshot:
    """Build the snapshot and select the matching rule."""
    rule = match_schedule_rule(
        ScheduleInput(
            reclaim_requested=observed.reclaim_request is not None,
            deleting=machine.deleting,
            kill_switch=schedule.kill_switch,
            unreadable=schedule.calendar is None,
            enabled=schedule.enabled,
            in_window=schedule.in_window or (schedule.awaits_first_answer and observed.is_started),
            on_demand=machine.spec.slot_ref is not None and machine.spec.mode is Mode.ON_DEMAND,
            reclaimed=observed.reclaimed,
            returning=observed.returning,
            exists=observed.exists and (schedule.is_open or not observed.outlasts_window),
            terminating=observed.terminating,
        )
    )
    timestamps = _shutdown_timestamps(machine, schedule, observed, rule, now, jump=jump)
    return ScheduleSnapshot(
        machine=machine, schedule=schedule, observed=observed, rule=rule, timestamps=timestamps, now=now, answer=answer
    )


def _shutdown_timestamps(
    machine: ScheduledMachine,
    schedule: ScheduleState,
    observed: ObservedMachine,
    rule: ScheduleRule,
    now: datetime,
    *,
    jump: ClockJump | None,
) -> ScheduleTimestamps:
    """Return the start of the shutdown and the end of the grace period, as far as the rule needs them."""
    started = machine.status.shutdown_started_at
    match rule.action:
        case ScheduleAction.REMOVE_AFTER_GRACE_PERIOD:
            period = grace_period(machine, schedule, now, may_run_pods=observed.may_run_pods, jump=jump)
            return ScheduleTimestamps(shutdown_started_at=period.started_at, grace_ends_at=period.ends_at)
        case ScheduleAction.REMOVE_FOR_DELETION | ScheduleAction.REMOVE_FOR_KILL_SWITCH if observed.exists:
            return ScheduleTimestamps(shutdown_started_at=started or now.replace(microsecond=0))
        case (
            ScheduleAction.CONTINUE_REMOVAL | ScheduleAction.REMOVE_FOR_KILL_SWITCH | ScheduleAction.REMOVE_FOR_DELETION
        ):
            # The removal has already begun or nothing is left to remove, so no new shutdown starts.
            return ScheduleTimestamps(shutdown_started_at=started)
        case _:
            return ScheduleTimestamps()
