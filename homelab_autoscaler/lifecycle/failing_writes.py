"""Detects writes that keep failing, so that `api_denials.py` can report them."""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Container, Hashable

    from homelab_autoscaler.runtime import Clock

_MIN_FAILURES: Final = 10
_MIN_SECONDS: Final = 30.0


class _Streak(NamedTuple):
    """Consecutive failures of one write. The times are monotonic."""

    first: float
    last: float
    failures: int
    controller: str


class FailureStreaks:
    """A thread-safe count of each write's consecutive failures. `subject` identifies the object being reconciled.

    Args:
        clock: The operator's clock.
        expiry: Seconds without a failure after which a count starts again.
    """

    def __init__(self, clock: Clock, expiry: float) -> None:
        self._clock = clock
        self._expiry = expiry
        self._lock = threading.Lock()
        self._streaks: dict[tuple[Hashable, Hashable], _Streak] = {}

    def record_failure(self, subject: Hashable, write: Hashable, controller: str) -> bool:
        """Count a failure, and return whether the write has failed too often and for too long to be a race."""
        now = self._clock.monotonic()
        with self._lock:
            self._streaks = {key: streak for key, streak in self._streaks.items() if now - streak.last <= self._expiry}
            first, _, failures, _ = self._streaks.get((subject, write), (now, now, 0, ""))
            self._streaks[subject, write] = _Streak(first, now, failures + 1, controller)
        return failures + 1 >= _MIN_FAILURES and now - first >= _MIN_SECONDS

    def record_success(self, subject: Hashable, write: Hashable) -> None:
        """Forget the write's failures."""
        with self._lock:
            self._streaks.pop((subject, write), None)

    def forget_others(self, subject: Hashable, writes: Container[Hashable], controller: str) -> None:
        """Forget the failures of the controller's other writes for this subject, because it no longer makes them."""
        with self._lock:
            for (other_subject, write), streak in list(self._streaks.items()):
                if (other_subject, streak.controller) == (subject, controller) and write not in writes:
                    del self._streaks[subject, write]

    def clear(self) -> None:
        """Forget all failures."""
        with self._lock:
            self._streaks.clear()
