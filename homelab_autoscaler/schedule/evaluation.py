"""Evaluates a ScheduledMachine's schedule at a given time, and caches the results."""

import threading
from collections import OrderedDict
from dataclasses import dataclass, replace
from datetime import UTC, datetime, time, timedelta
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.schedule.parser import parse_override, parse_schedule, validate_override, validate_spec
from homelab_autoscaler.schedule.validation import Blocks, FieldError
from homelab_autoscaler.schedule.window import (
    SEARCH_HORIZON,
    Calendar,
    ScheduleOverride,
    active_exception,
    is_window_open,
    next_change,
)

if TYPE_CHECKING:
    from homelab_api.fivespot.v1beta1 import ScheduledMachine, ScheduleException
    from homelab_autoscaler.schedule.window import WindowChange

_MAX_CACHE_SIZE: Final = 16384
"""Maximum number of cached states. Each takes a few hundred bytes."""


@dataclass(frozen=True, slots=True)
class ScheduleState:
    """The state of a schedule at one point in time.

    Attributes:
        enabled: Both `spec.enabled` and `spec.schedule.enabled` are true.
        kill_switch: `spec.killSwitch`, which removes the machine immediately and keeps it out of the cluster.
        errors: All validation errors of the ScheduledMachine.
        calendar: The parsed schedule, or None if it is invalid or its schedule provider has not been read yet. A
            schedule provider's answer becomes a calendar that is always or never open.
        override: The manual override, if one is set and has not expired.
        in_window: A window is open, regardless of `enabled` and the kill switch.
        exception: The entry of `spec.schedule.exceptions`, such as a holiday, that keeps a window closed now.
        change: The next opening or closing of a window, or None if there is none within the search horizon.
        opens_at: When the next window opens, or None.
        valid_until: When this state may become outdated without a change to the object, or None for never. During an
            exception, this is no later than the time at which a window would have opened.
        awaits_first_answer: The schedule provider has never answered. No window is open, but a machine that has
            already been started stays, so that a mistyped reference does not remove it.
    """

    enabled: bool
    kill_switch: bool
    errors: tuple[FieldError, ...] = ()
    calendar: Calendar | None = None
    override: ScheduleOverride | None = None
    in_window: bool = False
    exception: ScheduleException | None = None
    change: WindowChange | None = None
    opens_at: datetime | None = None
    valid_until: datetime | None = None
    awaits_first_answer: bool = False

    @property
    def is_open(self) -> bool:
        """Whether the machine may be in the cluster now."""
        return self.in_effect and self.in_window

    @property
    def in_effect(self) -> bool:
        """Whether the schedule is enabled and the kill switch is off."""
        return self.enabled and not self.kill_switch

    @property
    def blocking_error(self) -> str:
        """The message of the first error that prevents creating a machine, or "" if there is none."""
        messages = (f"{error.field}: {error.message}" for error in self.errors if error.blocks is not Blocks.NOTHING)
        return next(messages, "")


def evaluate_schedule(machine: ScheduledMachine, now: datetime) -> ScheduleState:
    """Validate and evaluate the schedule at `now`. The cost grows with the size of the schedule."""
    spec = machine.spec
    if spec.unreadable_field:
        # The object was stored under another CRD, for example that of a newer version of the operator.
        field, value = spec.unreadable_field
        unsupported = FieldError(
            field,
            value or "",
            problem="is not allowed" if value is None else "is not supported by this operator version",
            fix="set this required field" if value is None else "upgrade the operator, or change the value",
            blocks=Blocks.SCHEDULE,
        )
        return ScheduleState(spec.is_enabled, spec.kill_switch, errors=(unsupported,))
    annotations = machine.metadata.annotations
    errors = validate_spec(spec, machine.name)
    override_error = validate_override(annotations)
    if override_error is not None:
        errors.append(override_error)
    base_state = ScheduleState(spec.is_enabled, spec.kill_switch, errors=tuple(errors))
    manual_override = parse_override(annotations)
    if manual_override is not None and now >= manual_override.until:
        manual_override = None
    calendar = None if any(error.blocks is Blocks.SCHEDULE for error in errors) else current_calendar(machine)
    if calendar is None:
        return base_state
    change = next_change(calendar, now, manual_override)
    next_opening = change
    if change is not None and not change.opens:
        next_opening = next_change(calendar, change.at, manual_override)
    exception, answer = active_exception(calendar, now), machine.status.spot_schedule
    is_unanswered = spec.schedule.is_reference and answer is not None and answer.active is None
    expiry_times = (
        change.at if change is not None else None,
        manual_override.until if manual_override is not None else None,
        _next_exception_change(calendar, now, exception),
    )
    return replace(
        base_state,
        calendar=calendar,
        override=manual_override,
        in_window=is_window_open(calendar, now, manual_override),
        exception=exception,
        change=change,
        opens_at=next_opening.at if next_opening is not None and next_opening.opens else None,
        valid_until=min((at for at in expiry_times if at is not None), default=None),
        awaits_first_answer=is_unanswered and manual_override is None,
    )


