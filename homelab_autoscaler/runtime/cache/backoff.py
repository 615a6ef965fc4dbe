"""Exponential backoff with jitter for failed lists and watches."""

from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import random

    from homelab_autoscaler.runtime.clock import Clock
    from homelab_autoscaler.runtime.stop import StopSignal


@dataclass(frozen=True, slots=True)
class BackoffOptions:
    """Backoff settings.

    Attributes:
        base: The first delay in seconds. Each failure doubles it.
        cap: The longest delay in seconds, before jitter is added.
        jitter: The largest random fraction that is added to a delay. 1.0 adds 0 to 100%.
        reset_after: Seconds without a failure after which the delay returns to `base`.
    """

    base: float = 0.8
    cap: float = 30.0
    jitter: float = 1.0
    reset_after: float = 120.0


class Backoff:
    """A sequence of growing delays, which resets after a period without failures. Not thread-safe."""

    def __init__(self, clock: Clock, rng: random.Random, options: BackoffOptions | None = None) -> None:
        self._clock = clock
        self._rng = rng
        self._options = options or BackoffOptions()
        self._next_delay = self._options.base
        self._last_failure_at: float | None = None

    def reset(self) -> None:
        """Start again with the shortest delay."""
        self._next_delay = self._options.base

    def take_next_delay(self) -> float:
        """Count a failure and return the seconds to wait. Each call doubles the following delay, up to `cap`."""
        now = self._clock.monotonic()
        if self._last_failure_at is not None and now - self._last_failure_at > self._options.reset_after:
            self._next_delay = self._options.base
        self._last_failure_at = now
        delay_without_jitter = self._next_delay
        self._next_delay = min(self._options.cap, delay_without_jitter * 2)
        return delay_without_jitter * (1 + self._options.jitter * self._rng.random())

    def wait(self, stop: StopSignal) -> None:
        """Count a failure and sleep for the next delay, or until `stop` is set."""
        seconds = self.take_next_delay()
        self._clock.sleep(seconds, stop)
