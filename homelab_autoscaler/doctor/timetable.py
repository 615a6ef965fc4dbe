"""Checks what the activity check of each standalone machine last reported about its scheduled tasks."""

from typing import TYPE_CHECKING, Final

from homelab_api.conditions import sanitize_message
from homelab_autoscaler.doctor.finding import DoctorCheck
from homelab_autoscaler.lifecycle.jobs.command import has_counters
from homelab_autoscaler.slot.timetable_record import TimetableRecord
from homelab_autoscaler.timetable.tasks import tasks_of
from homelab_autoscaler.views.text import sentence

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.doctor.finding import Finding
    from homelab_autoscaler.doctor.state import DoctorState

_UNTIL_NEXT_CHECK: Final = "This warning ends with the machine's next check, within an hour while it is on."


def check_timetables(state: DoctorState) -> Iterator[Finding]:
    """Report old scripts, and tasks that cannot be read."""
    for slot in filter(has_counters, state.slots):
        yield from _check_timetable(slot, state.name_of(slot))


def _check_timetable(slot: Node, name: str) -> Iterator[Finding]:
    check, record, tasks = DoctorCheck.TIMETABLE, TimetableRecord.read(slot), tasks_of(slot)
    if record.has_old_script:
        message = "The installed check is too old to report scheduled tasks, so the machine can sleep through them."
        fix = f"Run `homelab-autoscaler init` for the machine again, and then its script. {_UNTIL_NEXT_CHECK}"
        yield check.warning(message, name, fix=fix)
    elif not record.time_zone:
        yield check.skipped("The machine has not reported its scheduled tasks yet. It does so when it is on.", name)
    elif not tasks.problems:
        yield check.passed(f"Scheduled tasks that wake the machine: {len(tasks.waking)}.", name)
    for problem in tasks.problems:
        message, _, fix = sanitize_message(problem).partition(". ")
        yield check.warning(sentence(message), name, fix=f"{sentence(fix)} {_UNTIL_NEXT_CHECK}".lstrip())
