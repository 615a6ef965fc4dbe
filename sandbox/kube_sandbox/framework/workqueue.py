"""The work queue of a simulated controller, modeled on client-go's workqueue."""

import asyncio
from collections.abc import Hashable
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from kube_sandbox.clock import SandboxClock


_INITIAL_BACKOFF: Final = 0.01
_MAX_BACKOFF: Final = 10.0


class WorkQueue[K: Hashable]:
    """A deduplicating queue of keys with delayed adds and exponential backoff.

    A key that is added while it is being processed is queued again after `done`. Use the queue from one event loop
    only.
    """

    def __init__(self, clock: SandboxClock) -> None:
        self._clock = clock
        self._waiting: dict[K, None] = {}  # Used as an ordered set.
        self._processing: set[K] = set()
        self._dirty: set[K] = set()  # Keys that were added while they were being processed.
        self._failures: dict[K, int] = {}
        self._timers: dict[K, tuple[float, asyncio.Task[None]]] = {}
        self._not_empty = asyncio.Event()

    def add(self, key: K) -> None:
        """Queue a key, unless it is already queued."""
        if key in self._processing:
            self._dirty.add(key)
            return
        self._waiting[key] = None
        self._not_empty.set()

    def add_after(self, key: K, seconds: float) -> None:
        """Queue a key after a delay. If the key already has a delayed add, only the earlier one is kept."""
        if seconds <= 0:
            self.add(key)
            return
        due = self._clock.monotonic() + seconds
        timer = self._timers.get(key)
        if timer is not None:
            existing_due, existing_task = timer
            if existing_due <= due:
                return
            existing_task.cancel()
        self._timers[key] = (due, asyncio.get_running_loop().create_task(self._add_after_delay(key, seconds)))

    async def _add_after_delay(self, key: K, seconds: float) -> None:
        await self._clock.sleep(seconds)
        del self._timers[key]
        self.add(key)

    async def get(self) -> K:
        """Wait for the next key. The key counts as being processed until `done` or `retry` is called."""
        while not self._waiting:
            self._not_empty.clear()
            await self._not_empty.wait()
        key = next(iter(self._waiting))
        del self._waiting[key]
        self._processing.add(key)
        return key

    def done(self, key: K) -> None:
        """Mark a key as successfully processed and reset its backoff."""
        self._failures.pop(key, None)
        self._finish(key)

    def retry(self, key: K) -> None:
        """Mark a key as failed, and queue it again after a delay that doubles with each failure."""
        failures = self._failures.get(key, 0)
        self._failures[key] = failures + 1
        self._finish(key)
        self.add_after(key, min(_INITIAL_BACKOFF * 2 ** min(failures, 20), _MAX_BACKOFF))

    def _finish(self, key: K) -> None:
        self._processing.discard(key)
        if key in self._dirty:
            self._dirty.discard(key)
            self.add(key)

    def close(self) -> None:
        """Cancel all delayed adds."""
        for _, task in self._timers.values():
            task.cancel()
        self._timers.clear()
