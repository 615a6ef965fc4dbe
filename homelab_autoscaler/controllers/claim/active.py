"""The checks for an active claim: immediate failures, attempts, pauses, expiry, shedding, heartbeat and deadline.

A claim has two time limits. It fails if it is not ready by its *deadline* (`spec.deadlineAt`). It stops requesting its
machine at its *expiry* (`spec.expiresAt`).
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final, NamedTuple

import structlog

from homelab_api import names
from homelab_api.conditions import new_condition
from homelab_api.meta import Condition, format_duration, format_time
from homelab_api.v2alpha1 import ClaimCondition, ClaimPhase, NodeClaim, PowerState, Reason, SlotCondition
from homelab_autoscaler.claim.attempts import next_attempt
from homelab_autoscaler.claim.deadlines import cordon_extension_end, is_past_deadline
from homelab_autoscaler.claim.sources import source_of
from homelab_autoscaler.claim.status import is_condition_true
from homelab_autoscaler.claim.validation import invalid_claim_fields
from homelab_autoscaler.controllers.claim.cleanup import (
    claims_to_summarize,
    complete_expired,
    complete_kept_off,
    complete_shed,
    reconcile_deleting,
    record_summary,
)
from homelab_autoscaler.controllers.claim.heartbeat import check_heartbeat
from homelab_autoscaler.controllers.slot import conditions
from homelab_autoscaler.controllers.slot.next_claim import hand_over, record_requests
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.intent import Intent, Release, expiry_intent
from homelab_autoscaler.lifecycle.pause import found_machine_running, updated_claim_pause
from homelab_autoscaler.lifecycle.startup.earlier_boot import awaits_earlier_boot, earlier_boot_deadline
from homelab_autoscaler.phase import describe_deletion
from homelab_autoscaler.runtime import patch_metadata
from homelab_autoscaler.slot.paused_timers import PausedTimers
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown
from homelab_autoscaler.slot.shed_claim import ShedClaim
from homelab_autoscaler.ups.shedding import claim_to_shed

if TYPE_CHECKING:
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.guards.base import OperatorState
    from homelab_autoscaler.lifecycle.lock import SlotLocks
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.lifecycle.snapshot_readers import SnapshotReader
    from homelab_autoscaler.settings import Settings

log = structlog.get_logger(__name__)

_NO_DEADLINE: Final = new_condition(
    ClaimCondition.NO_DEADLINE,
    True,
    "NoDeadline",
    "spec.deadlineAt is not set. If the boot never starts, this claim blocks its slot until you delete the claim",
)
_DEADLINE_SUSPENDED: Final = new_condition(
    ClaimCondition.NO_DEADLINE,
    True,
    "MachineAlreadyRunning",
    "The machine was already running, so the claim has no deadline while it stays on.",
)
_DEADLINE_PAUSED: Final = new_condition(
    ClaimCondition.NO_DEADLINE,
    True,
    "TimersPaused",
    "The claim's deadline is paused by a freeze, a power cut or a wait for a host. It continues afterwards.",
)
_DEADLINE_SET: Final = new_condition(ClaimCondition.NO_DEADLINE, False, "DeadlineSet", "spec.deadlineAt is set")
_DEADLINE_NOT_NEEDED: Final = new_condition(
    ClaimCondition.NO_DEADLINE, False, "BootFinished", "the machine is ready, so no deadline is needed"
)


class Failure(NamedTuple):
    """Why a claim must fail."""

    reason: Reason
    message: str


def reconcile_active(deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim) -> datetime | None:
    """Run the checks for an active claim in order of precedence. Return when to requeue, or None."""
    failure = find_immediate_failure(deps, snapshot, claim)
    if failure is not None:
        deps.claim_status.fail(claim, failure.reason, failure.message)
        return None
    if claim.deleting:
        # `unclaim` can discard a shed claim through its end reason, so the record has to go before the claim does.
        is_outdated = ShedClaim.read(snapshot.slot) is not None and record_requests(deps, snapshot).stop
        return deps.after_requeue_delay(snapshot.now) if is_outdated else reconcile_deleting(deps, snapshot, claim)
    if claim.status.attempt == 0:  # Not assigned yet. The first attempt is 1.
        # A successor's number follows from how its predecessor ends. A manual request is recorded before its claim
        # can start the machine or fail.
        if (claim.is_successor and snapshot.extra_claims) or record_requests(deps, snapshot).stop:
            return deps.after_requeue_delay(snapshot.now)
        claim = _assign_attempt(deps, snapshot, claim)
    if _is_finalizer_missing(snapshot, claim):
        return _restore_finalizer(deps, claim, snapshot.now)
    claim = _record_pause(deps, snapshot, claim)
    release = ending_intent(snapshot, claim, deps.settings, deps.operator).due_release
    if release is None:
        return _check_time_limits(deps, snapshot, deps.claim_status.update_observed_generation(claim))
    if release.reason is Reason.UPS_SHED:
        _shed(deps, snapshot, claim)
    elif release.reason is Reason.KEPT_OFF:
        _end_kept_off(deps, snapshot, claim)
    elif not _has_uncached_cordon(deps.uncached_snapshots, snapshot, claim):
        _expire(deps, snapshot, claim)
    return deps.after_requeue_delay(snapshot.now)


def ending_intent(snapshot: SlotSnapshot, claim: NodeClaim, settings: Settings, operator: OperatorState) -> Intent:
    """Return whether the owning claim ends because of a keep-off, its expiry or the UPS. This writes nothing."""
    if snapshot.keep_off and claim.wants_machine:
        freeze = snapshot.freeze if snapshot.must_postpone_release(claim) else None
        release = Release(Reason.KEPT_OFF, is_delayed=freeze is not None)
        return Intent(release=release, recheck_at=freeze.until if freeze else None)
    expiry = expiry_intent(snapshot, claim)
    if expiry.due_release is None and claim_to_shed(snapshot, settings, operator) is not None:
        return Intent(release=Release(Reason.UPS_SHED))
    return expiry


def _check_time_limits(deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim) -> datetime | None:
    """Check the heartbeat of a ready claim, or the deadline of any other. Return when to requeue, or None."""
    deps.overdue_startups.observe(snapshot)
    if claim.phase is ClaimPhase.READY:
        if is_condition_true(claim, ClaimCondition.NO_DEADLINE):
            claim = deps.claim_status.set_conditions(claim, _DEADLINE_NOT_NEEDED)
        claim = deps.claim_status.clear_deadline(claim)
        return check_heartbeat(deps, snapshot, claim)
    if is_past_deadline(claim, snapshot.now) and deps.overdue_startups.is_postponed(snapshot):
        deps.claim_status.set_conditions(claim, _deadline_waived(snapshot))
        return deps.after_retry_interval(snapshot.now)
    failure = _find_exceeded_startup_limit(deps, snapshot, claim)
    if failure is not None:
        deps.claim_status.fail(claim, failure.reason, failure.message)
        return None
    _update_no_deadline_condition(deps, snapshot, claim)
    pause = PausedTimers.read_active(claim, snapshot.now)
    return pause.until if pause is not None else claim.spec.deadline_at


def _deadline_waived(snapshot: SlotSnapshot) -> Condition:
    """Return the condition of a claim whose startup continues after its deadline."""
    problem = snapshot.observation.gate_blocker if snapshot.node else None
    fix = f"fix the node ({problem})" if problem else "check the slot's conditions and the operator's log"
    message = (
        "The deadline has passed, but the machine has booted and may be in use, so the operator keeps trying to "
        f"finish the startup. If this lasts, {fix}, or delete the claim to power the machine off."
    )
    return new_condition(ClaimCondition.NO_DEADLINE, True, "MachineAlreadyRunning", message)


def _update_no_deadline_condition(deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim) -> None:
    """Report whether the claim lacks a deadline, in which case a startup that never begins never times out."""
    if source_of(claim).never_powers_on:
        return  # It has no startup, and ends when it expires.
    pause = PausedTimers.read_active(claim, snapshot.now)
    if claim.spec.deadline_at is not None:
        if is_condition_true(claim, ClaimCondition.NO_DEADLINE):
            deps.claim_status.set_conditions(claim, _DEADLINE_SET)
    elif pause is None or pause.remaining_startup_time is None:
        deps.claim_status.set_conditions(claim, _NO_DEADLINE)
    else:
        deps.claim_status.set_conditions(claim, _DEADLINE_SUSPENDED if pause.node_wait else _DEADLINE_PAUSED)


def _has_uncached_cordon(uncached: SnapshotReader, snapshot: SlotSnapshot, claim: NodeClaim) -> bool:
    """Return whether a cordon that is not in the cache yet postpones the expiry."""
    fresh = uncached.read(*snapshot.key) if source_of(claim).extended_by_cordon else None
    return fresh is not None and cordon_extension_end(claim, fresh.node, fresh.now) is not None


def _expire(deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim) -> None:
    """End a claim that has passed its `spec.expiresAt`: hand its machine over, or else release the claim.

    A claim whose startup has not begun is completed instead of deleted. Its outcome then stays visible, and a
    schedule does not mistake it for a claim that a user deleted. A claim that waits for an earlier boot ends after
    that boot, because only then can its machine be handed over.
    """
    if awaits_earlier_boot(snapshot, deps.settings):
        return
    if not claim.committed and claim.phase is ClaimPhase.PENDING:
        complete_expired(deps, claim)
    elif not hand_over(deps, snapshot):
        deps.claim_factory.expire(claim)


def _shed(deps: ControllerDependencies, cached: SlotSnapshot, claim: NodeClaim) -> None:
    """End a claim because of the UPS. As in `_expire`, a claim whose startup has not begun is completed.

    The claim is recorded on the slot first. After a crash in between, it is still active and is shed again.
    """
    snapshot = deps.uncached_snapshots.read(*cached.key)
    current = claim_to_shed(snapshot, deps.settings, deps.operator) if snapshot else None
    if snapshot is None or current is None or current.uid != claim.uid or record_requests(deps, snapshot).stop:
        return
    if not current.committed and current.phase is ClaimPhase.PENDING:
        complete_shed(deps, current)
    else:
        deps.claim_factory.release(current, Reason.UPS_SHED)


def _end_kept_off(deps: ControllerDependencies, cached: SlotSnapshot, claim: NodeClaim) -> None:
    """End the claim of a machine that is kept off. As in `_expire`, a claim whose startup has not begun is completed.

    The read is uncached, because the command `claim` creates its claim directly after it has ended the keep-off.
    """
    snapshot = deps.uncached_snapshots.read(*cached.key)
    if snapshot is None or snapshot.keep_off is None or snapshot.must_postpone_release(claim):
        return
    if not claim.committed and claim.phase is ClaimPhase.PENDING:
        complete_kept_off(deps, claim)
    else:
        deps.claim_factory.release(claim, Reason.KEPT_OFF)


def _record_pause(deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim) -> NodeClaim:
    """Record on the claim that a pause of its timers has begun, changed or ended, and move its deadline.

    Both are one write, so a crash cannot postpone the deadline twice for the same pause.
    """
    pause = updated_claim_pause(snapshot, claim, deps.settings)
    if pause is None:
        return claim
    metadata = {"annotations": pause.to_annotation()}
    if pause.remaining_startup_time is None or not claim.is_starting_up:
        return patch_metadata(deps.client, claim, metadata)
    deadline = format_time(pause.deadline) if pause.deadline else None
    return patch_metadata(deps.client, claim, metadata, spec={"deadlineAt": deadline})


def _restore_finalizer(deps: ControllerDependencies, claim: NodeClaim, now: datetime) -> datetime:
    """Add a removed finalizer back, and return `now` to requeue immediately.

    Without the finalizer, deleting the claim would not wait for the shutdown.
    """
    finalizers = [*claim.metadata.finalizers, names.FINALIZER_MACHINE]
    log.warning("restored the removed finalizer of a claim", claim=claim.name)
    patch_metadata(deps.client, claim, {"uid": claim.uid, "finalizers": finalizers})
    return now


def find_immediate_failure(deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim) -> Failure | None:
    """Return the reason and message if the claim must fail now, or None.

    The causes are a newer claim, a reclaim and, before the startup begins, an invalid spec.
    """
    owning_claim = snapshot.owning_claim
    if owning_claim is not None and owning_claim.uid != claim.uid:
        return Failure(
            Reason.SUPERSEDED, f"the newer claim {owning_claim.name} replaced this claim on slot {claim.slot_name}"
        )
    # New claims are allowed as soon as the owner returns the machine, even while the NodeReclaim still exists.
    if snapshot.reclaim is not None and not snapshot.is_returning:
        reclaim_reason = snapshot.reclaim.spec.reason or "no reason given"
        return Failure(Reason.EMERGENCY_RECLAIM, f"the owner reclaimed the machine: {reclaim_reason}")
    if claim.phase is ClaimPhase.PENDING and not claim.committed:
        invalid_field = next(invalid_claim_fields(claim), None)
        if invalid_field is not None and not found_machine_running(snapshot):
            return Failure(Reason.INVALID_SLOT, ": ".join(invalid_field))
        config_error = conditions.find_config_error(deps.cached, deps.protection, deps.options.pod_policy, snapshot)
        if config_error is not None and config_error.type == SlotCondition.INVALID_SLOT:
            # A failed claim would get a running machine powered off as soon as the slot is corrected.
            keeps_machine_on = found_machine_running(snapshot) and config_error.reason != conditions.NODE_NAME_TAKEN
            return None if keeps_machine_on else Failure(Reason.INVALID_SLOT, config_error.message)
    return None


def _assign_attempt(deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim) -> NodeClaim:
    """Set the attempt number.

    The number follows from the slot's `status.lastClaim`, so finished claims are recorded there first.
    """
    slot = snapshot.slot
    for finished in sorted(claims_to_summarize(snapshot), key=lambda entry: entry.status.finished_at or snapshot.now):
        slot = record_summary(deps, slot, finished)
    attempt = next_attempt(
        slot.status.last_claim, claim.spec.request.call, snapshot.now, deps.settings, is_successor=claim.is_successor
    )
    return deps.claim_status.set_attempt(claim, attempt)


def _find_exceeded_startup_limit(
    deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim
) -> Failure | None:
    """Return a failure if the claim exceeded the attempt limit or its deadline, or None."""
    if snapshot.takeover.awaits_delayed_stop(snapshot.node, snapshot.now, deps.settings):
        message = "the power device may still carry out the last shutdown. Claim the machine again when it is off"
        return Failure(Reason.DEADLINE_EXCEEDED, message)
    if found_machine_running(snapshot):
        return None
    if claim.phase is ClaimPhase.PENDING and claim.status.attempt > deps.settings.max_attempts:
        message = (
            f"{deps.settings.max_attempts} boots of machine {claim.slot_name} failed in a row. Fix the cause, then run "
            f"`homelab-autoscaler claim {claim.slot_name}` to try again"
        )
        return Failure(Reason.ATTEMPT_LIMIT_EXCEEDED, message)
    boot_deadline = earlier_boot_deadline(snapshot, deps.settings) if snapshot.power is PowerState.OFF else None
    is_overdue = is_past_deadline(claim, snapshot.now) or (boot_deadline is not None and snapshot.now >= boot_deadline)
    if is_overdue and PausedTimers.read_active(claim, snapshot.now) is None:
        return _describe_missed_deadline(deps, snapshot, claim)
    return None


def _describe_missed_deadline(deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim) -> Failure:
    """Return the failure for a missed deadline, with every known cause in its message."""
    requested_at = claim.spec.requested_at or claim.metadata.creation_timestamp or snapshot.now
    message = f"the machine was not ready {format_duration(snapshot.now - requested_at)} after it was requested"
    lock_message = _describe_delaying_lock(deps.locks, deps.settings, snapshot, claim)
    if lock_message:
        return Failure(Reason.SLOT_LOCKED, f"{message}: {lock_message}")
    for entry in snapshot.slot.status.conditions:
        if entry.type == SlotCondition.REQUEST_DENIED or entry.reason == events.JOB_CANNOT_START:
            message += f": {entry.message}"
    if is_condition_true(claim, ClaimCondition.JOB_LOST):
        message += f"; Job {claim.status.job_name} was killed or was deleted before the operator saw its result"
    deletion_message = describe_deletion(snapshot.node) if snapshot.node is not None else None
    if deletion_message:
        message += f": {deletion_message}"
    return Failure(Reason.DEADLINE_EXCEEDED, message)


def _describe_delaying_lock(locks: SlotLocks, settings: Settings, snapshot: SlotSnapshot, claim: NodeClaim) -> str:
    """Describe the lock that made the startup miss its deadline, or return "" if no lock is to blame.

    A lock that was released early enough to leave time for a full startup is not to blame.
    """
    blocking_lock = locks.conflict(snapshot.slot)
    if claim.phase is ClaimPhase.PENDING and not claim.committed and blocking_lock is not None:
        return str(blocking_lock)
    locked_condition = claim.condition(ClaimCondition.LOCKED)
    if locked_condition is None:
        return ""
    if locked_condition.status == "True":
        return locked_condition.message
    if locked_condition.last_transition_time is None or claim.spec.deadline_at is None:
        return ""
    # The condition is False, so its last transition is when the wait for the lock ended.
    time_left = claim.spec.deadline_at - locked_condition.last_transition_time
    # `boot_budget` is the sum of all startup timeouts plus the safety margin `deadline_slack`.
    full_startup_time = timedelta(seconds=settings.boot_budget - settings.deadline_slack)
    return locked_condition.message if time_left < full_startup_time else ""


def _is_finalizer_missing(snapshot: SlotSnapshot, claim: NodeClaim) -> bool:
    """Return whether the claim lacks the operator's finalizer, although its startup has begun."""
    if claim.committed:
        return False
    pending_shutdown = PendingShutdown.read(snapshot.slot)
    if claim.status.started_at is not None or claim.phase is ClaimPhase.READY:
        return True
    # A pending shutdown for this claim shows that its startup Job may have powered the machine on.
    may_have_powered_on = (
        pending_shutdown is not None and pending_shutdown.claim_uid == claim.uid and pending_shutdown.is_pending
    )
    return may_have_powered_on and claim.status.job_name != ""
