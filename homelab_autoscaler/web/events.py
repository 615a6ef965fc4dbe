"""The events that this process recorded recently, so that the web UI needs no permission to list Events."""

import threading
from collections import deque
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final

from homelab_api.core import Pod
from homelab_autoscaler.claim.lookup import related_slot_name
from homelab_autoscaler.runtime.recorder.correlator import LruTable

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.meta import KubeObject
    from homelab_autoscaler.runtime.recorder import RecordedEvent

MAX_EVENTS: Final = 64
_MAX_SLOTS: Final = 16_384
"""Beyond this number of slots, the events of the least recently used slot are dropped."""


@dataclass(frozen=True, slots=True)
class RecentEvent:
    """One event, with its time in whole seconds.

    `kind` and `name` identify the event's object. `slot` is None if that object does not belong to a slot.
    """

    at: datetime
    type: str
    reason: str
    message: str
    kind: str
    namespace: str
    name: str
    slot: str | None


class RecentEvents:
    """Keeps the last 64 events of each slot, and the last 64 overall. Pass `record` to `EventRecorder.on_event`.

    Args:
        since: The time at which recording starts.
        on_change: Called after each event, in the thread that recorded it.
    """

    def __init__(self, since: datetime, on_change: Callable[[], None] = lambda: None) -> None:
        self.since = since
        self._on_change = on_change
        self._lock = threading.Lock()
        self._slots: LruTable[deque[RecentEvent]] = LruTable(_MAX_SLOTS)
        self._latest: deque[RecentEvent] = deque(maxlen=MAX_EVENTS)

    def record(self, obj: KubeObject, recorded: RecordedEvent) -> None:
        """Store an event. An event that repeats the previous one replaces it.

        An event about a claim, a reclaim or a schedule is also stored for the slot that the object refers to. Events
        about pods are dropped, because a reader of the web UI may have no access to their namespaces.
        """
        if obj.resource.kind == Pod.resource.kind:
            return
        slot = related_slot_name(obj)
        at = recorded.at.astimezone(UTC).replace(microsecond=0)
        event = RecentEvent(
            at,
            recorded.type,
            recorded.reason,
            recorded.message,
            obj.resource.kind,
            obj.namespace,
            obj.name,
            slot,
        )
        with self._lock:
            _append(self._latest, event)
            if slot is not None:
                _append(self._slots.get_or_create((obj.namespace, slot), lambda: deque(maxlen=MAX_EVENTS)), event)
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
    """Append an event, and drop the previous one if the two differ only in their time."""
    if events and replace(events[-1], at=event.at) == event:
        events.pop()
    events.append(event)
