"""Clocks for the sandbox. Everything on the sandbox's asyncio loop reads time from one of them.

* `SystemSandboxClock` uses real time.
* `ManualSandboxClock` moves only when it is advanced, so a test can simulate an hour instantly.

Only the cluster's own delays use these clocks, such as grace periods, TTLs and Lease renewals. A client's limits, such
as the `timeoutSeconds` of a watch, use real time.
"""

import asyncio
import heapq
import itertools
import time
from datetime import UTC, datetime, timedelta
from typing import Protocol


class SandboxClock(Protocol):
    """The source of time for the sandbox."""

    def now(self) -> datetime:
        """Return the current time as a timezone-aware UTC datetime."""
        ...

    def monotonic(self) -> float:
        """Return monotonic time in seconds. Only differences are meaningful."""
        ...

    def set(self, when: datetime) -> None:
        """Set the wall clock. Monotonic time and sleeping tasks are not affected."""
        ...

    async def sleep(self, seconds: float) -> None:
        """Wait for `seconds` of sandbox time. Zero or less only yields to other tasks."""
        ...


class SystemSandboxClock:
    """A clock that follows real time. Its wall clock can be offset with `set`."""

    def __init__(self) -> None:
        self._wall_offset = timedelta()

    def now(self) -> datetime:
        """Return the system time plus the offset from `set`."""
        return datetime.now(UTC) + self._wall_offset

    def set(self, when: datetime) -> None:
        """Set the wall clock, which keeps running from that time."""
        self._wall_offset = when - datetime.now(UTC)

    def monotonic(self) -> float:
        """Return the system's monotonic time."""
        return time.monotonic()

    async def sleep(self, seconds: float) -> None:
        """Sleep in real time."""
        await asyncio.sleep(max(0.0, seconds))


# The number of event loop iterations that tasks get before time advances. Enough for chains of in-process calls.
_SETTLE_ITERATIONS = 20


async def _let_tasks_run() -> None:
    for _ in range(_SETTLE_ITERATIONS):
        await asyncio.sleep(0)


class ManualSandboxClock:
    """A clock that moves only when `advance` is called.

    Sleeping tasks wake in deadline order, each at exactly its deadline. For example, a task that sleeps for one second
    in a loop wakes ten times during `advance(10)`. Use it only from the event loop's thread.
    """

    def __init__(self, start: datetime | None = None) -> None:
        self._now = start or datetime(2026, 1, 1, tzinfo=UTC)
        self._elapsed = 0.0
        self._sequence = itertools.count()
        self._sleepers: list[tuple[float, int, asyncio.Future[None]]] = []

    def now(self) -> datetime:
        """Return the simulated wall clock time."""
        return self._now

    def monotonic(self) -> float:
        """Return the total number of seconds that the clock has been advanced."""
        return self._elapsed

    async def sleep(self, seconds: float) -> None:
        """Wait until the clock has been advanced by `seconds`."""
        if seconds <= 0:
            await asyncio.sleep(0)
            return
        future: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        heapq.heappush(self._sleepers, (self._elapsed + seconds, next(self._sequence), future))
        await future

    def set(self, when: datetime) -> None:
        """Set the wall clock without waking any task."""
        self._now = when

    async def advance(self, seconds: float) -> None:
        """Advance the clock. Each sleeping task wakes at its deadline and runs before time moves further."""
        end = self._elapsed + seconds
        await _let_tasks_run()
        while self._sleepers and self._sleepers[0][0] <= end:
            deadline, _, future = heapq.heappop(self._sleepers)
            self._move_to(deadline)
            if not future.done():
                future.set_result(None)
                await _let_tasks_run()
        self._move_to(end)
        await _let_tasks_run()

    def _move_to(self, elapsed: float) -> None:
        if elapsed > self._elapsed:
            self._now += timedelta(seconds=elapsed - self._elapsed)
            self._elapsed = elapsed
