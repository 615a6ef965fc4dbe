"""The callbacks of the StartNode transition, which powers a machine on for a pending claim.

`fsm` lists them in order. The process can crash after any write. Job names are deterministic, so running the callbacks
again finds the earlier writes and does the rest. See docs/design/crash-safety.md.

"""

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.meta import abbreviate
from homelab_api.v2alpha1 import ClaimPhase, PowerState, Reason
from homelab_autoscaler.claim.deadlines import awaits_startup_retry
from homelab_autoscaler.claim.sources import WAKE, current_sources, describe_requester
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.guards.base import Blocked, Effect
from homelab_autoscaler.lifecycle.jobs.command import build_power_command
from homelab_autoscaler.lifecycle.jobs.spec import startup_job_name
from homelab_autoscaler.lifecycle.operation.transition import RequeueError, TransitionContext
from homelab_autoscaler.lifecycle.operation.unsuspend import try_unsuspend, waiting_for_job_name
from homelab_autoscaler.lifecycle.rules import conditions
from homelab_autoscaler.lifecycle.rules.next_claim import has_new_user_request
from homelab_autoscaler.lifecycle.rules.silence import boot_window, must_keep_relay_on
from homelab_autoscaler.phase import Operation, describe_deletion
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.runtime import reread
from homelab_autoscaler.runtime.client.objects import add_finalizer
from homelab_autoscaler.slot.annotation_values import MAX_TEXT_LENGTH
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.boot.events import StartupNotSent, StartupSent
from homelab_autoscaler.slot.boot.record import Startup
from homelab_autoscaler.slot.boot.transitions import changes_for
from homelab_autoscaler.slot.finalizer import with_finalizer
from homelab_autoscaler.slot.lock import LockKind

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings

_RECORD_REFRESH: Final = timedelta(seconds=30)


def reload_claim(ctx: TransitionContext) -> None:
    """Read the claim from the API server, and stop if it needs no startup any more."""
    claim = reread(ctx.deps.client, ctx.require_claim())
    if claim is None or not claim.wants_machine or claim.phase is ClaimPhase.READY:
        raise RequeueError(requeue_at=None)
    ctx.claim = claim


def wait_for_node_deletion(ctx: TransitionContext) -> None:
    """Wait while the previous boot's Node is being deleted.

    A kubelet that booted now would reuse that Node and would not register again once it is gone. The machine would then
    be on but invisible.
    """
    deps, snapshot, node = ctx.deps, ctx.snapshot, ctx.snapshot.node
    if node is not None and node.deleting:
        message = f"waiting to power on machine {snapshot.slot.name}, because {describe_deletion(node)}"
        deps.recorder.event(snapshot.slot, "Normal", events.SCALE_UP_DEFERRED, message)
        raise RequeueError(None, conditions.waiting(events.NODE_BEING_DELETED, message))  # Wait for a watch event.


def check_job_is_allowed(ctx: TransitionContext) -> None:
    """Create the Job with server-side dry run, so that a Job that would be denied leaves no record."""
    if ctx.job is None:
        with waiting_for_job_name(ctx):
            ctx.deps.jobs.dry_run_create(_job_manifest(ctx), ctx.claim_uid)


def lock_slot_and_record_startup(ctx: TransitionContext) -> None:
    """Write the lock, the startup's record and the slot's finalizer in one patch."""
    deps, snapshot, claim = ctx.deps, ctx.snapshot, ctx.require_claim()
    known = Boot.read(ctx.slot).startup
    # A write in each retry of a startup would trigger the next retry at once.
    is_recorded = known is not None and known.claim_uid == claim.uid and abs(snapshot.now - known.at) < _RECORD_REFRESH
    annotations = {}
    if snapshot.power is PowerState.OFF and not is_recorded:  # A claim that finds its machine on sends no command.
        job_name = startup_job_name(claim.name, claim.uid)
        annotations = changes_for(ctx.slot, startup_event(snapshot, claim, job_name, deps.settings))
    ctx.slot = deps.locks.acquire(ctx.slot, LockKind.SCALE_UP, annotations, finalizers=with_finalizer(ctx.slot))


