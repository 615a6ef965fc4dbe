"""Formats times, durations and schedule changes as English phrases."""

from datetime import timedelta
from typing import TYPE_CHECKING

from homelab_autoscaler.schedule.window import SEARCH_HORIZON, is_window_open, next_change

if TYPE_CHECKING:
    from datetime import datetime
    from zoneinfo import ZoneInfo

    from homelab_autoscaler.schedule.window import Calendar, ScheduleOverride

_DAYS_PER_WEEK = 7


def format_local_time(timestamp: datetime, zone: ZoneInfo, now: datetime | None) -> str:
    """Format a time like `today at 18:00`, `Monday at 09:00` or `Monday, 4 January 2027 at 09:00`.

    Args:
        timestamp: The time to format.
        zone: The time zone to show it in.
        now: The current time, which enables relative day names. None always gives the full date.
    """
    local = timestamp.astimezone(zone)
    day = f"{local:%A}, {local.day} {local:%B} {local.year}"
    if now is not None:
        days_ahead = local.toordinal() - now.astimezone(zone).toordinal()
        if 0 <= days_ahead < _DAYS_PER_WEEK:
            day = {0: "today", 1: "tomorrow"}.get(days_ahead, f"{local:%A}")
    return f"{day} at {local:%H:%M}"


def format_time_span(span: timedelta) -> str:
    """Format a duration with at most two units, like `2h10m`, `3d4h` or `less than a minute`."""
    minutes = (span + timedelta(seconds=30)) // timedelta(minutes=1)  # Rounded to the nearest minute.
    if minutes < 1:
        return "less than a minute"
    hours, minutes = divmod(minutes, 60)
    days, hours = divmod(hours, 24)
    parts = [(days, "d"), (hours, "h")] if days else [(hours, "h"), (minutes, "m")]
    return "".join(f"{number}{unit}" for number, unit in parts if number)


def describe_next_change(
    calendar: Calendar, timestamp: datetime, override: ScheduleOverride | None, now: datetime | None
) -> str:
    """Describe a schedule's state and next change, like `open, closes today at 18:00, in 2h10m`.

    Args:
        calendar: The parsed schedule.
        timestamp: The time at which to evaluate it.
        override: The manual override, if any.
        now: The current time, which enables wording such as `today` and `in 2h`. Pass None if `timestamp` is another
            time, to get a full date and `2h later`.
    """
    state = "open" if is_window_open(calendar, timestamp, override) else "closed"
    change = next_change(calendar, timestamp, override)
    if change is None:
        return f"{state}, with no change in the next {SEARCH_HORIZON.days} days"
    verb = "opens" if change.opens else "closes"
    span = format_time_span(change.at - timestamp)
    relative = f"{span} later" if now is None else f"in {span}"
    return f"{state}, {verb} {format_local_time(change.at, calendar.zone, now)}, {relative}"
