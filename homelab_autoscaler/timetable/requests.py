"""Turns a slot's tasks into requests for its machine."""

from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_autoscaler.claim.sources import TIMETABLE
from homelab_autoscaler.lifecycle.rules.holds import idle_timeout
from homelab_autoscaler.lifecycle.rules.requests import MachineRequest
from homelab_autoscaler.lifecycle.rules.silence import boot_window
from homelab_autoscaler.slot.boot.record import State
from homelab_autoscaler.timetable.tasks import tasks_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.lifecycle.rules.requests import RequestInput
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.timetable.tasks import ValidTask

_SHUTDOWN_TIME: Final = timedelta(minutes=5)
"""A power-off that begins later than this before a wake could use up the time for the boot."""


class Run(NamedTuple):
    """One run of a task.

    Attributes:
        at: When the task is due.
        name: The task.
        stays_on_from: From this time on, a running machine is not powered off.
        wakes_from: From this time until `at`, the machine is woken. Cron does not catch up on a task afterwards.
        until: The end of the request.
    """

    at: datetime
    name: str
    stays_on_from: datetime
    wakes_from: datetime
    until: datetime


def timetable_requests(inputs: RequestInput) -> Iterator[MachineRequest]:
    """Request the machine for its next task, and keep it on for one idle timeout after its last one."""
    snapshot, now = inputs.snapshot, inputs.snapshot.now
    if upcoming := next(iter(next_runs(snapshot, inputs.settings)), None):
        wakes = now >= upcoming.wakes_from
        if wakes or (now >= upcoming.stays_on_from and snapshot.boot.state is State.UP):
            yield MachineRequest(TIMETABLE, upcoming.name, upcoming.until, wakes=wakes)
    if recent := recent_run(snapshot, inputs.settings):
        yield MachineRequest(TIMETABLE, recent.name, recent.until, wakes=False)


def next_runs(snapshot: SlotSnapshot, settings: Settings) -> list[Run]:
    """Return the next run of each task that wakes the machine, earliest first."""
    tasks = tasks_of(snapshot.slot).waking
    return sorted(_run(snapshot, settings, task, task.next_run(snapshot.now)) for task in tasks)


def recent_run(snapshot: SlotSnapshot, settings: Settings) -> Run | None:
    """Return the latest run whose idle timeout has not ended, or None."""
    tasks, now = tasks_of(snapshot.slot).waking, snapshot.now
    times = ((task, task.last_run(now - idle_timeout(snapshot.group), now)) for task in tasks)
    return max((_run(snapshot, settings, task, at) for task, at in times if at), default=None)


def next_change_at(snapshot: SlotSnapshot, settings: Settings) -> datetime | None:
    """Return when the request for the next task begins or changes, or None without a task."""
    times = (at for run in next_runs(snapshot, settings)[:1] for at in (run.stays_on_from, run.wakes_from, run.at))
    return next((at for at in times if at > snapshot.now), None)


def _run(snapshot: SlotSnapshot, settings: Settings, task: ValidTask, at: datetime) -> Run:
    wakes_from = at - boot_window(snapshot, settings)
    power_cycle = _SHUTDOWN_TIME + (snapshot.slot.spec.min_off_time or timedelta())
    return Run(at, task.name, wakes_from - power_cycle, wakes_from, at + idle_timeout(snapshot.group))
