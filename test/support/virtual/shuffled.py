"""A virtual operator with a random queue order and random cache delays, which reveals races without threads."""

import random
from collections import defaultdict
from typing import TYPE_CHECKING, Any

from virtual.operator import VirtualOperator, collection_name

if TYPE_CHECKING:
    from homelab_autoscaler.runtime import Request
    from homelab_autoscaler.runtime.client import Write
    from kube_sandbox.apiserver.store import Store
    from kube_sandbox.apiserver.store.objects import Change

CACHE_DELAYS = (0, 0, 0.01, 0.1, 0.5, 1.5)
"""Seconds until a watch delivers a change. A scenario polls once a second, so it can react before the operator does."""


class ShuffledOperator(VirtualOperator):
    """Runs the queued reconciles in an order that the seed selects, and delays the watch of each kind separately.

    Like the real runtime, it does not reconcile an object again until the caches contain that object's last writes.
    """

    def __init__(self, seed: str, store: Store, *args: Any) -> None:
        super().__init__(store, *args)
        self._random = random.Random(seed)
        self._delayed_until: dict[str, float] = {}
        self._waiting_for_cache: dict[str, set[tuple[str, Request]]] = defaultdict(set)
        self._running: tuple[str, Request] | None = None
        store.listeners.append(self._delay_watch)
        self.client.on_write(self._wait_for_own_write)

    def tick(self) -> float | None:
        wait = super().tick()
        waits = [until - self.clock.monotonic() for until in self._delayed_until.values()]
        return min(waits if wait is None else [*waits, wait], default=None)

    def _delay_watch(self, change: Change) -> None:
        is_watched = any(collection_name(kind) == change.collection for kind in self._watched_kinds())
        if is_watched and change.collection not in self._delayed_until:
            self._delayed_until[change.collection] = self.clock.monotonic() + self._random.choice(CACHE_DELAYS)

    def _wait_for_own_write(self, write: Write) -> None:
        if self._running is not None and collection_name(write.kind) in self._delayed_until:
            self._waiting_for_cache[collection_name(write.kind)].add(self._running)

    def _watched_kinds(self) -> list[Any]:
        return [*self.cache.of, *(watch.kind for watch in self.cache.watches)]

    def _poll_store(self) -> None:
        now = self.clock.monotonic()
        for name in [name for name, until in self._delayed_until.items() if until <= now]:
            del self._delayed_until[name]
            self._waiting_for_cache.pop(name, None)
        self.paused_kinds = {kind for kind in self._watched_kinds() if collection_name(kind) in self._delayed_until}
        super()._poll_store()

    def _next_due(self) -> tuple[str, Request] | None:
        now = self.clock.monotonic()
        for key in [key for key, at in self._timers.items() if at <= now]:
            del self._timers[key]
            self._queue[key] = None
        waiting = set().union(*self._waiting_for_cache.values())
        ready = [key for key in self._queue if key not in waiting]
        self._running = self._random.choice(ready) if ready else None
        self._queue.pop(self._running, None)
        return self._running
