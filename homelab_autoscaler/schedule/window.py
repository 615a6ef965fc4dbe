"""Time calculations for schedules: whether a window is open, and when that changes next.

Schedules follow the wall clock of their time zone. A minute that a daylight saving change skips is never open, and a
minute that it repeats is open twice. A window that crosses midnight belongs to the day on which it starts.

All functions are pure and take timezone-aware datetimes.
"""

from bisect import bisect_right
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, time, timedelta
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.util.time_zones import next_offset_change, to_utc_second, utc_offset

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from zoneinfo import ZoneInfo

    from homelab_api.fivespot.v1beta1 import ScheduleException

MINUTES_PER_DAY: Final = 1440
"""Minutes in a wall-clock day."""
type MinuteRange = tuple[int, int]
"""A half-open range [start, end) of minutes within a local day."""
type _Day = tuple[MinuteRange, ...]
"""The open minutes of one day."""
type _Week = tuple[_Day, ...]
"""The open minutes of each weekday, starting with Monday."""
LEAP_YEAR: Final = 2000
"""Yearly dates are stored as days of this year, which has a 29 February."""
_MAX_ORDINAL: Final = 1 << 32
"""Greater than any day ordinal."""


@dataclass(frozen=True, slots=True)
class WeeklyWindow:
    """A time range that starts on certain weekdays.

    Attributes:
        days: The weekdays on which it starts. Monday is 0.
        start: The first minute, counted from midnight.
        end: The end minute (exclusive). It is above 1440 if the window ends on the next day.
    """

    days: frozenset[int]
    start: int
    end: int


@dataclass(frozen=True, slots=True)
class ClosedDays:
    """A range of local days on which no window is open.

    Attributes:
        first: The first day, as returned by `date.toordinal`.
        last: The last day (inclusive).
        source: The entry of `exceptions` that it was parsed from.
        yearly: The range repeats every year, and its days are in `LEAP_YEAR`. It wraps around if `last < first`.
    """

    first: int
    last: int
    source: ScheduleException
    yearly: bool = False

    @property
    def ranges(self) -> list[tuple[int, int]]:
        """The days as half-open ranges of ordinals."""
        if self.first <= self.last:
            return [(self.first, self.last + 1)]
        return [(0, self.last + 1), (self.first, _MAX_ORDINAL)]

    def covers(self, day: int) -> bool:
        """Return whether a local day, given as an ordinal, is in the range."""
        return _in_ranges(self.ranges, _in_leap_year(day) if self.yearly else day)


