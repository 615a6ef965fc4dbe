"""The step that reports missed tasks, and requeues a slot for its next task. See docs/design/timetable.md."""

from typing import TYPE_CHECKING, Final

from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.jobs.command import has_counters
from homelab_autoscaler.lifecycle.status.writer import patch_slot_records
from homelab_autoscaler.lifecycle.step import CONTINUE, StepResult, stop_and_requeue
from homelab_autoscaler.slot.timetable_record import TimetableRecord
from homelab_autoscaler.timetable.missed import describe_missed, find_missed, with_missed
from homelab_autoscaler.timetable.requests import next_change_at
from homelab_autoscaler.timetable.tasks import tasks_of

if TYPE_CHECKING:
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

_PROBLEM_REPEAT_SECONDS: Final = 86400.0


def follow_timetable(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Store and report the tasks that were missed. This must precede the step that stores a new boot.

    The record is written before the events, so a crash can lose an event, but never repeats one.
    """
    slot = snapshot.slot
    if TimetableRecord.annotation not in slot.metadata.annotations or snapshot.unsupported_spec:
        return CONTINUE
    if not has_counters(slot):  # No check would ever remove a task.
        was_removed = patch_slot_records(deps.client, slot, TimetableRecord.changes(slot, None))
        return stop_and_requeue(deps, snapshot) if was_removed else CONTINUE
    for problem in tasks_of(slot).problems:
        deps.recorder.event(
            slot, "Warning", events.TIMETABLE_PROBLEM, problem, dedupe=(problem,), dedupe_window=_PROBLEM_REPEAT_SECONDS
        )
    missed = find_missed(deps.request_input(snapshot))
    changes = with_missed(TimetableRecord.read(slot), missed).changes_to(slot) if missed else {}
    if not patch_slot_records(deps.client, slot, changes):
        return StepResult(next_change_at(snapshot, deps.settings))
    for entry in missed:
        advice = "Run the task manually if it cannot wait for its next time"
        deps.recorder.event(slot, "Warning", events.TASK_MISSED, f"{describe_missed(slot.name, entry)}. {advice}")
    return stop_and_requeue(deps, snapshot)
