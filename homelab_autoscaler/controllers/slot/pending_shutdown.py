"""The steps that maintain a slot's pending shutdown and finalizer outside of power operations.

A pending shutdown records that the operator may have left the machine on. Normally a startup writes it and a shutdown
completes it. The steps here restore a removed finalizer, give up on a shutdown that cannot be confirmed, and clean up
once the machine is off. The annotation itself is defined in `homelab_autoscaler.slot.pending_shutdown`, which is
imported below as `pending_shutdown`. See docs/design/crash-safety.md.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import new_condition
from homelab_api.v2alpha1 import Node, PowerState, SlotCondition
from homelab_autoscaler.controllers.slot import conditions
from homelab_autoscaler.controllers.slot.result import CONTINUE, StepResult, stop_and_requeue
from homelab_autoscaler.lifecycle import missing_kubelet, standalone
from homelab_autoscaler.lifecycle.node.patches import has_drain_changes, has_on_demand_taint, has_powered_off_taint
from homelab_autoscaler.lifecycle.node.powered_off import is_suspended
from homelab_autoscaler.lifecycle.power_status import wording
from homelab_autoscaler.phase import Operation, next_event
from homelab_autoscaler.phase.observation import Heartbeat
from homelab_autoscaler.runtime import MergePatch, patch_metadata
from homelab_autoscaler.slot import pending_shutdown
from homelab_autoscaler.slot.lock import read_lock
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown
from homelab_autoscaler.slot.shutdown_record import ShutdownRecord

if TYPE_CHECKING:
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot

_RECLAIMED_WARNING: Final = (
    "the machine was reclaimed before its shutdown was confirmed. Check whether the machine is still on"
)


def sync(deps: Dependencies, snapshot: SlotSnapshot) -> StepResult:
    """Drop the pending shutdown of a reclaimed or abandoned machine, or add a missing finalizer."""
    slot = snapshot.slot
    if standalone.is_left_on(snapshot) and not any(claim.holds_machine for claim in snapshot.claims):
        return _release_slot(deps, snapshot)
    pending = PendingShutdown.read(slot)
    if pending is not None and pending.is_pending:
        if snapshot.reclaim is not None:
            # The owner now controls the power. Without a kubelet, the real state is unknown.
            warning = "" if snapshot.is_running else _RECLAIMED_WARNING
            return _drop_pending_shutdown(deps, snapshot, warning)
        # Handle the `abandon` annotation here only if the claim is gone or has lost its finalizer, which is what
        # `orphaned_shutdown` means. Otherwise the claim controller handles it.
        if snapshot.orphaned_shutdown is not None and conditions.is_abandoned(slot):
            return _drop_pending_shutdown(deps, snapshot, warning="")
    finalizers = pending_shutdown.with_finalizer(slot)  # None if the slot already has it.
    if finalizers is None or not _needs_finalizer(snapshot, pending):
        return CONTINUE
    patch_metadata(deps.client, slot, {"finalizers": finalizers})
    return stop_and_requeue(deps, snapshot)


def _release_slot(deps: Dependencies, snapshot: SlotSnapshot) -> StepResult:
    """Remove the pending shutdown and the finalizer of a machine that gets no shutdown."""
    slot = snapshot.slot
    annotations, finalizers = pending_shutdown.removed_annotation(slot), pending_shutdown.without_finalizer(slot)
    if _needs_node_cleanup(snapshot):
        finalizers = pending_shutdown.with_finalizer(slot) or list(slot.metadata.finalizers)
    if not annotations and finalizers == list(slot.metadata.finalizers):
        return CONTINUE
    patch_metadata(deps.client, slot, {"annotations": annotations, "finalizers": finalizers or None})
    return stop_and_requeue(deps, snapshot)


def give_up_if_unconfirmed(deps: Dependencies, snapshot: SlotSnapshot) -> StepResult:
    """Stop trying to shut down an unclaimed machine that has no heartbeat, and either an owner or no attempts left.

    The node is kept, because the machine may still be on. The PowerUnknown condition asks a user to check the machine.
    """
    if next_event(snapshot.decision_input()) is not Operation.SHUTDOWN_NODE:
        return CONTINUE
    if snapshot.owning_claim is not None or snapshot.orphaned_shutdown is None:
        return CONTINUE
    if missing_kubelet.should_drop_shutdown(snapshot, deps.settings):
        reason, message = missing_kubelet.describe(snapshot)
        return _drop_pending_shutdown(deps, snapshot, message, reason)
    if snapshot.shutdown_record.attempts < deps.settings.max_attempts:
        return CONTINUE
    if snapshot.power is not PowerState.OFF or snapshot.heartbeat not in {Heartbeat.STOPPED, Heartbeat.NOT_FOUND}:
        return CONTINUE
    warning = (
        f"{wording.describe_unconfirmed_shutdown(snapshot.shutdown_record)}. Check whether the machine is still on"
    )
    return _drop_pending_shutdown(deps, snapshot, warning)


def clean_up(deps: Dependencies, snapshot: SlotSnapshot) -> None:
    """Reset the shutdown attempts of a machine that is off and unclaimed.

    If the slot is completely idle, the same write removes its pending shutdown annotation and its finalizer.
    """
    slot = snapshot.slot
    annotations: dict[str, str | None] = {}
    if snapshot.shutdown_record.attempts:
        annotations |= snapshot.shutdown_record.with_attempts_reset().to_annotation()
    metadata: dict[str, object] = {}
    if _is_idle(snapshot):
        annotations |= pending_shutdown.removed_annotation(slot)
        if names.FINALIZER_SLOT in slot.metadata.finalizers:
            metadata["finalizers"] = pending_shutdown.without_finalizer(slot) or None
    if annotations:
        metadata["annotations"] = annotations
    if metadata:
        patch_metadata(deps.client, slot, metadata)


def _is_idle(snapshot: SlotSnapshot) -> bool:
    """Return whether the machine is confirmed off, with no claim, Job, lock, drain or pending shutdown."""
    if (
        any(claim.holds_machine for claim in snapshot.claims)
        or snapshot.unfinished_jobs()
        or snapshot.has_pending_shutdown
    ):
        return False
    if snapshot.shutdown_record.in_progress or read_lock(snapshot.slot) is not None:
        return False
    return snapshot.decision_input().off_confirmed and not _needs_node_cleanup(snapshot)


def _needs_node_cleanup(snapshot: SlotSnapshot) -> bool:
    """Return whether the node has a cordon or taint that must be removed if the slot is deleted."""
    node = snapshot.node
    if node is None or snapshot.namespace_conflict:
        return False
    return has_drain_changes(node) or has_powered_off_taint(node) or has_on_demand_taint(node) or is_suspended(node)


def _needs_finalizer(snapshot: SlotSnapshot, pending: PendingShutdown | None) -> bool:
    """Return whether the machine may be on, or the Node has a taint to remove when the slot is deleted."""
    if snapshot.owning_claim is None and snapshot.reclaim is None and snapshot.power is PowerState.ON:
        return True
    if (has_powered_off_taint(snapshot.node) or has_on_demand_taint(snapshot.node)) and not snapshot.namespace_conflict:
        return True  # `finalizer.py` removes the taint.
    return any(claim.committed for claim in snapshot.claims) or (pending is not None and pending.is_pending)


def _drop_pending_shutdown(
    deps: Dependencies, snapshot: SlotSnapshot, warning: str, reason: str = "ShutdownNotConfirmed"
) -> StepResult:
    """Remove the pending shutdown without proof that the machine is off.

    A non-empty `warning` goes into the PowerUnknown condition first, so that a crash after the removal cannot lose it.
    """
    if warning:
        deps.slot_status.set_conditions(
            snapshot.slot, new_condition(SlotCondition.POWER_UNKNOWN, True, reason, warning)
        )
    annotations = {
        **pending_shutdown.removed_annotation(snapshot.slot),
        ShutdownRecord.annotation: snapshot.shutdown_record.with_attempts_reset().serialize(),
    }
    body = {"metadata": {"annotations": annotations}}
    deps.client.patch(Node, snapshot.slot.name, snapshot.slot.namespace, MergePatch(body))
    return stop_and_requeue(deps, snapshot)
