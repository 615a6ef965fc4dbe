"""Per-key exponential backoff for failed reconciles."""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING, Generic, TypeVar

if TYPE_CHECKING:
    from collections.abc import Hashable


K = TypeVar("K", bound="Hashable")


class ExponentialLimiter(Generic[K]):
    """A delay that doubles from `base` to `cap` seconds. Failures are counted separately for each key."""

    def __init__(self, base: float = 0.005, cap: float = 1000.0) -> None:
        if base <= 0 or cap < base:
            raise ValueError(f"an exponential limiter needs 0 < base <= cap, got base={base} cap={cap}")
        self._base = base
        self._cap = cap
        self._lock = threading.Lock()
        self._failures: dict[K, int] = {}

    def when(self, key: K) -> float:
        """Count a failure of the key and return the seconds to wait before the retry."""
        with self._lock:
            count = self._failures.get(key, 0)
            self._failures[key] = count + 1
        # 2.0 ** 1024 overflows a float; the cap is reached long before.
        return min(self._cap, self._base * 2.0 ** min(count, 1000))

    def forget(self, key: K) -> None:
        """Reset the failure count of the key."""
        with self._lock:
            self._failures.pop(key, None)

    def retries(self, key: K) -> int:
        """Return the failure count of the key."""
        with self._lock:
            return self._failures.get(key, 0)
