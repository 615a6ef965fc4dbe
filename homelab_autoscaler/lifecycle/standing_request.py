"""Standing requests: an adoption or the wait for a power test keeps a running machine on after its claim has ended.

A slot can have a manual request at the same time, which comes first. See docs/design/claims.md.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from homelab_api.fivespot.v1beta1 import ANNOTATION_OUTSIDE_WINDOW
from homelab_api.v2alpha1 import ClaimCondition, Reason
from homelab_autoscaler.claim.create import ClaimRequest
from homelab_autoscaler.claim.sources import (
    ADOPTION,
    AUTOSCALER,
    INIT_REQUESTER,
    MANUAL,
    RESUMED_ADOPTION,
    awaits_power_test,
    source_of,
)
from homelab_autoscaler.claim.status import is_condition_true
from homelab_autoscaler.claim.transitions import end_reason, is_released_by_user
from homelab_autoscaler.lifecycle.shutdown.drain_policy import is_kill_switch_on
from homelab_autoscaler.slot.power_test import has_passed_test, is_under_test
from homelab_autoscaler.slot.standing_request import StandingRequest, find_interrupted_claim

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.lifecycle.intent import SourceState
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot


def find_standing_request(snapshot: SlotSnapshot, operator: SourceState) -> StandingRequest | None:
    """Return the record that the slot should have now."""
    record = _updated_record(snapshot)
    if record is None or is_kill_switch_on(snapshot) or (snapshot.keep_off and not snapshot.is_running):
        return None
    has_ended = has_passed_test(snapshot.slot) if record.untested else _has_adoption_ended(snapshot, record, operator)
    return None if has_ended else record


def _updated_record(snapshot: SlotSnapshot) -> StandingRequest | None:
    """Return the record with the claim that it should name now, or None if the request was released."""
    claim, record = snapshot.owning_claim, StandingRequest.read(snapshot.slot)
    if claim is not None and claim.wants_machine and _starts_request(claim) and claim.spec.expires_at is None:
        return StandingRequest(claim.uid, untested=awaits_power_test(claim))
    by_uid = {entry.uid: entry for entry in snapshot.claims}
    if record is None or (named_claim := by_uid.get(record.claim_uid)) is None or _ends_request(named_claim):
        return None
    if claim is None:
        orphaned = snapshot.orphaned_shutdown
        return None if orphaned and orphaned.claim_uid not in by_uid else record  # A user force-deleted a later claim.
    if _ends_request(claim) and not is_under_test(snapshot.slot):
        return None
    return replace(record, claim_uid=claim.uid) if named_claim.deleting else record


def _starts_request(claim: NodeClaim) -> bool:
    return source_of(claim) is ADOPTION or awaits_power_test(claim)


def _ends_request(claim: NodeClaim) -> bool:
    """Return whether the claim's release also ends a standing request. A keep-off can still be undone."""
    if _starts_request(claim):
        return claim.spec.expires_at is not None or (claim.deleting and end_reason(claim) is not Reason.KEPT_OFF)
    return is_released_by_user(claim)


def _has_adoption_ended(snapshot: SlotSnapshot, record: StandingRequest, operator: SourceState) -> bool:
    """Return whether a user, an idle timeout, Cluster Autoscaler or a schedule decides when the machine powers off."""
    claim, group = snapshot.owning_claim, snapshot.group
    named_claim = next(entry for entry in snapshot.claims if entry.uid == record.claim_uid)
    is_replaced = claim is not None and claim.active and _replaces_adoption(claim, named_claim)
    ends_when_idle = not snapshot.node_name or (group is not None and not group.uses_cluster_autoscaler)
    return is_replaced or ends_when_idle or snapshot.is_reclaimed or bool(operator.schedule_objection(snapshot, None))


def _replaces_adoption(claim: NodeClaim, adoption: NodeClaim) -> bool:
    """Return whether the claim ends the adoption. A timed claim for a machine that went down only wakes it."""
    has_failed = not adoption.active and adoption.status.reason is not Reason.SUPERSEDED
    went_down = has_failed or is_condition_true(adoption, ClaimCondition.MACHINE_OBSERVED_OFF)
    return source_of(claim) in {MANUAL, AUTOSCALER} and not (went_down and claim.spec.expires_at)


def resume_request(snapshot: SlotSnapshot, operator: SourceState) -> ClaimRequest | None:
    """Return the claim that resumes the slot's standing request, or None while the machine is left alone."""
    record, claim = find_standing_request(snapshot, operator), snapshot.owning_claim
    is_handover = claim is not None and claim.active
    if record is None or (snapshot.is_recorded_as_owners and not is_handover):
        return None
    powers_on = not snapshot.is_running and _is_off_after_power_cut(snapshot)
    waits = not (is_handover or powers_on or snapshot.is_running)
    if waits and (claim is None or claim.uid != record.claim_uid):
        return None  # Other sources may start the machine, and power it off if that boot fails.
    timeout = snapshot.group.spec.max_node_provision_time if snapshot.group else None
    if record.untested:
        annotations = {ANNOTATION_OUTSIDE_WINDOW: "true"}
        return ClaimRequest(MANUAL, timeout, annotations=annotations, requested_by=INIT_REQUESTER, waits_for_node=waits)
    return ClaimRequest(ADOPTION, timeout, requested_by=None if powers_on else RESUMED_ADOPTION, waits_for_node=waits)


def _is_off_after_power_cut(snapshot: SlotSnapshot) -> bool:
    """Return whether the pool has resumed since the slot's last claim, or the boot that followed has failed."""
    failed, last = find_interrupted_claim(snapshot.slot, snapshot.claims), snapshot.slot.status.last_claim
    if failed is None or last is None:
        return False
    is_restored = source_of(failed) is ADOPTION and failed.is_successor and not failed.spec.requested_by
    if is_restored and failed.status.power_requested_at and not failed.status.ready_at:
        return True
    resumed_at = snapshot.group.status.ups.resumed_at if snapshot.group and snapshot.group.status.ups else None
    ends = filter(None, (failed.status.finished_at, last.finished_at))
    return resumed_at is not None and all(end < resumed_at for end in ends)
