"""Calculations on the boots of a history."""

from datetime import timedelta
from itertools import zip_longest
from typing import TYPE_CHECKING

from homelab_api.v2alpha1.history import GapCause

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence
    from datetime import datetime

    from homelab_api.v2alpha1.history import BootRow, Gap, Stretch


def stretch_spans(row: BootRow, now: datetime) -> Iterator[tuple[Stretch, datetime, datetime]]:
    """Yield each stretch of a boot with its start and end."""
    for stretch, following in zip_longest(row.stretches, row.stretches[1:]):
        yield stretch, stretch.start, max(stretch.start, following.start if following else row.until or now)


def observed_stretches(
    rows: Iterable[BootRow], gaps: Sequence[Gap], start: datetime, end: datetime
) -> Iterator[tuple[Stretch, timedelta]]:
    """Yield the stretches between two times, each with its length. Time without an operator does not count."""
    outages = [(gap.start, gap.until or end) for gap in gaps if gap.cause is GapCause.OPERATOR_DOWN]
    for row in rows:
        for stretch, first, last in stretch_spans(row, end):
            span = max(first, start), min(last, end)
            seconds = _overlap(span, span) - sum(_overlap(span, outage) for outage in outages)
            if seconds > 0:
                yield stretch, timedelta(seconds=seconds)


def _overlap(one: tuple[datetime, datetime], other: tuple[datetime, datetime]) -> float:
    return max(0.0, (min(one[1], other[1]) - max(one[0], other[0])).total_seconds())
