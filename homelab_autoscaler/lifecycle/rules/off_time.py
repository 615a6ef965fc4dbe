"""Delays each startup until the machine has been off for its `spec.minOffTime`. See docs/design/claims.md#waking.

The time counts from the last sign of life in the boot record, so it survives a restart of the operator.
"""

from datetime import timedelta
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.meta import format_duration
from homelab_api.v2alpha1 import PowerState
from homelab_autoscaler.lifecycle.rules import conditions
from homelab_autoscaler.slot.boot.record import State

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

_ROUNDING: Final = timedelta(seconds=1)
"""Stored times are rounded down to a second."""


class OffTimeWait(NamedTuple):
    """A startup's wait. `until` is None while the machine has not been seen to go off."""

    condition: Condition
    until: datetime | None


def find_off_time_wait(snapshot: SlotSnapshot) -> OffTimeWait | None:
    """Return the wait of a machine that is going off or has just gone off, or None."""
    minimum, boot = snapshot.slot.spec.min_off_time, snapshot.boot
    if not minimum or snapshot.power is PowerState.ON:
        return None
    message = f"waiting until the machine has been off for {format_duration(minimum)} (spec.minOffTime)"
    condition = conditions.waiting("MinOffTime", message)
    if boot.state in {State.UP, State.STOPPING}:
        return OffTimeWait(condition, None)
    off_at = max(filter(None, (boot.silent_since, boot.command.at)), default=None)
    until = off_at and off_at + _ROUNDING + minimum
    return OffTimeWait(condition, until) if until and snapshot.now < until else None
