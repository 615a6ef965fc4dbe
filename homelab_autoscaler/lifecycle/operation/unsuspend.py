"""Every power command passes through this module: it unsuspends the Jobs that send them, after an uncached check.

A wake Job only has to pass its guards. Any other Job is unsuspended only if a read from the API server,
made after the Job was created, shows all of this:

- Every guard of the operation passes.
- This process holds the slot's lock.
- For a shutdown, the drain is finished.
- The Job matches the slot's current spec.

The state is read once more afterwards, and `watch.py` continues from there. See docs/design/crash-safety.md.

Startups and shutdowns also share two steps from here that come before a Job is created: `stop_earlier_jobs` and
`waiting_for_job_name`.
"""

from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api import names
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.guards.base import Blocked, Delay, Effect, GuardInput
from homelab_autoscaler.lifecycle.guards.repeat import may_be_down, may_repeat_startup
from homelab_autoscaler.lifecycle.guards.table import first_blocker
from homelab_autoscaler.lifecycle.jobs.client import JobNameConflictError, template_annotations
from homelab_autoscaler.lifecycle.jobs.command import build_power_command
from homelab_autoscaler.lifecycle.operation.transition import RequeueError, TransitionContext
from homelab_autoscaler.lifecycle.operation.watch import stop_job_if_obsolete
from homelab_autoscaler.lifecycle.probes import cancel_probe
from homelab_autoscaler.lifecycle.rules import activity, conditions
from homelab_autoscaler.lifecycle.rules.silence import must_keep_relay_on
from homelab_autoscaler.phase import Operation
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.runtime import ConflictError
from homelab_autoscaler.slot.lock import LockKind

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.core import Job
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

log = structlog.get_logger(__name__)

_LOCK_KINDS: Final = {Operation.START_NODE: LockKind.SCALE_UP, Operation.SHUTDOWN_NODE: LockKind.SCALE_DOWN}
_DEFERRED_EVENT_REASONS: Final = {
    Operation.START_NODE: events.SCALE_UP_DEFERRED,
    Operation.SHUTDOWN_NODE: events.SCALE_DOWN_DEFERRED,
}


def stop_earlier_jobs(ctx: TransitionContext) -> None:
    """Before a new Job is created, stop a probe and the pods of ended Jobs, which could still send a command.

    Raises:
        RequeueError: A probe or such a pod was found.
    """
    if ctx.job is None and (cancel_probe(ctx.deps, ctx.slot) or ctx.deps.jobs.stop_orphaned_pods(ctx.slot)):
        raise RequeueError(ctx.deps.after_requeue_delay(ctx.snapshot.now))


def check_guards(ctx: TransitionContext, operation: Operation, uncached: SlotSnapshot | None) -> Blocked | None:
    """Evaluate the operation's guards on an uncached snapshot, which is None if the slot was deleted."""
    if uncached is None:
        return Delay.without_condition("SlotDeleted", "the slot was deleted").with_effect(Effect.CANCEL)
    state = ctx.deps.operator.with_uncached_reads()
    return first_blocker(GuardInput(operation, uncached, ctx.deps.settings, state, ctx.claim_uid, ctx.job))


def try_unsuspend(ctx: TransitionContext, operation: Operation) -> Blocked | None:
    """Run the uncached check, unsuspend `ctx.job` and check again.

    Returns:
        None if the Job was unsuspended, by this call or earlier. It may have finished or been stopped since.

        Otherwise a `Blocked`, whose `effect` the caller must carry out. The check has failed, or the Job has changed or
        disappeared. If it has disappeared, `ctx.job` is the last known copy.
    """
    if not ctx.require_job().suspended:
        return None
    blocked = _unsuspend(ctx, operation)
    if blocked is not None and not blocked.is_routine:
        name = ctx.require_job().name
        log.info("Job is blocked", slot=ctx.slot.name, job=name, reason=blocked.reason, message=blocked.message)
        message = f"Job {name} was not started: {blocked.message}"
        ctx.deps.recorder.event(ctx.slot, "Normal", _DEFERRED_EVENT_REASONS[operation], message)
    return blocked


