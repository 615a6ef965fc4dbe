"""The coming days of a schedule as a picture for terminals: a row per local day, a cell per half hour.

The picture reads without colours, and in a terminal that shows ASCII alone.
"""

from __future__ import annotations

import textwrap
from collections import defaultdict
from dataclasses import dataclass, replace
from datetime import UTC, datetime, time, timedelta
from enum import StrEnum
from typing import TYPE_CHECKING, Final

from rich.text import Text

from homelab_api.conditions import readable
from homelab_autoscaler.schedule.window import active, next_change
from homelab_autoscaler.zones import next_shift, offset, utc

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import date, tzinfo

    from rich.console import Console, ConsoleOptions

    from homelab_autoscaler.schedule.timetable import Calendar
    from homelab_autoscaler.schedule.window import Override

_LABEL: Final = 11
"""Columns of a row's day."""
_NOTE: Final = 16
"""Columns that a note beside a row needs at least."""
_SIZES: Final = (15, 30, 60, 120)
"""Minutes of a cell; the smallest that fits is taken."""
_LONGEST_REASON: Final = 100
_DAY: Final = timedelta(days=1)


class Cell(StrEnum):
    """What a cell shows, in the words of the legend."""

    OPEN = "open"
    PARTLY = "partly open"
    KEPT_CLOSED = "kept closed"
    CLOSED = "closed"
    SKIPPED = "skipped by the clocks"


_GLYPHS: Final = {
    Cell.OPEN: ("█", "#", "green"),
    Cell.PARTLY: ("▄", "+", "green"),
    Cell.KEPT_CLOSED: ("x", "x", "yellow"),
    Cell.CLOSED: ("·", ".", "dim"),
    Cell.SKIPPED: (" ", " ", ""),
}
"""Of each cell: its character, the one for terminals of ASCII alone, and its style."""


