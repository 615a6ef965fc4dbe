"""The step that stores what has happened to a machine's power. See docs/design/boots.md."""

from dataclasses import replace
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.boot_events import BootObserver
from homelab_autoscaler.lifecycle.status.writer import patch_slot_records
from homelab_autoscaler.lifecycle.step import CONTINUE, StepResult, stop_and_requeue
from homelab_autoscaler.runtime import get_or_none
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.requests import StoredRequests

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot


def record_boot(deps: ControllerDependencies, cached: SlotSnapshot) -> StepResult:
    """Store the boot record after the events that the snapshot shows."""
    if cached.group is None or cached.unsupported_spec or cached.namespace_conflict:
        return CONTINUE
    node = deps.cached.nodes.get(cached.node_name) if cached.command.is_stopping else cached.node
    observed = BootObserver(deps, cached, node)
    if not _changes(cached.slot, observed):
        return StepResult(observed.recheck_at)
    # The caches may lack the operator's own startup, or have a Node that is older than the record.
    if (snapshot := deps.uncached_snapshots.read(*cached.key)) is not None:
        node = get_or_none(deps.client, CoreNode, snapshot.node_name) if snapshot.command.is_stopping else snapshot.node
        if patch_slot_records(deps.client, snapshot.slot, _changes(snapshot.slot, BootObserver(deps, snapshot, node))):
            _report_if_lost(deps, snapshot)
    return stop_and_requeue(deps, cached)


def _changes(slot: Node, observed: BootObserver) -> dict[str, str | None]:
    """Return the annotation changes. One write ends a `wake` and stores its effect."""
    changes = {} if observed.boot == Boot.read(slot) else observed.boot.changes_to(slot)
    if observed.has_served_wake:
        changes |= replace(StoredRequests.read(slot), wake=None).changes_to(slot)
    return changes


def _report_if_lost(deps: ControllerDependencies, snapshot: SlotSnapshot) -> None:
    slot, stored = snapshot.slot, snapshot.slot.metadata.annotations
    was_used = names.ANNOTATION_SHUTDOWN_SEQUENCE in stored or any(claim.status.started_at for claim in snapshot.claims)
    if was_used and Boot.annotation not in stored:
        message = (
            f"annotation {Boot.annotation} was missing, so it was replaced with a safe value. If the machine now "
            f"stays on without need, run `homelab-autoscaler {'return' if snapshot.has_owner else 'off'} {slot.name}`"
        )
        deps.recorder.event(slot, "Warning", events.ANNOTATION_UNREADABLE, message)
