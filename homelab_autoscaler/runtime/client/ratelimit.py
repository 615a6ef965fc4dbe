"""A thread-safe token bucket rate limiter."""

import threading
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from homelab_autoscaler.runtime.clock import Clock


class TokenBucket:
    """A bucket that gains `rate` tokens per second and holds at most `burst` tokens. No method blocks.

    `reserve` can make the number of tokens negative. Each later caller then waits longer, so callers are served in
    order. A reservation cannot be cancelled.
    """

    def __init__(self, rate: float, burst: int, clock: Clock) -> None:
        if rate <= 0 or burst < 1:
            raise ValueError(f"a token bucket needs rate > 0 and burst >= 1, got rate={rate} burst={burst}")
        self._rate = rate
        self._burst = float(burst)
        self._clock = clock
        self._lock = threading.Lock()
        self._tokens = float(burst)
        self._refilled_at = clock.monotonic()

    def reserve(self) -> float:
        """Reserve a token and return the seconds to wait until it is available."""
        with self._lock:
            self._refill()
            self._tokens -= 1.0
            return max(0.0, -self._tokens / self._rate)

    def try_take(self) -> bool:
        """Take a token if one is available, and return whether one was."""
        with self._lock:
            self._refill()
            if self._tokens < 1.0:
                return False
            self._tokens -= 1.0
            return True

    def _refill(self) -> None:
        now = self._clock.monotonic()
        self._tokens = min(self._burst, self._tokens + max(0.0, now - self._refilled_at) * self._rate)
        self._refilled_at = now
