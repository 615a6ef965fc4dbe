"""Completes deleted claims, removes the finalizer of finished claims and deletes them after their TTL.

A *finished* claim is a terminal one: it has completed or failed.

A claim's finalizer normally stays until its machine is confirmed off. A user can *abandon* the claim with an
annotation. The operator then stops waiting although the machine may still be on.
"""

from contextlib import suppress
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api import names
from homelab_api.conditions import new_condition
from homelab_api.v2alpha1 import (
    ClaimCondition,
    ClaimPhase,
    Node,
    NodeClaim,
    NodeClaimSpec,
    Reason,
    ReclaimSource,
)
from homelab_autoscaler.claim.attempts import needs_summary, summarize_claim
from homelab_autoscaler.claim.stored_requests import is_recorded
from homelab_autoscaler.claim.transitions import end_reason
from homelab_autoscaler.lifecycle.rules.left_on import is_left_on, why_left_on
from homelab_autoscaler.phase import can_finalize_claim
from homelab_autoscaler.runtime import ConflictError, NotFoundError
from homelab_autoscaler.runtime.client.objects import remove_finalizer
from homelab_autoscaler.slot.boot.record import State
from homelab_autoscaler.slot.job_identity import is_requested_by
from homelab_autoscaler.slot.reclaim_request import is_created_before_return_grace_end

if TYPE_CHECKING:
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings

log = structlog.get_logger(__name__)

_DEFAULT_TTL: Final = NodeClaimSpec.model_fields["ttl_seconds_after_finished"].default


def reconcile_deleting(deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim) -> datetime | None:
    """Complete a deleted claim once its machine no longer responds, is abandoned, or is left on.

    Returns:
        When to check again, or None if the claim was completed.
    """
    if _is_abandoned(snapshot, claim):
        _complete(deps, claim, Reason.ABANDONED, "a user set the abandon annotation, so the machine may still be on")
        return None
    is_down = can_finalize_claim(snapshot.decision_input())
    if not _has_unfinished_job(snapshot, claim) and (is_down or snapshot.has_outlived_claim or is_left_on(snapshot)):
        _complete(deps, claim, end_reason(claim), _why_may_be_on(snapshot) if is_down else why_left_on(snapshot))
        return None
    return snapshot.now + timedelta(seconds=deps.settings.finalizer_poll)


def _why_may_be_on(snapshot: SlotSnapshot) -> str:
    is_off = snapshot.boot.state is State.OFF or snapshot.command.succeeded
    return "" if is_off else "the machine does not respond, and no power-off was confirmed, so it may still be on"


def complete_before_boot(deps: ControllerDependencies, claim: NodeClaim, reason: Reason) -> None:
    """Complete a claim whose startup has not begun."""
    deps.claim_status.transition(claim, ClaimPhase.COMPLETED, reason, "the claim ended before its boot started")


def _complete(deps: ControllerDependencies, claim: NodeClaim, reason: Reason, warning: str = "") -> None:
    """Complete the claim. `warning` explains why the machine may still be on, or is "" if it is off."""
    if warning:
        condition_reason = reason if reason is Reason.ABANDONED else "ShutdownNotConfirmed"
        observed_off = new_condition(ClaimCondition.MACHINE_OBSERVED_OFF, None, condition_reason, warning)
    else:
        observed_off = new_condition(ClaimCondition.MACHINE_OBSERVED_OFF, True, "ConfirmedOff", "")
    deps.claim_status.transition(claim, ClaimPhase.COMPLETED, reason, warning, conditions=[observed_off])


def _has_unfinished_job(snapshot: SlotSnapshot, claim: NodeClaim) -> bool:
    return any(is_requested_by(job, claim.uid) for job in snapshot.unfinished_jobs())


def _is_abandoned(snapshot: SlotSnapshot, claim: NodeClaim) -> bool:
    """Return whether an abandon annotation, on the claim or on its slot, contains the claim's or the slot's UID."""
    abandoned_uids = (
        claim.metadata.annotations.get(names.ANNOTATION_ABANDON),
        snapshot.slot.metadata.annotations.get(names.ANNOTATION_ABANDON),
    )
    return claim.uid in abandoned_uids or snapshot.slot.uid in abandoned_uids


def reconcile_finished(deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim) -> datetime | None:
    """Record a finished claim on its slot, then remove its finalizer or delete it. Return when to requeue, or None."""
    if claim in claims_to_summarize(snapshot):
        record_summary(deps, snapshot.slot, claim)
    if claim.deleting and is_recorded(snapshot.slot, claim):
        return None  # The slot controller first has to see who has deleted it.
    if claim.committed:  # The claim still has its finalizer.
        return _finalize(deps, snapshot, claim)
    return None if claim.deleting else _delete_after_ttl(deps, snapshot, claim)


def record_summary(deps: ControllerDependencies, slot: Node, claim: NodeClaim) -> Node:
    """Store the claim's summary in the slot's `status.lastClaim` and return the updated slot."""
    summary = summarize_claim(
        claim, slot.status.last_claim, recently_returned=is_created_before_return_grace_end(claim, slot)
    )
    if slot.status.last_claim == summary:
        return slot
    log.info("recorded finished claim in slot status", slot=slot.name, claim=claim.name, reason=claim.status.reason)
    status = {"lastClaim": summary.to_replacement_patch()}
    return deps.client.patch_status(slot, status, resource_version=slot.metadata.resource_version)


