"""Finds a machine that has not slept for a day without being meant to stay on, and the cause."""

from datetime import timedelta
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.v2alpha1.history import Ending, Intent
from homelab_autoscaler.history.rows import observed_stretches, seconds_by_cause, stretch_spans

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.v2alpha1.history import BootRow, History

_DAY: Final = timedelta(days=1)
_MIN_UNINTENDED: Final = timedelta(hours=6)
"""So much of the day must have had no reason in the configuration. A long window can leave little time to sleep."""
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
    if reported in seconds_by_cause(rows, history.gaps, now - _DAY, now):
        return Verdict(reported, now + _RECHECK)
    seconds = dict[str, float]()
    unintended = [entry for entry in observed_stretches(rows, history.gaps, now - _DAY, now) if not entry[0].intent]
    for stretch, length in unintended:
        for cause in stretch.causes:
            seconds[cause] = seconds.get(cause, 0) + length
    if sum(length for _, length in unintended) < _MIN_UNINTENDED.total_seconds():
        return Verdict(reported, now + _RECHECK)
    return Verdict(max(seconds, key=seconds.__getitem__, default=_ONLY_IDLE), now + _RECHECK)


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
