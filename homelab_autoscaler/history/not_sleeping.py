"""Finds a machine that has not slept for a day without being meant to stay on, and the cause."""

from collections import defaultdict
from datetime import timedelta
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.v2alpha1.history import Ending, Intent
from homelab_autoscaler.history.rows import observed_stretches, stretch_spans

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from homelab_api.v2alpha1.history import BootRow, History, Stretch

_DAY: Final = timedelta(days=1)
_MIN_UNINTENDED: Final = timedelta(hours=6)
"""The machine must have been on for this long without being meant to. A long window leaves little time to sleep."""
_RECHECK: Final = timedelta(hours=1)
_ONLY_IDLE: Final = "its long idle timeout"


class Verdict(NamedTuple):
    """The value for `History.reported_cause`, and when time alone can change it."""

    cause: str = ""
    recheck_at: datetime | None = None


def judge_sleep(history: History, now: datetime) -> Verdict:
    """Return the cause to report. It stays the same until the machine sleeps, or until it has been absent for a day."""
    rows, reported = _boots_since_sleep(history.boots), history.reported_cause
    if not rows:
        return Verdict()
    spans = [span for row in rows for span in stretch_spans(row, now)]
    if not spans or spans[-1][0].intent or reported in (spans[-1][0].causes or [_ONLY_IDLE]):
        return Verdict(reported)
    due_at = max([rows[0].start, *(end for stretch, _, end in spans if stretch.intent is Intent.USER)]) + _DAY
    if now < due_at:
        return Verdict(reported, due_at)
    day = list(observed_stretches(rows, history.gaps, now - _DAY, now))
    unintended = [(stretch, length) for stretch, length in day if not stretch.intent]
    if reported in _time_by_cause(day) or sum((length for _, length in unintended), timedelta()) < _MIN_UNINTENDED:
        return Verdict(reported, now + _RECHECK)
    times = _time_by_cause(unintended)
    return Verdict(max(times, key=times.__getitem__, default=_ONLY_IDLE), now + _RECHECK)


def _time_by_cause(stretches: Iterable[tuple[Stretch, timedelta]]) -> dict[str, timedelta]:
    """A short idle time is the fault of the cause that follows it. A long one is that of the timeout."""
    times: dict[str, timedelta] = defaultdict(timedelta)
    for stretch, length in stretches:
        for cause in stretch.causes or ([_ONLY_IDLE] if length >= _MIN_UNINTENDED else []):
            times[cause] += length
    return times


def has_slept(before: History, after: History) -> bool:
    """Return whether the machine was off between two states of its history, even if it is on in both."""
    earlier, later = _boots_since_sleep(before.boots), _boots_since_sleep(after.boots)
    return not (earlier and later and later[0].start <= earlier[-1].start)


def _boots_since_sleep(rows: list[BootRow]) -> list[BootRow]:
    """Return the running boot and those that led to it by restarts, oldest first."""
    if not rows or rows[-1].until:
        return []
    first = len(rows) - 1
    while first > 0 and rows[first - 1].ending is Ending.RESTARTED:
        first -= 1
    return rows[first:]
