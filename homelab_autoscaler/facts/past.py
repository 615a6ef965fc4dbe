"""What a slot remembers of its last day: phases, their changes, and boots."""

from __future__ import annotations

from datetime import datetime, timedelta
from itertools import zip_longest
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import Node, SlotPhase
from homelab_autoscaler.facts.report import Boot, Span, Transition

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_autoscaler.phase.history import HistoryLimits

DAY: Final = timedelta(hours=24)


def band(slot: Node, now: datetime, limits: HistoryLimits) -> tuple[Span, ...]:
    """The phases of the last 24 hours, from where the slot's memory begins.

    A ring that is not full has lost rows by their age alone: the phase before its first row has lasted since the
    ring's window began. Of the time before a full ring nothing is known.
    """
    status, rows = slot.status, slot.status.recent_transitions
    marks = [(row.at, row.to, reason) for row, reason in zip(rows, _reasons(slot), strict=True)]
    if not rows and status.phase and status.last_transition_time:
        marks = [(status.last_transition_time, status.phase, "")]
    elif rows and rows[0].from_phase and len(rows) < limits.history_ring:
        since = max(now - timedelta(seconds=limits.history_window), slot.metadata.creation_timestamp or now)
        if since < rows[0].at:
            marks.insert(0, (since, rows[0].from_phase, ""))
    first = now - DAY
    ends = [*(at for at, _, _ in marks[1:]), None]
    return tuple(
        Span(phase, max(at, first), end, reason or None)
        for (at, phase, reason), end in zip(marks, ends, strict=False)
        if end is None or (end > first and end >= at)
    )


def transitions(slot: Node) -> tuple[Transition, ...]:
    """Newest first."""
    rows = zip(slot.status.recent_transitions, _reasons(slot), strict=True)
    return tuple(Transition(row.at, row.from_phase, row.to, row.claim or None, why or None) for row, why in rows)[::-1]


def _reasons(slot: Node) -> Iterator[str]:
    """Of each row, where it is news. A row has its claim's last reason, and no machine goes off for `MachineReady`."""
    before = None
    for row in slot.status.recent_transitions:
        yield "" if (row.claim, row.reason) == before else row.reason
        before = row.claim, row.reason


def boots(slot: Node) -> tuple[Boot, ...]:
    """Those that the slot counted and whose rows it still has, newest first."""
    rows, counted = slot.status.recent_transitions, set(slot.status.recent_activations)
    found = []
    for row, after in zip_longest(rows, rows[1:]):
        if row.at not in counted or row.from_phase is SlotPhase.BOOTING:
            continue
        if row.to is SlotPhase.READY:
            found.append(Boot(row.at, None, True))
        elif row.to is SlotPhase.BOOTING and after is None:
            found.append(Boot(row.at, None, None))
        elif row.to is SlotPhase.BOOTING:
            found.append(Boot(row.at, (after.at - row.at).total_seconds(), after.to is SlotPhase.READY))
    return tuple(reversed(found))
