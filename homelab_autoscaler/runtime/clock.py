"""Injectable clocks. The runtime reads the time and sleeps only through a `Clock`.

`now` is wall-clock time. It can jump, and is used only for timestamps on objects. `monotonic` never goes back, and is
used for all waits and durations inside the process.
"""

import threading
import time
from datetime import UTC, datetime
from typing import Protocol, override


class Latch(Protocol):
    """A signal that can interrupt a sleep, such as a `StopSignal`."""

    def wait(self, timeout: float | None, clock: Clock) -> bool:
        """Wait up to `timeout` seconds on `clock`, or forever if None. Return whether the latch is set."""
        ...


class Clock(Protocol):
    """A source of time. Tests use a fake clock."""

    def now(self) -> datetime:
        """Return the wall-clock time as a timezone-aware datetime in UTC."""
        ...

    def monotonic(self) -> float:
        """Return the seconds since an arbitrary origin. The value never decreases."""
        ...

    def wait(self, condition: threading.Condition, timeout: float | None) -> bool:
        """Wait on a locked condition, like `Condition.wait`. Return False on timeout.

        Spurious wake-ups are possible, so callers must check their condition again.
        """
        ...

    def sleep(self, seconds: float, stop: Latch | None = None) -> bool:
        """Sleep for `seconds` or until `stop` is set. Return True if `stop` ended the sleep."""
        ...


class SystemClock(Clock):
    """The clocks of the operating system."""

    @override
    def now(self) -> datetime:
        """Return the system time in UTC."""
        return datetime.now(UTC)

    monotonic = staticmethod(time.monotonic)

    @override
    def wait(self, condition: threading.Condition, timeout: float | None) -> bool:
        """Wait on a locked condition. Return False on timeout."""
        if timeout is not None and timeout <= 0:
            return False
        # A time in an object can be thousands of years ahead, which is more than a lock accepts.
        return condition.wait(None if timeout is None or timeout > threading.TIMEOUT_MAX else timeout)

    @override
    def sleep(self, seconds: float, stop: Latch | None = None) -> bool:
        """Sleep for `seconds` or until `stop` is set. Return True if `stop` ended the sleep."""
        if stop is not None:
            return stop.wait(seconds, self)
        if seconds > 0:
            time.sleep(seconds)
        return False
