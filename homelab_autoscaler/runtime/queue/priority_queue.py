"""The work queue of a controller. Priorities let real changes overtake the initial list and resyncs."""

import heapq
import itertools
import threading
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.runtime.queue.metrics import QueueMetrics, WorkqueueMetrics

if TYPE_CHECKING:
    from collections.abc import Hashable

    from homelab_autoscaler.runtime.clock import Clock

_STALE_ITEMS_ALLOWED: Final = 64
"""The number of stale heap items that are always tolerated before the heap is compacted."""


class QueueShutDown(Exception):  # noqa: N818 - the normal way for a worker to end
    """The queue has been shut down."""


class ExponentialLimiter[K: "Hashable"]:
    """A delay that doubles from `base` to `cap` seconds. Failures are counted separately for each key."""

    def __init__(self, base: float = 0.005, cap: float = 60.0) -> None:
        if base <= 0 or cap < base:
            raise ValueError(f"an exponential limiter needs 0 < base <= cap, got base={base} cap={cap}")
        self._base = base
        self._cap = cap
        self._lock = threading.Lock()
        self._failures: dict[K, int] = {}

    def when(self, key: K) -> float:
        """Count a failure of the key and return the seconds to wait before the retry."""
        with self._lock:
            count = self._failures.get(key, 0)
            self._failures[key] = count + 1
        # 2.0 ** 1024 overflows a float; the cap is reached long before.
        return min(self._cap, self._base * 2.0 ** min(count, 1000))

    def forget(self, key: K) -> None:
        """Reset the failure count of the key."""
        with self._lock:
            self._failures.pop(key, None)

    def retries(self, key: K) -> int:
        """Return the failure count of the key."""
        with self._lock:
            return self._failures.get(key, 0)


class _Entry[K: "Hashable"]:
    """A queued key.

    Attributes:
        ready_at: When the key's delay ends, or None if the key is ready.
        sequence: Orders ready keys of equal priority, lowest first.
        added_at: When the key became ready. The queue duration metric counts from then.
        parked: The key is ready, but a worker is still processing it. It enters the ready heap in `done`.
    """

    __slots__ = ("added_at", "key", "parked", "priority", "ready_at", "sequence")

    def __init__(self, key: K, priority: int, ready_at: float | None, sequence: int, added_at: float) -> None:
        self.key = key
        self.priority = priority
        self.ready_at = ready_at
        self.sequence = sequence
        self.added_at = added_at
        self.parked = False


