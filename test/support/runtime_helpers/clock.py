"""A fake clock that advances only when a test steps it, and a polling helper."""

import threading
import time
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, NamedTuple

from homelab_autoscaler.runtime.clock import Clock

if TYPE_CHECKING:
    from homelab_autoscaler.runtime.clock import Latch

_START = datetime(2026, 1, 1, tzinfo=UTC)


class _Waiter(NamedTuple):
    deadline: float
    condition: threading.Condition


class FakeClock(Clock):
    """A `Clock` with virtual time. `step` advances it and wakes the threads whose timeouts have expired.

    The threads under test are real. Call `wait_for_waiters` before `step`, or a thread may start to wait only after
    the step and miss it.
    """

    def __init__(self, start: datetime = _START) -> None:
        self._lock = threading.Condition()
        self._now = start
        self._monotonic = 1000.0
        self._waiters: dict[int, _Waiter] = {}
        self._next_waiter_key = 0

    def now(self) -> datetime:
        """Return the virtual wall-clock time."""
        with self._lock:
            return self._now

    def monotonic(self) -> float:
        """Return the virtual monotonic time."""
        with self._lock:
            return self._monotonic

    def wait(self, condition: threading.Condition, timeout: float | None) -> bool:
        """Wait on a locked condition. Return False if the virtual timeout expired."""
        if timeout is None:
            return condition.wait()
        if timeout <= 0:
            return False
        with self._lock:
            key = self._next_waiter_key
            self._next_waiter_key += 1
            deadline = self._monotonic + timeout
            self._waiters[key] = _Waiter(deadline, condition)
            self._lock.notify_all()
        try:
            condition.wait()
            return self.monotonic() < deadline
        finally:
            with self._lock:
                self._waiters.pop(key, None)
                self._lock.notify_all()

    def sleep(self, seconds: float, stop: Latch | None = None) -> bool:
        """Sleep in virtual time. Return True if `stop` ended the sleep."""
        if stop is not None:
            return stop.wait(seconds, self)
        condition = threading.Condition()
        deadline = self.monotonic() + seconds
        with condition:
            while (remaining := deadline - self.monotonic()) > 0:
                self.wait(condition, remaining)
        return False

    def step(self, amount: float | timedelta) -> None:
        """Advance the wall-clock and monotonic time, and wake the threads whose timeouts have expired."""
        seconds = amount.total_seconds() if isinstance(amount, timedelta) else amount
        with self._lock:
            self._now += timedelta(seconds=seconds)
            self._monotonic += seconds
            due = [key for key, waiter in self._waiters.items() if waiter.deadline <= self._monotonic]
            conditions = [self._waiters.pop(key).condition for key in due]
        for condition in conditions:
            with condition:
                condition.notify_all()

    def set(self, when: datetime) -> None:
        """Set only the wall clock, as NTP does. Waiting threads are not affected."""
        with self._lock:
            self._now = when

    @property
    def waiters(self) -> int:
        """The number of threads that are waiting with a timeout."""
        with self._lock:
            return len(self._waiters)

    def next_deadline(self) -> float | None:
        """Return the seconds until the next timeout, or None if no thread is waiting with one."""
        with self._lock:
            times = [waiter.deadline for waiter in self._waiters.values()]
            return min(times) - self._monotonic if times else None

    def wait_for_waiters(self, count: int = 1, real_timeout: float = 10.0) -> None:
        """Wait in real time until `count` threads are waiting with a virtual timeout.

        Raises:
            TimeoutError: Too few threads are waiting after `real_timeout` seconds.
        """
        end = time.monotonic() + real_timeout
        with self._lock:
            while len(self._waiters) < count:
                remaining = end - time.monotonic()
                if remaining <= 0:
                    raise TimeoutError(f"only {len(self._waiters)} of {count} threads are waiting on the fake clock")
                self._lock.wait(remaining)


def eventually(condition: object, real_timeout: float = 10.0, *, what: str = "the condition") -> None:
    """Poll a callable in real time until it returns a true value.

    Raises:
        TimeoutError: It is still false after `real_timeout` seconds. The message includes `what`.
    """
    assert callable(condition)
    end = time.monotonic() + real_timeout
    never_set = threading.Event()
    while not condition():
        if time.monotonic() >= end:
            raise TimeoutError(f"{what} did not become true within {real_timeout:g} s")
        never_set.wait(0.002)
