"""Staggers scheduled startups, so that machines with the same window do not overload an electrical circuit.

The state is in memory, so a new leader may start one machine immediately.
"""

from __future__ import annotations

import threading
from datetime import datetime, timedelta
from typing import Final

_RESERVATION_TTL: Final = timedelta(minutes=1)
"""A reservation that is not used within this time is dropped."""


class StartupStagger:
    """Hands out start times at least `spread` seconds apart, first come, first served. Thread-safe."""

    def __init__(self, spread: float) -> None:
        self._spread = timedelta(seconds=spread)
        self._lock = threading.Lock()
        self._last_start: datetime | None = None
        self._reservations: dict[str, datetime] = {}

    def reserve(self, key: str, now: datetime) -> datetime:
        """Reserve and return the start time for `key`.

        A result of `now` means go ahead, and uses up the reservation.
        """
        if not self._spread:
            return now
        with self._lock:
            expired = [other for other, start_at in self._reservations.items() if start_at + _RESERVATION_TTL < now]
            for other in expired:
                del self._reservations[other]
            start_at = self._reservations.get(key)
            if start_at is None:
                start_at = now if self._last_start is None else max(now, self._last_start + self._spread)
                self._last_start = self._reservations[key] = start_at
            if start_at > now:
                return start_at
            del self._reservations[key]
            return now
