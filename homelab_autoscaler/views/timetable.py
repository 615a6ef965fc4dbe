"""Describes a standalone machine's own scheduled tasks, for `explain` and the web UI."""

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import sanitize_message
from homelab_api.meta import join_first
from homelab_autoscaler.slot.timetable_record import TimetableRecord
from homelab_autoscaler.timetable.missed import describe_missed
from homelab_autoscaler.timetable.requests import next_runs
from homelab_autoscaler.timetable.tasks import tasks_of
from homelab_autoscaler.util.time_zones import format_in_zone
from homelab_autoscaler.views.connections import find_obstacle
from homelab_autoscaler.views.models import Line
from homelab_autoscaler.views.text import sentence

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.timetable.requests import Run

_MAX_NEXT: Final = 8
_MAX_NAMES: Final = 50
_MISSED_SHOWN_FOR: Final = timedelta(days=7)
"""A missed task is shown for this long, and in any case until its next run."""


def timetable_lines(snapshot: SlotSnapshot, settings: Settings) -> tuple[Line, ...]:
    """Return the missed tasks, the next ones, the frequent ones and the problems. Empty if there are none."""
    tasks, runs = tasks_of(snapshot.slot), next_runs(snapshot, settings)
    lines = [Line("Missed", f"{text}.") for text in _recently_missed(snapshot)]
    lines += [Line("Next", _describe_run(snapshot, settings, run)) for run in runs[:_MAX_NEXT]]
    if later := [run.name for run in runs[_MAX_NEXT:]]:
        lines.append(Line("Later", f"{join_first(later, _MAX_NAMES)}."))
    if frequent := [f"{task.name} ({task.schedule})" for task in tasks.frequent]:
        text = "A task that runs more than once a day does not wake the machine."
        lines.append(Line("Too frequent", f"{join_first(frequent, _MAX_NAMES)}. {text}"))
    lines += [Line("Problem", sentence(sanitize_message(problem))) for problem in tasks.problems]
    if runs:
        text = f'Add a line such as "ignore-task {runs[0].name}" to activity.conf on the machine.'
        lines.append(Line("To ignore a task", text))
    return tuple(lines)


def _recently_missed(snapshot: SlotSnapshot) -> Iterator[str]:
    tasks, now = tasks_of(snapshot.slot).waking, snapshot.now
    for missed in TimetableRecord.read(snapshot.slot).missed:
        next_times = [task.next_run(missed.at) for task in tasks if task.name == missed.name]
        if next_times and now < max(min(next_times), missed.at + _MISSED_SHOWN_FOR):
            yield describe_missed(snapshot.slot.name, missed)


def _describe_run(snapshot: SlotSnapshot, settings: Settings, run: Run) -> str:
    due = f"{run.name} at {format_in_zone(run.at)}"
    if obstacle := find_obstacle(replace(snapshot, now=run.at - timedelta(seconds=1)), settings):
        return f"{due}. It will not wake the machine, because {sanitize_message(obstacle.message).rstrip('.')}."
    return f"{due}. It requests the machine from {format_in_zone(run.wakes_from)}."
