"""SVG geometry for the timeline of a machine's phases. Time runs from left to right and ends now.

The templates access this module under the name `bands`.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.views.history import DAY

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from homelab_autoscaler.views.models import Span

WIDTH: Final = 1440
LATELY: Final = timedelta(minutes=10)
_MIN_WIDTH: Final = 6
"""Minimum width of a span, so that a one-minute boot is still visible."""
_DRAWING_ORDER: Final = ("off", "reclaimed", "ready", "pending", "draining", "booting")
"""Short phases are drawn wider than they are, so they go on top."""


def lately(spans: Iterable[Span], now: datetime) -> list[Span]:
    """Return the spans clipped to the last ten minutes, for the enlarged timeline."""
    cutoff = now - LATELY
    return [replace(span, start=max(span.start, cutoff)) for span in spans if span.end is None or span.end > cutoff]


def _extent(span: Span, now: datetime, length: timedelta) -> tuple[int, int]:
    """Return the span's left edge and width."""
    left, right = (WIDTH - max(0, int(WIDTH * ((now - at) / length))) for at in (span.start, span.end or now))
    left = min(max(0, left), WIDTH - _MIN_WIDTH)
    return left, max(_MIN_WIDTH, right - left)


def paths(spans: Iterable[Span], now: datetime, length: timedelta = DAY) -> list[tuple[str, str]]:
    """Return one (phase, SVG path) pair per phase, in drawing order. Each path has height 1."""
    drawn = dict.fromkeys(_DRAWING_ORDER, "")
    for span in spans:
        left, width = _extent(span, now, length)
        drawn[span.phase] += f"M{left} 0h{width}v1H{left}z"
    return [(phase, path) for phase, path in drawn.items() if path]


def widest_first(spans: Iterable[Span], now: datetime, length: timedelta) -> list[tuple[Span, tuple[int, int]]]:
    """Return each span with its left edge and width, widest first, so that narrow spans can be hovered over."""
    return sorted(((span, _extent(span, now, length)) for span in spans), key=lambda entry: -entry[1][1])


def spoken(spans: Iterable[Span], now: datetime) -> str:
    """Return a text description of the timeline for screen readers."""
    minutes: dict[str, float] = {}
    for span in spans:
        minutes[span.phase] = minutes.get(span.phase, 0) + max(0, ((span.end or now) - span.start).total_seconds()) / 60
    descriptions = (
        f"{phase} {total / 60:.1f} h" if total >= 60 else f"{phase} {total:.0f} min" for phase, total in minutes.items()
    )
    return ", ".join(descriptions) or "nothing is remembered"
