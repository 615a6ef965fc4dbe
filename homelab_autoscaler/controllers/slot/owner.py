"""Drains a machine that has an owner, and leaves it on instead of a shutdown. See docs/design/boots.md."""

from typing import TYPE_CHECKING

from homelab_api.meta import ObjectMeta
from homelab_api.v2alpha1 import NodeReclaim, NodeReclaimSpec, ReclaimSource, SlotRef
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.drain.policy import current_drain_start
from homelab_autoscaler.lifecycle.guards.base import Effect
from homelab_autoscaler.lifecycle.operation import rollback
from homelab_autoscaler.lifecycle.operation.transition import TransitionContext
from homelab_autoscaler.lifecycle.operation.unsuspend import check_guards
from homelab_autoscaler.lifecycle.rules.left_on import is_left_on
from homelab_autoscaler.lifecycle.shutdown import launch as shutdown
from homelab_autoscaler.lifecycle.step import CONTINUE, StepResult, stop_and_requeue
from homelab_autoscaler.phase import Operation
from homelab_autoscaler.runtime import AlreadyExistsError

if TYPE_CHECKING:
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot


def drain_and_reclaim(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Drain the node as for a shutdown, then create a PowerButton reclaim, which ends the claim.

    Raises:
        RequeueError: The drain is not finished.
        LockHeldError: Another operation holds the slot lock.
    """
    claim = snapshot.owning_claim
    if claim is not None and claim.active and snapshot.has_outlived_claim:
        return CONTINUE  # The claim controller completes the claim first.
    if _drain(TransitionContext(deps, snapshot), Effect.DRAIN_AND_RECLAIM):
        _create_reclaim(deps, snapshot)
    return stop_and_requeue(deps, snapshot)


def drain_and_leave_on(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Drain the node as for a shutdown, and end the shutdown there. It raises like `drain_and_reclaim`."""
    if is_left_on(snapshot):
        return CONTINUE
    if _drain(TransitionContext(deps, snapshot), Effect.DRAIN_AND_LEAVE):
        rollback.unlock_as_aborted(deps, snapshot)
    return stop_and_requeue(deps, snapshot)


def _drain(ctx: TransitionContext, effect: Effect) -> bool:
    """Advance the drain. Return whether it is finished, and the guards still have this effect."""
    if current_drain_start(ctx.snapshot) is None and not _has_effect_uncached(ctx, effect):
        return False
    shutdown.lock_slot(ctx)
    shutdown.cordon_and_drain_node(ctx)
    return _has_effect_uncached(ctx, effect)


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


def _has_effect_uncached(ctx: TransitionContext, effect: Effect) -> bool:
    """Return whether an uncached read leads to the same guard. The machine may have just been claimed."""
    blocked = check_guards(ctx, Operation.SHUTDOWN_NODE, ctx.deps.uncached_snapshots.read(*ctx.snapshot.key))
    return blocked is not None and blocked.effect is effect
