"""Choose the claim that owns a slot.

A slot should have at most one active claim. The validating webhook and deterministic claim names normally ensure that.
Duplicates can still appear, for example when a user creates a claim while the webhook is down. The newest claim that is
not being deleted then owns the slot, and the other active claims are superseded permanently.
"""

from __future__ import annotations

from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import Reason
from homelab_autoscaler.phase.input import ClaimInput

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.v2alpha1 import NodeClaim

_NO_CREATION_TIME: Final = datetime.min.replace(tzinfo=UTC)


def _precedence(claim: NodeClaim) -> tuple[datetime, bool, str]:
    """Return a sort key that gives every process the same total order. The greatest key wins."""
    return (claim.metadata.creation_timestamp or _NO_CREATION_TIME, claim.committed, claim.uid)


def find_owning_claim(claims: Iterable[NodeClaim]) -> NodeClaim | None:
    """Return the claim that owns the slot, given all claims that name it.

    A claim that requests the machine comes first, then an active claim that is being deleted, then a finished claim.
    Among finished claims, one that still has the machine finalizer comes first, because it may have left the machine
    on. A claim that ended in a reclaim does not get that priority.
    """
    all_claims = list(claims)
    requesting = [claim for claim in all_claims if claim.wants_machine]
    deleting = [claim for claim in all_claims if claim.active and claim.deleting]
    committed = [
        claim
        for claim in all_claims
        if claim.phase.terminal and claim.committed and claim.status.reason is not Reason.EMERGENCY_RECLAIM
    ]
    return max(requesting or deleting or committed or all_claims, key=_precedence, default=None)


def superseded_claims(claims: Iterable[NodeClaim]) -> list[NodeClaim]:
    """Return the active claims that do not own the slot, oldest first. They will fail as Superseded."""
    all_claims = list(claims)
    owner = find_owning_claim(all_claims)
    return sorted((claim for claim in all_claims if claim.active and claim is not owner), key=_precedence)


def has_duplicate_claims(claims: Iterable[NodeClaim]) -> bool:
    """Return whether more than one of a slot's claims is active."""
    return sum(claim.active for claim in claims) > 1


def owning_claim_input(claims: Iterable[NodeClaim]) -> ClaimInput | None:
    """Return the owning claim as input for the decision table, or None if there are no claims."""
    owner = find_owning_claim(claims)
    return ClaimInput.from_claim(owner) if owner else None
