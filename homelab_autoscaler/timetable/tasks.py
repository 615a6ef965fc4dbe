"""Reads the cron expressions of a slot's stored tasks, and calculates when each task runs."""

from dataclasses import dataclass
from datetime import UTC, datetime, tzinfo
from functools import lru_cache
from itertools import islice
from typing import TYPE_CHECKING, Final, NamedTuple

from cronsim import CronSim, CronSimError

from homelab_autoscaler.lifecycle.jobs.command import has_counters
from homelab_autoscaler.power.timetable import parse_time_zone
from homelab_autoscaler.slot.timetable_record import TimetableRecord

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.slot.timetable_record import ScheduledTask

_END_OF_A_DAY: Final = datetime(2000, 1, 1, 23, 59, 59, tzinfo=UTC)
_FIELD_COUNT: Final = 5


@dataclass(frozen=True, slots=True)
class ValidTask:
    """A task whose schedule and time zone can be read."""

    name: str
    schedule: str
    zone: tzinfo

    def next_run(self, after: datetime) -> datetime:
        """Return the first time, in UTC, at which the task runs later than `after`."""
        return _next_run(self, after.astimezone(UTC).replace(second=0, microsecond=0))

    def last_run(self, after: datetime, until: datetime) -> datetime | None:
        """Return the last time later than `after` and up to `until` at which the task runs, or None."""
        last = None
        while (run := self.next_run(last or after)) <= until:
            last = run
        return last


class Tasks(NamedTuple):
    """A machine's tasks.

    Attributes:
        waking: Those that run at most once a day.
        frequent: Those that run more often, and so do not wake the machine.
        problems: A sentence with the fix for everything that the check or the operator could not read.
    """

    waking: tuple[ValidTask, ...] = ()
    frequent: tuple[ValidTask, ...] = ()
    problems: tuple[str, ...] = ()


def tasks_of(slot: Node) -> Tasks:
    """Return the slot's tasks. It has none without the installed check, which alone can keep them up to date."""
    return _read_tasks(TimetableRecord.read(slot)) if has_counters(slot) else Tasks()


@lru_cache(maxsize=256)  # Every reconcile of the slot reads its tasks.
def _read_tasks(record: TimetableRecord) -> Tasks:
    waking: list[ValidTask] = []
    frequent: list[ValidTask] = []
    problems = list(record.problems)
    for stored in record.tasks:
        zone_name = stored.time_zone or record.time_zone
        zone, runs = parse_time_zone(zone_name), _first_two_runs(stored.schedule)
        if zone is None:
            cause = f'its time zone "{zone_name}" is unknown'
            problems.append(_describe_problem(stored, cause, "Use a name such as Europe/Berlin"))
        elif runs is None:
            cause = f'its schedule "{stored.schedule}" is invalid, or has a date that never comes'
            problems.append(_describe_problem(stored, cause, "Correct the schedule"))
        else:
            is_frequent = runs[0].date() == runs[1].date()
            (frequent if is_frequent else waking).append(ValidTask(stored.name, stored.schedule, zone))
    return Tasks(tuple(waking), tuple(frequent), tuple(problems))


def _first_two_runs(schedule: str) -> list[datetime] | None:
    """Return two runs, of which the first is the first of its day. None if the schedule is invalid or never due."""
    if len(schedule.split()) != _FIELD_COUNT:  # The library also accepts seconds.
        return None
    try:
        runs = list(islice(CronSim(schedule, _END_OF_A_DAY), 2))
    except CronSimError:
        return None
    return runs if len(runs) == 2 else None


def _describe_problem(task: ScheduledTask, cause: str, fix: str) -> str:
    return (
        f"the task {task.name} does not wake the machine, because {cause}. {fix}, or add "
        f'"ignore-task {task.name}" to activity.conf'
    )


@lru_cache(maxsize=1024)
def _next_run(task: ValidTask, after: datetime) -> datetime:
    runs = (run.astimezone(UTC) for run in CronSim(task.schedule, after.astimezone(task.zone)))
    # In the hour that repeats in autumn, the library can return a run from its first pass.
    return next(run for run in runs if run > after)
