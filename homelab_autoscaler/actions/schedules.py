"""Overrides a schedule once. An override expires automatically."""

from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.fivespot.v1beta1 import ANNOTATION_OVERRIDE, ScheduledMachine
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.actions.base import Actor, Outcome
from homelab_autoscaler.actions.errors import ActionError, InvalidInputError
from homelab_autoscaler.actions.forecasts import add_forecast
from homelab_autoscaler.actions.times import parse_length
from homelab_autoscaler.runtime import ConflictError, get_or_none, patch_metadata
from homelab_autoscaler.saved.marker import is_restored
from homelab_autoscaler.schedule.evaluation import current_calendar, evaluate_schedule
from homelab_autoscaler.schedule.parser import format_override, parse_override, parse_schedule, validate_spec
from homelab_autoscaler.schedule.validation import Blocks
from homelab_autoscaler.schedule.window import SEARCH_HORIZON, Calendar, ScheduleOverride, is_window_open, next_change
from homelab_autoscaler.util.time_zones import to_utc_second
from homelab_autoscaler.views.operator import read_operator_status
from homelab_autoscaler.views.outlook import Outlook

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.runtime import Client

    ComputeOverride = Callable[[Calendar, datetime, ScheduleOverride | None], ScheduleOverride | None]
    """Takes the schedule, the current time and the current override. Returns the new one, or None to remove it."""


_MAX_PATCH_ATTEMPTS: Final = 5
"""Attempts to write an override. The operator may update the object between the read and the write."""
_NO_OVERRIDE: Final = ScheduleOverride(datetime(2000, 1, 1, tzinfo=UTC), open=False)
"""Replaces a saved override. It ended so long ago that it has no effect, even if the clock is set back."""


def parse_extension(field: str, text: str) -> timedelta:
    """Parse the duration by which to extend a window. `field` names the flag or field in the error.

    Raises:
        InvalidInputError: The duration is malformed, too short or too long.
    """
    length = parse_length(field, text)
    if not timedelta(minutes=1) <= length <= SEARCH_HORIZON:
        raise InvalidInputError(field, f'"{text}" must be between 1 minute and {SEARCH_HORIZON.days} days')
    return length


def extend(actor: Actor, machine: ScheduledMachine, length: timedelta) -> Outcome:
    """Extend the open window by `length`, or open one now. Each call extends it further.

    Raises:
        ActionError: The schedule is invalid or disabled, or its window never closes.
    """
    return _override(actor, machine, lambda calendar, now, current: extend_window(calendar, now, current, length))


def skip(actor: Actor, machine: ScheduledMachine) -> Outcome:
    """Close the open window now, or skip the next one. Each call skips one more window.

    Raises:
        ActionError: The schedule is invalid or disabled, or the end of the window is unknown.
    """
    if machine.spec.schedule.is_reference:
        example = format_override(ScheduleOverride(actor.clock.now() + timedelta(hours=2), open=False))
        raise ActionError(
            f'cannot skip a window of schedule "{machine.name}": {machine.spec.schedule.provider_label} reports only '
            f"whether it is active now. To keep the machine out until a given time, run: kubectl annotate --overwrite "
            "--field-manager=manual "  # Flux removes the fields of kubectl's default field manager.
            f"-n {machine.namespace} scheduledmachine {machine.name} {ANNOTATION_OVERRIDE}={example}"
        )
    return _override(actor, machine, skip_window)


def follow(actor: Actor, machine: ScheduledMachine) -> Outcome:
    """Remove the override, so that the machine follows its schedule again."""
    return _override(actor, machine, lambda *_: None)


def describe_replaced(
    current: ScheduleOverride | None, *, opens: bool, now: datetime, format_time: Callable[[datetime], str]
) -> str:
    """Return what a new extension (`opens`) or skip erases, or "". A schedule has only one override at a time."""
    if current is None or current.until <= now or current.open is opens:
        return ""
    until = format_time(current.until)
    if opens:
        return f"this replaces the skip until {until}, so the normal hours apply again when the extra time ends"
    return f"this replaces the extension until {until}"


