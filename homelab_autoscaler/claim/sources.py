"""The sources of claims, and how the operator treats the claims of each.

To add a source:

1. Add a member to `Call` in the API package and regenerate the CRDs and the docs.
2. Define a `ClaimSource` for it in this module.
3. Add the source to `SOURCES`.
4. Create its claims with `ClaimFactory.create(slot, ClaimRequest(source), ...)`.
5. Release them with `ClaimFactory.release`.

See docs/design/claims.md.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import Call

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import NodeClaim


@dataclass(frozen=True, slots=True, kw_only=True)
class ClaimSource:
    """Something that requests machines by creating claims.

    Attributes:
        call: The value of `spec.call` in its claims.
        description: The requester as shown to users, after the word "by".
        machine_already_running: Its claims take over a running machine instead of powering it on.
        protects_from_scale_down: Cluster Autoscaler must not remove the node while the claim is active.
        resets_attempts: A new claim restarts at attempt 1 on a slot that has no startup attempts left.
        manager_only: The webhook rejects its claims unless the manager creates them.
        cancelled_first: Its claims are released before others when Cluster Autoscaler lowers the target size.
        early_deletion_is_deliberate: If a claim is deleted before its startup begins, a user deleted it.
        cancels_schedule_skip: A claim makes a schedule stop skipping the current window.
    """

    call: Call
    description: str
    machine_already_running: bool = False
    protects_from_scale_down: bool = False
    resets_attempts: bool = False
    manager_only: bool = False
    cancelled_first: bool = False
    early_deletion_is_deliberate: bool = False
    cancels_schedule_skip: bool = False


AUTOSCALER: Final = ClaimSource(call=Call.INCREASE_SIZE, description="the autoscaler", cancelled_first=True)
SCHEDULE: Final = ClaimSource(
    call=Call.SCHEDULE,
    description="a schedule",
    protects_from_scale_down=True,
    manager_only=True,
    early_deletion_is_deliberate=True,
)
ADOPTION: Final = ClaimSource(
    call=Call.ADOPT, description="adoption (it was on)", machine_already_running=True, manager_only=True
)
MANUAL: Final = ClaimSource(
    call=Call.MANUAL,
    description="hand",
    protects_from_scale_down=True,
    resets_attempts=True,
    early_deletion_is_deliberate=True,
    cancels_schedule_skip=True,
)

SOURCES: Final = {source.call: source for source in (AUTOSCALER, SCHEDULE, ADOPTION, MANUAL)}
"""Every source by its `Call`. Use it for records that store only the call, such as `status.lastClaim`."""


def source_of(claim: NodeClaim) -> ClaimSource:
    """Return the source that created the claim."""
    return SOURCES[claim.spec.call]
