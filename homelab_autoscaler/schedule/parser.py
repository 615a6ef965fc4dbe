"""Parses and validates the spec of a ScheduledMachine. The webhook and the controller share these rules.

ScheduledMachine comes from the 5-spot project (finos/5-spot), and days, hours and durations have the same meaning as
there. Validation does not stop at the first problem. Each invalid value gives a `FieldError`, which also states what
the error prevents.

This module also parses and formats the override annotation, which forces a schedule open or closed until a given time.
"""

import re
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta
from difflib import get_close_matches
from functools import lru_cache
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.fivespot.v1beta1 import ANNOTATION_OVERRIDE
from homelab_api.meta import format_time
from homelab_autoscaler.schedule.validation import (
    Blocks,
    FieldError,
    pattern_warnings,
    validate_machine_fields,
    validate_reference,
)
from homelab_autoscaler.schedule.window import (
    LEAP_YEAR,
    MINUTES_PER_DAY,
    Calendar,
    ClosedDays,
    ScheduleOverride,
    WeeklyWindow,
)
from homelab_autoscaler.util import time_zones
from homelab_autoscaler.util.dates import WEEKDAYS, AmbiguousDateError, parse_date, parse_time_of_day, parse_weekday
from homelab_autoscaler.util.durations import parse_typed_duration
from homelab_autoscaler.util.typed_text import fold

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from zoneinfo import ZoneInfo

    from homelab_api.fivespot.v1beta1 import ScheduledMachineSpec, ScheduleException, TimeWindow, Windows

__all__ = [
    "DAYS",
    "DAY_RANGES",
    "HOUR_RANGES",
    "MAX_DURATION",
    "Blocks",
    "Calendar",
    "FieldError",
    "RangeSyntax",
    "ScheduleOverride",
    "duration_or_default",
    "format_override",
    "parse_override",
    "parse_schedule",
    "spec_warnings",
    "validate_override",
    "validate_spec",
    "validate_windows",
]

DAYS: Final = tuple(name[:3] for name in WEEKDAYS)
_EVERY_DAY: Final = frozenset(range(len(DAYS)))
MAX_DURATION: Final = timedelta(hours=24)
"""Maximum value of `gracefulShutdownTimeout` and `nodeDrainTimeout`."""

# An hour such as `9`. Any number of leading zeros is allowed. They are left out of the
# captured number, because int() rejects strings with thousands of digits.
_HOUR: Final = re.compile(r"[+]?0*([0-9]{1,2})")
_ISO_DATE: Final = re.compile(r"(?:([0-9]{4})-)?([0-9]{2})-([0-9]{2})")
# An RFC 3339 time and the forced state, for example `2026-12-24T18:00:00Z/off`.
_OVERRIDE: Final = re.compile(
    r"([0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}(?:[.][0-9]{1,9})?(?:Z|[+-][0-9]{2}:[0-9]{2}))/(on|off)"
)

_MINUTE: Final = timedelta(minutes=1)

_MAX_PARTS: Final = 256
"""Maximum number of days, hours or ranges in one list, counting each part of an entry such as `mon,wed`."""
_MAX_WINDOWS: Final = 64
"""Repeats the CRD's limit, because a request sent directly to the webhook has not been validated against the CRD."""

_MAX_ABBREVIATION_LENGTH: Final = 4
"""Names up to this length, such as CEST, get no fuzzy suggestion, because a similar name would be another zone."""
_MAX_COMPARED_LENGTH: Final = 64
"""Limits the cost of the fuzzy search for a time zone."""
_MIN_SIMILARITY: Final = 0.8

_DAYS_HINT: Final = "use mon, tue, wed, thu, fri, sat or sun, or a range such as mon-fri"
_HOURS_HINT: Final = "use whole hours from 0 to 23, such as 9 or 9-17. For minutes, use windows instead"
_WHOLE_DAY_HINT: Final = "For a whole day, use 00:00 to 24:00"
_DATE_HINT: Final = "use YYYY-MM-DD, such as 2026-12-24, or MM-DD for every year"


