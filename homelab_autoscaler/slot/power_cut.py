"""Power cuts: periods in which a pool's UPS is on battery, or the pool waits to resume afterwards.

The UPS controller stores the state in the Group's status, and everything else reads it from there. See
docs/use-cases/power-cut.md.
"""

from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.v2alpha1 import Reason, UpsState
from homelab_autoscaler.slot.boot import Boot

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from homelab_api.v2alpha1 import Group, Node, NodeClaim

_RESUME_TOLERANCE: Final = timedelta(minutes=1)
"""A boot that is seen this soon after a pool has resumed counts as running at that time."""
_MESSAGES: Final = {
    UpsState.ON_BATTERY: "the UPS of pool {pool} is on battery, so no machine is powered on",
    UpsState.SHEDDING: "pool {pool} is in a power cut, so its machines stay off until mains power is back",
    UpsState.RECOVERING: "pool {pool} is recovering from a power cut, so no machine is powered on yet",
}


@dataclass(frozen=True, slots=True)
class PowerCut:
    """A power cut that keeps a pool's machines from being powered on.

    Attributes:
        state: OnBattery, Shedding or Recovering.
        message: The explanation for users.
        drain_timeout: The pool's `ups.drainTimeout`.
    """

    state: UpsState
    message: str
    drain_timeout: timedelta

    @property
    def forbids_claims(self) -> bool:
        """Whether the pool was shed and has not resumed. Before that, a new claim only has to wait."""
        return self.state is not UpsState.ON_BATTERY


def find_power_cut(group: Group | None) -> PowerCut | None:
    """Return the power cut that affects the pool, or None. Removing `spec.ups` ends it."""
    if group is None or group.spec.ups is None or (status := group.status.ups) is None:
        return None
    if status.state not in _MESSAGES:
        return None
    message = _MESSAGES[status.state].format(pool=group.name)
    return PowerCut(status.state, message, group.spec.ups.drain_timeout)


def unclaimed_since_resume(slot: Node, group: Group | None, claims: Iterable[NodeClaim]) -> datetime | None:
    """Return when the pool resumed, if the machine has been on since then and any source may still claim it."""
    at = group.status.ups.resumed_at if group and group.status.ups else None
    if at is None or (boot := Boot.read(slot)).is_reclaim_due or Boot.read(slot).command.succeeded:
        return None
    last = slot.status.last_claim
    if (boot.since or at) > at + _RESUME_TOLERANCE or (last and last.requested_at and last.requested_at >= at):
        return None
    reasons = {claim.metadata.annotations.get(names.ANNOTATION_END_REASON) for claim in claims if claim.holds_machine}
    return at if reasons <= {Reason.UPS_SHED} else None


def why_claim_rejected(slot: Node, group: Group | None) -> str:
    """Return the error for a new claim while the slot's pool is shed, or "" if claims are allowed."""
    cut = find_power_cut(group)
    if cut is None or not cut.forbids_claims:
        return ""
    return (
        f"{slot.name} cannot be powered on: {cut.message}. Try again when the pool has resumed. Run "
        f"`homelab-autoscaler explain {slot.name}` for details"
    )