@dataclass(frozen=True, slots=True)
class Picture:
    """A renderable for rich: the days from the local day of `now` on.

    Attributes:
        calendar: the schedule.
        now: an aware instant, which is marked.
        days: how many local days.
        override: what counts instead of the schedule for a while, from `now` on.
        present: whether `now` is the present.
    """

    calendar: Calendar
    now: datetime
    days: int = 7
    override: Override | None = None
    present: bool = True

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> Iterator[Text]:
        """The hours, the days with their marks, and what the characters mean."""
        del console
        size = next((size for size in _SIZES if _LABEL + 1440 // size + 2 + _NOTE <= options.max_width), _SIZES[-1])
        glyph = 1 if options.ascii_only else 0
        days = _cells(self, size)
        marks = _marks(self)
        yield _scale(size)
        for day, cells in days.items():
            line = Text(f"{day:%a %d %b} ".ljust(_LABEL), style="bold" if day == self.today else "")
            for cell in cells:
                line.append(_GLYPHS[cell][glyph], _GLYPHS[cell][2])
            yield from _noted(line, self._note(day), options.max_width)
            for minute, text in marks[day]:
                yield _pointer(minute // size, text, options.max_width, "^" if options.ascii_only else "▲")
        shown = {cell for cells in days.values() for cell in cells} - {Cell.SKIPPED}
        yield Text("")
        yield Text("   ").join(
            Text(f"{_GLYPHS[cell][glyph]} {cell}", _GLYPHS[cell][2]) for cell in Cell if cell in shown
        )

    @property
    def today(self) -> date:
        """The local day of `now`."""
        return self.now.astimezone(self.calendar.zone).date()

    def _note(self, day: date) -> str:
        """Why the day has no windows, said on the first row that it is true of."""
        exception = self.calendar.exception_on(day.toordinal())
        if exception is None:
            return ""
        if day > self.today and self.calendar.exception_on(day.toordinal() - 1) is exception:
            return "as above"
        return readable(exception.reason, _LONGEST_REASON) or "exception"


def _cells(picture: Picture, size: int) -> dict[date, list[Cell]]:
    """The cells of each day. What would be open without exceptions and override, and is not, is kept closed."""
    plain = replace(picture, calendar=replace(picture.calendar, exceptions=()), override=None)
    is_open, shown = _minutes(picture, size)
    meant, _ = _minutes(plain, size)

    def cell(key: tuple[date, int]) -> Cell:
        if not shown[key]:
            return Cell.SKIPPED
        if is_open[key]:
            return Cell.OPEN if is_open[key] == shown[key] else Cell.PARTLY
        return Cell.KEPT_CLOSED if meant[key] else Cell.CLOSED

    days = [picture.today + number * _DAY for number in range(picture.days)]
    return {day: [cell((day, number)) for number in range(1440 // size)] for day in days}


class _Minutes(defaultdict["tuple[date, int]", timedelta]):
    """Time by local day and cell."""

    def __init__(self) -> None:
        super().__init__(timedelta)


def _minutes(picture: Picture, size: int) -> tuple[_Minutes, _Minutes]:
    """How long a window is open in each cell, and how long the clocks show the cell's time at all."""
    is_open, shown = _Minutes(), _Minutes()
    for start, end, state in _spells(picture):
        # Between two changes of the clocks local time is UTC and a constant.
        ahead = offset(picture.calendar.zone, start)
        wall, last = start + ahead, end + ahead
        while wall < last:
            cell = wall.date(), (wall.hour * 60 + wall.minute) // size
            until = min(last, _midnight(wall.date(), UTC) + timedelta(minutes=(cell[1] + 1) * size))
            shown[cell] += until - wall
            is_open[cell] += (until - wall) * state
            wall = until
    return is_open, shown


def _spells(picture: Picture) -> Iterator[tuple[datetime, datetime, bool]]:
    """The days in parts, each with its state, at whose ends windows or clocks change."""
    calendar, zone, now = picture.calendar, picture.calendar.zone, picture.now.astimezone(UTC)
    start, end = _midnight(picture.today, zone), _midnight(picture.today + picture.days * _DAY, zone)
    while start < end:
        override = picture.override if start >= now else None
        change = next_change(calendar, start, override)
        until = min(end, change.at) if change else end
        if start < now < until:
            until = now
        until = next_shift(zone, utc(start), until) or until
        yield start, until, active(calendar, start, override)
        start = until


def _midnight(day: date, zone: tzinfo) -> datetime:
    """When a day begins."""
    return datetime.combine(day, time(), zone).astimezone(UTC)


def _marks(picture: Picture) -> dict[date, list[tuple[int, str]]]:
    """What is pointed at below a day: the minute by the wall clock, and the text."""
    zone = picture.calendar.zone
    wall = picture.now.astimezone(zone)
    marks = defaultdict(
        list, {wall.date(): [(wall.hour * 60 + wall.minute, f"{'now ' * picture.present}{wall:%H:%M}")]}
    )
    start, end = _midnight(picture.today, zone), _midnight(picture.today + picture.days * _DAY, zone)
    while (shift := next_shift(zone, start, end)) is not None:
        before = shift + offset(zone, start)
        after = shift.astimezone(zone)
        again = " again" if after.replace(tzinfo=UTC) < before else ""
        clock = "%H:%M" if before.time() != after.time() else "%a %H:%M"  # a zone may leave out a whole day
        text = f"{before.strftime(clock)} becomes {after.strftime(clock)}{again}"
        marks[before.date()].append((before.hour * 60 + before.minute, text))
        start = shift
    return marks


def _scale(size: int) -> Text:
    """The hours above the cells, each where it begins."""
    step = 3 if size <= 60 else 6
    hours = "".join(str(hour).ljust(step * 60 // size) for hour in range(0, 24, step))
    return Text(" " * _LABEL + hours + "24", style="dim")


def _pointer(column: int, text: str, width: int, arrow: str) -> Text:
    """A line below a day that points at one of its cells."""
    at = _LABEL + column
    if at + 2 + len(text) <= width:
        return Text(" " * at + f"{arrow} {text}", style="cyan")
    return Text(f"{text} {arrow}".rjust(at + 1), style="cyan")


def _noted(line: Text, note: str, width: int) -> Iterator[Text]:
    """The line with a note beside it, which goes on below where it is long."""
    column = len(line) + 2
    parts = textwrap.wrap(note, max(width - column, _NOTE)) or [""]
    yield line + Text(f"  {parts[0]}".rstrip(), style="yellow")
    for part in parts[1:]:
        yield Text(" " * column + part, style="yellow")
