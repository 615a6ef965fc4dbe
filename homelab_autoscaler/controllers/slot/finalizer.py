"""Finalize deleted slots, and clean up orphaned NodeReclaims and `abandon` annotations that have taken effect.

The finalizer keeps a deleted slot until its machine is off. A user who no longer wants to wait for that, for example
because the machine is broken, sets the `abandon` annotation to the slot's UID. On a slot that is not being deleted, the
same annotation ends a claim's wait for its machine to shut down.

A claim `holds_machine` while it is active or its machine may still be on. It `wants_machine` only while it is active
and not being deleted.
"""

from __future__ import annotations

import contextlib
from datetime import timedelta
from typing import TYPE_CHECKING

import structlog

from homelab_api import names
from homelab_api.v2alpha1 import Node, NodeClaim, NodeReclaim
from homelab_autoscaler.controllers.dependencies import MIN_REQUEUE_SECONDS
from homelab_autoscaler.controllers.slot import cleanup, conditions
from homelab_autoscaler.controllers.slot.result import CONTINUE, STOP, StepResult
from homelab_autoscaler.energy.accounting import power_unknown_since
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.node.patches import cleanup_patch, on_demand_taint_patch
from homelab_autoscaler.lifecycle.node.powered_off import clear_suspended
from homelab_autoscaler.lifecycle.standalone import is_left_on
from homelab_autoscaler.phase import Operation
from homelab_autoscaler.reclaim.request import clear_request
from homelab_autoscaler.runtime import ConflictError, MergePatch, NotFoundError, Result, get_or_none, patch_metadata
from homelab_autoscaler.slot import pending_shutdown
from homelab_autoscaler.slot.device_conflicts import find_device_conflicts

if TYPE_CHECKING:
    from homelab_autoscaler.lifecycle.cached_objects import CachedObjects
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.runtime import Request
    from homelab_autoscaler.slot.device_conflicts import DeviceConflict, FormerConflict

log = structlog.get_logger(__name__)


def finalize(deps: Dependencies, snapshot: SlotSnapshot) -> StepResult:
    """Remove a deleted slot's finalizer if nothing depends on it. Stop if the slot needs no more reconciling."""
    slot = snapshot.slot
    claim_holds_machine = any(claim.holds_machine for claim in snapshot.claims)
    if names.FINALIZER_SLOT not in slot.metadata.finalizers:
        # The finalizer is already gone, for example removed by a user. Keep managing a machine that may be on.
        return CONTINUE if claim_holds_machine or snapshot.has_pending_shutdown else STOP
    others = {entry.other.uid: entry.other for entry in find_device_conflicts(slot, deps.cached.slots_for_device)}
    for other in others.values():
        cleanup.update_shared_devices(deps, other)  # The other slot may not be reconciled before this one is gone.
    # A newer operator version may identify the devices of an unsupported spec differently.
    must_wait = snapshot.reclaim or slot.spec.unsupported_reason
    conflict = None if must_wait else deps.operator.contested_device(slot, Operation.SHUTDOWN_NODE)
    if conflict is not None:
        _give_up_shutdown(deps, snapshot, conflict)
    if conflict is not None or conditions.is_abandoned(slot):
        _abandon_claims(deps, snapshot)
        if conflict is None and snapshot.node is not None and not _belongs_to_other_slot(deps.cached, snapshot):
            deps.node_writer.try_apply(snapshot.node, on_demand_taint_patch(snapshot.node, slot, group=None))
        _remove_finalizer(deps, slot)
        return STOP
    if snapshot.reclaim is not None:
        return StepResult(stop=_finalize_reclaimed(deps, snapshot))
    if claim_holds_machine or snapshot.unfinished_jobs():
        return CONTINUE
    if not _belongs_to_other_slot(deps.cached, snapshot):
        # The operator never powers off a node whose name is not allowed, so there is nothing to wait for.
        if snapshot.may_be_running and not (deps.protection.name_violation(snapshot.node_name) or is_left_on(snapshot)):
            return CONTINUE
        _clean_up_node(deps, snapshot)
    _remove_finalizer(deps, slot)
    return STOP


def _abandon_claims(deps: Dependencies, snapshot: SlotSnapshot) -> None:
    """Copy the `abandon` annotation to the slot's claims, which cannot read it once the slot is gone."""
    for claim in snapshot.claims:
        if claim.holds_machine and claim.metadata.annotations.get(names.ANNOTATION_ABANDON) != claim.uid:
            patch = MergePatch({"metadata": {"uid": claim.uid, "annotations": {names.ANNOTATION_ABANDON: claim.uid}}})
            with contextlib.suppress(NotFoundError):
                deps.client.patch(NodeClaim, claim.name, claim.namespace, patch)


