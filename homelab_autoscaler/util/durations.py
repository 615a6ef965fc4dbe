"""Parses a duration as people type it. Custom resources and stored records use the syntax of Go instead."""

import re
from decimal import Decimal
from typing import TYPE_CHECKING, Final

from homelab_api.meta import MAX_SCALAR_LENGTH, abbreviate, parse_duration
from homelab_autoscaler.util.typed_text import fold

if TYPE_CHECKING:
    from datetime import timedelta

_SPELLINGS: Final = {
    "w": ("wk", "wks", "week", "weeks"),
    "d": ("day", "days"),
    "h": ("hr", "hrs", "hour", "hours"),
    "m": ("min", "mins", "minute", "minutes"),
    "s": ("sec", "secs", "second", "seconds"),
    "ms": (),
    "us": ("\N{GREEK SMALL LETTER MU}s",),
    "ns": (),
}
_UNITS: Final = {spelling: unit for unit, spellings in _SPELLINGS.items() for spelling in (unit, *spellings)}
# A comma before three digits is not accepted, because `1,500` has two meanings.
_NUMBER: Final = r"[0-9]*[.][0-9]+|[0-9]+(?:,[0-9]{1,2})?|an?(?= )"
_PART: Final = re.compile(rf"(?P<number>{_NUMBER}) ?(?P<unit>[^\W\d]+)[.]?(?:,? and |, ?| |(?<![.])|$)")
_HOURS_AND_MINUTES: Final = re.compile(r"([0-9]+) ?[:h] ?([0-5][0-9])")


def parse_typed_duration(text: str) -> timedelta:
    """Parse a duration such as `90m`, `1h 30min`, `1.5 hours` or `1w`. A day is always 24 hours.

    Raises:
        ValueError: The text is not a duration. The message has the value and the fix.
    """
    if len(text) > MAX_SCALAR_LENGTH:
        raise ValueError(f'duration "{abbreviate(text)}" is too long: use a value such as 90m')
    folded = fold(text)
    parts = list(_PART.finditer(folded))
    if not parts or "".join(part[0] for part in parts) != folded or any(part["unit"] not in _UNITS for part in parts):
        raise ValueError(f'duration "{text}" is invalid: {_suggest_fix(folded)}')
    return parse_duration("".join(_in_go_syntax(part["number"], _UNITS[part["unit"]]) for part in parts))


def _in_go_syntax(number: str, unit: str) -> str:
    amount = Decimal(1 if number in {"a", "an"} else number.replace(",", "."))
    return f"{amount * 7:f}d" if unit == "w" else f"{amount:f}{unit}"


def _suggest_fix(folded: str) -> str:
    if match := _HOURS_AND_MINUTES.fullmatch(folded):
        return f"give each number a unit, such as {int(match[1])}h{int(match[2])}m"
    if re.fullmatch(r"[0-9]*[.]?[0-9]+", folded):
        return f"add a unit, such as {folded}m or {folded}h"
    if re.search(r"[0-9 ](mo|months?|y|yrs?|years?)\b", folded):
        return "months and years vary in length, so use days or weeks, such as 30d"
    return "use the units s, m, h, d and w, such as 90s, 1h30m or 2d"
