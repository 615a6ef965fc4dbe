"""Whether a window is open, and when that changes next. Pure: the same arguments give the same answer anywhere.

The wall clock counts. A minute that a zone's clocks skip is never open, one that they show twice is open twice, and a
window that crosses midnight belongs to the day on which it begins. All instants are aware datetimes.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import UTC, datetime, time, timedelta
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.schedule.timetable import DAY
from homelab_autoscaler.zones import next_shift, offset, utc

if TYPE_CHECKING:
    from homelab_api.fivespot.v1alpha1 import ScheduleException
    from homelab_autoscaler.schedule.timetable import Calendar

HORIZON: Final = timedelta(days=400)
"""How far ahead a change is looked for: a window of each year is found."""


@dataclass(frozen=True, slots=True)
class Override:
    """What a person said by hand, for a while.

    Attributes:
        until: from then on the schedule counts again.
        open: whether a window is open until then.
    """

    until: datetime
    open: bool


@dataclass(frozen=True, slots=True)
class Change:
    """A window opens, or closes.

    Attributes:
        at: the first instant of the new state, in UTC.
        opens: whether it opens.
    """

    at: datetime
    opens: bool


def active(calendar: Calendar, instant: datetime, override: Override | None = None) -> bool:
    """Whether a window is open at that instant."""
    if override is not None and instant < override.until:
        return override.open
    return calendar.open_at(_wall(calendar, instant))


def excepted(calendar: Calendar, instant: datetime) -> ScheduleException | None:
    """The exception that keeps an otherwise open window closed at that instant."""
    return calendar.exception_at(_wall(calendar, instant))


def next_change(calendar: Calendar, instant: datetime, override: Override | None = None) -> Change | None:
    """The first change after that instant; None if there is none within `HORIZON`."""
    limit = instant.astimezone(UTC) + HORIZON  # in a zone of its own a day may have 23 hours
    if override is None or instant >= override.until:
        return _next_change(calendar, utc(instant), limit)
    if override.until > limit:
        return None
    if active(calendar, override.until) is not override.open:
        return Change(override.until.astimezone(UTC), opens=not override.open)
    return _next_change(calendar, utc(override.until), limit)


def _next_change(calendar: Calendar, now: datetime, limit: datetime) -> Change | None:
    """From one change of the zone's clocks to the next: between two of them local time is plain arithmetic."""
    is_open = calendar.open_at(_wall(calendar, now))
    while True:
        ahead = offset(calendar.zone, now)
        flip = _next_flip(calendar, _naive(now + ahead), _naive(limit + ahead), is_open)
        until = limit if flip is None else flip.replace(tzinfo=UTC) - ahead
        shift = next_shift(calendar.zone, now, min(until, limit))
        if shift is None:
            return Change(until, not is_open) if flip is not None and until <= limit else None
        if calendar.open_at(_wall(calendar, shift)) is not is_open:
            return Change(shift, not is_open)
        now = shift


def _next_flip(calendar: Calendar, wall: datetime, limit: datetime, is_open: bool) -> datetime | None:  # noqa: FBT001 - a state
    """When a clock that is never changed will show the first minute of the other state, None if after `limit`."""
    minute = wall.hour * 60 + wall.minute
    for day in range(wall.toordinal(), limit.toordinal() + 1):
        for start, end in calendar.spans(day):
            if is_open and start <= minute < end:
                minute = end
            elif not is_open and minute < end:
                return _at(day, start)
        if is_open and minute < DAY:
            return _at(day, minute)
        minute = 0
    return None


def _at(day: int, minute: int) -> datetime:
    return datetime.combine(datetime.fromordinal(day), time(minute // 60, minute % 60))


def _wall(calendar: Calendar, instant: datetime) -> datetime:
    return instant.astimezone(calendar.zone)


def _naive(instant: datetime) -> datetime:
    return instant.replace(tzinfo=None)
