"""Schedules by chance, with what they mean said a second time: slowly, minute by minute, as a person would check it."""

from __future__ import annotations

import os
from collections import defaultdict
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta
from functools import cache
from importlib import resources

import tzdata

from homelab_api.fivespot.v1alpha1 import Schedule
from homelab_autoscaler import zones

DAYS = ("mon", "tue", "wed", "thu", "fri", "sat", "sun")
SEED = os.environ.get("SCHEDULE_SEED", "1")
WHOLE = bool(os.environ.get("SCHEDULE_WHOLE"))


@dataclass(frozen=True)
class Said:
    """What a schedule says, before it is text.

    Attributes:
        zone: a name.
        days: weekdays, Monday is 0.
        hours: whole hours.
        windows: weekdays, first minute and end of each, the end up to 1440 and perhaps before the first minute.
        closed: first and last day of each exception.
    """

    zone: str
    days: frozenset[int] = frozenset()
    hours: frozenset[int] = frozenset()
    windows: tuple[tuple[frozenset[int], int, int], ...] = ()
    closed: tuple[tuple[date, date], ...] = ()

    def open_at(self, wall):
        """Whether a window is open when the clocks on the wall show that."""
        today, minute = wall.date(), wall.hour * 60 + wall.minute
        if self._excepted(today):
            return False
        if today.weekday() in self.days and wall.hour in self.hours:
            return True
        yesterday = today - timedelta(days=1)
        for days, start, end in self.windows:
            begun = today.weekday() in days and start <= minute
            if start < end:
                is_open = begun and minute < end
            else:
                is_open = begun or (yesterday.weekday() in days and minute < end and not self._excepted(yesterday))
            if is_open:
                return True
        return False

    def _excepted(self, day):
        return any(first <= day <= last for first, last in self.closed)

    def written(self, chance):
        """As people write it: ranges or one by one, in one text or in several, with blanks or without."""
        return Schedule.model_validate(
            {
                "timezone": self.zone,
                "daysOfWeek": _texts(chance, self.days, 7, DAYS.__getitem__),
                "hoursOfDay": _texts(
                    chance, self.hours, 24, lambda hour: chance.choice(["{}", "{:02}", "+{}"]).format(hour)
                ),
                "windows": [
                    {"days": _texts(chance, days, 7, DAYS.__getitem__), "from": _clock(start), "to": _clock(end)}
                    for days, start, end in self.windows
                ],
                "exceptions": [
                    {"from": str(first)} if first == last else {"from": str(first), "to": str(last)}
                    for first, last in self.closed
                ],
            }
        )


def by_chance(chance, zone, near):
    """A schedule whose edges crowd around a local time."""
    minute = near.hour * 60 + near.minute

    def day():
        return near.date() + timedelta(days=chance.randint(-3, 3))

    def edge():
        return chance.choice(
            [
                minute,
                chance.randrange(1440),
                (minute + chance.choice([-60, -30, 30, 60, chance.randint(-180, 180)])) % 1440,
            ]
        )

    windows = []
    for _ in range(chance.choice([0, 0, 1, 1, 2, 3])):
        start, end = edge(), edge()
        if end == 0 and chance.random() < 0.5:
            end = 1440
        if start != end:
            windows.append((_some(chance, 7), start, end))
    closed = tuple(
        (first, first + timedelta(days=chance.choice([0, 0, 1, 4])))
        for first in (day() for _ in range(chance.choice([0, 0, 1, 2])))
    )
    with_hours = not windows or chance.random() < 0.5
    hours = _some(chance, 24) if with_hours else frozenset()
    return Said(zone, _some(chance, 7) if with_hours else frozenset(), hours, tuple(windows), closed)


def _some(chance, size):
    """Some numbers, rather in runs than alone; never none."""
    first, length = chance.randrange(size), chance.randint(1, size)
    run = {(first + step) % size for step in range(length)}
    if chance.random() < 0.3:
        run ^= {chance.randrange(size)}
    return frozenset(run or {first})


def _texts(chance, numbers, size, word):
    if len(numbers) == size:
        runs = [(first := chance.randrange(size), (first - 1) % size)]
    else:
        starts = sorted(number for number in numbers if (number - 1) % size not in numbers)
        runs = [(start, _end_of_run(start, numbers, size)) for start in starts]
    parts = []
    for first, last in runs:
        if first != last and chance.random() < 0.7:
            dash = chance.choice(["-", " - "])
            parts.append(f"{word(first)}{dash}{word(last)}")
        else:
            parts += [word((first + step) % size) for step in range((last - first) % size + 1)]
    chance.shuffle(parts)
    return parts if chance.random() < 0.5 else [chance.choice([",", ", "]).join(parts)] if parts else []


def _end_of_run(start, numbers, size):
    end = start
    while (end + 1) % size in numbers:
        end = (end + 1) % size
    return end


def _clock(minute):
    return f"{minute // 60:02}:{minute % 60:02}"


@dataclass(frozen=True)
class Shift:
    """The clocks of a zone are changed."""

    zone: str
    at: datetime
    before: timedelta
    after: timedelta

    @property
    def kind(self):
        """Changes of one kind put the clocks from the same time to the same time, whatever the day."""
        wall = self.at + self.before
        return f"{_hours(self.before)} to {_hours(self.after)} at {wall:%H:%M}"


def _hours(offset):
    minutes = offset // timedelta(minutes=1)
    return f"{'-' if minutes < 0 else '+'}{abs(minutes) // 60:02}{abs(minutes) % 60:02}"


@cache
def distinct_zones():
    """One name for each zone: many have several."""
    found = {}
    for name in sorted(zones.names()):
        found.setdefault(resources.files(tzdata).joinpath("zoneinfo", *name.split("/")).read_bytes(), name)
    return tuple(found.values())


def shifts_of(zone, first, last, look_every=timedelta(days=1)):
    """Every change of a zone's clocks between two instants that two looks find; none is at a part of a minute."""
    place = zones.zone(zone)
    at, before = first, first.astimezone(place).utcoffset()
    while at < last:
        later = at + look_every
        after = later.astimezone(place).utcoffset()
        if after != before:
            for step in (timedelta(hours=1), timedelta(minutes=1)):
                while (at + step).astimezone(place).utcoffset() == before:
                    at += step
            yield Shift(zone, at + timedelta(minutes=1), before, after)
        at, before = later, after


@cache
def shifts():
    """Changes by kind: of every zone, from a year before the release of its data to ten years after."""
    released = int(zones.VERSION[:4])
    first, last = datetime(released - 1, 1, 1, tzinfo=UTC), datetime(released + 10, 12, 31, tzinfo=UTC)
    found = defaultdict(list)
    for zone in distinct_zones():
        for shift in shifts_of(zone, first, last):
            found[shift.kind].append(shift)
    return dict(sorted(found.items()))
