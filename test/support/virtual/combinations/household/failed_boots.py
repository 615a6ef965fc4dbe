"""Estimates from the ground truth whether a machine is in the backoff after failed boots. See docs/design/claims.md."""

import math
from typing import Final

_READINESS_SECONDS: Final = 240
"""The shortest time after which a boot fails without a startup Job, because the machine is already on."""


class FailedBoots:
    """Counts one machine's failed boots in a row. Times are seconds on the cluster's clock."""

    def __init__(self, max_attempts: int, exhausted_after: float) -> None:
        self._max_attempts, self._exhausted_after = max_attempts, exhausted_after
        self.reset()

    def reset(self) -> None:
        self.count = 0
        self._failing_since, self._failed_at = math.inf, -math.inf

    def add(self, now: float) -> None:
        self.count += 1
        self._failing_since, self._failed_at = math.inf, now

    def is_exhausted(self, now: float) -> bool:
        """Return whether the backoff may be running. It begins when the last boot times out."""
        return self.count >= self._max_attempts and now < self._failed_at + _READINESS_SECONDS + self._exhausted_after

    def sample(self, now: float, *, is_wanted: bool, is_usable: bool, is_failing: bool) -> None:
        """Count the boots that time out, and end the series after a successful boot or the backoff."""
        self._failing_since = min(self._failing_since, now) if is_wanted and is_failing and not is_usable else math.inf
        if now - self._failing_since >= _READINESS_SECONDS:
            self.add(now)
        if not self.is_exhausted(now) and (self.count >= self._max_attempts or (is_wanted and is_usable)):
            self.reset()
