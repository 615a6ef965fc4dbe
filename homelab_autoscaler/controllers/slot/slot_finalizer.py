"""The steps that add and remove a slot's finalizer outside of power operations. See docs/design/crash-safety.md."""

from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.v2alpha1 import PowerState
from homelab_autoscaler.lifecycle.node.patches import has_drain_changes, has_on_demand_taint, has_powered_off_taint
from homelab_autoscaler.lifecycle.powered_off import is_suspended
from homelab_autoscaler.lifecycle.rules.left_on import is_left_on
from homelab_autoscaler.lifecycle.step import CONTINUE, StepResult, stop_and_requeue
from homelab_autoscaler.runtime import patch_metadata
from homelab_autoscaler.runtime.client.objects import add_finalizer, remove_finalizer
from homelab_autoscaler.slot.finalizer import without_finalizer
from homelab_autoscaler.slot.lock import read_lock

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot


def sync(deps: Dependencies, snapshot: SlotSnapshot) -> StepResult:
    """Add a missing finalizer, or remove that of a machine that gets no shutdown."""
    slot, has_finalizer = snapshot.slot, names.FINALIZER_SLOT in snapshot.slot.metadata.finalizers
    if is_left_on(snapshot) and not any(claim.holds_machine for claim in snapshot.claims):
        needs_finalizer = _needs_node_cleanup(snapshot)
    else:
        needs_finalizer = has_finalizer or _needs_finalizer(snapshot)
    if needs_finalizer == has_finalizer:
        return CONTINUE
    change = add_finalizer if needs_finalizer else remove_finalizer
    change(deps.client, slot, names.FINALIZER_SLOT)
    return stop_and_requeue(deps, snapshot)


def clean_up(deps: Dependencies, snapshot: SlotSnapshot) -> None:
    """Reset the shutdown attempts of a machine that is off and unclaimed.

    If the slot is completely idle, the same write removes its finalizer.
    """
    slot, progress = snapshot.slot, snapshot.shutdown_progress
    metadata: JsonObject = (
        {"annotations": progress.with_attempts_reset().changes_to(snapshot.slot)} if progress.attempts else {}
    )
    if _is_idle(snapshot) and names.FINALIZER_SLOT in slot.metadata.finalizers:
        metadata["finalizers"] = without_finalizer(slot) or None
    if metadata:
        patch_metadata(deps.client, slot, metadata)


def _is_idle(snapshot: SlotSnapshot) -> bool:
    """Return whether the machine is confirmed off, with no claim, Job, lock, drain or awaited boot."""
    is_held = any(claim.holds_machine for claim in snapshot.claims) or snapshot.is_assumed_on
    is_busy = snapshot.unfinished_jobs() or snapshot.shutdown_progress.in_progress or read_lock(snapshot.slot)
    return snapshot.decision_input().off_confirmed and not (is_held or is_busy or _needs_node_cleanup(snapshot))


def _needs_node_cleanup(snapshot: SlotSnapshot) -> bool:
    """Return whether the node has a cordon or taint that must be removed if the slot is deleted."""
    node = snapshot.node
    if node is None or snapshot.namespace_conflict:
        return False
    return has_drain_changes(node) or has_powered_off_taint(node) or has_on_demand_taint(node) or is_suspended(node)


def _needs_finalizer(snapshot: SlotSnapshot) -> bool:
    """Return whether the machine may be on, or the Node has a taint to remove when the slot is deleted."""
    if snapshot.owning_claim is None and snapshot.reclaim is None and snapshot.power is PowerState.ON:
        return True
    if (has_powered_off_taint(snapshot.node) or has_on_demand_taint(snapshot.node)) and not snapshot.namespace_conflict:
        return True  # `finalizer.py` removes the taint.
    return any(claim.committed for claim in snapshot.claims)
