"""Counts repeated events, aggregates similar ones and filters spam, like client-go's EventCorrelator.

Not thread-safe. The tables store 64-bit hashes instead of texts to save memory. A collision would merge two events.
"""

from collections import OrderedDict
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from homelab_autoscaler.runtime.client.ratelimit import TokenBucket

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from homelab_autoscaler.runtime.clock import Clock
    from homelab_autoscaler.runtime.recorder.model import ObjectReference

COMBINED_PREFIX = "(combined from similar events): "


@dataclass(frozen=True, slots=True)
class CorrelatorOptions:
    """The options of event correlation.

    Attributes:
        table_size: The capacity of each LRU table.
        similar_limit: The number of different messages for one object and reason at which aggregation starts.
        similar_window: Seconds without a similar event after which that count resets.
        burst: The number of events of one type that an object can have in a burst.
        refill: Seconds until one more event is allowed.
    """

    table_size: int = 4096
    similar_limit: int = 10
    similar_window: float = 600.0
    burst: int = 25
    refill: float = 300.0


class LruTable[V]:
    """A mapping with a fixed capacity that evicts the least recently used entry."""

    def __init__(self, size: int) -> None:
        self._size = size
        self._entries: OrderedDict[object, V] = OrderedDict()

    def get(self, key: object) -> V | None:
        """Return the value of a key, or None."""
        value = self._entries.get(key)
        if value is not None:
            self._entries.move_to_end(key)
        return value

    def put(self, key: object, value: V) -> None:
        """Set the value of a key."""
        self._entries[key] = value
        self._entries.move_to_end(key)
        if len(self._entries) > self._size:
            self._entries.popitem(last=False)

    def get_or_create(self, key: object, make: Callable[[], V]) -> V:
        """Return the value of a key, calling `make` to create it if it is missing."""
        value = self.get(key)
        if value is None:
            value = make()
            self.put(key, value)
        return value

    def pop(self, key: object) -> None:
        """Remove a key if it is present."""
        self._entries.pop(key, None)

    def items(self) -> list[tuple[object, V]]:
        """Return all entries, least recently used first."""
        return list(self._entries.items())

    def __len__(self) -> int:
        return len(self._entries)


@dataclass(frozen=True, slots=True)
class RecordedEvent:
    """An event as it was recorded, before correlation."""

    reference: ObjectReference
    type: str
    reason: str
    message: str
    at: datetime
    once: str | None = None


@dataclass(frozen=True, slots=True)
class CorrelationResult:
    """What to write for a recorded event.

    Attributes:
        key: Identifies the series of repeats that the event belongs to.
        message: The original or the aggregated message.
        count: The number of occurrences, including this one.
        first: The time of the first occurrence.
        stored_name: The name of the Event to patch, or None to create one.
    """

    key: object
    message: str
    count: int
    first: datetime
    stored_name: str | None


@dataclass(slots=True)
class _SimilarEvents:
    message_hashes: tuple[int, ...]
    last_seen_at: float


@dataclass(slots=True)
class _EventHistory:
    count: int
    first: datetime
    name: str | None


class Correlator:
    """Decides whether to create, patch, aggregate or drop each event."""

    def __init__(self, clock: Clock, options: CorrelatorOptions | None = None) -> None:
        self._clock = clock
        self._options = options or CorrelatorOptions()
        size = self._options.table_size
        self._buckets: LruTable[TokenBucket] = LruTable(size)
        self._similar: LruTable[_SimilarEvents] = LruTable(size)
        self._seen: LruTable[_EventHistory] = LruTable(size)

    def correlate(self, event: RecordedEvent) -> CorrelationResult | None:
        """Return what to write for an event, or None if the object has exceeded its rate limit."""
        reference = event.reference
        object_key = (reference.api_version, reference.kind, reference.namespace, reference.name, reference.uid)
        aggregate_key = hash((object_key, event.type, event.reason))
        message, key = self._aggregate(aggregate_key, event.message)
        bucket = self._buckets.get_or_create(
            hash((object_key, event.type)),
            lambda: TokenBucket(1 / self._options.refill, self._options.burst, self._clock),
        )
        if not bucket.try_take():
            return None
        seen = self._seen.get(key)
        if seen is None:
            seen = _EventHistory(count=0, first=event.at, name=None)
            self._seen.put(key, seen)
        seen.count += 1
        return CorrelationResult(key, message, seen.count, seen.first, seen.name)

    def record_name(self, key: object, name: str) -> None:
        """Remember the name of the Event that was created for a key."""
        seen = self._seen.get(key)
        if seen is not None:
            seen.name = name

    def restart(self, result: CorrelationResult, event: RecordedEvent) -> CorrelationResult:
        """Start a new Event because the one to patch no longer exists. Events expire after an hour."""
        self._seen.put(result.key, _EventHistory(count=1, first=event.at, name=None))
        return replace(result, count=1, first=event.at, stored_name=None)

    def _aggregate(self, aggregate_key: int, message: str) -> tuple[str, int]:
        """Return the message to write and the key of its series. Too many similar events are combined into one."""
        now = self._clock.monotonic()
        similar = self._similar.get(aggregate_key)
        if similar is None or now - similar.last_seen_at > self._options.similar_window:
            similar = _SimilarEvents((), now)
            self._similar.put(aggregate_key, similar)
        similar.last_seen_at = now
        message_key = hash((aggregate_key, message))
        limit = self._options.similar_limit
        if message_key not in similar.message_hashes:
            similar.message_hashes = (*similar.message_hashes, message_key)[-limit:]
        if len(similar.message_hashes) < limit:
            return message, message_key
        # One Event represents all similar ones and shows the latest message.
        return COMBINED_PREFIX + message, aggregate_key
