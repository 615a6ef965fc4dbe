"""A clock that follows the API server's time, as reported in the Date header (RFC 9110, section 6.6.1).

The control plane writes timestamps such as creation times and the start of a Job. The operator's own clock can be
wrong, for example on a board without a real-time clock, and every Job would then look overdue as soon as it starts.
The operator therefore uses the server's time whenever it reads or writes timestamps on objects.
"""

import threading
from datetime import datetime, timedelta
from email.utils import parsedate_to_datetime
from typing import TYPE_CHECKING, Final, NamedTuple, override

from homelab_api.meta import MAX_SCALAR_LENGTH
from homelab_autoscaler.runtime.clock import Clock, SystemClock

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.runtime.clock import Latch

TOLERANCE: Final = 2.0
"""The skew in seconds that is left uncorrected. The Date header has whole seconds and is delayed by the network."""
MIN_JUMP: Final = timedelta(minutes=5)
"""A smaller correction is no `ClockJump`, because the clocks of several API servers may differ by that much."""
_MIN_YEAR: Final = 1900
_MAX_YEAR: Final = 2999


def parse_http_date(text: str) -> datetime | None:
    """Parse the date in an HTTP header. Return None if it is invalid, has no time zone or has an implausible year."""
    try:
        parsed = parsedate_to_datetime(text[:MAX_SCALAR_LENGTH])
    except ValueError, OverflowError:
        return None
    return parsed if parsed.tzinfo is not None and _MIN_YEAR <= parsed.year <= _MAX_YEAR else None


class _Anchor(NamedTuple):
    """A wall-clock time and the monotonic time of the same moment."""

    wall: datetime
    monotonic: float


class ClockJump(NamedTuple):
    """A large change of the API server's clock while this process was running. The times have whole seconds.

    Attributes:
        before: The time just before the jump.
        after: The time just after it.
        previous: The `after` of the previous jump, or None if there was none.
    """

    before: datetime
    after: datetime
    previous: datetime | None = None

    def skipped_since(self, start: datetime | None, within: timedelta | None = None) -> bool:
        """Return whether the jump has cut a wait short. `within` is its length, unless it is known to be running."""
        if start is None or self.after < self.before:
            return False
        return (self.previous or start) <= start <= self.before and (within is None or self.before < start + within)


def wait_start(start: datetime, jump: ClockJump | None, within: timedelta | None = None) -> datetime:
    """Return the effective start of a wait. It starts again if the jump has cut it short."""
    return jump.after if jump and jump.skipped_since(start, within) else start


class ServerClock(Clock):
    """A clock with the API server's wall-clock time and the local monotonic time.

    `now` starts at the local time. After the first response, it stays within `TOLERANCE` plus one second of the
    server's time, even if the local wall clock changes. It jumps only if the server's clock jumps, if this computer
    was suspended, or if several API servers have different times.

    Args:
        base: The local clock.

    Attributes:
        last_jump: The latest large jump, or None. The correction by the first response is none.
        steady_since: The monotonic time of that jump, or else of the clock's creation.
    """

    def __init__(self, base: Clock | None = None) -> None:
        self._base = base or SystemClock()
        self._lock = threading.Lock()
        self._anchor = _Anchor(self._base.now(), self._base.monotonic())
        self._last_date = ""
        self._has_server_time = False
        self.last_jump: ClockJump | None = None
        self.steady_since = self._anchor.monotonic
        self._listeners: list[Callable[[float], None]] = []

    def on_jump(self, listener: Callable[[float], None]) -> None:
        """Register a callback that receives the size in seconds of each jump of `now`.

        Code that waits until a timestamp can then recalculate its delay. The callback must be fast, because it runs in
        the thread that made the API request.
        """
        self._listeners.append(listener)

    @override
    def now(self) -> datetime:
        """Return the estimated time of the API server."""
        wall, monotonic = self._anchor
        return wall + timedelta(seconds=self._base.monotonic() - monotonic)

    @override
    def monotonic(self) -> float:
        """Return the local monotonic time."""
        return self._base.monotonic()

    @override
    def wait(self, condition: threading.Condition, timeout: float | None) -> bool:
        """Wait on a locked condition. Return False on timeout."""
        return self._base.wait(condition, timeout)

    @override
    def sleep(self, seconds: float, stop: Latch | None = None) -> bool:
        """Sleep for `seconds` or until `stop` is set. Return True if `stop` ended the sleep."""
        return self._base.sleep(seconds, stop)

    def observe_date(self, date: str | None, sent_at: float) -> None:
        """Correct the clock with the Date header of a response.

        Args:
            date: The header. A missing or invalid one is ignored.
            sent_at: The monotonic time at which the request was sent. A slow response is ignored, because its date
                can be as old as the request.
        """
        if not date or date == self._last_date:  # Responses within the same second have the same header.
            return
        self._last_date = date
        header_time = parse_http_date(date)
        if header_time is None:
            return
        with self._lock:
            received_at = self._base.monotonic()
            if received_at - sent_at > TOLERANCE:
                return
            # The header is rounded down to whole seconds, so it is half a second behind on average.
            server_time = header_time + timedelta(seconds=0.5)
            expected = self.now()
            if self._has_server_time and abs(server_time - expected) > MIN_JUMP:
                previous = self.last_jump.after if self.last_jump else None
                self.last_jump = ClockJump(expected.replace(microsecond=0), header_time, previous)
                self.steady_since = received_at
            self._has_server_time = True
            skew = (server_time - expected).total_seconds()
            if abs(skew) <= TOLERANCE:
                return
            self._anchor = _Anchor(server_time, received_at)
        for listener in self._listeners:
            listener(skew)


def last_jump(clock: Clock) -> ClockJump | None:
    """Return the latest large jump of the clock. Only a `ServerClock` notices one."""
    return clock.last_jump if isinstance(clock, ServerClock) else None


def steady_for(clock: Clock) -> timedelta:
    """Return for how long this process has seen the clock run without a large jump."""
    if not isinstance(clock, ServerClock):
        return timedelta.max
    return timedelta(seconds=clock.monotonic() - clock.steady_since)
