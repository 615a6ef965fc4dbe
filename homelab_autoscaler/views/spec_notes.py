"""The notes of `status` and `init` about specs that are valid, but easy to write with another meaning in mind."""

from collections import defaultdict
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import sanitize_message
from homelab_api.meta import join_first
from homelab_autoscaler.maintenance.plan import maintenance_notes
from homelab_autoscaler.schedule.notes import schedule_notes
from homelab_autoscaler.slot.empty_keys import empty_key_notes

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_api.v2alpha1 import Group, Node

_MAX_NAMES: Final = 5


def spec_notes(groups: Iterable[Group], slots: Sequence[Node], schedules: Iterable[ScheduledMachine] = ()) -> list[str]:
    """Return one line for each note, with the objects that it applies to. Schedules of other slots are skipped."""
    slot_keys = {(slot.namespace, slot.name) for slot in slots}
    notes = [(f"pool {group.name}", [*empty_key_notes(group), *maintenance_notes(group)]) for group in groups]
    notes += [(f"slot {slot.name}", empty_key_notes(slot)) for slot in slots]
    notes += [
        (f"ScheduledMachine {schedule.name}", schedule_notes(schedule.spec.schedule, "spec.schedule"))
        for schedule in schedules
        if schedule.spec.slot_ref is None or (schedule.namespace, schedule.spec.slot_ref.name) in slot_keys
    ]
    subjects = defaultdict(list)
    for subject, texts in notes:
        for text in texts:
            subjects[text].append(subject)
    return [sanitize_message(f"{join_first(names, _MAX_NAMES)}: {text}.") for text, names in subjects.items()]
