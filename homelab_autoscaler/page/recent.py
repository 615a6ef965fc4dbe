"""The last events that this process recorded, so that the page needs no right to list any."""

from __future__ import annotations

import threading
from collections import deque
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.claim.whose import slot_of
from homelab_autoscaler.runtime.recorder.correlator import LruTable

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.meta import KubeObject
    from homelab_autoscaler.runtime.recorder import Observation

KEPT: Final = 64
_SLOTS: Final = 16_384
"""Slots come and go: beyond this many, the one that has been quiet for longest is forgotten."""


@dataclass(frozen=True, slots=True)
class RecentEvent:
    """One event, to the second. `kind` and `name` are its object's; `slot` is None if that belongs to none."""

    at: datetime
    type: str
    reason: str
    message: str
    kind: str
    namespace: str
    name: str
    slot: str | None


class RecentEvents:
    """The last 64 of each slot, and of everything. Give `record` to `EventRecorder.on_event`.

    Args:
        since: from when on events are known.
        on_change: called after each event, in the thread that recorded it.
    """

    def __init__(self, since: datetime, on_change: Callable[[], None] = lambda: None) -> None:
        self.since = since
        self._on_change = on_change
        self._lock = threading.Lock()
        self._slots: LruTable[deque[RecentEvent]] = LruTable(_SLOTS)
        self._latest: deque[RecentEvent] = deque(maxlen=KEPT)

    def record(self, obj: KubeObject, seen: Observation) -> None:
        """Keep an event; that of a claim, a reclaim or a schedule counts for its slot. A repetition moves it up."""
        slot = slot_of(obj)
        at = seen.at.astimezone(UTC).replace(microsecond=0)
        event = RecentEvent(at, seen.type, seen.reason, seen.message, obj.resource.kind, obj.namespace, obj.name, slot)
        with self._lock:
            _append(self._latest, event)
            if slot is not None:
                _append(self._slots.get_or_make((obj.namespace, slot), lambda: deque(maxlen=KEPT)), event)
        self._on_change()

    def of_slot(self, namespace: str, name: str) -> list[RecentEvent]:
        """Return the events of one slot, newest first."""
        with self._lock:
            return list(reversed(self._slots.get((namespace, name)) or ()))

    def latest(self) -> list[RecentEvent]:
        """Return the events of all objects, newest first."""
        with self._lock:
            return list(reversed(self._latest))


def _append(events: deque[RecentEvent], event: RecentEvent) -> None:
    if events and replace(events[-1], at=event.at) == event:
        events.pop()
    events.append(event)
