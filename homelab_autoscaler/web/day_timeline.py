"""Lays out a machine's history as one bar for each day. A position is a minute of the local clock, from 0 to 1440."""

from collections import defaultdict
from dataclasses import dataclass, field
from datetime import date, datetime, time, timedelta
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.v2alpha1.history import RETENTION
from homelab_autoscaler.views.boots import BootReport, format_day_and_time

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import tzinfo

    from homelab_autoscaler.views.boot_summary import BootHistory
    from homelab_autoscaler.views.boots import GapReport, Period, StretchReport

_DAY_WIDTH: Final = 1440
_MIN_WIDTH: Final = 10
"""Keeps a boot of two minutes visible on a phone."""
_LAYERS: Final = ("off", "failed", "idle", "on", "gap")
"""The CSS classes of a bar's parts, from bottom to top."""


class Entry(NamedTuple):
    """A boot or a gap as one day lists it. Only a boot has `stretches`, which are those of that day."""

    period: BootReport | GapReport
    left: int
    right: int
    stretches: list[StretchReport] | None


@dataclass(slots=True)
class Day:
    """One line of the timeline."""

    date: date
    zone: tzinfo
    entries: list[Entry] = field(default_factory=list)
    paths: dict[str, str] = field(default_factory=lambda: dict.fromkeys(_LAYERS, ""))

    @property
    def boot_count(self) -> int:
        """The number of boots that overlap the day."""
        return sum(isinstance(entry.period, BootReport) for entry in self.entries)

    def format_period(self, period: Period) -> str:
        """Format the start and the end of a period. They have dates unless both are on this day."""
        times = [at.astimezone(self.zone) for at in (period.start, period.end) if at]
        has_dates = any(at.date() != self.date for at in times)
        start, end, *_ = *(format_day_and_time(at, self.zone) if has_dates else f"{at:%H:%M}" for at in times), "now"
        return f"{start} to {end}"

    def extent(self, start: datetime, end: datetime) -> tuple[int, int]:
        """Return the left and right edge of a period."""
        left = min(self._position(start), _DAY_WIDTH - _MIN_WIDTH)
        return left, max(left + _MIN_WIDTH, self._position(end))

    def draw(self, layer: str, start: datetime, end: datetime) -> None:
        """Add a rectangle of height 1 to a layer's SVG path."""
        left, right = self.extent(start, end)
        self.paths[layer] += f"M{left} 0H{right}v1H{left}z"

    def _position(self, at: datetime) -> int:
        since_midnight = at.astimezone(self.zone).replace(tzinfo=None) - datetime.combine(self.date, time())
        return max(0, min(since_midnight // timedelta(minutes=1), _DAY_WIDTH))


def timeline_days(report: BootHistory, now: datetime, zone: tzinfo) -> list[Day]:
    """Return the days that the history covers, newest first."""
    if report.since is None:
        return []
    periods: list[BootReport | GapReport] = sorted([*report.boots, *report.gaps], key=lambda period: period.start)
    earliest = max(now - RETENTION, min([report.since, *(period.start for period in periods[:1])]))
    first, last = min(earliest, now).astimezone(zone).date(), now.astimezone(zone).date()
    days = [Day(first + timedelta(days=offset), zone) for offset in range((last - first).days + 1)]

    for day in days:
        if day.date >= report.since.astimezone(zone).date():
            day.draw("off", report.since, now)
    for period in periods:
        _add_period(days, period)
    return days[::-1]


def _add_period(days: Sequence[Day], period: BootReport | GapReport) -> None:
    """Draw and list a boot or a gap on each of its days."""
    for layer, part in _parts(period):
        for day in _days_of(days, part):
            day.draw(layer, part.start, part.last_time)
    stretches_by_date = defaultdict(list)
    for stretch in period.stretches if isinstance(period, BootReport) else ():
        for day in _days_of(days, stretch):
            stretches_by_date[day.date].append(stretch)
    for day in _days_of(days, period):
        stretches = stretches_by_date[day.date] if isinstance(period, BootReport) else None
        day.entries.append(Entry(period, *day.extent(period.start, period.last_time), stretches))


def _days_of(days: Sequence[Day], period: Period) -> Sequence[Day]:
    """Return the part of consecutive days that a period overlaps."""
    last_second = max(period.start, period.last_time - timedelta(seconds=1))
    first, last = ((at.astimezone(days[0].zone).date() - days[0].date).days for at in (period.start, last_second))
    return days[max(0, first) : max(0, last + 1)]


def _parts(period: BootReport | GapReport) -> Iterator[tuple[str, Period]]:
    """Yield the parts to draw, each with its layer."""
    if not isinstance(period, BootReport):
        yield "gap", period
    elif period.has_failed:
        yield "failed", period
    else:
        yield from (("idle" if it.causes == () else "on", it) for it in period.stretches if it.gap is None)