def _give_up_shutdown(deps: Dependencies, snapshot: SlotSnapshot, conflict: DeviceConflict | FormerConflict) -> None:
    """Leave the machine of a deleted slot as it is, because its power device may belong to another machine."""
    for job in snapshot.unfinished_jobs():
        deps.jobs.delete(job)
    if snapshot.may_be_running:
        message = (
            f"{conflict.path}: {conflict.problem}, so this slot is deleted without powering off its machine. Check "
            "that the device belongs to the other slot's machine"
        )
        deps.recorder.event(snapshot.slot, "Warning", events.DEVICE_SHARED, message)
    if not _belongs_to_other_slot(deps.cached, snapshot):
        _clean_up_node(deps, snapshot)


def _belongs_to_other_slot(cached: CachedObjects, snapshot: SlotSnapshot) -> bool:
    """Return whether another slot with the same node name owns the machine, and will therefore power it off."""
    if snapshot.namespace_conflict:
        return True
    slots_with_same_node = cached.slots_for_node(snapshot.slot.spec.kubernetes_node_name)
    return conditions.find_older_slot(snapshot.slot, slots_with_same_node) is not None


def _clean_up_node(deps: Dependencies, snapshot: SlotSnapshot) -> None:
    """Undo the operator's changes that keep pods off the node, so that the machine can be used without a slot."""
    node = snapshot.node
    if node is None or snapshot.identity.wrong_machine_message:
        return
    _, error = deps.node_writer.try_apply(node, cleanup_patch(node))
    if error is not None:
        message = f"cannot uncordon node {node.name}: {error.message}. Run `kubectl uncordon {node.name}`"
        deps.recorder.event(snapshot.slot, "Warning", events.UNCORDON_DENIED, message)
    clear_suspended(deps, node)


def _remove_finalizer(deps: Dependencies, slot: Node) -> None:
    patch_metadata(deps.client, slot, {"finalizers": pending_shutdown.without_finalizer(slot)})


def _finalize_reclaimed(deps: Dependencies, snapshot: SlotSnapshot) -> bool:
    """Finalize a reclaimed slot without a shutdown: delete its Jobs, clean up its node and remove the finalizer.

    The NodeReclaim is deleted last. Otherwise the slot would briefly have a running, unclaimed machine, and the
    decision table would power it off while its owner is using it. A crash before the last write only leaves an
    orphaned NodeReclaim, which is harmless.

    Returns:
        True if the finalizer was removed.
    """
    for job in snapshot.unfinished_jobs():
        deps.jobs.delete(job)
    _clean_up_node(deps, snapshot)
    if snapshot.unfinished_jobs() or any(claim.holds_machine for claim in snapshot.claims):
        return False  # Wait until a later reconcile finds them gone.
    reclaim = get_or_none(deps.client, NodeReclaim, snapshot.slot.name, snapshot.slot.namespace)
    if reclaim is None:
        return False  # The machine was returned in the meantime. The next reconcile handles that.
    if snapshot.node is not None:
        # Remove the reclaim request from the node. No controller would do that once the slot is gone.
        clear_request(deps.client, snapshot.node)
    _remove_finalizer(deps, snapshot.slot)
    if not reclaim.deleting:
        with contextlib.suppress(NotFoundError, ConflictError):
            deps.client.delete(NodeReclaim, reclaim.name, reclaim.namespace, uid=reclaim.uid)
    return True


def delete_orphaned_reclaim(deps: Dependencies, request: Request) -> Result:
    """Delete a NodeReclaim whose slot is gone, so that it does not block a future slot of the same name.

    Orphans remain when a slot without a finalizer is deleted, or after a crash in `_finalize_reclaimed`. A new
    NodeReclaim is kept for a while, because it may have been applied just before its slot.
    """
    orphan = deps.snapshots.orphaned_reclaim(request.namespace, request.name)
    if orphan is None or orphan.deleting:
        return Result()
    now = deps.clock.now()
    # Reuse the setting for how long a new slot waits for its first claim before its machine is powered off.
    wait_for_slot = timedelta(seconds=deps.settings.never_used_wait)
    delete_at = (orphan.metadata.creation_timestamp or now) + wait_for_slot
    if now < delete_at:
        return Result(requeue_after=max(MIN_REQUEUE_SECONDS, (delete_at - now).total_seconds()))
    if get_or_none(deps.client, Node, request.name, request.namespace) is None:  # The cache may lack a new slot.
        log.info("deleting NodeReclaim that has no slot", slot=request.name)
        with contextlib.suppress(NotFoundError, ConflictError):
            deps.client.delete(NodeReclaim, orphan.name, orphan.namespace, uid=orphan.uid)
    return Result()


def clear_abandon_annotation(deps: Dependencies, snapshot: SlotSnapshot) -> None:
    """Remove the `abandon` annotation once it has taken effect, so that it does not apply to the slot's next claim.

    The annotation is still needed while the slot's PowerUnknown condition is true, and while a claim waits for its
    machine to shut down.
    """
    slot = snapshot.slot
    if slot.deleting or not conditions.is_abandoned(slot) or power_unknown_since(slot):
        return
    claim_waits_for_shutdown = any(claim.holds_machine and not claim.wants_machine for claim in snapshot.claims)
    if claim_waits_for_shutdown:
        return
    patch_metadata(deps.client, slot, {"annotations": {names.ANNOTATION_ABANDON: None}})