def _finalize(deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim) -> datetime | None:
    """Remove a finished claim's finalizer once the claim is no longer responsible for the machine.

    Returns:
        When to check again, or None once the finalizer is removed.
    """
    requeue_at = snapshot.now + timedelta(seconds=deps.settings.finalizer_poll)
    if _has_unfinished_job(snapshot, claim):
        return requeue_at
    if claim.phase is ClaimPhase.COMPLETED or _is_abandoned(snapshot, claim) or is_left_on(snapshot):
        return _clean_up_and_remove_finalizer(deps, snapshot, claim)
    # The claim failed, so its machine may still be on.
    owning_claim = snapshot.owning_claim
    if owning_claim is not None and owning_claim.active:
        is_passed = owning_claim.committed  # The active claim is now responsible for the machine.
        return _clean_up_and_remove_finalizer(deps, snapshot, claim, delete_node=False) if is_passed else requeue_at
    if claim.status.reason is Reason.EMERGENCY_RECLAIM:
        return (
            requeue_at
            if snapshot.is_reclaimed
            else _clean_up_and_remove_finalizer(deps, snapshot, claim, delete_node=False)
        )
    # A PowerButton reclaim takes the place of the claim's shutdown.
    left_to_owner = snapshot.reclaim is not None and snapshot.reclaim.spec.source is ReclaimSource.POWER_BUTTON
    confirmed_off = (
        owning_claim is not None and owning_claim.uid == claim.uid and can_finalize_claim(snapshot.decision_input())
    )
    if not confirmed_off and not left_to_owner:
        return requeue_at
    return _clean_up_and_remove_finalizer(deps, snapshot, claim, delete_node=confirmed_off)


def _clean_up_and_remove_finalizer(
    deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim, *, delete_node: bool = True
) -> datetime | None:
    """Delete the Kubernetes node if allowed, and remove the finalizer.

    The finalizer is removed last, so that the claim still exists to repeat the cleanup after a crash.

    Returns:
        When to requeue if the node cannot be deleted yet, or None once the finalizer is removed.
    """
    # A stopped heartbeat is not enough to delete the node. A shutdown Job must also have succeeded.
    if delete_node and snapshot.boot.is_shut_down and can_finalize_claim(snapshot.decision_input()):
        off_at = claim.status.finished_at if claim.phase is ClaimPhase.COMPLETED else snapshot.shutdown_ended_at()
        if requeue_at := deps.node_deleter.delete_or_wait(snapshot, off_at):
            return requeue_at
    _remove_finalizer(deps, claim)
    return None


def delete_claim_of_deleted_slot(deps: ControllerDependencies, claim: NodeClaim) -> None:
    """End and delete the claim without a shutdown. A new slot with the same name then counts as never used."""
    if claim.active:
        message = f"slot {claim.slot_name} was deleted, so its machine stays as it is"
        claim = deps.claim_status.fail(claim, Reason.SLOT_DELETED, message)
    if claim.committed:
        _remove_finalizer(deps, claim)
    delete_claim(deps, claim)


def _remove_finalizer(deps: ControllerDependencies, claim: NodeClaim) -> None:
    with suppress(NotFoundError):
        remove_finalizer(deps.client, claim, names.FINALIZER_MACHINE)


def _delete_after_ttl(deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim) -> datetime | None:
    """Delete a finished claim after its TTL, unless one of its Jobs is still running or the stored requests name it."""
    delete_at = ttl_end(deps.settings, claim, snapshot.now)
    if snapshot.now < delete_at:
        return delete_at
    if is_recorded(snapshot.slot, claim):
        return None
    if _has_unfinished_job(snapshot, claim):
        return snapshot.now + timedelta(seconds=deps.settings.finalizer_poll)
    delete_claim(deps, claim)
    return None


def ttl_end(settings: Settings, claim: NodeClaim, now: datetime) -> datetime:
    """Return when a finished claim is deleted. The `claim_ttl` setting replaces the CRD's default TTL."""
    ttl = claim.spec.ttl_seconds_after_finished
    seconds = max(settings.claim_ttl if ttl == _DEFAULT_TTL else ttl, settings.min_claim_ttl)
    return (claim.status.finished_at or claim.metadata.creation_timestamp or now) + timedelta(seconds=seconds)


def delete_claim(deps: ControllerDependencies, claim: NodeClaim) -> None:
    """Delete the claim unless it is already gone or was replaced."""
    with suppress(NotFoundError, ConflictError):
        deps.client.delete(NodeClaim, claim.name, claim.namespace, uid=claim.uid)


def claims_to_summarize(snapshot: SlotSnapshot) -> list[NodeClaim]:
    """Return the finished claims that are newer than the slot's `status.lastClaim`.

    A new claim derives its attempt number from `status.lastClaim`. Once an active claim has its number, the list is
    empty until that claim has finished too.
    """
    if any(claim.active and claim.status.attempt for claim in snapshot.claims):
        return []
    return [claim for claim in snapshot.claims if needs_summary(claim, snapshot.slot.status.last_claim)]
