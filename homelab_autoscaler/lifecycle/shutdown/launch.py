"""The callbacks of the ShutdownNode transition, which drains a machine and launches its shutdown Job.

`lifecycle/fsm.py` lists them in two sequences: one for a new shutdown, and one for a shutdown that was interrupted
after it created its Job. A callback that has to wait raises `RequeueError`, and the next reconcile starts from the
first callback again. All progress is stored on API objects, so any process can continue after a crash. Two slot
annotations hold most of it:

- The sequence number is a counter that is part of the Job's name. Each new shutdown increments it.
- The progress record has the current Job's name, the drain's start and the attempts so far.

See docs/design/crash-safety.md.
"""

from dataclasses import replace
from datetime import timedelta
from functools import partial
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.meta import abbreviate
from homelab_api.v2alpha1 import ClaimCondition
from homelab_autoscaler.claim.sources import describe_requester
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.drain.drainer import DrainWait
from homelab_autoscaler.lifecycle.drain.policy import claim_drain_timeout, current_drain_start
from homelab_autoscaler.lifecycle.guards.base import Effect, GuardInput
from homelab_autoscaler.lifecycle.guards.table import all_blockers
from homelab_autoscaler.lifecycle.jobs.spec import shutdown_job_name
from homelab_autoscaler.lifecycle.operation import rollback
from homelab_autoscaler.lifecycle.operation.transition import RequeueError, TransitionContext
from homelab_autoscaler.lifecycle.operation.unsuspend import (
    check_guards,
    try_unsuspend,
    waiting_for_job_name,
)
from homelab_autoscaler.lifecycle.rules import activity, conditions
from homelab_autoscaler.lifecycle.rules.attempts import (
    can_reuse_sequence,
    last_shutdown_sequence,
    next_shutdown_attempt,
)
from homelab_autoscaler.lifecycle.rules.next_claim import describe_next_claim, find_next_request
from homelab_autoscaler.lifecycle.rules.requests import RequestInput
from homelab_autoscaler.phase import Operation
from homelab_autoscaler.slot.annotation_values import MAX_TEXT_LENGTH
from homelab_autoscaler.slot.boot.events import ShutdownBegins
from homelab_autoscaler.slot.boot.evidence import node_marker
from homelab_autoscaler.slot.boot.record import ShutdownCause
from homelab_autoscaler.slot.boot.transitions import changes_for
from homelab_autoscaler.slot.finalizer import with_finalizer
from homelab_autoscaler.slot.lock import LockKind
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

if TYPE_CHECKING:
    from collections.abc import Mapping

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot


def has_suspended_job(ctx: TransitionContext) -> bool:
    """Return whether an interrupted shutdown has already created its Job."""
    return ctx.job is not None


def check_guards_uncached(ctx: TransitionContext) -> None:
    """Run the guards again on an uncached read before a drain begins. The machine may have just been claimed."""
    deps, snapshot, node = ctx.deps, ctx.snapshot, ctx.snapshot.node
    if node is None or not snapshot.needs_drain or current_drain_start(snapshot) is not None:
        return
    blocked = check_guards(ctx, Operation.SHUTDOWN_NODE, deps.uncached_snapshots.read(*snapshot.key))
    if blocked is not None:
        message = f"the drain of node {node.name} was not started: {blocked.message}"
        deps.recorder.event(ctx.slot, "Normal", events.SCALE_DOWN_DEFERRED, message)
        raise RequeueError(deps.after_requeue_delay(snapshot.now))


def check_job_is_allowed(ctx: TransitionContext) -> None:
    """Create the Job with server-side dry run, so that no Node is drained for a Job that would be denied."""
    if can_reuse_sequence(ctx.snapshot):
        return  # The slot is locked only after a successful dry run, so there is no need to repeat it.
    name = shutdown_job_name(ctx.slot, last_shutdown_sequence(ctx.snapshot) + 1)
    with waiting_for_job_name(ctx):
        ctx.deps.jobs.dry_run_create(_job_manifest(ctx, name), (ctx.claim or ctx.slot).uid)