def validate_spec(spec: ScheduledMachineSpec, name: str = "") -> list[FieldError]:
    """Return all validation errors of a spec.

    Args:
        spec: The spec to validate.
        name: The object's name, or "" to skip the name check.
    """
    errors = validate_windows(spec.schedule, "spec.schedule")
    errors += validate_reference(spec.schedule) if spec.schedule.is_reference else _check_completeness(spec)
    for field, text in (
        ("spec.gracefulShutdownTimeout", spec.graceful_shutdown_timeout),
        ("spec.nodeDrainTimeout", spec.node_drain_timeout),
    ):
        if _parse_duration(text) is None:
            fix = "use at most 24h, such as 90s or 1h30m. Until then, 5m is used"
            errors.append(FieldError(field, text, fix, Blocks.NOTHING, "is not a valid timeout"))
    return errors + validate_machine_fields(spec, name)


def validate_windows(windows: Windows, path: str) -> list[FieldError]:
    """Return the errors that prevent parsing the windows. `path` is the field that contains them."""
    errors: list[FieldError] = []
    _parse_calendar(windows, path, errors)
    return errors


def spec_warnings(spec: ScheduledMachineSpec) -> list[str]:
    """Return warnings for values that are valid but probably unintended. Each starts with its field path."""
    return pattern_warnings(spec.kill_if_commands or ())


def parse_schedule(schedule: Windows) -> Calendar:
    """Parse a schedule into a `Calendar`.

    Raises:
        ValueError: The schedule is invalid. The message gives the field, value and fix of the first error.
    """
    errors: list[FieldError] = []
    calendar = _parse_calendar(schedule, "spec.schedule", errors)
    if errors:
        raise ValueError(str(errors[0]))
    return calendar


def duration_or_default(text: str, default: timedelta) -> timedelta:
    """Parse a duration of at most `MAX_DURATION`. Return `default` if it is invalid."""
    parsed = _parse_duration(text)
    return default if parsed is None else parsed


def parse_override(annotations: Mapping[str, str]) -> ScheduleOverride | None:
    """Parse the override annotation, even if it has expired. Return None if it is missing or invalid."""
    text = annotations.get(ANNOTATION_OVERRIDE)
    return None if text is None else _parse_override_value(text)


def validate_override(annotations: Mapping[str, str]) -> FieldError | None:
    """Return the error of an invalid override annotation, or None. Such an annotation has no effect."""
    text = annotations.get(ANNOTATION_OVERRIDE)
    if text is None or _parse_override_value(text) is not None:
        return None
    fix = "use an RFC 3339 time followed by /on or /off, such as 2026-12-24T18:00:00Z/off, or remove the annotation"
    return FieldError(
        f"metadata.annotations[{ANNOTATION_OVERRIDE}]", text, fix, Blocks.NOTHING, "is not a valid override"
    )


def format_override(value: ScheduleOverride) -> str:
    """Format an override as an annotation value, truncated to whole seconds."""
    return f"{format_time(value.until.replace(microsecond=0))}/{'on' if value.open else 'off'}"


def _parse_override_value(text: str) -> ScheduleOverride | None:
    match = _OVERRIDE.fullmatch(text)
    if match is None:
        return None
    try:
        return ScheduleOverride(datetime.fromisoformat(match[1]).astimezone(UTC), open=match[2] == "on")
    except ValueError, OverflowError:  # The date does not exist, or is out of range in UTC.
        return None


def _parse_duration(text: str) -> timedelta | None:
    try:
        # 5-spot also accepts spaces, a plus sign and any number of leading zeros.
        value = parse_typed_duration(re.sub(r"^[+]?0*(?=[0-9])", "", text.strip()))
    except ValueError:
        return None
    return value if value <= MAX_DURATION else None


def _check_completeness(spec: ScheduledMachineSpec) -> list[FieldError]:
    """Return an error if the schedule parses but is incomplete, for example if it has days but no hours."""
    schedule = spec.schedule
    days, hours = bool(schedule.days_of_week), bool(schedule.hours_of_day)
    if days and not hours:
        fix = "set hours such as 9-17, or 0-23 for whole days"
        return [
            FieldError("spec.schedule.hoursOfDay", "", fix, Blocks.CREATION, "is not allowed when daysOfWeek is set")
        ]
    if hours and not days:
        fix = "set days such as mon-fri"
        return [
            FieldError("spec.schedule.daysOfWeek", "", fix, Blocks.CREATION, "is not allowed when hoursOfDay is set")
        ]
    if spec.is_enabled and not (days or schedule.windows):
        fix = "set daysOfWeek and hoursOfDay, add windows, or set enabled to false"
        return [FieldError("spec.schedule", "", fix, Blocks.CREATION, "never opens a window")]
    return []


