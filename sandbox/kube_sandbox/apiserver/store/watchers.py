"""The queue of changes between the store and one watch request."""

import asyncio
from collections import deque
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from kube_sandbox.apiserver.store.objects import Change


class Watcher:
    """A bounded queue of changes for one watch.

    If the consumer falls `limit` changes behind, `overflowed` is set and the watch must end, as in kube-apiserver. The
    client then resumes from its last revision. The limit keeps a stuck client from using unbounded memory.
    """

    def __init__(self, limit: int = 20_000) -> None:
        self._queue: deque[Change] = deque()
        self._limit = limit
        self._wake = asyncio.Event()
        self.overflowed = False
        self.closed = False

    @property
    def pending(self) -> bool:
        """Whether changes are queued."""
        return bool(self._queue)

    def push(self, change: Change) -> None:
        """Queue a change. The store calls this on the event loop."""
        if len(self._queue) >= self._limit:
            self.overflowed = True
        else:
            self._queue.append(change)
        self._wake.set()

    def close(self) -> None:
        """Close the watcher and wake its consumer."""
        self.closed = True
        self._wake.set()

    def take(self) -> list[Change]:
        """Remove and return all queued changes without blocking."""
        changes = list(self._queue)
        self._queue.clear()
        self._wake.clear()
        return changes

    async def wait(self, seconds: float) -> bool:
        """Wait until a change is queued or the watcher is closed. Return False on timeout."""
        if self._queue or self.overflowed or self.closed:
            return True
        try:
            async with asyncio.timeout(seconds):
                await self._wake.wait()
        except TimeoutError:
            return False
        return True
