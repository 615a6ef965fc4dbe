"""Pauses or aborts a shutdown that has not sent its power command.

- `pause_drain`: the pool is frozen. The Node stays cordoned and the slot stays locked.
- `abort`: the shutdown is cancelled. The Node is uncordoned and the lock is released.
"""

from typing import TYPE_CHECKING

from homelab_api import names
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.drain.policy import current_drain_start
from homelab_autoscaler.lifecycle.guards.base import Blocked, Effect
from homelab_autoscaler.lifecycle.node.patches import has_grace_cordon, undrain_patch
from homelab_autoscaler.lifecycle.step import CONTINUE, StepResult, stop_and_requeue
from homelab_autoscaler.runtime import patch_metadata
from homelab_autoscaler.slot.boot.events import StartupNotSent
from homelab_autoscaler.slot.boot.transitions import changes_for
from homelab_autoscaler.slot.job_identity import identify_job, is_requested_by
from homelab_autoscaler.slot.lock import LockKind
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

if TYPE_CHECKING:
    from homelab_api.core import Job
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.lifecycle.operation.transition import TransitionContext


def discard_job(ctx: TransitionContext, blocked: Blocked) -> None:
    """Handle a shutdown that a guard blocked after its Job was created.

    With `Effect.DELAY`, the Job is deleted and the Node stays cordoned. With `CANCEL`, the Job is deleted and the
    shutdown is aborted. With `PAUSE`, nothing changes.
    """
    job = ctx.require_job()
    if blocked.effect is Effect.DELAY:
        delete_and_uncount_job(ctx)
    elif blocked.effect is Effect.CANCEL and ctx.deps.jobs.cancel(job):  # A Job that may have run counts as lost.
        abort(ctx.deps, ctx.snapshot, blocked.message)


def delete_and_uncount_job(ctx: TransitionContext) -> None:
    """Delete the suspended Job and take back its attempt. The lock stays, and the Job's name can be used again."""
    ctx.deps.jobs.delete(ctx.require_job())
    uncount_job(ctx.deps, ctx.snapshot, ctx.require_job())


def uncount_job(deps: Dependencies, snapshot: SlotSnapshot, job: Job) -> None:
    """Take back the attempt of a deleted Job that certainly never ran."""
    claim = next((entry for entry in snapshot.claims if is_requested_by(job, entry.uid)), None)
    if claim is not None:
        deps.claim_status.revert_shutdown_attempt(claim, job.name)
        return
    # Without a claim, the attempt is in the progress record. `acquire` writes the record and keeps the lock.
    slot = deps.locks.latest_slot(snapshot.slot)
    record = ShutdownProgress.read(slot)
    if record.last_attempt_job_name == job.name:
        deps.locks.acquire(slot, LockKind.SCALE_DOWN, record.without_attempt().changes_to(slot))


def abort(deps: Dependencies, snapshot: SlotSnapshot, reason: str = "") -> None:
    """Abort a shutdown whose Job has not run: remove the cordon and taint and release the lock.

    `reason` is the message of the event. The default states that the machine was requested again.

    If the uncordon is denied, the lock is still released. The readiness gate retries the uncordon and reports errors.
    The Node also stays cordoned while the command of an earlier Job may still take effect.
    """
    remove_own_cordon(deps, snapshot)
    unlock_as_aborted(deps, snapshot)
    message = reason or f"machine {snapshot.slot.name} was requested again"
    deps.recorder.event(snapshot.slot, "Normal", events.SHUTDOWN_ABORTED, message)


def remove_own_cordon(deps: Dependencies, snapshot: SlotSnapshot) -> None:
    """Undo the drain of the Node, unless a power-off command may still take effect. An event reports a denial."""
    node = snapshot.node
    if node is None or snapshot.namespace_conflict or snapshot.command.may_take_effect:
        return
    if error := deps.node_writer.try_apply(node, undrain_patch(node))[1]:
        message = f"cannot uncordon node {node.name}: {error.message}. Run `kubectl uncordon {node.name}`"
        deps.recorder.event(snapshot.slot, "Warning", events.UNCORDON_DENIED, message)


def abort_without_group(deps: Dependencies, cached: SlotSnapshot) -> StepResult:
    """Abort the shutdown of a slot whose Group is gone, unless its Job may have run."""
    snapshot = deps.uncached_snapshots.read(*cached.key) if cached.shutdown_progress.in_progress else None
    if snapshot is None or snapshot.group is not None or not snapshot.shutdown_progress.in_progress:
        return CONTINUE
    if snapshot.unrecorded_shutdown_job or snapshot.missing_shutdown_job or deps.locks.conflict(snapshot.slot):
        return CONTINUE
    if not all(deps.jobs.cancel(job) for job in snapshot.unfinished_jobs(names.JOB_TYPE_SHUTDOWN)):
        return CONTINUE
    abort(deps, snapshot, "the slot has no Group")
    return stop_and_requeue(deps, snapshot)


def end_grace_period_without_group(deps: Dependencies, snapshot: SlotSnapshot) -> StepResult:
    """Uncordon the Node if its Group disappears during a schedule's grace period. No shutdown will follow."""
    is_own_node = any(claim.committed for claim in snapshot.claims)  # Another slot may name the same Node.
    if is_own_node and has_grace_cordon(snapshot.node) and not snapshot.shutdown_progress.in_progress:
        remove_own_cordon(deps, snapshot)
    return CONTINUE


def pause_drain(deps: Dependencies, snapshot: SlotSnapshot) -> StepResult:
    """Pause a drain in progress during a freeze.

    The pause is recorded now, so that the drain timeout restarts afterwards even if the operator has crashed.
    """
    if snapshot.freeze is None or not snapshot.shutdown_progress.in_progress or current_drain_start(snapshot) is None:
        return CONTINUE
    if snapshot.unrecorded_shutdown_job is not None or snapshot.missing_shutdown_job:
        return CONTINUE  # The drain is over.
    annotations = snapshot.shutdown_progress.with_drain_paused().changes_to(snapshot.slot)
    patch_metadata(deps.client, snapshot.slot, {"annotations": annotations})
    return stop_and_requeue(deps, snapshot)


def unlock_as_aborted(deps: Dependencies, snapshot: SlotSnapshot, job_name: str = "") -> None:
    """Release the lock and record that the shutdown has ended without sending a power command.

    If `job_name` is given and the shutdown in progress uses another Job, nothing changes.
    """
    slot = deps.locks.latest_slot(snapshot.slot)
    record = ShutdownProgress.read(slot)
    if job_name and record.in_progress and record.job_name != job_name:
        return
    deps.locks.release_and_annotate(slot, record.aborted().changes_to(slot) if record.in_progress else {})


def forget_startup(deps: Dependencies, snapshot: SlotSnapshot, startup: Job) -> None:
    """Undo the lock and the record of a startup Job that certainly never ran."""
    job_id = identify_job(startup)
    if job_id and (annotations := changes_for(snapshot.slot, StartupNotSent(snapshot.now, job_id.requester_uid))):
        deps.locks.release_and_annotate(snapshot.slot, annotations)
