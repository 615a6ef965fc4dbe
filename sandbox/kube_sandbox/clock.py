"""The clock of the sandbox: one source of time for everything that runs on its asyncio loop.

`SystemSandboxClock` is the machine's own time. `ManualSandboxClock` stands still until it is advanced, so that an
hour of a cluster's life fits into a test. `LeapSandboxClock` goes by itself and can be advanced as well, for tests of
programs that live on real time. Only waits that the *cluster* makes (grace periods, TTLs, lease renewals) go through
this clock; a client's own limits, such as the `timeoutSeconds` of its watch, are real time.
"""

from __future__ import annotations

import asyncio
import heapq
import itertools
import time
from datetime import UTC, datetime, timedelta
from typing import Protocol


class SandboxClock(Protocol):
    """Time as the sandbox sees it."""

    def now(self) -> datetime:
        """The present instant, aware, in UTC."""
        ...

    def monotonic(self) -> float:
        """Seconds that never go backwards; only differences mean something."""
        ...

    def set(self, instant: datetime) -> None:
        """Put the wall clock to an instant. Nothing is woken or delayed by it: monotonic time goes on as before."""
        ...

    async def sleep(self, seconds: float) -> None:
        """Wait until that much sandbox time has passed; zero or less only yields to other tasks."""
        ...


class SystemSandboxClock:
    """Real time, and the machine's own wall clock until it is set."""

    def __init__(self) -> None:
        self._ahead = timedelta()

    def now(self) -> datetime:
        """The machine's present time, or what it was set to and the time since."""
        return datetime.now(UTC) + self._ahead

    def set(self, instant: datetime) -> None:
        """See SandboxClock."""
        self._ahead = instant - datetime.now(UTC)

    def monotonic(self) -> float:
        """The machine's monotonic clock."""
        return time.monotonic()

    async def sleep(self, seconds: float) -> None:
        """Sleep on the loop."""
        await asyncio.sleep(max(0.0, seconds))


# How many turns of the loop tasks get to react before time moves on. Enough for chains of in-process calls.
_SETTLE_TURNS = 20


async def _settle() -> None:
    for _ in range(_SETTLE_TURNS):
        await asyncio.sleep(0)


class ManualSandboxClock:
    """Time that moves only when told.

    Sleepers wake in the order of their deadlines, each at exactly its own instant: a task that sleeps ten times one
    second inside one `advance(10)` is woken ten times. Use from the loop's own thread.
    """

    def __init__(self, start: datetime | None = None) -> None:
        self._now = start or datetime(2026, 1, 1, tzinfo=UTC)
        self._elapsed = 0.0
        self._sequence = itertools.count()
        self._sleepers: list[tuple[float, int, asyncio.Future[None]]] = []

    def now(self) -> datetime:
        """The instant that the clock shows."""
        return self._now

    def monotonic(self) -> float:
        """Seconds that the clock was advanced since it was made."""
        return self._elapsed

    async def sleep(self, seconds: float) -> None:
        """Wait for the clock to be advanced that far."""
        if seconds <= 0:
            await asyncio.sleep(0)
            return
        future: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        heapq.heappush(self._sleepers, (self._elapsed + seconds, next(self._sequence), future))
        await future

    def set(self, instant: datetime) -> None:
        """See SandboxClock."""
        self._now = instant

    async def advance(self, seconds: float) -> None:
        """Let sandbox time pass, waking every sleeper at its instant and letting it run before time goes on."""
        end = self._elapsed + seconds
        await _settle()
        while self._sleepers and self._sleepers[0][0] <= end:
            deadline, _, future = heapq.heappop(self._sleepers)
            self._move_to(deadline)
            if not future.done():
                future.set_result(None)
                await _settle()
        self._move_to(end)
        await _settle()

    def _move_to(self, elapsed: float) -> None:
        if elapsed > self._elapsed:
            self._now += timedelta(seconds=elapsed - self._elapsed)
            self._elapsed = elapsed


class LeapSandboxClock:
    """Real time that can be moved ahead: what would have happened on the way happens, in its order.

    Use from one loop only, and from its own thread.
    """

    def __init__(self) -> None:
        self._ahead = 0.0
        self._shown_ahead = 0.0
        self._sequence = itertools.count()
        self._sleepers: list[tuple[float, int, asyncio.Future[None]]] = []
        self._alarm: asyncio.TimerHandle | None = None

    def now(self) -> datetime:
        """The machine's present time, and how far the clock was moved since it was last put right."""
        return datetime.now(UTC) + timedelta(seconds=self._shown_ahead)

    def monotonic(self) -> float:
        """The machine's monotonic clock and everything that was ever skipped."""
        return time.monotonic() + self._ahead

    async def sleep(self, seconds: float) -> None:
        """Wait until so much time has passed or was skipped."""
        if seconds <= 0:
            await asyncio.sleep(0)
            return
        future: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        heapq.heappush(self._sleepers, (self.monotonic() + seconds, next(self._sequence), future))
        self._set_alarm()
        await future

    async def advance(self, seconds: float) -> None:
        """Skip so much time, waking every sleeper at its instant and letting it run before time goes on."""
        end = self.monotonic() + seconds
        await _settle()
        while self._sleepers and self._sleepers[0][0] <= end:
            self._skip_to(self._sleepers[0][0])
            self._wake()
            await _settle()
        self._skip_to(end)
        self._set_alarm()

    def set(self, instant: datetime) -> None:
        """See SandboxClock."""
        self._shown_ahead = (instant - datetime.now(UTC)).total_seconds()

    def put_right(self) -> None:
        """Show the machine's own time again, as a wall clock that is corrected: nothing is woken or delayed by it."""
        self._shown_ahead = 0.0

    def _skip_to(self, instant: float) -> None:
        skipped = max(0.0, instant - self.monotonic())
        self._ahead += skipped
        self._shown_ahead += skipped

    def _wake(self) -> None:
        while self._sleepers and self._sleepers[0][0] <= self.monotonic():
            _, _, future = heapq.heappop(self._sleepers)
            if not future.done():
                future.set_result(None)
        self._set_alarm()

    def _set_alarm(self) -> None:
        if self._alarm is not None:
            self._alarm.cancel()
            self._alarm = None
        if self._sleepers:
            wait = max(0.0, self._sleepers[0][0] - self.monotonic())
            self._alarm = asyncio.get_running_loop().call_later(wait, self._wake)
