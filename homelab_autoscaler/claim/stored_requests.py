"""Brings a slot's stored requests up to date with its claims. See docs/design/claims.md.

The operator and the commands both apply `current_requests` before they read or change the record. What a user does
with `kubectl` therefore takes effect in the right order, even while the operator is down.
"""

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import ClaimPhase, Reason
from homelab_autoscaler.claim.sources import ADOPTION, AUTOSCALER, MANUAL, source_of
from homelab_autoscaler.claim.transitions import end_reason, is_deleted_by_user
from homelab_autoscaler.claim.validation import invalid_claim_fields
from homelab_autoscaler.phase import find_owning_claim
from homelab_autoscaler.slot.requests import On, StoredRequests

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from homelab_api.v2alpha1 import Node, NodeClaim

SCALE_DOWN_REASONS: Final = frozenset({Reason.NODE_DELETED, Reason.CANCELLED_BY_DECREASE})


def current_requests(
    slot: Node, claims: Sequence[NodeClaim], now: datetime, changed: StoredRequests | None = None
) -> StoredRequests:
    """Return the slot's record with the claims that users have created or deleted, and without expired entries.

    `changed` is used instead of the slot's record. It must be derived from an earlier result.
    """
    record = changed or StoredRequests.read(slot)
    by_key = {_claim_key(slot, claim): claim for claim in claims}
    recorded, applied = by_key.get(record.claim), by_key.get(record.on.applied) if record.on else None
    if _has_user_deleted(slot, record.claim, recorded):
        record = StoredRequests(off=record.off, paused=record.paused)
    elif recorded and recorded.deleting and end_reason(recorded) in SCALE_DOWN_REASONS:
        record = replace(record, adopted=False)
    if record.on and _has_user_deleted(slot, record.on.applied, applied):  # It may have failed since.
        record = replace(record, on=None)
    elif record.on and applied and applied.deleting:  # The operator has deleted it, for example in a power cut.
        record = replace(record, on=replace(record.on, applied=""))

    live = find_owning_claim(claim for claim in claims if claim.wants_machine)
    is_valid = live is not None and not any(invalid_claim_fields(live))
    is_applied = live and is_valid and live.is_applied and source_of(live) in {MANUAL, ADOPTION}
    sets_on = live and is_applied and not On(live.spec.expires_at).is_over(now)
    is_new = live and (live is not recorded or live.spec.expires_at != record.claim_expires_at)
    if live and is_applied and ((sets_on and is_new) or (record.on and record.on.applied)):
        on = On(live.spec.expires_at, live.spec.requested_by or "", applied=_claim_key(slot, live))
        record = replace(record, on=on) if source_of(live) is MANUAL else replace(record, adopted=True)
    record = _without_ended(record, now)

    # The provider cancels its own pending claims by deleting them, which would look like a user's deletion.
    if live and (live.committed or source_of(live) is not AUTOSCALER):
        recorded = live
    elif recorded and (recorded.deleting or recorded.phase is not ClaimPhase.FAILED):
        recorded = None
    # With `sets_on`, an unrecorded claim would set *on* again after `auto`.
    if recorded and (record.has_requests or sets_on):
        return replace(record, claim=_claim_key(slot, recorded), claim_expires_at=recorded.spec.expires_at)
    if record.has_requests and not claims and was_claimed_as_earlier_slot(slot, record):
        return record
    return replace(record, claim="", claim_expires_at=None)


def was_claimed_as_earlier_slot(slot: Node, record: StoredRequests) -> bool:
    """Return whether the record is from an earlier slot, whose machine was on for these requests."""
    return bool(record.claim) and not record.claim.startswith(slot.uid)


def are_claims_intact(slot: Node, claims: Sequence[NodeClaim]) -> bool:
    """Return whether `current_requests` is valid for a deleted slot.

    The garbage collector may have deleted its claims, which looks like a user's deletion.
    """
    record, deleted_at = StoredRequests.read(slot), slot.metadata.deletion_timestamp
    named = {record.claim, record.on.applied if record.on else ""} - {""}
    deletions = filter(None, (claim.metadata.deletion_timestamp for claim in claims))
    are_present = named <= {_claim_key(slot, claim) for claim in claims}
    return are_present and deleted_at is not None and all(at < deleted_at for at in deletions)


def is_recorded(slot: Node, claim: NodeClaim) -> bool:
    """Return whether the record names the claim. If such a claim disappears, stored requests end."""
    record = StoredRequests.read(slot)
    return _claim_key(slot, claim) in {record.claim, record.on.applied if record.on else ""}


def _has_user_deleted(slot: Node, key: str, claim: NodeClaim | None) -> bool:
    # A slot that was restored from a backup has another UID, and its claim is missing for another reason.
    return is_deleted_by_user(claim) if claim else key.startswith(slot.uid)


def _without_ended(record: StoredRequests, now: datetime) -> StoredRequests:
    record = record.without_ended(now)
    if record.off:
        record = replace(record, on=None, wake=None)
    return record if record.is_requested_by_user else replace(record, retry_after_claim="")


def _claim_key(slot: Node, claim: NodeClaim) -> str:
    return f"{slot.uid}/{claim.uid}"