def lock_slot(ctx: TransitionContext) -> None:
    """Acquire the slot lock. Increment the sequence number, unless this shutdown already has one and no Job yet.

    The same patch records the drain's start and the claim's drain timeout. After that, neither a crash nor a manual
    change to the Node can postpone the drain's deadline. It also records the Node's boot, so that a later power-on
    can be detected.
    """
    snapshot = ctx.snapshot
    record = snapshot.shutdown_progress
    drain_start = current_drain_start(snapshot)
    annotations: dict[str, str | None] = {}
    if not can_reuse_sequence(snapshot):
        # Restart the drain timer of an unclaimed machine whose previous Job no longer exists. The machine may have
        # been used since that attempt.
        if ctx.claim is None and not any(job.name == record.job_name for job in snapshot.jobs):
            drain_start = None
        sequence = last_shutdown_sequence(ctx.snapshot) + 1
        annotations[names.ANNOTATION_SHUTDOWN_SEQUENCE] = str(sequence)
        record = _started_record(ctx, shutdown_job_name(ctx.slot, sequence))
    if drain_start is None and snapshot.needs_drain:
        drain_start = snapshot.now.replace(microsecond=0)
    record = record.with_drain(drain_start, claim_drain_timeout(snapshot))
    if annotations or record != snapshot.shutdown_progress:
        annotations |= record.changes_to(ctx.slot)
    annotations |= changes_for(ctx.slot, _begin_event(snapshot))
    _acquire_lock(ctx, annotations)


def _begin_event(snapshot: SlotSnapshot) -> ShutdownBegins:
    claim = snapshot.owning_claim
    event = ShutdownBegins(
        snapshot.now,
        _find_cause(snapshot),
        # A kubelet that reports Ready=False may be starting, and may become Ready just before it shuts down.
        node_before=node_marker(snapshot.node, "True", "Unknown"),
        is_retry=snapshot.shutdown_progress.claim_uid == (claim.uid if claim else ""),
    )
    if claim is None:
        return event
    idle = claim.condition(ClaimCondition.IDLE)
    idle_since = idle.last_transition_time if idle and idle.status == "True" else claim.metadata.deletion_timestamp
    idle_since = idle_since and min(idle_since, snapshot.now.replace(microsecond=0))
    return replace(event, last_request=abbreviate(describe_requester(claim), MAX_TEXT_LENGTH), idle_since=idle_since)


def _find_cause(snapshot: SlotSnapshot) -> ShutdownCause:
    causes = {
        ShutdownCause.POWER_CUT: snapshot.is_shedding,
        ShutdownCause.KILL_SWITCH: snapshot.has_kill_switch_on,
        ShutdownCause.FORCE: snapshot.is_forced,
        ShutdownCause.POWER_TEST: snapshot.is_tested_off,
        ShutdownCause.OFF: snapshot.keep_off is not None,
    }
    return next((cause for cause, applies in causes.items() if applies), ShutdownCause.NOT_REQUESTED)


def lock_slot_for_job(ctx: TransitionContext) -> None:
    """Acquire the lock for a suspended Job, and add the Job to the progress record if it is missing there."""
    snapshot = ctx.snapshot
    name = ctx.require_job().name
    annotations: dict[str, str | None] = {}
    if snapshot.shutdown_progress.job_name != name:
        record = _started_record(ctx, name).with_drain(current_drain_start(snapshot), claim_drain_timeout(snapshot))
        annotations |= record.changes_to(ctx.slot)
    _acquire_lock(ctx, annotations)


def cordon_and_drain_node(ctx: TransitionContext) -> None:
    """Cordon the Node and evict its pods, without waiting for them to exit."""
    if ctx.snapshot.needs_drain:  # Only an uncached read may conclude that the Node or its kubelet is gone.
        _requeue_if_waiting(ctx, _advance_drain(ctx, ctx.snapshot))


