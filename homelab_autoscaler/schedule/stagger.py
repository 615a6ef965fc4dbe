"""Staggers scheduled startups, so that machines with the same window do not overload an electrical circuit.

The state is only in memory. After a leader change, the first machine may therefore start without any delay.
"""

from __future__ import annotations

import threading
from datetime import datetime, timedelta
from typing import Final

_RESERVATION_TTL: Final = timedelta(minutes=1)
"""A reservation is dropped if it is still unused this long after its start time."""


class StartupStagger:
    """Hands out start times at least `interval_seconds` apart, first come, first served. Thread-safe."""

    def __init__(self, interval_seconds: float) -> None:
        self._interval = timedelta(seconds=interval_seconds)
        self._lock = threading.Lock()
        self._last_reserved: datetime | None = None
        self._reservations: dict[str, datetime] = {}

    def reserve(self, key: str, now: datetime) -> datetime:
        """Reserve and return the start time for the schedule that `key` identifies.

        A result of `now` means that the machine may start, and uses up the reservation. With a later time, call again
        at that time.
        """
        if not self._interval:
            return now
        with self._lock:
            expired_keys = [other_key for other_key, at in self._reservations.items() if at + _RESERVATION_TTL < now]
            for expired_key in expired_keys:
                del self._reservations[expired_key]
            start_at = self._reservations.get(key)
            if start_at is None:
                start_at = now if self._last_reserved is None else max(now, self._last_reserved + self._interval)
                self._last_reserved = self._reservations[key] = start_at
            if start_at > now:
                return start_at
            del self._reservations[key]
            return now
