"""Computes two time limits of a ScheduledMachine.

- The *grace period* is how long pods may keep running after a window closes, before the node is drained. It ends
  early when the node is empty.
- The *drain timeout* is how long that drain may take.

The limits count from timestamps that are stored in objects, so a manager restart or outage does not move a deadline.
"""

from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.runtime import wait_start
from homelab_autoscaler.schedule.parser import duration_or_default
from homelab_autoscaler.schedule.window import next_change

if TYPE_CHECKING:
    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_autoscaler.runtime import ClockJump
    from homelab_autoscaler.schedule.evaluation import ScheduleState

DEFAULT_TIMEOUT: Final = timedelta(minutes=5)
"""Used if `gracefulShutdownTimeout` or `nodeDrainTimeout` is invalid."""


@dataclass(frozen=True, slots=True)
class GracePeriod:
    """The time between the end of a window and the start of the drain."""

    started_at: datetime
    ends_at: datetime


def grace_period(
    machine: ScheduledMachine,
    schedule: ScheduleState,
    now: datetime,
    *,
    may_run_pods: bool,
    jump: ClockJump | None = None,
) -> GracePeriod:
    """Return the machine's current grace period.

    Args:
        machine: The ScheduledMachine.
        schedule: Its evaluated schedule.
        now: The API server's time.
        may_run_pods: Whether the machine has a node that may run pods. If not, the period has zero length.
        jump: The latest jump of the clock.
    """
    length = timedelta()
    if may_run_pods:
        length = duration_or_default(machine.spec.graceful_shutdown_timeout, DEFAULT_TIMEOUT)
    # Continue a period that has already started. A new one starts at the window's end if that was recent, or else now.
    started_at = _recorded_start(machine, schedule, now)
    if started_at is None:
        started_at = _recent_window_end(machine, now, length)
    if started_at is None:
        started_at = now.replace(microsecond=0)
    started_at = wait_start(started_at, jump, within=length)
    return GracePeriod(started_at=started_at, ends_at=started_at + length)


def _recorded_start(machine: ScheduledMachine, schedule: ScheduleState, now: datetime) -> datetime | None:
    """Return `status.shutdownStartedAt`, or None if it is unset, in the future, or from an earlier window."""
    started_at = machine.status.shutdown_started_at
    if started_at is None or started_at > now:
        return None
    if schedule.calendar is None:
        return started_at  # The schedule is invalid, so its windows are unknown.
    change = next_change(schedule.calendar, started_at)
    window_opened_since = change is not None and change.opens and change.at <= now
    return None if window_opened_since else started_at


def _recent_window_end(machine: ScheduledMachine, now: datetime, grace_length: timedelta) -> datetime | None:
    """Return when the window closed, if that was less than `grace_length` ago. Otherwise return None."""
    if machine.status.observed_generation != machine.metadata.generation:
        return None  # The spec has changed since the end of the window was stored.
    window_end = machine.status.next_cleanup  # While a window is open, this field holds its end.
    if window_end is not None and window_end <= now < window_end + grace_length:
        return window_end
    return None


def drain_timeout(machine: ScheduledMachine) -> timedelta:
    """Return the machine's drain timeout. It is zero if `spec.killSwitch` demands an immediate removal."""
    if machine.spec.kill_switch:
        return timedelta()
    return duration_or_default(machine.spec.node_drain_timeout, DEFAULT_TIMEOUT)
