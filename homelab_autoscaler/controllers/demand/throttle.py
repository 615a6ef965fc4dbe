"""Limits how often a controller plans for the whole cluster, because a busy cluster changes pods all the time."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from homelab_autoscaler.runtime import Clock
    from homelab_autoscaler.settings import Settings


class PlanThrottle:
    """Keeps planning from taking the CPU that other controllers need.

    Args:
        interval: The least seconds between the starts of two plans. The default is `requeue_delay`.
        share: The share of time that planning may take. With thousands of pods, plans become less frequent.
    """

    def __init__(self, clock: Clock, settings: Settings, *, interval: float | None = None, share: float = 0.05) -> None:
        self._clock, self._share, self._longest_pause = clock, share, settings.retry_interval
        self._interval = settings.requeue_delay if interval is None else interval
        self._began_at = self._next_at = 0.0

    def begin(self) -> float:
        """Return the seconds until a plan may begin, or 0 if it begins now."""
        now = self._clock.monotonic()
        if now < self._next_at:
            return self._next_at - now
        self._began_at, self._next_at = now, now + self._interval
        return 0

    def end(self) -> None:
        """Delay the next plan further if this one was slow."""
        pause = min((self._clock.monotonic() - self._began_at) / self._share, self._longest_pause)
        self._next_at = max(self._next_at, self._began_at + pause)
