"""Converts between a claim, its record on the slot, and the claim that restores it. See docs/design/ups.md."""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ANNOTATION_OUTSIDE_WINDOW
from homelab_api.meta import format_time
from homelab_autoscaler.claim.create import ClaimRequest
from homelab_autoscaler.claim.sources import RESUMED_ADOPTION, SOURCES, source_of
from homelab_autoscaler.claim.transitions import is_released_by_user
from homelab_autoscaler.lifecycle.shutdown.drain_policy import is_kill_switch_on
from homelab_autoscaler.slot.annotation_values import read_time
from homelab_autoscaler.slot.shed_claim import ShedClaim

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.lifecycle.intent import SourceState
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot


def record_for(claim: NodeClaim) -> ShedClaim | None:
    """Return the record to store before the claim is shed, or None if its source asks again by itself."""
    if not source_of(claim).restored_after_power_cut:
        return None
    spec, outside_window = claim.spec, claim.metadata.annotations.get(ANNOTATION_OUTSIDE_WINDOW) == "true"
    pool_claim = read_time(claim.metadata.annotations.get(names.ANNOTATION_POOL_CLAIM))
    requested_by = None if spec.requested_by == RESUMED_ADOPTION else spec.requested_by
    return ShedClaim(claim.uid, spec.request.call, spec.expires_at, requested_by, outside_window, pool_claim)


def valid_record(snapshot: SlotSnapshot, operator: SourceState) -> ShedClaim | None:
    """Return the slot's record, unless its claim would have ended by now or needs no restoring."""
    record, claim = ShedClaim.read(snapshot.slot), snapshot.owning_claim
    if record is None or not SOURCES[record.call].restored_after_power_cut:
        return None
    if record.expires_at is not None and snapshot.now >= record.expires_at:
        return None
    if snapshot.is_reclaimed or snapshot.keep_off or is_kill_switch_on(snapshot):
        return None
    if claim is not None and (claim.wants_machine or is_released_by_user(claim)):
        return None
    obeys_window = snapshot.power_cut is None and not record.outside_window
    return None if obeys_window and operator.schedule_objection(snapshot, None) else record


def restore_request(snapshot: SlotSnapshot, operator: SourceState) -> ClaimRequest | None:
    """Return the claim that replaces the slot's shed claim, or None."""
    record = valid_record(snapshot, operator)
    return request_for(snapshot, record) if record else None


def request_for(snapshot: SlotSnapshot, record: ShedClaim) -> ClaimRequest:
    """Return a claim like the recorded one."""
    annotations = {ANNOTATION_OUTSIDE_WINDOW: "true"} if record.outside_window else {}
    if record.pool_claim:
        annotations[names.ANNOTATION_POOL_CLAIM] = format_time(record.pool_claim)
    return ClaimRequest(
        SOURCES[record.call],
        snapshot.group.spec.max_node_provision_time if snapshot.group else None,
        expires_at=record.expires_at,
        requested_by=record.requested_by,
        annotations=annotations,
    )
