"""Parses weekdays, times of day and calendar dates as people type them, in English. Nothing here has a time zone.

Each function takes text that has been through `fold`.
"""

import re
from datetime import date, datetime, timedelta
from typing import Final, NamedTuple

from homelab_api.meta import MAX_SCALAR_LENGTH

WEEKDAYS: Final = ("monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday")

TIME_OF_DAY: Final = re.compile(
    r"(?P<word>noon|midday|midnight)"
    r"|(?P<hour12>0?[1-9]|1[0-2])(?:[:.](?P<minute12>[0-5][0-9])(?::(?P<second12>[0-5][0-9]))?)? ?(?P<half>[ap])\.?m\.?"
    r"|(?P<hour>[01]?[0-9]|2[0-3]|24(?=:00(?!:0[1-9]|:[1-5]))):(?P<minute>[0-5][0-9])(?::(?P<second>[0-5][0-9]))?"
)
_DATE_PART: Final = re.compile(r"[0-9]+(?:st|nd|rd|th)?|[a-z]+")
_YEAR: Final = re.compile(r"(?<![0-9])[12][0-9]{3}(?![0-9])")
# dateutil takes missing parts from a default. A part was typed if it is the same with both of these leap years.
_DEFAULTS: Final = (datetime(2000, 1, 1), datetime(2004, 3, 2))  # noqa: DTZ001 - only the dates are used


class TypedDate(NamedTuple):
    """A date whose year or day may have been left out."""

    year: int | None
    month: int
    day: int | None


class AmbiguousDateError(ValueError):
    """The day and the month of a date could be swapped. The message gives both readings."""


def parse_weekday(text: str) -> int | None:
    """Return 0 for `mon`, `monday` or `mondays`, up to 6 for Sunday. Return None for any other text."""
    word = text.removesuffix(".").removesuffix("s")
    return next((number for number, name in enumerate(WEEKDAYS) if len(word) >= 3 and name.startswith(word)), None)


def parse_time_of_day(text: str) -> timedelta | None:
    """Return the time on the clock for `7:30`, `7pm` or `noon`, from `00:00` to `24:00`. Return None for other text."""
    match = TIME_OF_DAY.fullmatch(text)
    if match is None:
        return None
    if match["word"]:
        return timedelta(hours=0 if match["word"] == "midnight" else 12)
    hours = int(match["hour"] or int(match["hour12"]) % 12 + (12 if match["half"] == "p" else 0))
    minutes, seconds = match["minute"] or match["minute12"] or 0, match["second"] or match["second12"] or 0
    return timedelta(hours=hours, minutes=int(minutes), seconds=int(seconds))


def parse_date(text: str) -> TypedDate | None:
    """Parse a date such as `2027-01-22`, `22.1.2027`, `jan 22nd` or `dec 2026`. Return None for any other text.

    A year needs four digits, and a date without a year needs the name of its month.

    Raises:
        AmbiguousDateError: The text is like `01/02/2027`.
    """
    if len(text) > MAX_SCALAR_LENGTH or not re.fullmatch(r"[-a-z0-9.,/ ]+", text):
        return None
    # The import takes 30 ms, which most commands and the operator never need.
    from dateutil import parser  # noqa: PLC0415

    parts = [part for part in _DATE_PART.findall(text) if part != "of"]
    month_names = [part for part in parts if part.isalpha()]
    has_year = _YEAR.search(text) is not None
    if not (has_year or month_names) or not all(map(parser.parserinfo().month, month_names)):
        return None
    spaced = " ".join(parts)
    try:
        first, second = (parser.parse(spaced, default=default).date() for default in _DEFAULTS)
        swapped = parser.parse(spaced, default=_DEFAULTS[0], dayfirst=True).date()
    except ValueError, OverflowError:
        return None
    year, day = first.year if first.year == second.year else None, first.day if first.day == second.day else None
    # dateutil skips some numbers and guesses the meaning of others, so each part must be accounted for.
    if first.month != second.month or has_year != bool(year) or len(parts) != 1 + has_year + bool(day):
        return None
    if _YEAR.fullmatch(parts[0]):  # The month follows a leading year.
        return TypedDate(year, first.month, day) if month_names or parts[1].lstrip("0") == str(first.month) else None
    if swapped != first:
        raise AmbiguousDateError(f"can mean two dates. Use {_describe(first)} or {_describe(swapped)}")
    return TypedDate(year, first.month, day)


def _describe(day: date) -> str:
    return f"{day.isoformat()} for {day.day} {day:%B}"