@dataclass(frozen=True, slots=True)
class Calendar:
    """A parsed schedule: the open times in one time zone. It ignores the `enabled` fields.

    Attributes:
        zone: The schedule's time zone.
        days: The weekdays to which `hours` applies. Monday is 0.
        hours: Whole hours that are open on those days.
        windows: Additional time ranges.
        exceptions: Days on which no window is open.
    """

    zone: ZoneInfo
    days: frozenset[int] = frozenset()
    hours: frozenset[int] = frozenset()
    windows: tuple[WeeklyWindow, ...] = ()
    exceptions: tuple[ClosedDays, ...] = field(default=(), hash=False)
    # The carryover is the part after midnight of a window that starts on the previous day.
    _without_carryover: _Week = field(init=False, repr=False, compare=False)
    _with_carryover: _Week = field(init=False, repr=False, compare=False)
    # `exceptions` as sorted, half-open ranges of day ordinals.
    _closed_days: tuple[tuple[int, int], ...] = field(init=False, repr=False, compare=False)
    _closed_yearly: tuple[tuple[int, int], ...] = field(init=False, repr=False, compare=False)

    def __post_init__(self) -> None:
        same_day = [self._ranges_starting_on(weekday) for weekday in range(7)]
        carryover = [self._ranges_carried_into(weekday) for weekday in range(7)]
        # Most days of a schedule are equal, so share their tuples to save memory.
        interned: dict[_Day, _Day] = {}
        base = _build_week(same_day, interned)
        combined = _build_week([same_day[day] + carryover[day] for day in range(7)], interned)
        object.__setattr__(self, "_without_carryover", base)
        object.__setattr__(self, "_with_carryover", base if combined == base else combined)
        for name, yearly in (("_closed_days", False), ("_closed_yearly", True)):
            closed = (days for entry in self.exceptions if entry.yearly is yearly for days in entry.ranges)
            object.__setattr__(self, name, _merge_ranges(closed))

    def _ranges_starting_on(self, weekday: int) -> list[MinuteRange]:
        hours = self.hours if weekday in self.days else ()
        windows = [window for window in self.windows if weekday in window.days]
        return [
            *((hour * 60, hour * 60 + 60) for hour in hours),
            *((window.start, min(window.end, MINUTES_PER_DAY)) for window in windows),
        ]

    def _ranges_carried_into(self, weekday: int) -> list[MinuteRange]:
        """Return the carryover from the previous day's windows."""
        previous_day = (weekday - 1) % 7
        return [
            (0, window.end - MINUTES_PER_DAY)
            for window in self.windows
            if previous_day in window.days and window.end > MINUTES_PER_DAY
        ]

    def open_ranges(self, day: int) -> tuple[MinuteRange, ...]:
        """Return the open minutes of a local day, given as an ordinal. The ranges are sorted and do not touch."""
        weekday = _weekday(day)
        if not self.exceptions:
            return self._with_carryover[weekday]
        if self._is_closed(day):
            return ()
        if self._is_closed(day - 1):
            return self._without_carryover[weekday]  # A window that would start on a closed day is closed entirely.
        return self._with_carryover[weekday]

    def is_open_at(self, local_time: datetime) -> bool:
        """Return whether a window is open at the given local time."""
        return _contains(self.open_ranges(local_time.toordinal()), local_time)

    def exception_at(self, local_time: datetime) -> ScheduleException | None:
        """Return the exception that closes an otherwise open window at the given local time, or None."""
        day = local_time.toordinal()
        if self.is_open_at(local_time) or not _contains(self._with_carryover[_weekday(day)], local_time):
            return None
        # Prefer this day's exception. The previous day's exception only closes windows that started on that day.
        return self.exception_on(day) or self.exception_on(day - 1)

    def exception_on(self, day: int) -> ScheduleException | None:
        """Return the first exception that covers a local day, given as an ordinal, or None."""
        return next((entry.source for entry in self.exceptions if entry.covers(day)), None)

    def _is_closed(self, day: int) -> bool:
        if self._closed_yearly and _in_ranges(self._closed_yearly, _in_leap_year(day)):
            return True
        return _in_ranges(self._closed_days, day)


def _in_ranges(ranges: Sequence[tuple[int, int]], day: int) -> bool:
    """Return whether a day is in one of the sorted, half-open ranges."""
    # Find the last range that starts on or before the day.
    index = bisect_right(ranges, (day, _MAX_ORDINAL)) - 1
    return index >= 0 and day < ranges[index][1]


def _in_leap_year(day: int) -> int:
    """Return the ordinal of the same month and day in `LEAP_YEAR`."""
    return date.fromordinal(day).replace(year=LEAP_YEAR).toordinal()


def _weekday(day: int) -> int:
    """Return the weekday of a day ordinal. Monday is 0, and ordinal 1 is a Monday."""
    return (day - 1) % 7


def _build_week(days: Iterable[list[MinuteRange]], interned: dict[_Day, _Day]) -> _Week:
    """Merge the ranges of each day. Equal days share one tuple through `interned`."""
    merged = map(_merge_ranges, days)
    return tuple(interned.setdefault(day, day) for day in merged)


def _contains(ranges: Iterable[MinuteRange], local_time: datetime) -> bool:
    minute = local_time.hour * 60 + local_time.minute
    return any(start <= minute < end for start, end in ranges)


def _merge_ranges(ranges: Iterable[MinuteRange]) -> tuple[MinuteRange, ...]:
    """Sort ranges and merge those that overlap or touch."""
    merged: list[MinuteRange] = []
    for start, end in sorted(ranges):
        if start >= end:
            continue
        if merged and start <= merged[-1][1]:
            merged[-1] = merged[-1][0], max(end, merged[-1][1])
        else:
            merged.append((start, end))
    return tuple(merged)


