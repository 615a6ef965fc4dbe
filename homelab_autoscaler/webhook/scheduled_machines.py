"""Validates ScheduledMachines and TimeBasedSpotSchedules with the same rules that their controllers use."""

import re
from collections import Counter
from typing import TYPE_CHECKING

from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.spotschedules.v1alpha1 import TimeBasedSpotSchedule
from homelab_autoscaler.lifecycle.observation.slot_objects import effective_schedule
from homelab_autoscaler.runtime.webhook import AdmissionRequest, Decision, FieldCause, allow
from homelab_autoscaler.schedule.notes import schedule_notes
from homelab_autoscaler.schedule.parser import spec_warnings, validate_spec, validate_windows
from homelab_autoscaler.schedule.shipped.time_based import empty_list_warnings
from homelab_autoscaler.webhook.rejection import reject
from homelab_autoscaler.webhook.standalone import schedule_errors

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from homelab_api.meta import KubeObject
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.schedule.validation import FieldError


class ScheduledMachineValidator:
    """Checks the spec of a ScheduledMachine.

    An update is only rejected for errors that it introduces. A stored invalid object can therefore always be disabled,
    finalized and deleted.

    Args:
        get_slot: Returns a slot by namespace and name, or None.
        schedules_of_slot: Returns the ScheduledMachines of a slot, given its namespace and name.
    """

    def __init__(
        self,
        get_slot: Callable[[str, str], Node | None],
        schedules_of_slot: Callable[[str, str], Iterable[ScheduledMachine]],
    ) -> None:
        self._get_slot = get_slot
        self._schedules_of_slot = schedules_of_slot

    def __call__(self, request: AdmissionRequest) -> Decision:
        """Validate an admission request."""
        if request.operation not in {"CREATE", "UPDATE"} or request.subresource:
            return allow()
        schedule = request.decode(ScheduledMachine)
        if schedule.deleting:
            return allow()
        old = request.decode_old(ScheduledMachine) if request.operation == "UPDATE" else None
        old_errors = validate_spec(old.spec, old.name) if old else ()
        causes = new_causes(validate_spec(schedule.spec, schedule.name), old_errors)
        slot = self._get_slot(schedule.namespace, schedule.spec.slot_ref.name) if schedule.spec.slot_ref else None
        causes += new_causes(schedule_errors(schedule, slot), schedule_errors(old, slot))
        warnings = [*spec_warnings(schedule.spec), *self._slot_warnings(schedule, slot)]
        warnings += new_notes(lambda obj: schedule_notes(obj.spec.schedule, "spec.schedule"), schedule, old)
        return reject(causes, warnings) if causes else allow(*warnings)

    def _slot_warnings(self, schedule: ScheduledMachine, slot: Node | None) -> Iterable[str]:
        """Warn if the slot does not exist, or if it already has a schedule. A slot follows only its oldest schedule."""
        if schedule.spec.slot_ref is None:
            return
        name = schedule.spec.slot_ref.name
        if slot is None:
            yield (
                f'spec.slotRef.name: slot "{name}" does not exist in namespace "{schedule.namespace}". The schedule '
                "has no effect until you create it"
            )
        others = [other for other in self._schedules_of_slot(schedule.namespace, name) if other.name != schedule.name]
        if effective_schedule(others) is not None:
            yield (
                f'spec.slotRef.name: slot "{name}" already has another ScheduledMachine. Only the oldest one applies, '
                "so delete one of them"
            )


def validate_time_based_schedule(request: AdmissionRequest) -> Decision:
    """Validate an admission request for a TimeBasedSpotSchedule. An update is only rejected for new errors."""
    if request.operation not in {"CREATE", "UPDATE"} or request.subresource:
        return allow()
    schedule = request.decode(TimeBasedSpotSchedule)
    spec = schedule.spec
    old = request.decode_old(TimeBasedSpotSchedule) if request.operation == "UPDATE" else None
    causes = new_causes(validate_windows(spec, "spec"), validate_windows(old.spec, "spec") if old else ())
    notes = new_notes(lambda obj: schedule_notes(obj.spec, "spec"), schedule, old)
    return reject(causes) if causes else allow(*empty_list_warnings(spec), *notes)


def new_notes[T: KubeObject](notes_of: Callable[[T], list[str]], new: T, old: T | None) -> list[str]:
    """Return the notes that the old object did not have, so that other updates, such as annotations, get none."""
    notes = notes_of(new)
    known = notes_of(old) if old and notes else []
    return [note for note in notes if note not in known]


def new_causes(errors: Iterable[FieldError], old_errors: Iterable[FieldError]) -> list[FieldCause]:
    """Return a cause of rejection for each error that the old object did not have."""
    return [
        FieldCause(error.field, f"Invalid value: {error.message}", "FieldValueInvalid")
        for error in _new_errors(errors, old_errors)
    ]


def _new_errors(errors: Iterable[FieldError], old_errors: Iterable[FieldError]) -> Iterable[FieldError]:
    """Yield the errors that the old object did not have. An error that only moved within a list is not new."""
    # Count the old errors, so that each one excuses only one identical error in the new object.
    unmatched = Counter(map(_error_key, old_errors))
    for error in errors:
        if unmatched[_error_key(error)]:
            unmatched[_error_key(error)] -= 1
        else:
            yield error


def _error_key(error: FieldError) -> tuple[str, str, str]:
    field_without_indexes = re.sub(r"\[\d+\]", "[]", error.field)
    return field_without_indexes, error.value, error.problem