def _unsuspend(ctx: TransitionContext, operation: Operation) -> Blocked | None:
    """Do the work of `try_unsuspend`, without publishing an event. Updates `ctx.job`."""
    deps = ctx.deps
    job_uid = ctx.require_job().uid
    uncached = deps.uncached_snapshots.read(*ctx.snapshot.key)
    if uncached is None:
        return check_guards(ctx, operation, uncached)  # Reports that the slot is gone.
    job = next((entry for entry in uncached.jobs if entry.uid == job_uid), None)
    ctx.job = job or ctx.job  # If the Job is gone, the caller still needs the last known copy.
    if job is not None and not job.suspended:
        # A newer leader, or a request whose response was lost, has unsuspended it.
        stop_job_if_obsolete(deps, uncached)
        return None
    if blocked := _check_preconditions(ctx, operation, uncached):
        return blocked
    requester_uid = ctx.claim_uid or uncached.slot.uid  # A shutdown can run without a claim.
    if job is None or not _send_command(deps, uncached, job, requester_uid):
        return Delay.without_condition("JobChanged", "the Job changed while the operator was starting it").with_effect(
            Effect.PAUSE
        )
    ctx.job = job.model_copy(update={"spec": job.spec.model_copy(update={"suspend": False})})
    if (uncached := deps.uncached_snapshots.read(*ctx.snapshot.key)) is not None:
        with suppress(ConflictError):  # The Node has changed again, which triggers another reconcile.
            stop_job_if_obsolete(deps, uncached)
    else:
        deps.job_stopper.stop(ctx.snapshot, ctx.job)  # The slot has just been deleted.
    return None


def unsuspend_wake_job(deps: Dependencies, cached: SlotSnapshot, job: Job) -> bool:
    """Let a wake Job repeat the startup if an uncached read still calls for that. Return whether it does."""
    uncached = deps.uncached_snapshots.read(*cached.key)
    if uncached is None or not may_be_down(uncached):
        return False
    if not may_repeat_startup(uncached, deps.settings, deps.operator.with_uncached_reads()):
        return False
    return _send_command(deps, uncached, job, uncached.slot.uid)


def _send_command(deps: Dependencies, uncached: SlotSnapshot, job: Job, requester_uid: str) -> bool:
    """Unsuspend the Job. Return False if it has changed since it was read."""
    is_sent = deps.jobs.unsuspend(job, deps.locks.unsuspend_token(requester_uid))
    if is_sent:
        log.info("unsuspended power Job", slot=uncached.slot.name, job=job.name, requester=requester_uid)
    return is_sent


def _check_preconditions(ctx: TransitionContext, operation: Operation, uncached: SlotSnapshot) -> Blocked | None:
    """Check the guards, the lock, the drain and the Job.

    A guard that cancels the operation comes first. A lost lock comes before the other guards, because their effect
    could delete a Job that the new lock holder needs.
    """
    blocked = check_guards(ctx, operation, uncached)
    if blocked is not None and blocked.effect is Effect.CANCEL:
        return blocked
    if not ctx.deps.locks.holds(uncached.slot, _LOCK_KINDS[operation]):
        # This process was paused and lost the lock. The new holder finds the Job and decides.
        return Delay.without_condition("LockLost", "another operator replica holds the slot's lock").with_effect(
            Effect.PAUSE
        )
    return blocked or _check_drain_and_job(ctx, operation, uncached)


def _check_drain_and_job(ctx: TransitionContext, operation: Operation, uncached: SlotSnapshot) -> Blocked | None:
    """Check that the Node is still drained, for a shutdown, and that the Job's command matches the current slot."""
    remaining = ctx.deps.drainer.remaining_work(uncached) if operation is Operation.SHUTDOWN_NODE else ""
    if remaining:
        return Delay.without_condition("DrainIncomplete", remaining).with_effect(Effect.DELAY)
    digest = template_annotations(ctx.require_job()).get(names.ANNOTATION_COMMAND_DIGEST)
    image = ctx.deps.options.jobs.driver_image()
    if operation is Operation.SHUTDOWN_NODE:
        command = activity.build_shutdown_command(uncached, image)
    else:
        command = build_power_command(uncached.slot, PowerAction.ON, image, keep_relay_on=must_keep_relay_on(uncached))
    if digest != command.digest():
        return Delay.without_condition(
            "JobOutdated", "the slot's spec or the operator's configuration changed, so the Job will be created again"
        ).with_effect(Effect.DELAY)
    return None


@contextmanager
def waiting_for_job_name(ctx: TransitionContext) -> Iterator[None]:
    """Raise `RequeueError` if another Job has the name of the Job that the block creates."""
    try:
        yield
    except JobNameConflictError as error:
        ctx.deps.recorder.event(ctx.slot, "Warning", events.JOB_NAME_TAKEN, str(error))
        waiting = conditions.waiting(events.JOB_NAME_TAKEN, str(error))
        raise RequeueError(ctx.deps.after_retry_interval(ctx.snapshot.now), waiting) from error