def wait_for_volumes(ctx: TransitionContext) -> None:
    """Wait until the Node's volumes are detached."""
    record = ShutdownProgress.read(ctx.slot)
    wait = ctx.deps.drainer.wait_for_volumes(ctx.snapshot, record.volume_wait_started_at)
    _requeue_if_waiting(ctx, wait)


def confirm_drain_uncached(ctx: TransitionContext) -> None:
    """Check the drain again without the cache, before the Job is created.

    Otherwise a stale Node cache would make the operator create Jobs that are deleted again each time, when they
    fail the uncached check in `unsuspend_job`.
    """
    deps, snapshot = ctx.deps, ctx.snapshot
    record = ShutdownProgress.read(ctx.slot)
    uncached = deps.uncached_snapshots.read(*snapshot.key)
    if uncached is None or not deps.drainer.remaining_work(uncached):
        return
    if record.drain_started_at is None and uncached.needs_drain:
        # The cache showed nothing to drain, so the drain begins only now.
        record = record.with_drain(snapshot.now.replace(microsecond=0), claim_drain_timeout(uncached))
        _write_record(ctx, record)
    refreshed = replace(snapshot, node=uncached.node, heartbeat=uncached.heartbeat)
    _requeue_if_waiting(ctx, _advance_drain(ctx, refreshed))


def wait_until_idle(ctx: TransitionContext) -> None:
    """Wait with the drained Node for the guards that have allowed only the drain."""
    inputs = GuardInput(Operation.SHUTDOWN_NODE, ctx.snapshot, ctx.deps.settings, ctx.deps.operator, ctx.claim_uid)
    if blocked := next((entry for entry in all_blockers(inputs) if entry.effect is Effect.DRAIN_AND_WAIT), None):
        raise RequeueError(blocked.until, *blocked.conditions)


def drain_node_again(ctx: TransitionContext) -> None:
    """Evict pods that have arrived since the Job was created. If there are any, the Job is created again later."""
    wait = _advance_drain(ctx, ctx.snapshot) if ctx.snapshot.needs_drain else None
    if wait is not None:
        rollback.delete_and_uncount_job(ctx)
        raise RequeueError(wait.requeue_at, *wait.conditions)


def create_suspended_job(ctx: TransitionContext) -> None:
    """Create the shutdown Job, or find the one that an earlier try created."""
    with waiting_for_job_name(ctx):
        manifest = _job_manifest(ctx, ShutdownProgress.read(ctx.slot).job_name)
        ctx.job = ctx.deps.jobs.ensure(manifest, (ctx.claim or ctx.slot).uid)


def count_attempt(ctx: TransitionContext) -> None:
    """Count the Job as a shutdown attempt: on the claim, or in the progress record if there is no claim.

    This happens before the Job can run, so that it is assumed to have run if it later disappears.
    """
    name, record = ctx.require_job().name, ShutdownProgress.read(ctx.slot)
    attempt = next_shutdown_attempt(ctx.snapshot, ctx.deps.settings)
    attempt = attempt if isinstance(attempt, int) else 1  # The attempts were used up, so the count restarts.
    if ctx.claim is not None and ctx.claim.status.shutdown_job_name != name:
        ctx.claim = updated = ctx.deps.claim_status.record_shutdown_attempt(ctx.claim, attempt, name)
        claims = tuple(updated if claim.uid == updated.uid else claim for claim in ctx.snapshot.claims)
        ctx.snapshot = replace(ctx.snapshot, claims=claims)
    elif ctx.claim is None and record.job_name == name != record.last_attempt_job_name:
        _write_record(ctx, record.with_attempt(ctx.snapshot.now, attempt))


def unsuspend_job(ctx: TransitionContext) -> None:
    """Unsuspend the Job, which then sends the power-off command, if the guards still pass on an uncached read."""
    job = ctx.require_job()
    if blocked := try_unsuspend(ctx, Operation.SHUTDOWN_NODE):
        rollback.discard_job(ctx, blocked)
        raise RequeueError(blocked.until or ctx.deps.after_requeue_delay(ctx.snapshot.now))
    if job.suspended:  # `job` was read before `try_unsuspend`, so the Job has only just been unsuspended.
        message = f"the machine is being powered off by Job {job.name}"
        ctx.deps.recorder.event(ctx.slot, "Normal", events.SHUTDOWN_STARTED, message)


