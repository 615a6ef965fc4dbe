"""Splits a typed time into its day, time of day and zone, and finds the timestamp that they name.

General date parsers guess. They read `7` as a day or a month, and skip a misspelled word or a weekday that contradicts
the date. Here, each word must have exactly one meaning. The message of each ValueError continues after the typed text.
"""

import re
from calendar import isleap
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta, timezone, tzinfo
from typing import Final, Self

from homelab_api.meta import MAX_SCALAR_LENGTH
from homelab_autoscaler.util.dates import (
    TIME_OF_DAY,
    WEEKDAYS,
    TypedDate,
    parse_date,
    parse_time_of_day,
    parse_weekday,
)
from homelab_autoscaler.util.typed_text import fold

_YEARS: Final = range(1970, 2200)
_ISO_TIMESTAMP: Final = re.compile(r"[0-9]{4}-?[0-9]{2}-?[0-9]{2}(?:t| (?=[0-9]{2}:[0-9]{2}:))[-+:.,0-9z]+")
# A hyphen directly after the time of day is not a sign, because `9:00-10:00` can be a range.
_OFFSET: Final = r"(?:utc|gmt)?(?P<sign>[+]|(?<=[ ct])-)(?P<hours>0?[0-9]|1[0-4])(?::?(?P<minutes>[0-5][0-9]))?"
_CLOCK: Final = re.compile(
    rf"(?:^| |(?<=[0-9])t)(?P<clock>{TIME_OF_DAY.pattern})(?: ?(?P<offset>{_OFFSET}|utc|gmt|z))?(?: |$)"
)
_ZONE_ABBREVIATION: Final = re.compile(r"[a-z]{1,3}[sd]?t|msk")
_FILLERS: Final = frozenset({"at", "on", "the", "this"})
_DAYS_FROM_TODAY: Final = {"yesterday": -1, "today": 0, "tonight": 0, "tomorrow": 1}
_DIRECTIONS: Final = {"last": -1, "next": 1}


