"""Parses the end time that a user enters for a claim or a freeze."""

import re
from datetime import UTC, datetime, time, timedelta, tzinfo
from typing import Final

from homelab_api.meta import parse_duration
from homelab_autoscaler.actions.errors import InvalidInputError

_TIME_OF_DAY: Final = re.compile(r"(?P<hour>[01]?\d|2[0-3]):(?P<minute>[0-5]\d)")


def parse_future_time(
    field: str, text: str, now: datetime, max_ahead: timedelta, zone: tzinfo | None = None
) -> datetime:
    """Parse a time of day (`18:00`), a duration from now (`2h`) or an RFC 3339 timestamp.

    A time of day means its next occurrence. The result is truncated to seconds.

    Args:
        field: The name of the flag or field, for error messages.
        text: Its value.
        now: The current time.
        max_ahead: How far in the future the result may be, in whole days.
        zone: The time zone of a time of day. None uses this computer's.

    Raises:
        InvalidInputError: The value is malformed, in the past, or too far in the future.
    """
    parsed = _parse_time(text.strip(), now, zone)
    if parsed is None:
        raise InvalidInputError(
            field,
            f'"{text}" is not a valid time. Use a time of day (18:00), a duration '
            '(90m, 2d), or a timestamp ("2026-03-04T18:00:00+01:00").',
        )
    parsed = parsed.replace(microsecond=0)
    if parsed <= now:
        raise InvalidInputError(field, f"{text} is in the past. Use a later time.")
    if parsed > now + max_ahead:
        raise InvalidInputError(field, f"{text} is more than {max_ahead.days} days in the future. Use an earlier time.")
    return parsed


def _parse_time(text: str, now: datetime, zone: tzinfo | None) -> datetime | None:
    time_of_day = _TIME_OF_DAY.fullmatch(text)
    if time_of_day is not None:
        today = now.astimezone(zone).date()
        days = (today + timedelta(days=ahead) for ahead in (0, 1, 2))
        local_time = time(int(time_of_day["hour"]), int(time_of_day["minute"]))
        # Look up the UTC offset for each day separately, because daylight saving time may change overnight.
        occurrences = (datetime.combine(day, local_time, zone).astimezone(UTC) for day in days)
        return next(at for at in occurrences if at > now)
    try:
        return now + parse_duration(text)
    except ValueError, OverflowError:
        pass
    try:
        parsed = datetime.fromisoformat(text)
    except ValueError:
        return None
    return parsed if parsed.tzinfo is not None else None