def startup_event(snapshot: SlotSnapshot, claim: NodeClaim, job_name: str, settings: Settings) -> StartupSent:
    """Return the event to store before a Job sends a startup for this claim."""
    now, is_wake = snapshot.now.replace(microsecond=0), current_sources(claim) == {WAKE}
    requester = abbreviate(describe_requester(claim), MAX_TEXT_LENGTH)
    startup = Startup(now, now + boot_window(snapshot, settings), claim.uid, requester, is_wake, job_name)
    return StartupSent(now, startup, is_new_request=claim.is_applied or has_new_user_request(snapshot))


def add_claim_finalizer(ctx: TransitionContext) -> None:
    """Add the claim's finalizer, so that deleting the claim from now on shuts the machine down first."""
    if not ctx.require_claim().committed:
        ctx.claim = add_finalizer(ctx.deps.client, ctx.require_claim(), names.FINALIZER_MACHINE)


def create_suspended_job(ctx: TransitionContext) -> None:
    """Create the startup Job, or find the one that an earlier try created."""
    with waiting_for_job_name(ctx):
        ctx.job = ctx.deps.jobs.ensure(_job_manifest(ctx), ctx.claim_uid)


def _job_manifest(ctx: TransitionContext) -> JsonObject:
    claim, options, keep_relay_on = ctx.require_claim(), ctx.deps.options.jobs, must_keep_relay_on(ctx.snapshot)
    command = build_power_command(ctx.slot, PowerAction.ON, options.driver_image(), keep_relay_on=keep_relay_on)
    return ctx.deps.build_job(startup_job_name(claim.name, claim.uid), names.JOB_TYPE_STARTUP, ctx.slot, claim, command)


def mark_claim_booting(ctx: TransitionContext) -> None:
    """Move the claim to `booting`, and record the names of its Job and its Node."""
    claim = ctx.require_claim()
    job_name = ctx.require_job().name
    node_name = ctx.slot.spec.kubernetes_node_name
    if claim.phase is ClaimPhase.PENDING:
        ctx.claim = ctx.deps.claim_status.transition(
            claim, ClaimPhase.BOOTING, Reason.STARTUP_JOB_CREATED, jobName=job_name, nodeName=node_name
        )
    elif awaits_startup_retry(claim):
        ctx.claim = ctx.deps.claim_status.record_startup_retry(claim, job_name, node_name)


def unsuspend_job(ctx: TransitionContext) -> None:
    """Unsuspend the Job, which then sends the power-on command, if the uncached check passes."""
    if blocked := try_unsuspend(ctx, Operation.START_NODE):
        discard_job(ctx, blocked)
        raise RequeueError(blocked.until or ctx.deps.after_requeue_delay(ctx.snapshot.now))


def record_power_request(ctx: TransitionContext) -> None:
    """Record on the claim that its Job was unsuspended. A claim gets at most one power-on command."""
    message = power_requested_message(ctx.require_job().name, ctx.slot.name)
    ctx.deps.claim_status.set_machine_committed(ctx.require_claim(), message, power_requested=True)


def discard_job(ctx: TransitionContext, blocked: Blocked) -> None:
    """Roll back a startup that was blocked after its Job was created.

    With `Effect.PAUSE`, nothing changes. With `CANCEL`, a suspended Job is deleted, even if it starts in the meantime.
    With `DELAY`, the Job is deleted unless it has started, and the claim is reset so that it can get a new Job. The
    startup's record is removed only if it is certain that the Job never ran.
    """
    deps, job, claim = ctx.deps, ctx.require_job(), ctx.require_claim()
    if blocked.effect is Effect.PAUSE:
        return
    is_delayed = blocked.effect is Effect.DELAY
    if is_delayed:
        # Update the claim first. A crash before the delete leaves a suspended Job, which is checked again.
        deps.claim_status.reset_startup(claim, f"Job {job.name} was cancelled: {blocked.message}")
    if deps.jobs.cancel(job, keep_if_started=is_delayed):
        deps.locks.release(ctx.slot, changes_for(ctx.slot, StartupNotSent(ctx.snapshot.now, claim.uid)))
    elif not is_delayed:  # After a delay, the Job may still be running, so the slot stays locked.
        deps.locks.release(ctx.slot)


def power_requested_message(job_name: str, slot_name: str) -> str:
    """Return the message of the claim's `MachineCommitted` condition."""
    return f"started Job {job_name} to power on machine {slot_name}"