SEARCH_HORIZON: Final = timedelta(days=400)
"""How far ahead to search for the next change. It exceeds a year, so that a yearly window is found."""


@dataclass(frozen=True, slots=True)
class ScheduleOverride:
    """A manual override that temporarily forces the window open or closed.

    Attributes:
        until: When the override expires.
        open: Whether the window is open until then.
    """

    until: datetime
    open: bool


@dataclass(frozen=True, slots=True)
class WindowChange:
    """The opening or closing of a window.

    Attributes:
        at: When the new state begins, in UTC.
        opens: True if the window opens, False if it closes.
    """

    at: datetime
    opens: bool


def is_window_open(calendar: Calendar, when: datetime, override: ScheduleOverride | None = None) -> bool:
    """Return whether a window is open at the given time."""
    if override is not None and when < override.until:
        return override.open
    return calendar.is_open_at(_to_local(calendar, when))


def active_exception(calendar: Calendar, when: datetime) -> ScheduleException | None:
    """Return the exception that closes an otherwise open window at the given time, or None."""
    return calendar.exception_at(_to_local(calendar, when))


def next_change(calendar: Calendar, when: datetime, override: ScheduleOverride | None = None) -> WindowChange | None:
    """Return the first change after the given time, or None if there is none within `SEARCH_HORIZON`."""
    limit = when.astimezone(UTC) + SEARCH_HORIZON  # Add in UTC, because a local day can have 23 or 25 hours.
    if override is None or when >= override.until:
        return _search_next_change(calendar, to_utc_second(when), limit)
    # The override is in effect. Its expiry is a change only if the calendar then differs from the override.
    if override.until > limit:
        return None
    if is_window_open(calendar, override.until) is not override.open:
        return WindowChange(override.until.astimezone(UTC), opens=not override.open)
    return _search_next_change(calendar, to_utc_second(override.until), limit)


def _search_next_change(calendar: Calendar, start: datetime, limit: datetime) -> WindowChange | None:
    """Return the first change between two UTC times, or None.

    The search goes from one UTC offset change to the next. Between them, local time is UTC plus a fixed offset.
    """
    is_open = calendar.is_open_at(_to_local(calendar, start))
    cursor = start
    while True:
        offset = utc_offset(calendar.zone, cursor)
        local_change = _next_local_change(calendar, _naive(cursor + offset), _naive(limit + offset), is_open=is_open)
        candidate = limit if local_change is None else local_change.replace(tzinfo=UTC) - offset
        # The candidate is correct only if the offset stays the same until then.
        offset_change = next_offset_change(calendar.zone, cursor, min(candidate, limit))
        if offset_change is None:
            if local_change is None or candidate > limit:
                return None
            return WindowChange(candidate, opens=not is_open)
        # The jump of the wall clock may itself enter or leave a window.
        if calendar.is_open_at(_to_local(calendar, offset_change)) is not is_open:
            return WindowChange(offset_change, opens=not is_open)
        cursor = offset_change


def _next_local_change(calendar: Calendar, local_time: datetime, limit: datetime, *, is_open: bool) -> datetime | None:
    """Return the next local time at which the state changes, ignoring offset changes. None if after `limit`."""
    minute = local_time.hour * 60 + local_time.minute
    for day in range(local_time.toordinal(), limit.toordinal() + 1):
        for start, end in calendar.open_ranges(day):
            if is_open and start <= minute < end:
                minute = end  # Skip to the end of the open range. If that is midnight, the next day may continue it.
            elif not is_open and minute < end:
                return _local_datetime(day, start)
        if is_open and minute < MINUTES_PER_DAY:
            return _local_datetime(day, minute)
        minute = 0
    return None


def _local_datetime(day: int, minute: int) -> datetime:
    return datetime.combine(datetime.fromordinal(day), time(minute // 60, minute % 60))


def _to_local(calendar: Calendar, when: datetime) -> datetime:
    return when.astimezone(calendar.zone)


def _naive(when: datetime) -> datetime:
    return when.replace(tzinfo=None)
