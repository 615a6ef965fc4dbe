"""Finalize deleted slots, and clean up orphaned NodeReclaims and `abandon` annotations that have taken effect.

Deleting a slot leaves its machine as it is. The snapshot readers hide a slot that is being deleted, so only `finalize`
acts on it. See docs/design/crash-safety.md.

A claim `holds_machine` while it is active or its machine may still be on. It `wants_machine` only while it is active
and not being deleted.
"""

import contextlib
from dataclasses import replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING

import structlog

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Node, NodeReclaim
from homelab_autoscaler.claim.stored_requests import are_claims_intact
from homelab_autoscaler.controllers.claim.cleanup import delete_claim_of_deleted_slot
from homelab_autoscaler.controllers.slot import conditions, records
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.jobs.client import is_awaiting_unsuspend, list_slot_jobs, recorded_job_names
from homelab_autoscaler.lifecycle.node.patches import (
    cleanup_patch,
    has_drain_changes,
    on_demand_taint_patch,
    scale_down_patch,
)
from homelab_autoscaler.lifecycle.operation.watch import resolve_stopped_job
from homelab_autoscaler.lifecycle.powered_off import clear_suspended
from homelab_autoscaler.lifecycle.status.writer import patch_slot_records
from homelab_autoscaler.lifecycle.step import CONTINUE, StepResult
from homelab_autoscaler.reclaim.request import clear_request
from homelab_autoscaler.runtime import NotFoundError, Result, get_or_none, patch_metadata
from homelab_autoscaler.runtime.client.objects import remove_finalizer
from homelab_autoscaler.saved.marker import is_restored
from homelab_autoscaler.slot.device_conflicts import find_device_conflicts
from homelab_autoscaler.slot.requests import StoredRequests
from homelab_autoscaler.util.mappings import merge

if TYPE_CHECKING:
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.runtime import Request

log = structlog.get_logger(__name__)


def finalize(deps: ControllerDependencies, cached: SlotSnapshot) -> Result:
    """Stop a deleted slot's Jobs, save its requests, clean up its Node, delete its claims and remove its finalizer.

    Suspended Jobs and claims are deleted after the Node's cleanup, because they show whether a power-off may have been
    sent. The finalizer is removed last. Otherwise a new slot with the same name could find a deleted claim and power
    the machine off.
    """
    # No later reconcile would find a cordon or a Job that the caches do not show yet.
    snapshot = replace(
        cached,
        node=get_or_none(deps.client, CoreNode, cached.node_name),
        jobs=tuple(list_slot_jobs(deps.client, cached.slot, recorded_job_names(cached.slot, cached.claims))),
    )
    slot, jobs = snapshot.slot, snapshot.unfinished_jobs()
    started_jobs = [job for job in jobs if not (job.deleting or is_awaiting_unsuspend(job))]
    for job in started_jobs:
        deps.job_stopper.stop(snapshot, job)
    if started_jobs or resolve_stopped_job(deps, snapshot).stop or _save_requests(deps, snapshot):
        return Result(requeue_after=deps.settings.requeue_delay)
    if names.FINALIZER_SLOT in slot.metadata.finalizers:
        for conflict in find_device_conflicts(slot, deps.cached.slots_for_device):
            # The other slot may not be reconciled before this one is gone.
            changes = records.device_changes(deps, conflict.other)
            patch_slot_records(deps.client, conflict.other, changes)
        _clean_up_node(deps, snapshot)
    for job in jobs:
        deps.jobs.delete(job)
    for claim in snapshot.claims:
        delete_claim_of_deleted_slot(deps, claim)
    if names.FINALIZER_SLOT in slot.metadata.finalizers:
        remove_finalizer(deps.client, slot, names.FINALIZER_SLOT)
    return Result()


def _save_requests(deps: Dependencies, snapshot: SlotSnapshot) -> bool:
    """Save the requests, with what users did to the claims before the deletion. Return whether the slot was patched."""
    slot = snapshot.slot
    is_due = names.FINALIZER_SAVE in slot.metadata.finalizers and is_restored(slot)
    if is_due and are_claims_intact(slot, snapshot.claims):
        changes = snapshot.stored_requests.with_ended(StoredRequests.read(slot), snapshot.now).changes_to(slot)
        if patch_slot_records(deps.client, slot, changes):
            return True
    return deps.saved.sync(slot)


def _clean_up_node(deps: Dependencies, snapshot: SlotSnapshot) -> None:
    """Undo the operator's changes that keep pods off the Node, unless its machine may be about to power off."""
    node, slot = snapshot.node, snapshot.slot
    older_slot = conditions.find_older_slot(slot, deps.cached.slots_for_node(slot.spec.kubernetes_node_name))
    if node is None or snapshot.is_foreign_node or older_slot is not None:
        return
    has_unknown_result = snapshot.unrecorded_shutdown_job or snapshot.missing_shutdown_job
    may_power_off = (has_unknown_result or snapshot.command.may_take_effect) and snapshot.may_be_running
    patch = on_demand_taint_patch(node, group=None) if may_power_off else cleanup_patch(node)
    node, error = deps.node_writer.try_apply(node, merge(patch, scale_down_patch(node, disable=False)))
    if error and not error.is_persistent:
        raise error
    if error or (may_power_off and has_drain_changes(node)):
        problem = error.message if error and not may_power_off else "a power-off command may have been sent"
        message = (
            f"node {node.name} stays cordoned: {problem}. To use it again, run `kubectl uncordon {node.name}; kubectl "
            f"taint node {node.name} {names.TAINT_DRAINING}-; kubectl label node {node.name} "
            f"{names.LABEL_EXCLUDE_FROM_BALANCERS}-`"
        )
        deps.recorder.event(slot, "Warning", events.NODE_LEFT_CORDONED, message)
    clear_request(deps.client, node)  # No controller would remove a reclaim request once the slot is gone.
    clear_suspended(deps, node)


def delete_orphaned_reclaim(deps: ControllerDependencies, request: Request, slot_missing_since: datetime) -> Result:
    """Delete a NodeReclaim whose slot is gone, so that it does not block a future slot of the same name.

    It is kept for the return grace period, because the slot may be applied again while the owner uses the machine.
    """
    orphan = deps.cached.reclaims.get(request.name, request.namespace)
    if orphan is None or orphan.deleting:
        return Result()
    now = deps.clock.now()
    orphaned_at = max(orphan.metadata.creation_timestamp or now, slot_missing_since)
    delete_at = orphaned_at + timedelta(seconds=deps.settings.return_grace)
    if now < delete_at:
        return deps.requeue_by(delete_at, now)
    if get_or_none(deps.client, Node, request.name, request.namespace) is None:  # The cache may lack a new slot.
        log.info("deleting NodeReclaim that has no slot", slot=request.name)
        with contextlib.suppress(NotFoundError):
            deps.client.delete(NodeReclaim, orphan.name, orphan.namespace, uid=orphan.uid)
    return Result()


def clear_abandon_annotation(deps: Dependencies, snapshot: SlotSnapshot) -> StepResult:
    """Remove the `abandon` annotation once it has taken effect, so that it does not apply to the slot's next claim.

    The annotation is still needed while the boot record has the machine as on, and while a claim waits for its
    machine to shut down.
    """
    slot = snapshot.slot
    awaits_shutdown = any(claim.holds_machine and not claim.wants_machine for claim in snapshot.claims)
    if conditions.is_abandoned(slot) and not (awaits_shutdown or snapshot.boot.is_reported_on):
        patch_metadata(deps.client, slot, {"annotations": {names.ANNOTATION_ABANDON: None}})
    return CONTINUE
