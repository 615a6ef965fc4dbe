"""Parses the times that users enter: when something ends, where a history starts, and a month.

Every function raises InvalidInputError with the field, the value and the fix. `field` is the name of the flag or field.
`zone` is the user's time zone, or None for this computer's.
"""

from contextlib import suppress
from datetime import date, timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.meta import MAX_SCALAR_LENGTH, abbreviate
from homelab_autoscaler.actions.errors import InvalidInputError
from homelab_autoscaler.actions.typed_time import TypedTime
from homelab_autoscaler.util.dates import parse_date
from homelab_autoscaler.util.durations import parse_typed_duration
from homelab_autoscaler.util.typed_text import fold

if TYPE_CHECKING:
    from datetime import datetime, tzinfo

_FUTURE_FIX: Final = 'Use a time such as 18:00, 7am, "tomorrow 07:00", "mon 8:00" or "2027-03-04 18:00"'
_PAST_FIX: Final = 'Use a duration such as 7d, or a time such as 3am, yesterday, "last tuesday" or 2027-03-04'
_HALF_A_YEAR: Final = timedelta(days=183)


def parse_length(field: str, text: str) -> timedelta:
    """Parse a duration such as `90m` or `3 hours`."""
    try:
        return parse_typed_duration(text)
    except ValueError as error:
        raise InvalidInputError(field, str(error)) from None


def parse_end(
    duration: str | None,
    until: str | None,
    now: datetime,
    max_ahead: timedelta,
    zone: tzinfo | None = None,
    *,
    prefix: str = "--",
    needs_offset: bool = False,
) -> datetime | None:
    """Return the end that `for` or `until` sets, in whole seconds, or None without them.

    Args:
        duration: The value of `for`, which must be a duration.
        until: The value of `until`, which must be a time. A time of day or a weekday means its next occurrence.
        now: The current time.
        max_ahead: How far in the future the end may be, in whole days.
        zone: The time zone of a time without a UTC offset.
        prefix: Precedes `for` and `until` in messages. It is "" for the fields of a request.
        needs_offset: The user's time zone is unknown, so `until` must have a UTC offset.
    """
    for_field, until_field = f"{prefix}for", f"{prefix}until"
    if duration is not None and until is not None:
        raise InvalidInputError(until_field, f"cannot be combined with `{for_field}`. Remove one of them.")
    if duration is not None:
        length = _parse_for(for_field, duration, until_field)
        if not timedelta(seconds=1) <= length <= max_ahead:
            raise InvalidInputError(for_field, f'"{duration}" must be between 1 second and {max_ahead.days} days.')
        return (now + length).replace(microsecond=0)
    if until is None:
        return None
    if _find_duration(fold(until).removeprefix("in ")) is not None:
        fix = f"Use `{for_field}` for a duration, or give a time such as 19:00"
        raise InvalidInputError(until_field, f'"{until}" is a duration, not a time. {fix}.')
    typed = _parse(until_field, until, _FUTURE_FIX)
    if needs_offset and typed.offset is None:
        raise InvalidInputError(until_field, f'"{until}" has no time zone. Add a UTC offset, or set `timeZone`.')
    end = _resolve(until_field, until, typed, now, zone)
    if problem := _why_out_of_range(typed, end - now, max_ahead):
        raise InvalidInputError(until_field, f'"{until}" {problem}.')
    return end


def parse_time(field: str, text: str, now: datetime, zone: tzinfo | None = None) -> datetime:
    """Parse any time, past or future. A time of day, a weekday or a date without a year means its next occurrence."""
    return _resolve(field, text, _parse(field, text, _FUTURE_FIX), now, zone)


def parse_past_time(field: str, text: str, now: datetime, zone: tzinfo | None = None) -> datetime:
    """Parse a time that is not after `now`, such as `7d`, `3 days ago`, `3am`, `last tuesday` or `2027-01-05`.

    A time of day, a weekday or a date without a year means its latest occurrence. A day means the start of that day.
    """
    age = _find_duration(fold(text).removesuffix(" ago"))
    if age is not None:
        return now - age
    parsed = _resolve(field, text, _parse(field, text, _PAST_FIX), now, zone, backward=True)
    if parsed > now:
        raise InvalidInputError(field, f'"{text}" is in the future. Use an earlier time.')
    return parsed


def parse_month(field: str, text: str, now: datetime, zone: tzinfo | None = None) -> date:
    """Return the first day of a month that has begun, such as `2026-12`, `dec 2026`, `December` or `last month`.

    A month without a year means its latest occurrence, which can be the current month.
    """
    current = now.astimezone(zone).date().replace(day=1)
    folded = fold(text)
    if folded.removesuffix(" month") in {"this", "current"}:
        return current
    if folded.removesuffix(" month") in {"last", "previous"}:
        return (current - timedelta(days=1)).replace(day=1)
    typed = None
    with suppress(ValueError):
        typed = parse_date(folded)
    if typed is None or typed.day is not None:
        fix = 'Use a month such as 2026-12, December, "dec 2026" or "last month"'
        raise InvalidInputError(field, f'"{abbreviate(text)}" is not a month. {fix}.')
    latest_year = current.year if typed.month <= current.month else current.year - 1
    month = date(typed.year or latest_year, typed.month, 1)
    if month > current:
        raise InvalidInputError(field, f'"{text}" is in the future. Use {current:%Y-%m} or an earlier month.')
    return month


def _find_duration(text: str) -> timedelta | None:
    with suppress(ValueError):
        return parse_typed_duration(text)
    return None


def _parse_for(field: str, text: str, until_field: str) -> timedelta:
    try:
        return parse_typed_duration(text)
    except ValueError as error:
        problem = str(error)
    with suppress(ValueError):
        if TypedTime.parse(text) is not None:
            problem += f". To end at a time, use `{until_field}`"
    raise InvalidInputError(field, problem)


def _parse(field: str, text: str, fix: str) -> TypedTime:
    try:
        typed = TypedTime.parse(text)
    except ValueError as error:
        raise InvalidInputError(field, f'"{text}" {error}.') from None
    if typed is None:
        shown = text if len(text) <= MAX_SCALAR_LENGTH else abbreviate(text)
        raise InvalidInputError(field, f'"{shown}" is not a valid time. {fix}.')
    return typed


def _resolve(
    field: str, text: str, typed: TypedTime, now: datetime, zone: tzinfo | None, *, backward: bool = False
) -> datetime:
    try:
        return typed.resolve(now, zone, backward=backward)
    except ValueError as error:
        raise InvalidInputError(field, f'"{text}" {error}.') from None


def _why_out_of_range(typed: TypedTime, ahead: timedelta, max_ahead: timedelta) -> str:
    if ahead <= timedelta():
        return "is in the past. Use a later time"
    if typed.calendar_date and typed.calendar_date.year is None and ahead > _HALF_A_YEAR:
        # The user may mean a day that has just passed.
        return "is in the past or more than half a year away. Check the date, and add the year"
    return f"is more than {max_ahead.days} days in the future. Use an earlier time" if ahead > max_ahead else ""