def _parse_calendar(schedule: Windows, path: str, errors: list[FieldError]) -> Calendar:
    """Parse the valid parts of a schedule and append an error to `errors` for each invalid part."""
    windows = schedule.windows
    if len(windows) > _MAX_WINDOWS:
        fix = f"use at most {_MAX_WINDOWS}"
        errors.append(
            FieldError(f"{path}.windows", f"{len(windows)} windows", fix, Blocks.SCHEDULE, "exceeds the limit")
        )
        windows = []
    zone = _parse_zone(f"{path}.timezone", schedule.timezone, errors)
    days = _parse_ranges(f"{path}.daysOfWeek", schedule.days_of_week, DAY_RANGES, errors)
    hours = _parse_ranges(f"{path}.hoursOfDay", schedule.hours_of_day, HOUR_RANGES, errors)
    parsed_windows = [_parse_window(f"{path}.windows[{index}]", entry, errors) for index, entry in enumerate(windows)]
    parsed_exceptions = [
        _parse_exception(f"{path}.exceptions[{index}]", entry, errors)
        for index, entry in enumerate(schedule.exceptions)
    ]
    return Calendar(
        zone=zone,
        days=days,
        hours=hours,
        windows=tuple(window for window in parsed_windows if window is not None),
        exceptions=tuple(closed_days for closed_days in parsed_exceptions if closed_days is not None),
    )


def _parse_zone(field: str, name: str, errors: list[FieldError]) -> ZoneInfo:
    """Return the time zone. If it is unknown, append an error and return UTC, so that validation can continue."""
    try:
        return time_zones.load_zone(name)
    except ValueError:
        suggestion = _suggest_zone(name)
        fix = f'use "{suggestion}"' if suggestion else "use an IANA name such as Europe/Berlin, or UTC"
        errors.append(FieldError(field, name, fix, Blocks.SCHEDULE, "is not a known time zone"))
        return time_zones.load_zone("UTC")


def _suggest_zone(name: str) -> str:
    """Suggest a time zone for a mistyped zone or city name. Return "" if nothing is close enough."""
    # Maps both "berlin" and "europe/berlin" to "Europe/Berlin".
    known = {zone.rpartition("/")[2].lower(): zone for zone in sorted(time_zones.zone_names())}
    known |= {zone.lower(): zone for zone in time_zones.zone_names()}
    normalized = name.strip().replace(" ", "_").lower()
    if normalized in known or len(normalized) <= _MAX_ABBREVIATION_LENGTH:
        return known.get(normalized, "")
    matches = get_close_matches(normalized[:_MAX_COMPARED_LENGTH], known, n=1, cutoff=_MIN_SIMILARITY)
    return known[matches[0]] if matches else ""


def _parse_ranges(field: str, texts: Sequence[str], syntax: RangeSyntax, errors: list[FieldError]) -> frozenset[int]:
    """Parse comma-separated days or hours and their ranges into a set. A range can wrap around, as in `fri-mon`."""
    part_count = sum(text.count(",") + 1 for text in texts)
    if part_count > _MAX_PARTS:
        fix = f"use at most {_MAX_PARTS}, or combine them into ranges"
        errors.append(FieldError(field, f"{part_count} values", fix, Blocks.SCHEDULE, "exceeds the limit"))
        return frozenset()
    numbers: set[int] = set()
    for index, text in enumerate(texts):
        for part in text.split(","):
            if (bounds := syntax.parse_bounds(part)) is None:
                value = part.strip() or text  # For an empty part, as in `mon,,wed`, quote the whole entry.
                is_empty_part = bool(text) and not part.strip()
                problem = "has an extra comma" if is_empty_part else syntax.problem
                errors.append(FieldError(f"{field}[{index}]", value, syntax.fix, Blocks.SCHEDULE, problem))
                continue
            first, last = bounds
            count = (last - first) % syntax.size + 1
            numbers.update((first + step) % syntax.size for step in range(count))
    return _intern(frozenset(numbers))


@lru_cache(maxsize=512)
def _intern(numbers: frozenset[int]) -> frozenset[int]:
    """Return one shared instance for equal sets. This saves memory, because most schedules use the same few sets."""
    return numbers


def _parse_hour(text: str) -> int | None:
    match = _HOUR.fullmatch(text)
    return int(match[1]) if match and int(match[1]) < 24 else None


