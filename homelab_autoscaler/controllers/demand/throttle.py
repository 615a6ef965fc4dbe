"""Limits how often a controller plans for the whole cluster, because a busy cluster changes pods all the time."""

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from homelab_autoscaler.runtime import Clock
    from homelab_autoscaler.settings import Settings

_MAX_PLANNING_SHARE: Final = 0.05
"""The share of time that planning may take. With thousands of pods, plans become less frequent."""


class PlanThrottle:
    """Allows at most one plan per `requeue_delay`."""

    def __init__(self, clock: Clock, settings: Settings) -> None:
        self._clock, self._settings = clock, settings
        self._began_at = self._next_at = 0.0

    def begin(self) -> float:
        """Return the seconds until a plan may begin, or 0 if it begins now."""
        now = self._clock.monotonic()
        if now < self._next_at:
            return self._next_at - now
        self._began_at, self._next_at = now, now + self._settings.requeue_delay
        return 0

    def end(self) -> None:
        """Delay the next plan further if this one was slow."""
        pause = min((self._clock.monotonic() - self._began_at) / _MAX_PLANNING_SHARE, self._settings.retry_interval)
        self._next_at = max(self._next_at, self._began_at + pause)
