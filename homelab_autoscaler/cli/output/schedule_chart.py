"""Draws a schedule in the terminal, with one row per local day and one cell per 15 to 120 minutes.

The chart is readable without colors and on ASCII-only terminals.
"""

import textwrap
from collections import defaultdict
from dataclasses import dataclass, replace
from datetime import UTC, datetime, time, timedelta
from enum import StrEnum
from typing import TYPE_CHECKING, Final, NamedTuple

from rich.text import Text

from homelab_api.conditions import sanitize_message
from homelab_autoscaler.schedule.window import is_window_open, next_change
from homelab_autoscaler.util.time_zones import next_offset_change, to_utc_second, utc_offset

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import date, tzinfo

    from rich.console import Console, ConsoleOptions

    from homelab_autoscaler.schedule.window import Calendar, ScheduleOverride

_LABEL_WIDTH: Final = 11
"""Width of the date at the start of each row."""
_MIN_NOTE_WIDTH: Final = 16
"""Minimum width of the note next to a row."""
_CELL_MINUTES: Final = (15, 30, 60, 120)
"""Possible minutes per cell. The smallest value that fits the terminal is used."""
_MAX_REASON_LENGTH: Final = 100
_DAY: Final = timedelta(days=1)
_MINUTES_PER_DAY: Final = 24 * 60
_NOTE_GAP: Final = 2
"""Spaces between a row and its note."""


class CellState(StrEnum):
    """The state of a cell. The values appear in the legend."""

    OPEN = "open"
    PARTLY = "partly open"
    KEPT_CLOSED = "kept closed"
    """An exception, such as a holiday, or an override closes a regular window."""
    CLOSED = "closed"
    SKIPPED = "skipped by a clock change"
    """This local time does not exist, for example because daylight saving time starts."""


class _Glyph(NamedTuple):
    unicode: str
    ascii: str
    style: str

    def character(self, options: ConsoleOptions) -> str:
        return self.ascii if options.ascii_only else self.unicode


_GLYPHS: Final = {
    CellState.OPEN: _Glyph("█", "#", "green"),
    CellState.PARTLY: _Glyph("▄", "+", "green"),
    CellState.KEPT_CLOSED: _Glyph("x", "x", "yellow"),
    CellState.CLOSED: _Glyph("·", ".", "dim"),
    CellState.SKIPPED: _Glyph(" ", " ", ""),
}


