"""Counts the shutdowns after which a machine booted at once, although no driver powered it on."""

import math
from typing import Final

_LIMIT: Final = 2
_PAUSE_SECONDS: Final = 24 * 3600
_CERTAINLY_AT_ONCE: Final = 10
_POSSIBLY_AT_ONCE: Final = 730
"""One boot window. A person who presses the button that soon may look like a reboot too."""


class RebootLoop:
    """Tracks one machine's shutdowns in a row. Times are seconds on the cluster's clock.

    The operator cannot always tell why a machine has booted. So one count requires the pause, and one allows it.
    """

    def __init__(self) -> None:
        self._certain = self._possible = 0
        self._is_in_doubt = False
        self._off_at = self._counted_at = self._may_pause_until = -math.inf

    def on_command(self) -> None:
        """Note that the machine has accepted a driver's power-off, which begins a cycle."""
        self._is_in_doubt = False

    def on_shutdown(self, now: float) -> None:
        """Note that the machine is off after a driver's command."""
        self._off_at = now

    def on_boot(self, now: float, *, by_driver: bool) -> None:
        off_for, self._off_at = now - self._off_at, -math.inf
        is_certain = off_for < _CERTAINLY_AT_ONCE and not (by_driver or self._is_in_doubt)
        self._certain = self._certain + 1 if is_certain else 0
        if off_for < math.inf:
            self._possible = self._possible + 1 if off_for < _POSSIBLY_AT_ONCE and not by_driver else 0
            self._counted_at = now
        if self._possible >= _LIMIT:
            self._may_pause_until = self._counted_at + _PAUSE_SECONDS

    def on_doubt(self) -> None:
        """Note that a request or a fault could explain the current cycle, or could hide it from the operator."""
        self._certain, self._is_in_doubt = 0, True

    def must_pause(self, now: float) -> bool:
        return self._certain >= _LIMIT and now < self._counted_at + _PAUSE_SECONDS

    def may_pause(self, now: float) -> bool:
        return now < self._may_pause_until
