"""Turns a machine's stored boots into the rows that `history`, the web UI and the JSON API show.

A boot consists of stretches, in each of which the same causes kept the machine on. A gap is a period in which the power
state is unknown. See docs/guides/history.md. The dataclasses are a public API, like those in `models`.
"""

from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import lru_cache
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.conditions import sanitize_message
from homelab_api.v2alpha1.history import MAX_TEXT_LENGTH, Ending, GapCause
from homelab_autoscaler.history.rows import stretch_spans
from homelab_autoscaler.views.base import JsonView
from homelab_autoscaler.views.times import format_time_span

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import tzinfo

    from homelab_api.v2alpha1.history import BootRow, Gap

UNKNOWN: Final = "unknown"
_ENDINGS: Final = {
    Ending.NOT_REQUESTED: "powered off, no longer needed",
    Ending.OFF: "set to off by a user",
    Ending.FORCE: "forced off by a user",
    Ending.KILL_SWITCH: "powered off by the kill switch",
    Ending.POWER_CUT: "shut down in a power cut",
    Ending.POWER_TEST: "powered off by a power test",
    Ending.SILENT: "went off without the operator",
    Ending.RESTARTED: "restarted",
    Ending.BOOT_FAILED: "did not start",
    Ending.UNKNOWN: UNKNOWN,
}
_GAPS: Final[dict[str, str]] = {
    GapCause.OPERATOR_DOWN: "the operator was not running",
    GapCause.RECLAIMED: "its owner had reclaimed the machine",
    GapCause.NO_ANSWER: "the machine did not respond",
    GapCause.NOT_MANAGED: "the machine had been removed from its pool",
}


@dataclass(frozen=True, slots=True)
class Period(JsonView):
    """A period of a machine's history."""

    start: datetime
    end: datetime | None
    """Null while it lasts."""
    seconds: float
    """Its length so far."""

    @property
    def last_time(self) -> datetime:
        """Its end, or the time of the report while it lasts."""
        return self.end or self.start + timedelta(seconds=self.seconds)

    def includes(self, at: datetime) -> bool:
        """Return whether a time is in it."""
        return self.start <= at and (self.end is None or at < self.end)


@dataclass(frozen=True, slots=True)
class GapReport(Period):
    """A period in which it is unknown whether the machine was on."""

    cause: str
    """OperatorDown, Reclaimed, NoAnswer or NotManaged."""
    text: str
    """The cause in words."""


@dataclass(frozen=True, slots=True)
class StretchReport(Period):
    """A part of a boot in which the same causes kept the machine on."""

    causes: tuple[str, ...] | None
    """Who or what kept the machine on. Empty while it was idle. Null if that is unknown."""
    gap: str | None
    """The cause of the gap that the stretch is in. Null if the machine is known to have been on."""
    text: str
    """The causes in words."""


@dataclass(frozen=True, slots=True)
class BootReport(Period):
    """One boot of a machine."""

    woken_by: str | None
    """Null if that is unknown."""
    last_kept_on_by: tuple[str, ...] | None
    """The causes of the last stretch that has any. Empty if the machine was only idle. Null if that is unknown."""
    idle_seconds: float | None
    """How long the machine was idle at the end, or has been idle so far. Null if that is unknown."""
    unknown_seconds: float
    """The part of the boot that overlaps gaps."""
    ending: str | None
    """NotRequested, Off, Force, KillSwitch, PowerCut, PowerTest, Silent, Restarted, BootFailed or Unknown.

    Null while the machine is on.
    """
    ending_text: str
    """How the boot has ended, in words."""
    stretches: tuple[StretchReport, ...]
    """The whole boot, oldest first."""

    @property
    def has_failed(self) -> bool:
        """Whether the machine did not respond to its startup."""
        return self.ending == Ending.BOOT_FAILED

    @property
    def last_kept_on_text(self) -> str:
        """What kept the machine on last, in words."""
        return UNKNOWN if self.last_kept_on_by is None else "; ".join(self.last_kept_on_by) or "nothing"

    @property
    def unknown_text(self) -> str:
        """How much of the boot is unknown, in words."""
        return format_seconds(self.unknown_seconds)

    @property
    def idle_text(self) -> str:
        """How long the machine was idle at the end, in words."""
        return UNKNOWN if self.idle_seconds is None else format_seconds(self.idle_seconds)


class _Part(NamedTuple):
    """A stretch whose end is not known yet."""

    start: datetime
    causes: tuple[str, ...] | None
    gap: str | None

    @property
    def text(self) -> str:
        if self.gap:
            return f"{UNKNOWN}, because {_GAPS[self.gap]}"
        return "not recorded" if self.causes is None else "; ".join(self.causes) or "nothing known (idle)"