def _advance_drain(ctx: TransitionContext, snapshot: SlotSnapshot) -> DrainWait | None:
    """Run one drain step. The decision to force the drain is recorded first, so that later checks agree with it."""
    drainer, record = ctx.deps.drainer, ShutdownProgress.read(ctx.slot)
    if drainer.is_force_due(replace(snapshot, slot=ctx.slot)):
        _write_record(ctx, replace(record, drain_forced_at=snapshot.now.replace(microsecond=0)))
    # The step that finishes the drain reports any pods that remain, and the wait for volumes begins after it. Steps
    # during that wait must not report those pods again.
    snapshot = replace(snapshot, slot=ctx.slot)
    return drainer.step(
        snapshot,
        partial(_write_record, ctx),
        already_reported=record.volume_wait_started_at is not None,
        find_objection=partial(_wait_for_next_claim, ctx, snapshot),
    )


def _wait_for_next_claim(ctx: TransitionContext, snapshot: SlotSnapshot) -> DrainWait | None:
    """Stop the drain if the machine is wanted, for example for a pod that arrived just before the cordon."""
    inputs = RequestInput(snapshot, ctx.deps.settings, ctx.deps.operator.with_uncached_reads())
    if (request := find_next_request(inputs)) is None:
        return None
    waiting = conditions.waiting(conditions.STILL_REQUESTED, describe_next_claim(inputs, request))
    return DrainWait(ctx.deps.after_requeue_delay(snapshot.now), (waiting,))


def _requeue_if_waiting(ctx: TransitionContext, wait: DrainWait | None) -> None:
    """Raise `RequeueError` if the drain has to wait."""
    if wait is None:
        return
    record = ShutdownProgress.read(ctx.slot)
    if wait.volume_wait_started_at is not None and wait.volume_wait_started_at != record.volume_wait_started_at:
        # Record when the wait for volumes began, so that a restart does not extend it.
        _write_record(ctx, replace(record, volume_wait_started_at=wait.volume_wait_started_at))
    raise RequeueError(wait.requeue_at, *wait.conditions)


def _started_record(ctx: TransitionContext, job_name: str) -> ShutdownProgress:
    """Return the slot's progress record with a new shutdown started for this Job."""
    window = timedelta(seconds=ctx.deps.settings.flapping_window)
    record = ctx.snapshot.shutdown_progress.started(ctx.snapshot.now, window, job_name, ctx.claim_uid)
    evicted_once = record.evicted_once if current_drain_start(ctx.snapshot) else ()  # A retry continues the drain.
    return replace(record, evicted_once=evicted_once)


def _acquire_lock(ctx: TransitionContext, annotations: Mapping[str, str | None]) -> None:
    """Lock the slot, write the annotations and add the operator's finalizer in one patch. Update `ctx.slot`."""
    ctx.slot = ctx.deps.locks.acquire(ctx.slot, LockKind.SCALE_DOWN, annotations, finalizers=with_finalizer(ctx.slot))


def _write_record(ctx: TransitionContext, record: ShutdownProgress) -> None:
    """Write the record through `acquire`, which updates the slot lock and other annotations in one patch."""
    ctx.slot = ctx.deps.locks.acquire(ctx.slot, LockKind.SCALE_DOWN, record.changes_to(ctx.slot))


def _job_manifest(ctx: TransitionContext, name: str) -> JsonObject:
    command = activity.build_shutdown_command(
        replace(ctx.snapshot, slot=ctx.slot), ctx.deps.options.jobs.driver_image()
    )
    return ctx.deps.build_job(name, names.JOB_TYPE_SHUTDOWN, ctx.slot, ctx.claim, command)
