"""The geometry of a band: some length of time from left to right, up to now."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.facts.past import DAY

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from homelab_autoscaler.facts.report import Span

WIDTH: Final = 1440
LATELY: Final = timedelta(minutes=10)
_NARROWEST: Final = 6
"""A boot of a minute is still to be seen."""
_BOTTOM_UP: Final = ("off", "reclaimed", "ready", "pending", "draining", "booting")
"""Phases that are short, and so drawn too wide, lie on top."""


def lately(spans: Iterable[Span], now: datetime) -> list[Span]:
    """What of them lies in the last minutes, which a whole day shows too small."""
    first = now - LATELY
    return [replace(span, start=max(span.start, first)) for span in spans if span.end is None or span.end > first]


def _extent(span: Span, now: datetime, length: timedelta) -> tuple[int, int]:
    """Left edge and width."""
    left, right = (WIDTH - max(0, int(WIDTH * ((now - at) / length))) for at in (span.start, span.end or now))
    left = min(max(0, left), WIDTH - _NARROWEST)
    return left, max(_NARROWEST, right - left)


def paths(spans: Iterable[Span], now: datetime, length: timedelta = DAY) -> list[tuple[str, str]]:
    """Each phase with one SVG path of height 1, in the order of drawing."""
    drawn = dict.fromkeys(_BOTTOM_UP, "")
    for span in spans:
        left, width = _extent(span, now, length)
        drawn[span.phase] += f"M{left} 0h{width}v1H{left}z"
    return [(phase, path) for phase, path in drawn.items() if path]


def widest_first(spans: Iterable[Span], now: datetime, length: timedelta) -> list[tuple[Span, tuple[int, int]]]:
    """Each span with its left edge and width, so that the narrow ones lie on top, where a pointer finds them."""
    return sorted(((span, _extent(span, now, length)) for span in spans), key=lambda entry: -entry[1][1])


def spoken(spans: Iterable[Span], now: datetime) -> str:
    """The band for who cannot see it."""
    minutes: dict[str, float] = {}
    for span in spans:
        minutes[span.phase] = minutes.get(span.phase, 0) + max(0, ((span.end or now) - span.start).total_seconds()) / 60
    told = (
        f"{phase} {sum_ / 60:.1f} h" if sum_ >= 60 else f"{phase} {sum_:.0f} min" for phase, sum_ in minutes.items()
    )
    return ", ".join(told) or "nothing is remembered"
