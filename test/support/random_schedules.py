"""Random schedules and time zone transitions, with a naive reference implementation to compare against."""

import os
from collections import defaultdict
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta
from functools import cache
from importlib import resources

import tzdata

from homelab_api.fivespot.v1beta1 import Schedule
from homelab_autoscaler.util import time_zones

MINUTES_PER_DAY = 24 * 60
DAYS = ("mon", "tue", "wed", "thu", "fri", "sat", "sun")
SEED = os.environ.get("SCHEDULE_SEED", "1")
WHOLE = bool(os.environ.get("SCHEDULE_WHOLE"))


@dataclass(frozen=True)
class ReferenceSchedule:
    """The meaning of a schedule, independent of how it is written.

    Attributes:
        zone: IANA time zone name.
        days: Weekdays. Monday is 0.
        hours: Whole hours of the day.
        windows: (weekdays, start minute, end minute). The end is at most 1440. An end before the start is on the next
            day.
        closed: (first day, last day) of each exception.
    """

    zone: str
    days: frozenset[int] = frozenset()
    hours: frozenset[int] = frozenset()
    windows: tuple[tuple[frozenset[int], int, int], ...] = ()
    closed: tuple[tuple[date, date], ...] = ()

    def is_open_at(self, local_time):
        """Return whether a window is open at this local time."""
        today, minute = local_time.date(), local_time.hour * 60 + local_time.minute
        if self._is_exception(today):
            return False
        if today.weekday() in self.days and local_time.hour in self.hours:
            return True
        yesterday = today - timedelta(days=1)
        for days, start, end in self.windows:
            has_started = today.weekday() in days and start <= minute
            if start < end:
                is_open = has_started and minute < end
            else:
                is_open = has_started or (
                    yesterday.weekday() in days and minute < end and not self._is_exception(yesterday)
                )
            if is_open:
                return True
        return False

    def _is_exception(self, day):
        return any(first <= day <= last for first, last in self.closed)

    def to_schedule(self, rng):
        """Return the equivalent `Schedule`, with random use of ranges, separators and spaces."""
        return Schedule.model_validate(
            {
                "timezone": self.zone,
                "daysOfWeek": _format_ranges(rng, self.days, 7, DAYS.__getitem__),
                "hoursOfDay": _format_ranges(
                    rng, self.hours, 24, lambda hour: rng.choice(["{}", "{:02}", "+{}"]).format(hour)
                ),
                "windows": [
                    {
                        "days": _format_ranges(rng, days, 7, DAYS.__getitem__),
                        "from": _format_minute(start),
                        "to": _format_minute(end),
                    }
                    for days, start, end in self.windows
                ],
                "exceptions": [
                    {"from": str(first)} if first == last else {"from": str(first), "to": str(last)}
                    for first, last in self.closed
                ],
            }
        )


def random_schedule(rng, zone, near):
    """Return a random schedule whose window edges cluster around the local time `near`."""
    minute = near.hour * 60 + near.minute

    def day():
        return near.date() + timedelta(days=rng.randint(-3, 3))

    def edge():
        return rng.choice(
            [
                minute,
                rng.randrange(MINUTES_PER_DAY),
                (minute + rng.choice([-60, -30, 30, 60, rng.randint(-180, 180)])) % MINUTES_PER_DAY,
            ]
        )

    windows = []
    for _ in range(rng.choice([0, 0, 1, 1, 2, 3])):
        start, end = edge(), edge()
        if end == 0 and rng.random() < 0.5:
            end = MINUTES_PER_DAY
        if start != end:
            windows.append((_random_subset(rng, 7), start, end))
    closed = tuple(
        (first, first + timedelta(days=rng.choice([0, 0, 1, 4])))
        for first in (day() for _ in range(rng.choice([0, 0, 1, 2])))
    )
    with_hours = not windows or rng.random() < 0.5
    hours = _random_subset(rng, 24) if with_hours else frozenset()
    return ReferenceSchedule(zone, _random_subset(rng, 7) if with_hours else frozenset(), hours, tuple(windows), closed)


def _random_subset(rng, size):
    """Return a random, non-empty and mostly consecutive subset of `range(size)`."""
    first, length = rng.randrange(size), rng.randint(1, size)
    run = {(first + step) % size for step in range(length)}
    if rng.random() < 0.3:
        run ^= {rng.randrange(size)}
    return frozenset(run or {first})


def _format_ranges(rng, numbers, size, format_value):
    if len(numbers) == size:
        first = rng.randrange(size)
        runs = [(first, (first - 1) % size)]
    else:
        starts = sorted(number for number in numbers if (number - 1) % size not in numbers)
        runs = [(start, _end_of_run(start, numbers, size)) for start in starts]
    parts = []
    for first, last in runs:
        if first != last and rng.random() < 0.7:
            dash = rng.choice(["-", " - "])
            parts.append(f"{format_value(first)}{dash}{format_value(last)}")
        else:
            parts += [format_value((first + step) % size) for step in range((last - first) % size + 1)]
    rng.shuffle(parts)
    if rng.random() < 0.5 or not parts:
        return parts
    return [rng.choice([",", ", "]).join(parts)]


def _end_of_run(start, numbers, size):
    end = start
    while (end + 1) % size in numbers:
        end = (end + 1) % size
    return end


def _format_minute(minute):
    return f"{minute // 60:02}:{minute % 60:02}"


@dataclass(frozen=True)
class ZoneTransition:
    """A change of a time zone's UTC offset, for example the start of daylight saving time."""

    zone: str
    at: datetime
    before: timedelta
    after: timedelta

    @property
    def kind(self):
        """A label shared by all transitions with the same offsets and the same local time of day."""
        local_time = self.at + self.before
        return f"{_format_offset(self.before)} to {_format_offset(self.after)} at {local_time:%H:%M}"


def _format_offset(offset):
    minutes = offset // timedelta(minutes=1)
    return f"{'-' if minutes < 0 else '+'}{abs(minutes) // 60:02}{abs(minutes) % 60:02}"


@cache
def distinct_zones():
    """Return one name for each distinct time zone, skipping aliases."""
    name_by_data = {}
    for name in sorted(time_zones.zone_names()):
        name_by_data.setdefault(resources.files(tzdata).joinpath("zoneinfo", *name.split("/")).read_bytes(), name)
    return tuple(name_by_data.values())


def zone_transitions(zone, first, last, sample_interval=timedelta(days=1)):
    """Yield the offset changes of a zone between `first` and `last`, to the minute.

    Two changes that are less than `sample_interval` apart may be missed.
    """
    zone_info = time_zones.load_zone(zone)
    at, before = first, first.astimezone(zone_info).utcoffset()
    while at < last:
        later = at + sample_interval
        after = later.astimezone(zone_info).utcoffset()
        if after != before:
            for step in (timedelta(hours=1), timedelta(minutes=1)):
                while (at + step).astimezone(zone_info).utcoffset() == before:
                    at += step
            yield ZoneTransition(zone, at + timedelta(minutes=1), before, after)
        at, before = later, after


@cache
def transitions_by_kind():
    """Return the transitions of all zones by kind, from one year before the tzdata release to ten years after."""
    released = int(time_zones.VERSION[:4])
    first, last = datetime(released - 1, 1, 1, tzinfo=UTC), datetime(released + 10, 12, 31, tzinfo=UTC)
    by_kind = defaultdict(list)
    for zone in distinct_zones():
        for transition in zone_transitions(zone, first, last):
            by_kind[transition.kind].append(transition)
    return dict(sorted(by_kind.items()))