@dataclass(frozen=True, slots=True)
class TypedTime:
    """The parts of a time that the user gave.

    Attributes:
        clock: The time on the clock, from 0 to 24 hours. It is 0 if only a day was given.
        days_from_today: 1 for `tomorrow`, for example.
        weekday: 0 for Monday.
        direction: 1 for `next monday`, -1 for `last monday`, else 0.
        abbreviation: The name of a zone, such as `cet`. It must be that of the user's zone.
    """

    clock: timedelta = timedelta()
    calendar_date: TypedDate | None = None
    days_from_today: int | None = None
    weekday: int | None = None
    direction: int = 0
    offset: tzinfo | None = None
    abbreviation: str = ""

    @classmethod
    def parse(cls, text: str) -> Self | None:
        """Return the parts of a time, or None if the text is not a time. Raise ValueError if it is ambiguous."""
        if len(text) > MAX_SCALAR_LENGTH:
            return None
        folded = fold(text)
        if _ISO_TIMESTAMP.fullmatch(folded):
            with suppress(ValueError):
                at = datetime.fromisoformat(folded.upper())
                clock = timedelta(hours=at.hour, minutes=at.minute, seconds=at.second)
                return cls(clock, TypedDate(at.year, at.month, at.day), offset=at.tzinfo)
        folded = fold(folded.replace(",", " "))
        match = _CLOCK.search(folded)
        rest = f"{folded[: match.start()]} {folded[match.end() :]}" if match else folded
        words = [word for word in rest.split() if word not in _FILLERS]
        if match is None:
            return cls._parse_day(words, timedelta(), None, "") if words else None
        abbreviation = next(filter(_is_zone_abbreviation, folded[match.end() :].split()[:1]), "")
        if abbreviation:
            words.remove(abbreviation)
        clock = parse_time_of_day(match["clock"]) or timedelta()
        if match["clock"] == "midnight" and words in (["today"], ["tonight"]):
            clock = timedelta(hours=24)
        elif match["clock"] == "midnight" and words:
            raise ValueError("can mean the start or the end of that day. Use 00:00 or 24:00")
        return cls._parse_day(words, clock, _parse_offset(match), abbreviation)

    @classmethod
    def _parse_day(cls, words: list[str], clock: timedelta, offset: tzinfo | None, abbreviation: str) -> Self | None:
        calendar_date, days_from_today, weekday, direction = None, None, None, 0
        match words:
            case []:
                pass
            case [word] if word in _DAYS_FROM_TODAY:
                days_from_today = _DAYS_FROM_TODAY[word]
            case [word] if (weekday := parse_weekday(word)) is not None:
                pass
            case [which, word] if which in _DIRECTIONS and (weekday := parse_weekday(word)) is not None:
                direction = _DIRECTIONS[which]
            case _:
                weekday = parse_weekday(words[0])
                calendar_date = parse_date(" ".join(words if weekday is None else words[1:]))
                if calendar_date is None or (clock and calendar_date.day is None):
                    return None
        return cls(clock, calendar_date, days_from_today, weekday, direction, offset, abbreviation)

    def resolve(self, now: datetime, zone: tzinfo | None, *, backward: bool) -> datetime:
        """Return the timestamp in UTC. Without a full date, it is the next occurrence, or the latest if `backward`.

        Raises:
            ValueError: The parts contradict each other, or daylight saving time skips or repeats the time.
        """
        zone = self.offset or zone
        days = self._possible_days(now.astimezone(zone).date(), -1 if backward else 1)
        candidates = [datetime.combine(day, time()) + self.clock for day in days]

        def is_on_requested_side(local: datetime) -> bool:
            return any(at <= now if backward else at > now for at in _readings(local, zone))

        return self._select_reading(next(filter(is_on_requested_side, candidates), candidates[0]), zone)

    def _possible_days(self, today: date, step: int) -> list[date]:
        """Return the days that the parts can name, nearest first. `step` is 1 to look ahead, and -1 to look back."""
        if self.calendar_date is not None:
            return [self._full_date(self.calendar_date, today, step)]
        if self.days_from_today is not None:
            return [today + timedelta(days=self.days_from_today)]
        distances = range(1 if self.direction else 0, 8)  # `next monday` and `last monday` are never today.
        days = (today + timedelta(days=distance * (self.direction or step)) for distance in distances)
        return [day for day in days if self.weekday in {None, day.weekday()}]

    def _full_date(self, typed: TypedDate, today: date, step: int) -> date:
        month_and_day = (typed.month, typed.day or 1)
        year = typed.year
        if year is None:
            current = (today.month, today.day)
            has_passed = month_and_day < current if step > 0 else month_and_day > current
            year = today.year + step if has_passed else today.year
        if year not in _YEARS:
            raise ValueError(f"is out of range. Use a year from {_YEARS[0]} to {_YEARS[-1]}")
        if month_and_day == (2, 29) and not isleap(year):
            raise ValueError(f"does not exist in {year}. Use another day")
        day = date(year, *month_and_day)
        if self.weekday not in {None, day.weekday()}:
            raise ValueError(f"has the wrong weekday: {day} is a {WEEKDAYS[day.weekday()].title()}. Give only one")
        return day

    def _select_reading(self, local: datetime, zone: tzinfo | None) -> datetime:
        """Return the one timestamp at which the user's clock shows `local`."""
        shown = [reading.astimezone(zone) for reading in _readings(local, zone)]
        matching = [at for at in shown if at.replace(tzinfo=None) == local]
        if not self.clock and not self.abbreviation:
            # In a few zones the clocks change at midnight. The day still has one start.
            return (matching[0] if matching else shown[-1]).astimezone(UTC)
        if not matching:
            problem = f"is skipped by daylight saving time on {local.date()}"
            raise ValueError(f"{problem}. Use another time, such as {shown[-1]:%H:%M}")
        if self.abbreviation:
            matching = [at for at in matching if (at.tzname() or "").lower() == self.abbreviation]
        if not matching:
            problem = f"does not end with your time zone, which is {shown[0].tzname()} on that day"
            raise ValueError(f"{problem}. Remove the last word, or use a UTC offset such as +01:00")
        if len(matching) > 1:
            first, second = (f'"{at:%Y-%m-%d %H:%M %:z}"' for at in matching)
            raise ValueError(f"occurs twice, because the clocks go back. Use {first} or {second}, or another time")
        return matching[0].astimezone(UTC)


def _readings(local: datetime, zone: tzinfo | None) -> list[datetime]:
    """Return a local time in UTC. There are two results, in order, if daylight saving time skips or repeats it."""
    return sorted({local.replace(tzinfo=zone, fold=occurrence).astimezone(UTC) for occurrence in (0, 1)})


def _is_zone_abbreviation(word: str) -> bool:
    is_word_of_day = word in {"at", "next", "last", "oct", "sept"} or parse_weekday(word) is not None
    return _ZONE_ABBREVIATION.fullmatch(word) is not None and not is_word_of_day


def _parse_offset(match: re.Match[str]) -> tzinfo | None:
    if not match["sign"]:
        return UTC if match["offset"] else None
    offset = timedelta(hours=int(match["hours"]), minutes=int(match["minutes"] or 0))
    return timezone(-offset if match["sign"] == "-" else offset)
