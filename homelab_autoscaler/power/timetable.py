"""The scheduled tasks of a standalone machine, as its activity check reports them. See docs/guides/activity-check.md.

The check prints these lines after its answer. They are untrusted.

    timetable ZONE OFFSET
    task NAME MINUTE HOUR DAY MONTH WEEKDAY [ZONE]
    problem TEXT
    incomplete [TEXT]
"""

import re
from datetime import datetime, tzinfo
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.meta import KubeModel
from homelab_autoscaler.util.time_zones import load_zone, zone_names

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

_MAX_PROBLEMS: Final = 3
_MAX_TASKS: Final = 300
"""More tasks never fit into a termination message."""
_OFFSET: Final = "[-+][01][0-9][0-5][0-9]"
_ZONE: Final = "[A-Za-z0-9_+/-]{1,64}"
_HEADER: Final = re.compile(rf"timetable (?P<zone>{_ZONE}) (?P<offset>{_OFFSET})")
_FIELD: Final = "[0-9*,/#L-]{1,180}"
_TASK: Final = re.compile(
    rf"task (?P<name>[A-Za-z0-9][A-Za-z0-9._-]{{0,63}}) (?P<schedule>{_FIELD}(?: {_FIELD}){{4}})"
    rf"(?: (?P<zone>{_ZONE}))?"
)


class Task(NamedTuple):
    """One schedule of a task. A task with several schedules appears once for each.

    Attributes:
        name: The name that `ignore-task` takes in activity.conf. It has no arguments of a command.
        schedule: Five cron fields with numbers only, as Debian's cron reads them. `0#2` is the second Sunday of a
            month, `0L` its last Sunday, and `L` its last day.
        time_zone: The task's own time zone, or "" for the machine's.
    """

    name: str
    schedule: str
    time_zone: str = ""

    @property
    def has_one_time_of_day(self) -> bool:
        """Whether the schedule names a single hour and minute."""
        return all(field.isdecimal() for field in self.schedule.split()[:2])


class Timetable(KubeModel):
    """A machine's scheduled tasks, without those that activity.conf ignores.

    Attributes:
        time_zone: The machine's time zone, for `parse_time_zone`.
        tasks: All tasks, including frequent ones.
        problems: Sentences for the user, each with a place and a fix. They contain no command lines.
        is_incomplete: A list of tasks could not be read this time, so tasks from an earlier report may still exist.
    """

    time_zone: str = "UTC"
    tasks: tuple[Task, ...] = ()
    problems: tuple[str, ...] = ()
    is_incomplete: bool = False

    def shortened(self) -> Iterator[Timetable]:
        """Yield ever shorter timetables. The tasks that decide when the machine is woken are removed last."""
        first_with_schedule = {task[1:]: task for task in reversed(self.tasks)}
        kept = sorted(
            self.tasks, key=lambda task: (not task.has_one_time_of_day, first_with_schedule[task[1:]] != task)
        )
        for count in reversed(range(min(len(kept), _MAX_TASKS))):
            problem = (
                f"the machine has too many tasks, so {len(kept) - count} are left out, such as {kept[count].name}. "
                'Add "ignore-task NAME" to activity.conf for tasks that need no wake'
            )
            yield self.model_copy(update={"tasks": tuple(kept[:count]), "problems": (problem, *self.problems[:1])})


def parse_time_zone(name: str) -> tzinfo | None:
    """Return the zone for an IANA name or for an offset such as "+0100", or None if it is unknown."""
    if re.fullmatch(_OFFSET, name):
        return datetime.strptime(name, "%z").tzinfo
    return load_zone(name) if name in zone_names() else None


def _full_zone_name(name: str) -> str | None:
    """Synology names a zone after its city only."""
    return (
        name
        if name in zone_names()
        else min((zone for zone in zone_names() if zone.endswith(f"/{name}")), default=None)
    )


def parse_timetable(lines: Sequence[str], clean: Callable[[str], str]) -> Timetable | None:
    """Return the timetable in a check's output, or None if it has none. `clean` makes a text safe to show."""
    header = next(filter(None, map(_HEADER.fullmatch, lines)), None)
    if header is None:
        return None
    tasks, problems, is_incomplete = [], [], False
    time_zone = _full_zone_name(header["zone"])
    if time_zone is None:
        time_zone = header["offset"]
        problems.append(
            f"the machine's time zone has no known name, so its tasks stay at UTC{time_zone} when the clocks change. "
            "Make /etc/localtime a link to a file in /usr/share/zoneinfo"
        )
    for line in lines:
        label, _, text = line.partition(" ")
        if label in {"problem", "incomplete"}:
            problems += [clean(text)] if text else []
            is_incomplete |= label == "incomplete"
        elif match := _TASK.fullmatch(line):
            task = Task(match["name"], match["schedule"], match["zone"] or "")
            if task.time_zone and parse_time_zone(task.time_zone) is None:
                problems.append(f"the task {task.name} has an unknown time zone. Use a name such as Europe/Berlin")
            else:
                tasks.append(task)
    shown = problems[:_MAX_PROBLEMS]
    if len(problems) > _MAX_PROBLEMS:
        shown.append(f"{len(problems) - _MAX_PROBLEMS} more. Run the check on the machine with --counters to see all")
    return Timetable(time_zone=time_zone, tasks=tuple(tasks), problems=tuple(shown), is_incomplete=is_incomplete)