@dataclass(frozen=True, slots=True)
class RangeSyntax:
    """Describes how to parse a list of days or hours, and the messages for invalid entries.

    Attributes:
        size: The number of days or hours after which a range wraps around.
        parse: Converts one day or hour to a number from 0 to `size - 1`, or to None if it is invalid.
        problem: The `FieldError.problem` of an invalid entry.
        fix: The `FieldError.fix` of an invalid entry.
    """

    size: int
    parse: Callable[[str], int | None]
    problem: str
    fix: str

    def parse_bounds(self, text: str) -> tuple[int, int] | None:
        """Return the first and last number of a range or a single value, or None if it is invalid."""
        # A single value has one bound and a range has two. A third one, as in `9-12-17`, is an error.
        bounds = [self.parse(bound.strip()) for bound in re.split("-| to ", fold(text), maxsplit=2)]
        first, last = bounds[0], bounds[-1]
        return None if first is None or last is None or len(bounds) > 2 else (first, last)


DAY_RANGES: Final = RangeSyntax(7, parse_weekday, "is not a day or a range of days", _DAYS_HINT)
HOUR_RANGES: Final = RangeSyntax(24, _parse_hour, "is not an hour or a range of hours", _HOURS_HINT)


def _parse_window(field: str, entry: TimeWindow, errors: list[FieldError]) -> WeeklyWindow | None:
    errors_before = len(errors)
    days = _parse_ranges(f"{field}.days", entry.days, DAY_RANGES, errors) if entry.days else _EVERY_DAY
    start = _parse_minutes(f"{field}.from", entry.from_, MINUTES_PER_DAY - 1, errors)
    end = _parse_minutes(f"{field}.to", entry.to, MINUTES_PER_DAY, errors)
    if start is not None and start == end:
        fix = f"use a different time. {_WHOLE_DAY_HINT}"
        errors.append(FieldError(f"{field}.to", entry.to, fix, Blocks.SCHEDULE, "is the same as the start time"))
    if start is None or end is None or len(errors) > errors_before:
        return None
    if end <= start:  # The window crosses midnight.
        end += MINUTES_PER_DAY
    return WeeklyWindow(days, start, end)


def _parse_minutes(field: str, text: str, latest: int, errors: list[FieldError]) -> int | None:
    """Return a time of day as minutes since midnight, up to `latest`, or append an error and return None."""
    clock = parse_time_of_day(fold(text))
    if clock is None or clock % _MINUTE or clock // _MINUTE > latest:
        fix = f"use HH:MM, from 00:00 to {latest // 60}:{latest % 60:02}"
        errors.append(FieldError(field, text, fix, Blocks.SCHEDULE, "is not a time of day"))
        return None
    return clock // _MINUTE


class _Day(NamedTuple):
    """A date of an exception. `number` is a day number for `ClosedDays`."""

    number: int
    is_yearly: bool


def _parse_exception(field: str, entry: ScheduleException, errors: list[FieldError]) -> ClosedDays | None:
    """Parse an entry of `exceptions`: days on which no window opens, such as holidays."""
    first = _parse_date(f"{field}.from", entry.from_, errors)
    last = _parse_date(f"{field}.to", entry.to, errors) if entry.to else first
    if first is None or last is None:
        return None
    if first.is_yearly != last.is_yearly:
        problem, fix = "has another format than the start date", "give both dates a year, or neither"
    elif last.number < first.number and not first.is_yearly:
        problem, fix = "is before the start date", f'use "{entry.from_}" or a later date, or swap the two dates'
    else:
        return ClosedDays(first.number, last.number, entry, first.is_yearly)
    errors.append(FieldError(f"{field}.to", entry.to, fix, Blocks.SCHEDULE, problem))
    return None


def _parse_date(field: str, text: str, errors: list[FieldError]) -> _Day | None:
    """Parse `YYYY-MM-DD`, `MM-DD` or a date such as `Dec 24`, or append an error and return None."""
    problem, folded = "is not a date", fold(text)
    try:
        if match := _ISO_DATE.fullmatch(folded):
            return _to_day(int(match[1]) if match[1] else None, int(match[2]), int(match[3]))
        if (typed := parse_date(folded)) and typed.day:
            return _to_day(typed.year, typed.month, typed.day)
    except AmbiguousDateError:
        problem = "can mean two dates"
    except ValueError:  # The format is right but the day does not exist, as in 2026-02-30.
        problem = "is a date that does not exist"
    errors.append(FieldError(field, text, _DATE_HINT, Blocks.SCHEDULE, problem))
    return None


def _to_day(year: int | None, month: int, day: int) -> _Day:
    return _Day(date(LEAP_YEAR if year is None else year, month, day).toordinal(), is_yearly=year is None)
