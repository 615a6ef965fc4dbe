"""Reconciles a claim by choosing the steps for its state, and handles claims whose slot is missing."""

from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from homelab_api.core import CoreNode, Job
from homelab_api.partial import UNKNOWN_NAME
from homelab_api.v2alpha1 import ClaimPhase, Group, Node, NodeClaim, NodeReclaim, Reason
from homelab_autoscaler.controllers.claim.active import reconcile_active
from homelab_autoscaler.controllers.claim.cleanup import (
    delete_claim,
    delete_claim_of_deleted_slot,
    reconcile_finished,
    ttl_end,
)
from homelab_autoscaler.controllers.error_reporter import ErrorReporter
from homelab_autoscaler.controllers.mappers import EventMappers, freeze_or_power_cut_changed, requeue_on_clock_jump
from homelab_autoscaler.lifecycle.observation.snapshot_readers import claims_of
from homelab_autoscaler.runtime import ControllerBuilder, Manager, Result, get_or_none

if TYPE_CHECKING:
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.runtime import Request


class ClaimReconciler:
    """Reconciles NodeClaims."""

    def __init__(self, deps: ControllerDependencies) -> None:
        self._deps = deps

    def reconcile(self, request: Request) -> Result:
        """Reconcile one claim."""
        deps = self._deps
        claim = deps.cached.claims.get(request.name, request.namespace)
        if claim is None:
            return Result()
        snapshot = deps.snapshots.read(claim.namespace, claim.slot_name)
        now = deps.clock.now()
        if snapshot is not None and snapshot.is_left_alone:
            return Result(requeue_after=deps.settings.idle_resync)  # A condition of the slot reports the problem.
        if snapshot is not None and (snapshot.awaits_probe or snapshot.awaits_restore):
            return Result(requeue_after=deps.settings.requeue_delay)
        if _must_be_left_alone(snapshot, claim):
            requeue_at = None  # An event on the object and a condition of the slot report the problem.
        elif snapshot is None or not claims_of(snapshot.slot, [claim]):
            requeue_at = _reconcile_without_slot(deps, claim, now)
        elif claim.active:
            requeue_at = reconcile_active(deps, snapshot, claim)
        else:
            requeue_at = reconcile_finished(deps, snapshot, claim)
        return deps.requeue_by(requeue_at, now)


def setup(manager: Manager, deps: ControllerDependencies) -> None:
    """Register the claim controller."""

    def find_slot(name: str, namespace: str) -> Node | None:
        claim = deps.cached.claims.get(name, namespace)
        return deps.cached.slots.get(claim.slot_name, namespace) if claim else None

    mappers, namespace = EventMappers(deps.cached), deps.options.namespace
    controller = (
        ControllerBuilder(manager, "claim")
        .for_(NodeClaim, namespace=namespace)
        .watches(Node, mappers.to_claims(mappers.slot), namespace=namespace, in_informer_thread=True)
        .watches(CoreNode, mappers.to_claims(mappers.slots_of_node), in_informer_thread=True)
        .watches(Job, mappers.to_claims(mappers.slot_of_job), namespace=namespace, in_informer_thread=True)
        .watches(NodeReclaim, mappers.to_claims(mappers.slot), namespace=namespace, in_informer_thread=True)
        .watches(
            Group, mappers.to_claims(mappers.slots_of_group), predicate=freeze_or_power_cut_changed, namespace=namespace
        )
        .with_options(workers=deps.options.workers)
        .complete(ErrorReporter(deps, ClaimReconciler(deps), find_slot))
    )
    requeue_on_clock_jump(manager, deps.cached.claims, controller.enqueue)


def _must_be_left_alone(snapshot: SlotSnapshot | None, claim: NodeClaim) -> bool:
    """Return whether the claim or its slot's node name cannot be parsed, so that the claim could be ended wrongly.

    A claim that has to end anyway is still processed: it is released or finished, or its slot is reclaimed.
    """
    if not claim.wants_machine:
        return False
    if snapshot is None:
        return claim.slot_name == UNKNOWN_NAME
    is_unreadable = bool(claim.spec.unsupported_reason) or snapshot.node_name == UNKNOWN_NAME
    return is_unreadable and snapshot.reclaim is None


def _reconcile_without_slot(deps: ControllerDependencies, claim: NodeClaim, now: datetime) -> datetime | None:
    """Handle a claim whose slot is missing or was replaced. Return when to requeue, or None.

    A claim that never had a slot fails, and is deleted after its TTL.
    """
    # The cache has not seen a new slot yet, or the slot controller is finalizing a deleted one.
    if (slot := get_or_none(deps.client, Node, claim.slot_name, claim.namespace)) and claims_of(slot, [claim]):
        return now + timedelta(seconds=deps.settings.requeue_delay)
    has_slot_owner = any(reference.kind == "Node" for reference in claim.metadata.owner_references)
    if claim.committed or claim.phase is ClaimPhase.READY or has_slot_owner:
        delete_claim_of_deleted_slot(deps, claim)
        return None
    if claim.active:
        message = (
            f'spec.slotRef.name: slot "{claim.slot_name}" does not exist in namespace "{claim.namespace}". Create the '
            "slot, then create the claim again"
        )
        deps.claim_status.fail(claim, Reason.INVALID_SLOT, message)
        return None
    if now < (delete_at := ttl_end(deps.settings, claim, now)):
        return delete_at
    delete_claim(deps, claim)
    return None
