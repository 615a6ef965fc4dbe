"""Very many windows open in the same second: every claim is stored before the first of them is worked on.

What follows from a claim costs several times what storing it does, and shares a process with it. Without this the last
machine of a large fleet would be neither counted nor seen as wanted until most others had begun to boot.

Guarantee: the first few claims, and every slot without a claim of this rush, wait for nothing; the others for some
fifteen seconds at most. It is counted in this process alone, and nothing is lost with it.
"""

from __future__ import annotations

import math
import threading
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from homelab_autoscaler.runtime import Clock

FEW: Final = 8
LONGEST: Final = 12.0
"""Seconds from its first claim after which a rush holds nothing back."""
PAUSE: Final = 1.0
"""Seconds without a claim that end it."""


class Rush:
    """The claims of schedules that followed each other without a pause. Threads may share it."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._lock = threading.Lock()
        self._first = self._last = -math.inf
        self._numbers: dict[tuple[str, str], int] = {}

    def claims(self, slot: tuple[str, str]) -> None:
        """A claim is about to be made for the slot of this namespace and name."""
        with self._lock:
            now = self._clock.monotonic()
            if now - self._last >= PAUSE:
                self._first, self._numbers = now, {}
            self._last = now
            self._numbers.setdefault(slot, len(self._numbers))

    def lasts(self) -> bool:
        """Whether there is one now."""
        with self._lock:
            now = self._clock.monotonic()
            return len(self._numbers) > FEW and now - self._last < PAUSE and now - self._first < LONGEST

    def holds_back(self, slot: tuple[str, str]) -> bool:
        """Whether what follows from the slot's claim has to wait."""
        return self._numbers.get(slot, 0) >= FEW and self.lasts()
