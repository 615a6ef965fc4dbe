"""Spaces out connections to an SSH port. See docs/design/standalone-machines.md#ssh-limits.

`ufw limit` rejects the sixth connection from one address within 30 seconds, and counts each rejected one twice.
"""

import math
from enum import Enum, auto
from typing import Final

WINDOW: Final = 31.0
"""Seconds after which the limit has forgotten a connection."""
STEADY_PAUSE: Final = WINDOW / 2
"""This leaves three connections in each window for logins."""
_FIRST_PAUSE: Final = 5.0


class Reply(Enum):
    """How a host has reacted to a connection attempt."""

    NONE = auto()
    """Not at all. A machine that is off counts nothing."""
    ANSWERED = auto()
    """It accepted the connection, or its port is closed."""
    BLOCKED = auto()
    """Its firewall rejected the connection."""


class Pace:
    """Tells when the next connection attempt may follow.

    Attributes:
        due_at: That time, on the caller's monotonic clock.
    """

    def __init__(self) -> None:
        self.due_at = -math.inf
        self._pause = _FIRST_PAUSE

    def record(self, reply: Reply, now: float) -> None:
        """Take the result of an attempt. The pause doubles while the host answers, as it does during a boot."""
        if reply is Reply.NONE:
            self.due_at, self._pause = now, _FIRST_PAUSE
        elif reply is Reply.BLOCKED:
            self.due_at, self._pause = now + WINDOW, STEADY_PAUSE
        else:
            self.due_at, self._pause = now + self._pause, min(2 * self._pause, STEADY_PAUSE)