def gap_report(gap: Gap, now: datetime) -> GapReport:
    """Return the report of a stored gap."""
    end = gap.until if gap.until and gap.until < now else None  # An ongoing outage of the operator lasts until now.
    return GapReport(gap.start, end, _seconds(gap.start, end or now), gap.cause, _GAPS[gap.cause])


def boot_report(row: BootRow, gaps: Sequence[GapReport], now: datetime) -> BootReport:
    """Return the report of a stored boot. `gaps` are those of the whole history."""
    end = max(row.start, row.until or now)
    own_gaps = [gap for gap in gaps if gap.start < end and (gap.end is None or gap.end > row.start)]
    stretches = tuple(_stretches(row, own_gaps, end))
    ending = (row.ending or Ending.UNKNOWN) if row.until else None
    is_in_gap = any(gap.end is None for gap in own_gaps)
    return BootReport(
        start=row.start,
        end=row.until,
        seconds=_seconds(row.start, end),
        woken_by=_plain_name(row.woken_by) or None,
        last_kept_on_by=_last_causes(stretches),
        idle_seconds=_idle_seconds_at_end(stretches),
        unknown_seconds=sum(stretch.seconds for stretch in stretches if stretch.gap),
        ending=ending,
        ending_text=_ENDINGS[ending] if ending else UNKNOWN if is_in_gap else "still on",
        stretches=stretches,
    )


def _stretches(row: BootRow, gaps: Sequence[GapReport], end: datetime) -> Iterator[StretchReport]:
    """Yield the stretches from the start of the boot to `end`. The parts in gaps are cut out as unknown stretches."""
    recorded: list[tuple[tuple[str, ...] | None, datetime, datetime]] = [
        (tuple(map(_plain_name, stretch.causes)), start, until) for stretch, start, until in stretch_spans(row, end)
    ]
    recorded.insert(0, (None, row.start, recorded[0][1] if recorded else end))
    gap_edges = sorted({edge for gap in gaps for edge in (gap.start, gap.last_time)})
    parts: list[_Part] = []
    for causes, start, until in recorded:
        for at in (start, *(edge for edge in gap_edges if start < edge < until)):
            gap = next((gap for gap in gaps if gap.includes(at)), None)
            part = _Part(at, None, gap.cause) if gap else _Part(at, causes, None)
            if row.start <= at < min(until, end) and not (parts and parts[-1][1:] == part[1:]):
                parts.append(part)
    for part, until in zip(parts, [*(part.start for part in parts), end][1:], strict=True):
        shown_end = row.until if until == end else until
        yield StretchReport(part.start, shown_end, _seconds(part.start, until), part.causes, part.gap, part.text)


def _last_causes(stretches: Sequence[StretchReport]) -> tuple[str, ...] | None:
    was_only_idle = bool(stretches) and all(stretch.causes == () for stretch in stretches)
    return next((stretch.causes for stretch in reversed(stretches) if stretch.causes), () if was_only_idle else None)


def _idle_seconds_at_end(stretches: Sequence[StretchReport]) -> float | None:
    """Return the observed idle time after the last cause, or None if the end of the boot was not observed."""
    if not stretches or stretches[-1].causes is None:
        return None
    seconds = 0.0
    for stretch in reversed(stretches):
        if stretch.causes:
            break
        seconds += 0 if stretch.causes is None else stretch.seconds
    return seconds


@lru_cache(maxsize=1024)
def _plain_name(text: str) -> str:
    """Return a stored name as plain text, because users can edit the object. Most names occur in many boots."""
    return sanitize_message(text, MAX_TEXT_LENGTH)


def _seconds(start: datetime, end: datetime) -> float:
    return max(0, (end - start).total_seconds())


def format_seconds(seconds: float) -> str:
    """Format a duration for a table, like `2h10m` or `40s`."""
    span = timedelta(seconds=seconds)
    return f"{span.seconds}s" if span < timedelta(minutes=1) else format_time_span(span)


def format_day_and_time(at: datetime, zone: tzinfo | None) -> str:
    """Format a time like `Tue 05 Jan 03:00`. Without a zone, it is in this computer's."""
    return f"{at.astimezone(zone):%a %d %b %H:%M}"


def format_end(period: Period, zone: tzinfo | None) -> str:
    """Format the end of a period. It has a date only if the period began on another day."""
    if period.end is None:
        return "now"
    end = period.end.astimezone(zone)
    return f"{end:%H:%M}" if end.date() == period.start.astimezone(zone).date() else format_day_and_time(end, zone)