def _override(actor: Actor, machine: ScheduledMachine, compute_override: ComputeOverride) -> Outcome:
    now, earlier = actor.clock.now(), parse_override(machine.metadata.annotations)
    slot = find_scheduled_slot(actor.client, machine)
    outlook = Outlook.read(actor.client, actor.clock, slot) if slot else None
    operator = outlook.operator if outlook else read_operator_status(actor.client, actor.clock)
    was_open = evaluate_schedule(machine, now).is_open
    machine = _apply_override(actor.client, machine, now, compute_override)
    override = parse_override(machine.metadata.annotations)
    if override is None or override.until <= now:
        undone = f". Before, it was {_describe(actor, earlier)}" if earlier and now < earlier.until else ""
        outcome = Outcome([f'schedule "{machine.name}" follows its normal hours again{undone}'], written=machine)
    else:
        outcome = Outcome([f'schedule "{machine.name}" is {_describe(actor, override)}'], written=machine)
        outcome.warn(describe_replaced(earlier, opens=override.open, now=now, format_time=actor.format_time))
    is_open = evaluate_schedule(machine, now).is_open
    if outlook is None or not (is_open or was_open):
        outcome.warn(operator.obstacle((slot or machine).name))
        return outcome
    forecast = outlook.after_window_opens() if is_open else outlook.after_window_closes()
    return add_forecast(outcome, actor, outlook, forecast)


def find_scheduled_slot(client: Client, machine: ScheduledMachine) -> Node | None:
    """Return the schedule's slot, or None if it has none."""
    slot_ref = machine.spec.slot_ref
    return get_or_none(client, Node, slot_ref.name, machine.namespace) if slot_ref else None


def _describe(actor: Actor, override: ScheduleOverride) -> str:
    return f"kept {'open' if override.open else 'closed'} until {actor.format_time(override.until)}"


def _apply_override(
    client: Client, machine: ScheduledMachine, now: datetime, compute_override: ComputeOverride
) -> ScheduledMachine:
    """Write or remove the override annotation, and return the updated object.

    The patch includes the resourceVersion. After a conflict, the override is computed again from the current object,
    unless another client has changed the override itself.
    """
    for _ in range(_MAX_PATCH_ATTEMPTS):
        annotations = machine.metadata.annotations
        calendar = require_calendar(machine)
        if machine.spec.schedule.is_reference:
            calendar = Calendar(calendar.zone)  # The end of the window is unknown, so an extension counts from now.
        new_override = compute_override(calendar, now, parse_override(annotations))
        if new_override is not None and not machine.spec.is_enabled:
            fields = " and ".join(machine.spec.disabled_fields)
            raise ActionError(
                f'cannot override schedule "{machine.name}", because it is disabled. Set {fields} to true.'
            )
        if new_override is None and machine.spec.slot_ref and not is_restored(machine):
            new_override = _NO_OVERRIDE
        if new_override is None and ANNOTATION_OVERRIDE not in annotations:
            return machine
        text = None if new_override is None else format_override(new_override)
        try:
            return patch_metadata(client, machine, {"annotations": {ANNOTATION_OVERRIDE: text}})
        except ConflictError:
            uid, machine = machine.uid, client.get(ScheduledMachine, machine.name, machine.namespace)
            if (machine.uid, parse_override(machine.metadata.annotations)) != (uid, parse_override(annotations)):
                break  # For example, a double tap has reached two replicas of the web UI.
    raise ActionError(
        f'cannot update schedule "{machine.name}": another client is changing it. Check it, and try again.'
    )


def require_calendar(machine: ScheduledMachine) -> Calendar:
    """Return the machine's parsed schedule.

    Raises:
        ActionError: The schedule is invalid. The message lists all errors.
    """
    errors = [str(problem) for problem in validate_spec(machine.spec) if problem.blocks is Blocks.SCHEDULE]
    if errors:
        raise ActionError("\n  ".join([f'schedule "{machine.name}" is invalid:', *errors]))
    return current_calendar(machine) or parse_schedule(machine.spec.schedule)


def extend_window(
    calendar: Calendar, now: datetime, current: ScheduleOverride | None, length: timedelta
) -> ScheduleOverride:
    """Return an override that extends the open window by `length`, or opens one now if none is open.

    Raises:
        ActionError: The open window never closes.
    """
    window_end = now
    if is_window_open(calendar, now, current):
        change = next_change(calendar, now, current)
        if change is None:
            raise ActionError(f"nothing to extend: the window stays open for the next {SEARCH_HORIZON.days} days")
        window_end = change.at
    return ScheduleOverride(to_utc_second(window_end + length), open=True)


def skip_window(calendar: Calendar, now: datetime, current: ScheduleOverride | None) -> ScheduleOverride:
    """Return an override that skips the rest of the open window, or the next window if none is open.

    Raises:
        ActionError: There is no upcoming window, or the window never closes.
    """
    window_start = now
    if not is_window_open(calendar, now, current):
        change = next_change(calendar, now, current)
        if change is None:
            raise ActionError(f"nothing to skip: no window opens in the next {SEARCH_HORIZON.days} days")
        window_start = change.at
    change = next_change(calendar, window_start, current)
    if change is None:
        raise ActionError("cannot skip a window that never closes. Set spec.enabled to false instead.")
    return ScheduleOverride(to_utc_second(change.at), open=False)
