"""States the meaning of valid schedules that users often mean differently, such as the hours `9-5`.

A range that ends before it starts wraps around, as in 5-Spot. It gets a note if it then covers more than half of the
day, week or year. A shorter one, such as `22-6`, is almost always intended.
"""

from typing import TYPE_CHECKING, Final

from homelab_autoscaler.schedule.parser import DAY_RANGES, DAYS, HOUR_RANGES, parse_schedule, validate_windows
from homelab_autoscaler.schedule.window import MINUTES_PER_DAY

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from homelab_api.fivespot.v1beta1 import Windows
    from homelab_autoscaler.schedule.parser import RangeSyntax
    from homelab_autoscaler.schedule.window import ClosedDays, WeeklyWindow

_NOON: Final = 12
_DAYS_PER_YEAR: Final = 366


def schedule_notes(schedule: Windows, path: str) -> list[str]:
    """Return sentences that start with a field below `path`. An invalid schedule has none."""
    if validate_windows(schedule, path):
        return []
    parsed = parse_schedule(schedule)
    notes = [*_day_notes(f"{path}.daysOfWeek", schedule.days_of_week), *_hour_notes(path, schedule.hours_of_day)]
    for index, (entry, window) in enumerate(zip(schedule.windows, parsed.windows, strict=True)):
        notes += _day_notes(f"{path}.windows[{index}].days", entry.days)
        notes += _window_notes(f"{path}.windows[{index}]", window)
    for index, days in enumerate(parsed.exceptions):
        notes += _exception_notes(f"{path}.exceptions[{index}]", days)
    if "timezone" not in schedule.model_fields_set and (schedule.hours_of_day or schedule.windows):
        notes.append(f"{path}.timezone is not set, so the times are in UTC. Set it, such as to Europe/Berlin or UTC")
    return notes


def _long_wraps(entries: Sequence[str], syntax: RangeSyntax) -> Iterator[tuple[str, int, int, int]]:
    """Yield the text, first number, last number and length of each range that wraps around and covers over half."""
    for text in (part.strip() for entry in entries for part in entry.split(",")):
        first, last = syntax.parse_bounds(text) or (0, 0)
        if last < first and (length := syntax.size - first + last + 1) > syntax.size / 2:
            yield text, first, last, length


def _day_notes(field: str, entries: Sequence[str]) -> Iterator[str]:
    for text, first, last, length in _long_wraps(entries, DAY_RANGES):
        if length < len(DAYS):  # `sun-sat` is the whole week, as intended.
            listed = ",".join((*DAYS[first:], *DAYS[: last + 1]))
            yield (
                f'{field}: "{text}" continues into the next week. If you mean these {length} days, write "{listed}". '
                f'Otherwise, write "{DAYS[last]}-{DAYS[first]}"'
            )


def _hour_notes(path: str, entries: Sequence[str]) -> Iterator[str]:
    for text, first, last, length in _long_wraps(entries, HOUR_RANGES):
        other = f"{first}-{last + _NOON}" if first <= _NOON else f"{last}-{first}"
        yield (
            f'{path}.hoursOfDay: "{text}" means {length} hours, from {first:02}:00 to {last:02}:59 across midnight. '
            f'If you mean that, write "{first}-23,0-{last}". Otherwise, write for example "{other}"'
        )


def _window_notes(field: str, window: WeeklyWindow) -> Iterator[str]:
    """Only a start in the morning gets a note, because 18:00 to 08:00 is the usual way to write a night."""
    if window.end > MINUTES_PER_DAY and window.start < (_NOON + 1) * 60 and window.end - window.start > _NOON * 60:
        start, end = window.start, window.end - MINUTES_PER_DAY
        yield (
            f"{field} lasts from {_clock(start)} to {_clock(end)} on the next day. If you mean the same day, use the "
            f'24-hour clock, such as "{_clock(end + _NOON * 60)}". Otherwise, split the window at 24:00'
        )


def _clock(minutes: int) -> str:
    return f"{minutes // 60:02}:{minutes % 60:02}"


def _exception_notes(field: str, days: ClosedDays) -> Iterator[str]:
    if 0 < days.first - days.last < _DAYS_PER_YEAR / 2:
        yield (
            f'{field} lasts from "{days.source.from_}" to "{days.source.to}" of the next year. If you mean the days '
            "between these dates, swap from and to"
        )
