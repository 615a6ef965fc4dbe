"""Computes the grace period after a window closes, and how long to skip a window after a manual release.

Both are based on timestamps stored in objects, so a manager restart or outage does not move a deadline.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.schedule.parser import duration_or_default
from homelab_autoscaler.schedule.window import is_window_open, next_change

if TYPE_CHECKING:
    from homelab_api.fivespot.v1alpha1 import ScheduledMachine
    from homelab_autoscaler.schedule.evaluation import ScheduleState

DEFAULT_TIMEOUT: Final = timedelta(minutes=5)
"""Used if `gracefulShutdownTimeout` or `nodeDrainTimeout` is invalid."""
_MAX_SKIP: Final = timedelta(hours=24)


@dataclass(frozen=True, slots=True)
class GracePeriod:
    """The time between the end of a window and the start of the drain."""

    started_at: datetime
    ends_at: datetime


def grace_period(
    machine: ScheduledMachine, schedule: ScheduleState, now: datetime, *, may_run_pods: bool
) -> GracePeriod:
    """Return the machine's current grace period.

    Args:
        machine: The ScheduledMachine.
        schedule: Its evaluated schedule.
        now: The API server's time.
        may_run_pods: Whether the machine has a node that may run pods. If not, the period has zero length.
    """
    length = (
        duration_or_default(machine.spec.graceful_shutdown_timeout, DEFAULT_TIMEOUT) if may_run_pods else timedelta()
    )
    started = (
        _recorded_start(machine, schedule, now)
        or _recorded_window_end(machine, now, length)
        or now.replace(microsecond=0)
    )
    return GracePeriod(started, started + length)


def _recorded_start(machine: ScheduledMachine, schedule: ScheduleState, now: datetime) -> datetime | None:
    """Return the start from the status, or None if it is unset, in the future, or from an earlier window."""
    started = machine.status.shutdown_started_at
    if started is None or started > now or schedule.calendar is None:
        return started if started is not None and started <= now else None
    change = next_change(schedule.calendar, started)
    return None if change is not None and change.opens and change.at <= now else started


def _recorded_window_end(machine: ScheduledMachine, now: datetime, length: timedelta) -> datetime | None:
    """Return the stored end of the window, if the spec is unchanged and the grace period from then is still running."""
    status = machine.status
    window_end = status.next_cleanup
    spec_unchanged = status.observed_generation == machine.metadata.generation
    return window_end if spec_unchanged and window_end is not None and window_end <= now < window_end + length else None


def drain_timeout(machine: ScheduledMachine) -> timedelta:
    """Return the machine's drain timeout, which is zero if the kill switch is on."""
    return (
        timedelta()
        if machine.spec.kill_switch
        else duration_or_default(machine.spec.node_drain_timeout, DEFAULT_TIMEOUT)
    )


def skip_until(schedule: ScheduleState, released_at: datetime, now: datetime) -> datetime | None:
    """Return until when a deliberately released machine is not claimed again.

    Returns:
        The end of the window that was open at `released_at`, at most 24 hours later. None if no window was open then or
        that time has passed.
    """
    if schedule.calendar is None or not is_window_open(schedule.calendar, released_at, schedule.override):
        return None
    change = next_change(schedule.calendar, released_at, schedule.override)
    latest = released_at + _MAX_SKIP
    until = min(change.at, latest) if change is not None else latest
    return until if now < until else None
