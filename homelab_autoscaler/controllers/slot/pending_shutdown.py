"""The steps that maintain a slot's pending shutdown and finalizer outside of power operations.

A pending shutdown records that the operator may have left the machine on. Normally a startup writes it and a shutdown
completes it. The steps here restore a removed finalizer, give up on a shutdown that cannot be confirmed, and clean up
once the machine is off. See docs/design/crash-safety.md.
"""

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import new_condition
from homelab_api.v2alpha1 import Node, PowerState, SlotCondition
from homelab_autoscaler.controllers.slot import conditions
from homelab_autoscaler.controllers.slot.result import CONTINUE, StepResult, stop_and_requeue
from homelab_autoscaler.lifecycle.node.patches import has_drain_changes, has_on_demand_taint, has_powered_off_taint
from homelab_autoscaler.lifecycle.observation.boot import Records
from homelab_autoscaler.lifecycle.powered_off import is_suspended
from homelab_autoscaler.lifecycle.rules import missing_kubelet, standalone
from homelab_autoscaler.phase import Operation, next_event
from homelab_autoscaler.runtime import MergePatch, patch_metadata
from homelab_autoscaler.runtime.client.objects import add_finalizer
from homelab_autoscaler.slot.finalizer import with_finalizer, without_finalizer
from homelab_autoscaler.slot.lock import read_lock

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

_RECLAIMED_WARNING: Final = (
    "the machine was reclaimed before its shutdown was confirmed. Check whether the machine is still on"
)


def sync(deps: Dependencies, snapshot: SlotSnapshot) -> StepResult:
    """Drop the pending shutdown of a reclaimed or abandoned machine, or add a missing finalizer."""
    slot = snapshot.slot
    if standalone.is_left_on(snapshot) and not any(claim.holds_machine for claim in snapshot.claims):
        return _release_slot(deps, snapshot)
    if snapshot.boot.claim_uid and snapshot.reclaim is not None:
        # The owner now controls the power. Without a kubelet, the real state is unknown.
        return _drop_pending_shutdown(deps, snapshot, "" if snapshot.is_running else _RECLAIMED_WARNING)
    # While the claim has its finalizer, the claim controller handles the `abandon` annotation.
    if snapshot.has_orphaned_shutdown and conditions.is_abandoned(slot):
        return _drop_pending_shutdown(deps, snapshot, warning="")
    if names.FINALIZER_SLOT in slot.metadata.finalizers or not _needs_finalizer(snapshot):
        return CONTINUE
    add_finalizer(deps.client, slot, names.FINALIZER_SLOT)
    return stop_and_requeue(deps, snapshot)


def _release_slot(deps: Dependencies, snapshot: SlotSnapshot) -> StepResult:
    """Remove the pending shutdown and the finalizer of a machine that gets no shutdown."""
    slot = snapshot.slot
    annotations, finalizers = _without_pending_shutdown(snapshot), without_finalizer(slot)
    if _needs_node_cleanup(snapshot):
        finalizers = with_finalizer(slot) or list(slot.metadata.finalizers)
    if not annotations and finalizers == list(slot.metadata.finalizers):
        return CONTINUE
    patch_metadata(deps.client, slot, {"annotations": annotations, "finalizers": finalizers or None})
    return stop_and_requeue(deps, snapshot)


def give_up_if_unconfirmed(deps: Dependencies, snapshot: SlotSnapshot) -> StepResult:
    """Stop trying to shut down an unclaimed machine that has no heartbeat, and either an owner or no attempts left.

    The node is kept, because the machine may still be on. The PowerUnknown condition asks a user to check the machine.
    """
    is_orphaned = snapshot.owning_claim is None and snapshot.has_orphaned_shutdown
    if not is_orphaned or next_event(snapshot.decision_input()) is not Operation.SHUTDOWN_NODE:
        return CONTINUE
    unknown = missing_kubelet.why_shutdown_is_dropped(snapshot, None, deps.settings)
    return _drop_pending_shutdown(deps, snapshot, unknown.message, unknown.reason) if unknown else CONTINUE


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
    """Return whether the machine is confirmed off, with no claim, Job, lock, drain or pending shutdown."""
    is_held = any(claim.holds_machine for claim in snapshot.claims) or snapshot.has_pending_shutdown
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
    return any(claim.committed for claim in snapshot.claims) or bool(snapshot.boot.claim_uid)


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
        **_without_pending_shutdown(snapshot),
        **snapshot.shutdown_progress.with_attempts_reset().changes_to(snapshot.slot),
    }
    body = {"metadata": {"annotations": annotations}}
    deps.client.patch(Node, snapshot.slot.name, snapshot.slot.namespace, MergePatch(body))
    return stop_and_requeue(deps, snapshot)


def _without_pending_shutdown(snapshot: SlotSnapshot) -> dict[str, str | None]:
    return Records(snapshot.boot.without_pending_shutdown(), snapshot.command).changes(snapshot.slot)
