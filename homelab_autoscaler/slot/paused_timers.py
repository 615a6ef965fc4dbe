"""The record of a pause of a claim's timers. `lifecycle/rules/pause.py` has the rules that change it."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Self

from homelab_api import names
from homelab_api.v2alpha1 import NodeClaim
from homelab_autoscaler.slot.record import Duration, Record, Time

if TYPE_CHECKING:
    from datetime import datetime


@dataclass(frozen=True)
class NodeWait:
    """A claim's wait for a Node that is running but cannot accept pods."""

    since: Time
    """When the operator first saw the wait."""
    reboot_until: Time | None = None
    """While the node is down, the time by which it must be back."""


@dataclass(frozen=True)
class PausedTimers(Record):
    """The current or latest pause of the claim's timers, for example during a freeze."""

    annotation = f"{names.GROUP}/paused-timers"
    kind = NodeClaim

    until: Time | None
    """When the timers resume, or null if that is not known yet."""
    remaining_startup_time: Duration | None = None
    """The time that was left until the startup deadline, if one applies."""
    node_wait: NodeWait | None = None
    """The wait for a running node that cannot accept pods. It is kept after its limit, so that it does not repeat."""

    @classmethod
    def read_active(cls, claim: NodeClaim | None, now: datetime) -> Self | None:
        """Return the pause recorded on the claim, unless it has ended."""
        pause = cls.read(claim)
        return pause if pause is not None and (pause.until is None or now < pause.until) else None

    @property
    def deadline(self) -> datetime | None:
        """The startup deadline after the pause. None if no deadline applies or the end of the pause is unknown."""
        remaining = self.remaining_startup_time
        return self.until + remaining if self.until is not None and remaining is not None else None
