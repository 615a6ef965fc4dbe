"""Leaves a machine to the owner who powered it on, instead of a shutdown. See docs/design/boots.md."""

from typing import TYPE_CHECKING

from homelab_api.meta import ObjectMeta
from homelab_api.v2alpha1 import NodeReclaim, NodeReclaimSpec, ReclaimSource, SlotRef
from homelab_autoscaler.controllers.slot.result import CONTINUE, StepResult, stop_and_requeue
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.drain.policy import current_drain_start
from homelab_autoscaler.lifecycle.operation.transition import TransitionContext
from homelab_autoscaler.lifecycle.operation.unsuspend import check_guards
from homelab_autoscaler.lifecycle.shutdown import launch as shutdown
from homelab_autoscaler.phase import Operation
from homelab_autoscaler.runtime import AlreadyExistsError

if TYPE_CHECKING:
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot


def leave_to_owner(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Drain the node as for a shutdown, then create a PowerButton reclaim, which ends the claim.

    Raises:
        RequeueError: The drain is not finished.
        LockHeldError: Another operation holds the slot lock.
    """
    ctx, claim = TransitionContext(deps, snapshot), snapshot.owning_claim
    if claim is not None and claim.active and snapshot.has_outlived_claim:
        return CONTINUE  # The claim controller completes the claim first.
    if current_drain_start(snapshot) is None and not _is_owners_uncached(ctx):
        return stop_and_requeue(deps, snapshot)
    shutdown.lock_slot(ctx)
    shutdown.cordon_and_drain_node(ctx)
    if _is_owners_uncached(ctx):
        _create_reclaim(deps, snapshot)
    return stop_and_requeue(deps, snapshot)


def _create_reclaim(deps: ControllerDependencies, snapshot: SlotSnapshot) -> None:
    slot, reason = snapshot.slot, "the machine was powered on manually"
    spec = NodeReclaimSpec(slot_ref=SlotRef(name=slot.name), reason=reason, source=ReclaimSource.POWER_BUTTON)
    try:
        deps.client.create(NodeReclaim(metadata=ObjectMeta(name=slot.name, namespace=slot.namespace), spec=spec))
    except AlreadyExistsError:
        return
    message = (
        f"{reason}, so it is treated as reclaimed by its owner and stays on. To return it to its pool, run "
        f"`homelab-autoscaler return {slot.name}`"
    )
    deps.recorder.event(slot, "Normal", events.POWERED_ON_BY_OWNER, message)


def _is_owners_uncached(ctx: TransitionContext) -> bool:
    """Return whether an uncached read leads to the same guard. The machine may have just been claimed."""
    blocked = check_guards(ctx, Operation.SHUTDOWN_NODE, ctx.deps.uncached_snapshots.read(*ctx.snapshot.key))
    return blocked is not None and blocked.reason == events.POWERED_ON_BY_OWNER
