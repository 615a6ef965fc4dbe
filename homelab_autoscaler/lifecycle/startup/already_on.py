"""Assigns a machine that is already on to a pending claim. No Job is created and no power command is sent.

The machine may only appear to be on, because a shutdown takes a while to have an effect. The claim therefore goes
through three steps:

1. It waits until no earlier shutdown can still take effect.
2. It is committed: the slot is locked and the claim gets its finalizer, as in any other startup.
3. It passes the readiness gate. The claim stays `pending` until then. This wait has no timeout, and does not keep the
   lock.

See docs/design/claims.md.
"""

from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import Group, NodeClaim, PowerState
from homelab_autoscaler.lifecycle.operation.transition import OperationEnd, TransitionContext
from homelab_autoscaler.lifecycle.startup import launch, readiness
from homelab_autoscaler.lifecycle.startup.readiness import GateStart
from homelab_autoscaler.runtime import reread

if TYPE_CHECKING:
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot


def check(deps: Dependencies, snapshot: SlotSnapshot, claim: NodeClaim, group: Group) -> OperationEnd | datetime | None:
    """Run the claim's current step.

    Returns:
        How the startup ended, or else the time by which to check again. None if the machine is not on.
    """
    if snapshot.power is not PowerState.ON:
        return None
    poll_at = snapshot.now + timedelta(seconds=deps.settings.monitor_poll)
    if snapshot.identity.wrong_machine_message:
        return poll_at  # The Node is another slot's machine.
    if claim.committed and claim.status.started_at is not None:  # Steps 1 and 2 are done.
        return readiness.check(deps, snapshot, claim, group, GateStart(at=claim.status.started_at))
    # A Job, or a pod that has outlived its Job, could still send a power command. `stop_orphaned_pods` deletes such
    # pods and returns True while any remain.
    if (
        snapshot.shutdown_progress.in_progress
        or snapshot.unfinished_jobs()
        or deps.jobs.stop_orphaned_pods(snapshot.slot)
    ):
        return poll_at
    if until := snapshot.take_back.outlasted_at(snapshot.node, snapshot.now, deps.settings):
        return max(until, deps.after_requeue_delay(snapshot.now))  # The slot controller then discards the command.
    _commit(deps, snapshot, claim)
    return deps.after_requeue_delay(snapshot.now)  # Only a fallback: the claim's watch event normally comes first.


def _commit(deps: Dependencies, snapshot: SlotSnapshot, claim: NodeClaim) -> None:
    """Add the claim's finalizer and lock the slot, as a startup does, but create no Job.

    Raises:
        LockHeldError: Another operation holds the slot lock.
    """
    # The snapshot may be stale. Do not commit a claim that was released or replaced in the meantime.
    fresh_claim = reread(deps.client, claim)
    if fresh_claim is None or not fresh_claim.wants_machine:
        return
    ctx = TransitionContext(deps, snapshot)
    ctx.claim = fresh_claim
    launch.add_claim_finalizer(ctx)
    launch.lock_slot_and_record_startup(ctx)
    message = f"machine {snapshot.slot.name} was already on"
    deps.claim_status.set_machine_committed(ctx.require_claim(), message, power_requested=False)
