"""The manual request: a user's claim without an end keeps requesting its machine, even after the claim has failed.

A slot annotation names the claim that carries the request. If that claim fails, the operator keeps it until a new
claim, the *renewal*, carries the request instead. The annotation alone means nothing. Deleting the claim therefore ends
the request even while the operator is down, and editing a slot is not enough to start one. See docs/design/claims.md.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import ClaimPhase, Reason
from homelab_autoscaler.claim.sources import MANUAL, awaits_power_test, source_of
from homelab_autoscaler.slot.manual_request import ManualRequest

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.v2alpha1 import Node, NodeClaim


def is_renewable(slot: Node, claim: NodeClaim) -> bool:
    """Return whether a user requested the machine without an end, and has not deleted the claim.

    For a standalone machine, a claim with an expiry counts too. Otherwise a failed probe would end the request early.
    """
    is_manual = source_of(claim) is MANUAL and not claim.spec.unsupported_reason  # An unknown source reads as Manual.
    return is_manual and (claim.spec.expires_at is None or slot.spec.probe is not None) and not claim.deleting


def carries_request(slot: Node, claim: NodeClaim) -> bool:
    """Return whether the slot has a manual request, and this claim carries it."""
    is_named = ManualRequest.read(slot) == ManualRequest(claim.uid)
    has_ended_request = claim.phase is ClaimPhase.COMPLETED or claim.status.reason is Reason.EMERGENCY_RECLAIM
    has_ended_request |= awaits_power_test(claim) and claim.status.reason is Reason.SUPERSEDED
    return is_named and is_renewable(slot, claim) and not has_ended_request


def find_claim_to_renew(slot: Node, claims: Iterable[NodeClaim]) -> NodeClaim | None:
    """Return the failed claim that carries the slot's manual request, or None."""
    return next((claim for claim in claims if not claim.active and carries_request(slot, claim)), None)