def current_calendar(machine: ScheduledMachine) -> Calendar | None:
    """Return the calendar of a valid schedule, or None if the answer of its schedule provider is not stored yet."""
    calendar, answer = parse_schedule(machine.spec.schedule), machine.status.spot_schedule
    if not machine.spec.schedule.is_reference:
        return calendar
    if answer is None:
        return None
    return Calendar(calendar.zone, days=frozenset(range(7)), hours=frozenset(range(24) if answer.active else ()))


def _next_exception_change(calendar: Calendar, now: datetime, exception: ScheduleException | None) -> datetime | None:
    """Return the next time at which the exception in effect may change, or None if there are no exceptions."""
    if not calendar.exceptions:
        return None
    # An exception is in effect while it keeps a window closed, so the times of the suppressed windows matter too.
    changes = [next_change(calendar, now), next_change(replace(calendar, exceptions=()), now)]
    # An exception can begin beyond the search horizon, for example on 29 February.
    times = [now + SEARCH_HORIZON, *(change.at for change in changes if change is not None)]
    if exception is not None:
        # Exceptions are dates, so a different one may apply after midnight.
        tomorrow = now.astimezone(calendar.zone).date() + timedelta(days=1)
        times.append(datetime.combine(tomorrow, time(), calendar.zone).astimezone(UTC))
    return min(times)


@dataclass(frozen=True, slots=True)
class _CacheEntry:
    version: str
    evaluated_at: datetime
    state: ScheduleState

    def is_valid_at(self, now: datetime) -> bool:
        if now < self.evaluated_at:
            return False  # The clock was set back.
        return self.state.valid_until is None or now < self.state.valid_until


class ScheduleStateCache:
    """An LRU cache of schedule states. An entry is used until it expires or the object changes. Thread-safe.

    Attributes:
        confirmed_answers: By namespace and name, the generation of a ScheduledMachine and the current answer of its
            schedule provider. The stored answer can be older, for example after a restart.
    """

    def __init__(self) -> None:
        self.confirmed_answers: dict[tuple[str, str], tuple[int | None, bool | None]] = {}
        self._lock = threading.Lock()
        self._entries: OrderedDict[str, _CacheEntry] = OrderedDict()

    def get(self, machine: ScheduledMachine, now: datetime) -> ScheduleState:
        """Return the state of the ScheduledMachine's schedule at `now`."""
        # Do not use the resourceVersion, because status updates would then invalidate the entry.
        answer = machine.status.spot_schedule
        is_active = "unread" if answer is None else answer.active
        version = f"{machine.metadata.generation}/{is_active}/{sorted(machine.metadata.annotations.items())}"
        with self._lock:
            cached = self._entries.get(machine.uid)
            if cached is not None and cached.version == version and cached.is_valid_at(now):
                self._entries.move_to_end(machine.uid)
                return cached.state
        state = evaluate_schedule(machine, now)
        with self._lock:
            self._entries[machine.uid] = _CacheEntry(version, now, state)
            self._entries.move_to_end(machine.uid)
            while len(self._entries) > _MAX_CACHE_SIZE:
                self._entries.popitem(last=False)
        return state