@dataclass(frozen=True, slots=True)
class ScheduleChart:
    """A Rich renderable that shows a schedule, starting with the local day of `now`.

    Attributes:
        calendar: The parsed schedule.
        now: The timezone-aware time to mark in the chart.
        days: The number of days to show.
        override: A manual override. It applies from `now` on.
        is_current_time: Whether to label the mark as "now".
    """

    calendar: Calendar
    now: datetime
    days: int = 7
    override: ScheduleOverride | None = None
    is_current_time: bool = True

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> Iterator[Text]:
        """Yield the hour axis, each day with its markers, and the legend."""
        del console
        cell_minutes = _minutes_per_cell(options.max_width)
        arrow = "^" if options.ascii_only else "▲"
        cells_by_day = _cells_by_day(self, cell_minutes)
        markers = _markers_by_day(self)
        yield _hour_axis(cell_minutes)
        for day, cells in cells_by_day.items():
            line = Text(f"{day:%a %d %b} ".ljust(_LABEL_WIDTH), style="bold" if day == self.today else "")
            for cell in cells:
                line.append(_GLYPHS[cell].character(options), _GLYPHS[cell].style)
            yield from _with_note(line, self._exception_note(day), options.max_width)
            for minute, text in markers[day]:
                yield _marker_line(minute // cell_minutes, text, options.max_width, arrow)
        legend_states = {cell for cells in cells_by_day.values() for cell in cells} - {CellState.SKIPPED}
        yield Text("")
        yield Text("   ").join(
            Text(f"{_GLYPHS[cell].character(options)} {cell}", _GLYPHS[cell].style)
            for cell in CellState
            if cell in legend_states
        )

    @property
    def today(self) -> date:
        """The date of `now` in the schedule's time zone."""
        return self.now.astimezone(self.calendar.zone).date()

    def _exception_note(self, day: date) -> str:
        """Return the note next to a day's row: the reason of the schedule exception on that day, or "".

        If an exception covers several days, only its first row shows the reason. The others show "as above".
        """
        exception = self.calendar.exception_on(day.toordinal())
        if exception is None:
            return ""
        if day > self.today and self.calendar.exception_on(day.toordinal() - 1) is exception:
            return "as above"
        return sanitize_message(exception.reason, _MAX_REASON_LENGTH) or "exception"


def _minutes_per_cell(width: int) -> int:
    """Return the finest resolution at which a row and its note fit the terminal."""
    for cell_minutes in _CELL_MINUTES:
        if _LABEL_WIDTH + _MINUTES_PER_DAY // cell_minutes + _NOTE_GAP + _MIN_NOTE_WIDTH <= width:
            return cell_minutes
    return _CELL_MINUTES[-1]


def _cells_by_day(chart: ScheduleChart, cell_minutes: int) -> dict[date, list[CellState]]:
    """Return the state of each cell, by local day."""
    # Comparing with a chart that has no exceptions or override tells KEPT_CLOSED from CLOSED.
    regular_chart = replace(chart, calendar=replace(chart.calendar, exceptions=()), override=None)
    open_time, total_time = _cell_durations(chart, cell_minutes)
    regular_open_time, _ = _cell_durations(regular_chart, cell_minutes)

    def cell_state(key: tuple[date, int]) -> CellState:
        if not total_time[key]:
            return CellState.SKIPPED
        if open_time[key]:
            return CellState.OPEN if open_time[key] == total_time[key] else CellState.PARTLY
        return CellState.KEPT_CLOSED if regular_open_time[key] else CellState.CLOSED

    days = [chart.today + number * _DAY for number in range(chart.days)]
    return {day: [cell_state((day, index)) for index in range(_MINUTES_PER_DAY // cell_minutes)] for day in days}


class _CellDurations(defaultdict["tuple[date, int]", timedelta]):
    """Durations, keyed by local date and cell index."""

    def __init__(self) -> None:
        super().__init__(timedelta)


def _cell_durations(chart: ScheduleChart, cell_minutes: int) -> tuple[_CellDurations, _CellDurations]:
    """Return the open time and the total time of each cell. Totals vary when the UTC offset changes."""
    open_time = _CellDurations()
    total_time = _CellDurations()
    for start, end, window_open in _segments(chart):
        # The UTC offset is constant within a segment. Adding it gives local wall-clock times that are still labelled
        # UTC, so that the arithmetic below is not affected by clock changes. `cell_end` is labelled the same way.
        zone_offset = utc_offset(chart.calendar.zone, start)
        local, local_end = start + zone_offset, end + zone_offset
        while local < local_end:
            day = local.date()
            index = _minute_of_day(local) // cell_minutes
            cell_end = _midnight(day, UTC) + timedelta(minutes=(index + 1) * cell_minutes)
            until = min(local_end, cell_end)
            total_time[day, index] += until - local
            if window_open:
                open_time[day, index] += until - local
            local = until
    return open_time, total_time


def _segments(chart: ScheduleChart) -> Iterator[tuple[datetime, datetime, bool]]:
    """Yield `(start, end, is_open)`, splitting the days where a window or the UTC offset changes."""
    calendar = chart.calendar
    zone = calendar.zone
    now = chart.now.astimezone(UTC)
    start, end = _midnight(chart.today, zone), _midnight(chart.today + chart.days * _DAY, zone)
    while start < end:
        override = chart.override if start >= now else None
        change = next_change(calendar, start, override)
        until = min(end, change.at) if change else end
        if start < now < until:  # Split at `now` as well, because the override applies only from then on.
            until = now
        until = next_offset_change(zone, to_utc_second(start), until) or until
        yield start, until, is_window_open(calendar, start, override)
        start = until


def _minute_of_day(at: datetime) -> int:
    return at.hour * 60 + at.minute


def _midnight(day: date, zone: tzinfo) -> datetime:
    """Return the start of a local day, in UTC."""
    return datetime.combine(day, time(), zone).astimezone(UTC)


def _markers_by_day(chart: ScheduleChart) -> dict[date, list[tuple[int, str]]]:
    """Return each day's markers as `(minute of the day, text)`: one for `now` and one per UTC offset change."""
    zone = chart.calendar.zone
    local = chart.now.astimezone(zone)
    label = f"now {local:%H:%M}" if chart.is_current_time else f"{local:%H:%M}"
    markers: dict[date, list[tuple[int, str]]] = defaultdict(list)
    markers[local.date()].append((_minute_of_day(local), label))
    start, end = _midnight(chart.today, zone), _midnight(chart.today + chart.days * _DAY, zone)
    while (change_at := next_offset_change(zone, start, end)) is not None:
        before = change_at + utc_offset(zone, start)  # The wall-clock time just before the change, labelled UTC.
        after = change_at.astimezone(zone)
        clocks_go_back = after.replace(tzinfo=UTC) < before
        again = " again" if clocks_go_back else ""
        # If a time zone change skips a whole day, only the weekday differs.
        time_format = "%a %H:%M" if before.time() == after.time() else "%H:%M"
        text = f"{before.strftime(time_format)} becomes {after.strftime(time_format)}{again}"
        markers[before.date()].append((_minute_of_day(before), text))
        start = change_at
    return markers


def _hour_axis(cell_minutes: int) -> Text:
    """Return the line of hour labels above the cells."""
    hours_per_label = 3 if cell_minutes <= 60 else 6
    hours = "".join(str(hour).ljust(hours_per_label * 60 // cell_minutes) for hour in range(0, 24, hours_per_label))
    return Text(" " * _LABEL_WIDTH + hours + "24", style="dim")


def _marker_line(column: int, text: str, width: int, arrow: str) -> Text:
    """Return a line with an arrow that points at a cell in the row above.

    The text follows the arrow, or precedes it if there is no room on the right.
    """
    position = _LABEL_WIDTH + column
    if position + 2 + len(text) <= width:
        return Text(" " * position + f"{arrow} {text}", style="cyan")
    return Text(f"{text} {arrow}".rjust(position + 1), style="cyan")


def _with_note(line: Text, note: str, width: int) -> Iterator[Text]:
    """Yield the row with a note next to it. A long note wraps onto extra lines."""
    column = len(line) + _NOTE_GAP
    parts = textwrap.wrap(note, max(width - column, _MIN_NOTE_WIDTH)) or [""]
    yield line + Text(f"  {parts[0]}".rstrip(), style="yellow")
    for part in parts[1:]:
        yield Text(" " * column + part, style="yellow")