class PriorityQueue[K: "Hashable"]:
    """A work queue that is ordered by priority and then by insertion, with delays and rate limiting.

    A key is processed by only one worker at a time. If it is added meanwhile, it is processed once more afterwards.

    Adding a queued key keeps the higher priority and the earlier time. An immediate add therefore cancels a pending
    delay, and a reconciler must return `requeue_after` every time that it still needs the delay.

    After shutdown, workers stop even if keys remain. The next process enqueues all objects again.
    """

    def __init__(
        self, clock: Clock, limiter: ExponentialLimiter[K] | None = None, metrics: QueueMetrics | None = None
    ) -> None:
        self._clock = clock
        self._limiter: ExponentialLimiter[K] = limiter or ExponentialLimiter()
        self._metrics = metrics or QueueMetrics(WorkqueueMetrics(), "")
        self._lock = threading.Lock()
        # One idle worker, the timekeeper, waits for the next delay to expire. Each other idle worker waits on its own
        # condition. The worker that became idle last is woken first.
        self._idle_workers: list[threading.Condition] = []
        self._timekeeper_wakeup = threading.Condition(self._lock)
        self._has_timekeeper = False
        self._entries: dict[K, _Entry[K]] = {}
        # Two heaps, of (-priority, sequence, entry) and of (ready_at, sequence, entry). A changed entry gets a
        # new heap item. The old item becomes stale and is skipped when it reaches the top.
        self._ready: list[tuple[int, int, _Entry[K]]] = []
        self._delayed: list[tuple[float, int, _Entry[K]]] = []
        self._ready_count = 0
        self._processing: dict[K, float] = {}  # When the processing of each key started.
        self._sequence = itertools.count()
        self._shutting_down = False
        self._metrics.track_running(lambda: self.processing().values())

    def add(
        self, key: K, *, priority: int | None = None, after: float | None = None, rate_limited: bool = False
    ) -> None:
        """Add a key. Has no effect after shutdown.

        Args:
            key: The key to add.
            priority: Higher priorities are processed first. None means 0.
            after: A delay in seconds. With `rate_limited`, the shorter delay is used.
            rate_limited: Count a failure and use the rate limiter's delay.
        """
        delay = after if after is not None and after > 0 else 0.0
        if rate_limited:
            backoff = self._limiter.when(key)
            delay = min(backoff, delay) if delay > 0 else backoff
        with self._lock:
            if not self._shutting_down:
                self._merge(key, priority or 0, delay)

    def add_rate_limited(self, key: K, *, priority: int | None = None) -> None:
        """Count a failure and add the key after the rate limiter's delay."""
        self.add(key, priority=priority, rate_limited=True)

    def forget(self, key: K) -> None:
        """Reset the failure count of a key."""
        self._limiter.forget(key)

    def retries(self, key: K) -> int:
        """Return the failure count of a key."""
        return self._limiter.retries(key)

    def get(self) -> tuple[K, int]:
        """Wait for a ready key and return it with its priority. Call `done` when it has been processed.

        Raises:
            QueueShutDown: The queue has been shut down, even if keys remain.
        """
        with self._lock:
            while True:
                if self._shutting_down:
                    raise QueueShutDown
                self._promote_due()
                entry = self._pop_ready()
                if entry is not None:
                    return self._start_processing(entry)
                self._wait()

    def done(self, key: K) -> None:
        """Mark a key as processed. Has no effect if the key is not being processed."""
        with self._lock:
            started = self._processing.pop(key, None)
            if started is None:
                return
            self._metrics.work_duration.observe(max(0.0, self._clock.monotonic() - started))
            entry = self._entries.get(key)
            if entry is not None and entry.parked:
                entry.parked = False
                heapq.heappush(self._ready, (-entry.priority, entry.sequence, entry))
                self._wake_one()

    def shut_down(self) -> None:
        """Ignore further adds and make every `get` raise. Safe to call more than once."""
        with self._lock:
            self._shutting_down = True
            for idle in self._idle_workers:
                idle.notify()
            self._idle_workers.clear()
            self._timekeeper_wakeup.notify_all()

    def __len__(self) -> int:
        """Return the number of ready keys, including parked ones."""
        with self._lock:
            self._promote_due()
            return self._ready_count

    def delayed(self) -> dict[K, float]:
        """Return the remaining delay in seconds of each delayed key."""
        with self._lock:
            now = self._clock.monotonic()
            return {key: entry.ready_at - now for key, entry in self._entries.items() if entry.ready_at is not None}

    def processing(self) -> dict[K, float]:
        """Return the seconds for which each key has been in progress."""
        with self._lock:
            now = self._clock.monotonic()
            return {key: max(0.0, now - since) for key, since in self._processing.items()}

    # The following methods require the lock.

    def _merge(self, key: K, priority: int, delay: float) -> None:
        """Queue a key. If it is already queued, keep the higher priority and the earlier time."""
        self._promote_due()
        now = self._clock.monotonic()
        ready_at = now + delay if delay > 0 else None
        if ready_at is not None:  # As in client-go, every delayed add counts as a retry.
            self._metrics.retries.inc()
        entry = self._entries.get(key)
        if entry is None:
            entry = _Entry(key, priority, ready_at, next(self._sequence), now)
            self._entries[key] = entry
            self._metrics.adds.inc()
            if ready_at is None:
                self._make_ready(entry)
            else:
                self._make_delayed(entry)
            return
        if entry.ready_at is None:  # The key is already ready, so only its priority can change.
            if priority > entry.priority:
                self._raise_ready_priority(entry, priority)
            return
        # The key is delayed. The new add can end or shorten the delay.
        entry.priority = max(entry.priority, priority)
        if ready_at is None:
            entry.ready_at = None
            entry.sequence = next(self._sequence)
            self._make_ready(entry)
        elif ready_at < entry.ready_at:
            entry.ready_at = ready_at
            self._make_delayed(entry)

    def _raise_ready_priority(self, entry: _Entry[K], priority: int) -> None:
        self._metrics.depth(entry.priority).dec()
        self._metrics.depth(priority).inc()
        entry.priority = priority
        entry.sequence = next(self._sequence)
        if not entry.parked:
            heapq.heappush(self._ready, (-priority, entry.sequence, entry))

    def _make_ready(self, entry: _Entry[K]) -> None:
        entry.added_at = self._clock.monotonic()
        self._ready_count += 1
        self._metrics.depth(entry.priority).inc()
        if entry.key in self._processing:
            entry.parked = True
            return
        heapq.heappush(self._ready, (-entry.priority, entry.sequence, entry))
        self._wake_one()

    def _make_delayed(self, entry: _Entry[K]) -> None:
        assert entry.ready_at is not None
        if len(self._delayed) > _STALE_ITEMS_ALLOWED + 2 * len(self._entries):
            self._compact_delayed()
        item = (entry.ready_at, next(self._sequence), entry)
        heapq.heappush(self._delayed, item)
        if self._delayed[0] is item:  # This delay ends first, so a worker must start to wait for it.
            if self._has_timekeeper:
                self._timekeeper_wakeup.notify()
            else:
                self._wake_one()

    def _compact_delayed(self) -> None:
        """Remove stale heap items. A key that becomes ready early leaves its old item in the heap."""
        self._delayed = [
            (ready_at, sequence, entry)
            for ready_at, sequence, entry in self._delayed
            if self._is_current_delay(ready_at, entry)
        ]
        heapq.heapify(self._delayed)

    def _is_current_delay(self, ready_at: float, entry: _Entry[K]) -> bool:
        return self._entries.get(entry.key) is entry and entry.ready_at == ready_at

    def _promote_due(self) -> None:
        """Mark each key as ready if its delay has passed."""
        if not self._delayed:
            return
        now = self._clock.monotonic()
        while self._delayed:
            ready_at, _, entry = self._delayed[0]
            current = self._is_current_delay(ready_at, entry)
            if current and ready_at > now:
                return
            heapq.heappop(self._delayed)
            if current:
                entry.ready_at = None
                entry.sequence = next(self._sequence)
                self._make_ready(entry)

    def _pop_ready(self) -> _Entry[K] | None:
        while self._ready:
            negated_priority, sequence, entry = heapq.heappop(self._ready)
            is_ready = self._entries.get(entry.key) is entry and entry.ready_at is None and not entry.parked
            is_latest_item = entry.sequence == sequence and entry.priority == -negated_priority
            if is_ready and is_latest_item:
                return entry
        return None

    def _start_processing(self, entry: _Entry[K]) -> tuple[K, int]:
        now = self._clock.monotonic()
        del self._entries[entry.key]
        self._ready_count -= 1
        self._metrics.depth(entry.priority).dec()
        self._metrics.queue_duration.observe(max(0.0, now - entry.added_at))
        self._processing[entry.key] = now
        # This worker is now busy. Wake another one to take the next ready key or to become the timekeeper.
        if self._ready or (self._delayed and not self._has_timekeeper):
            self._wake_one()
        return entry.key, entry.priority

    def _wait(self) -> None:
        if self._delayed and not self._has_timekeeper:
            self._has_timekeeper = True
            try:
                next_ready_at, _, _ = self._delayed[0]
                self._clock.wait(self._timekeeper_wakeup, max(0.0, next_ready_at - self._clock.monotonic()))
            finally:
                self._has_timekeeper = False
        else:
            idle = threading.Condition(self._lock)
            self._idle_workers.append(idle)
            self._clock.wait(idle, None)
            if idle in self._idle_workers:  # Spurious wake-up.
                self._idle_workers.remove(idle)

    def _wake_one(self) -> None:
        # Remove the worker from the idle list, so that the next call wakes a different one.
        if self._idle_workers:
            self._idle_workers.pop().notify()
        else:
            self._timekeeper_wakeup.notify()
