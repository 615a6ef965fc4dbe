"""The record of a standalone machine's own scheduled tasks. See docs/design/timetable.md."""

from dataclasses import dataclass, replace
from itertools import accumulate
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import sanitize_message
from homelab_autoscaler.slot.annotation_values import MAX_TEXT_LENGTH
from homelab_autoscaler.slot.record import Flag, RecordWithDefaults, Text, Time

if TYPE_CHECKING:
    from homelab_autoscaler.power.result import PowerResult
    from homelab_autoscaler.power.timetable import Timetable

_MAX_TASK_CHARACTERS: Final = 4096
"""As much as one check can report. Only the tasks that are kept from incomplete reports can exceed it."""


@dataclass(frozen=True, order=True)
class ScheduledTask:
    """An entry of `TimetableRecord.tasks`."""

    name: Text
    """The name that `ignore-task` takes in `activity.conf`."""
    schedule: Text
    """A cron expression."""
    time_zone: Text = ""
    """The task's own time zone. Absent if it has the machine's."""


@dataclass(frozen=True)
class MissedTask:
    """An entry of `TimetableRecord.missed`."""

    name: Text
    """The task."""
    at: Time
    """When it was due."""
    cause: Text
    """Why the machine was not up."""
    is_uncertain: Flag = False
    """The machine may have been on without a response, or without the operator's knowledge."""


@dataclass(frozen=True)
class TimetableRecord(RecordWithDefaults):
    """The tasks that the activity check of a standalone machine last reported, and those that were missed."""

    annotation = f"{names.GROUP}/timetable-record"
    operator_only = True

    time_zone: Text = ""
    """The machine's time zone: an IANA name, or an offset such as `+0100`. Absent until it has reported a timetable."""
    tasks: tuple[ScheduledTask, ...] = ()
    """Its tasks, including those that are too frequent to wake it."""
    problems: tuple[Text, ...] = ()
    """What the check could not read, with the fix."""
    has_old_script: Flag = False
    """The installed check is too old to report tasks."""
    missed: tuple[MissedTask, ...] = ()
    """The last tasks that were due while the machine was down, oldest first."""

    def with_result(self, result: PowerResult) -> TimetableRecord:
        """Return the record after a Job. A result without a timetable removes no task."""
        timetable = result.timetable
        if timetable is None:
            return replace(self, has_old_script=self.has_old_script or result.script_lacks_timetable)
        tasks = self._tasks_after(timetable)
        task_names = {task.name for task in tasks}
        earlier_problems = self.problems if timetable.is_incomplete else ()
        return TimetableRecord(
            time_zone=_plain(timetable.time_zone),
            tasks=tasks,
            problems=tuple(map(_plain, timetable.problems)) or earlier_problems,
            missed=tuple(entry for entry in self.missed if entry.name in task_names),
        )

    def _tasks_after(self, timetable: Timetable) -> tuple[ScheduledTask, ...]:
        tasks = [ScheduledTask(*map(_plain, task)) for task in timetable.tasks]
        if timetable.is_incomplete:  # The other tasks may be in the list that could not be read.
            reported = {task.name for task in tasks}
            tasks += [task for task in self.tasks if task.name not in reported]
        totals = accumulate(len(task.name + task.schedule + task.time_zone) for task in tasks)
        kept = {task for task, total in zip(tasks, totals, strict=True) if total <= _MAX_TASK_CHARACTERS}
        return tuple(sorted(kept))


def _plain(text: str) -> str:
    return sanitize_message(text, MAX_TEXT_LENGTH)
