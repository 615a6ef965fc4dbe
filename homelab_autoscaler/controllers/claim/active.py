"""The checks for an active claim: immediate failures, attempts, pauses, heartbeat and deadline."""

from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple

import structlog

from homelab_api import names
from homelab_api.meta import format_duration, format_time
from homelab_api.v2alpha1 import ClaimCondition, ClaimPhase, NodeClaim, Reason, SlotCondition
from homelab_api.v2alpha1.request import MAX_REQUESTS
from homelab_autoscaler.claim.attempts import next_attempt
from homelab_autoscaler.claim.deadlines import is_past_deadline
from homelab_autoscaler.claim.sources import MANUAL, source_of
from homelab_autoscaler.claim.status import is_condition_true
from homelab_autoscaler.claim.stored_requests import is_recorded
from homelab_autoscaler.claim.validation import invalid_claim_fields
from homelab_autoscaler.controllers.claim.cleanup import claims_to_summarize, reconcile_deleting, record_summary
from homelab_autoscaler.controllers.claim.heartbeat import check_heartbeat
from homelab_autoscaler.controllers.slot import conditions
from homelab_autoscaler.lifecycle.rules.conditions import with_start_problem
from homelab_autoscaler.lifecycle.rules.next_claim import has_new_user_request
from homelab_autoscaler.lifecycle.rules.pause import found_machine_running, updated_claim_pause
from homelab_autoscaler.runtime import patch_metadata
from homelab_autoscaler.runtime.client.objects import add_finalizer
from homelab_autoscaler.slot.paused_timers import PausedTimers

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

log = structlog.get_logger(__name__)


_DELAYING_CONDITIONS: Final = (SlotCondition.REQUEST_DENIED, SlotCondition.LOCKED, SlotCondition.WAITING)


class Failure(NamedTuple):
    """Why a claim must fail."""

    reason: Reason
    message: str


def reconcile_active(deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim) -> datetime | None:
    """Run the checks for an active claim in order of precedence. Return when to requeue, or None."""
    if failure := find_immediate_failure(deps, snapshot, claim):
        deps.claim_status.fail(claim, failure.reason, failure.message)
        return None
    if claim.deleting:
        return reconcile_deleting(deps, snapshot, claim)
    if claim.status.attempt == 0:  # Not assigned yet. The first attempt is 1.
        if claim.replaced_uid and snapshot.extra_claims:  # The number follows from how the replaced claim ends.
            return deps.after_requeue_delay(snapshot.now)
        claim = _assign_attempt(deps, snapshot, claim)
    if _is_finalizer_missing(snapshot, claim):
        # Without the finalizer, deleting the claim would not wait for the shutdown.
        log.warning("restoring the removed finalizer of a claim", claim=claim.name)
        claim = add_finalizer(deps.client, claim, names.FINALIZER_MACHINE)
    claim = _record_pause(deps, snapshot, claim)
    return _check_time_limits(deps, snapshot, deps.claim_status.update_observed_generation(claim))


def _check_time_limits(deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim) -> datetime | None:
    """Check the heartbeat of a ready claim, or the deadline of any other. Return when to requeue, or None."""
    deps.overdue_startups.observe(snapshot)
    if claim.phase is ClaimPhase.READY:
        return check_heartbeat(deps, snapshot, deps.claim_status.clear_deadline(claim))
    # The request of an applied claim outlasts its failure only once the slot controller has stored it.
    is_unrecorded = snapshot.stored_requests.claim_uid == claim.uid and not is_recorded(snapshot.slot, claim)
    if is_past_deadline(claim, snapshot.now) and (is_unrecorded or deps.overdue_startups.is_postponed(snapshot)):
        return deps.after_retry_interval(snapshot.now)
    if failure := _find_exceeded_startup_limit(deps, snapshot, claim):
        deps.claim_status.fail(claim, failure.reason, with_start_problem(failure.message, snapshot.slot))
        return None
    pause = PausedTimers.read_active(claim, snapshot.now)
    return pause.until if pause is not None else claim.spec.deadline_at


def _record_pause(deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim) -> NodeClaim:
    """Record on the claim that a pause of its timers has begun, changed or ended, and move its deadline.

    Both are one write, so a crash cannot postpone the deadline twice for the same pause.
    """
    pause = updated_claim_pause(snapshot, claim, deps.settings)
    if pause is None:
        return claim
    metadata = {"annotations": pause.changes_to(claim)}
    if pause.remaining_startup_time is None or not claim.is_starting_up:
        return patch_metadata(deps.client, claim, metadata)
    deadline = format_time(pause.deadline) if pause.deadline else None
    return patch_metadata(deps.client, claim, metadata, spec={"deadlineAt": deadline})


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
    last = None if has_new_user_request(replace(snapshot, slot=slot)) else slot.status.last_claim
    resets = (claim.is_applied and source_of(claim) is MANUAL) or snapshot.is_running
    attempt = next_attempt(last, snapshot.now, deps.settings, resets=resets)
    requests = [request.to_status() for request in deps.request_input(snapshot).counted[:MAX_REQUESTS]]
    return deps.claim_status.set_attempt(claim, attempt, requests)


def _find_exceeded_startup_limit(
    deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim
) -> Failure | None:
    """Return a failure if the claim exceeded the attempt limit or its deadline, or None."""
    if found_machine_running(snapshot) or snapshot.is_shed:
        return None
    if claim.phase is ClaimPhase.PENDING and claim.status.attempt > deps.settings.max_attempts:
        message = (
            f"{deps.settings.max_attempts} boots of machine {claim.slot_name} failed in a row. Fix the cause, then run "
            f"`homelab-autoscaler on {claim.slot_name}` to try again"
        )
        return Failure(Reason.ATTEMPT_LIMIT_EXCEEDED, message)
    if is_past_deadline(claim, snapshot.now) and PausedTimers.read_active(claim, snapshot.now) is None:
        return _describe_missed_deadline(snapshot, claim)
    return None


def _describe_missed_deadline(snapshot: SlotSnapshot, claim: NodeClaim) -> Failure:
    """Return the failure for a missed deadline, with every known cause in its message."""
    requested_at = claim.spec.requested_at or claim.metadata.creation_timestamp or snapshot.now
    message = f"the machine was not ready {format_duration(snapshot.now - requested_at)} after it was requested"
    waits = [entry for entry in snapshot.slot.status.conditions if entry.status == "True"]
    causes = [entry.message for entry in waits if entry.type in _DELAYING_CONDITIONS]
    if is_condition_true(claim, ClaimCondition.JOB_LOST):
        causes.append(f"Job {claim.status.job_name} was killed or suspended")
    return Failure(Reason.DEADLINE_EXCEEDED, ": ".join([message, *causes]))


def _is_finalizer_missing(snapshot: SlotSnapshot, claim: NodeClaim) -> bool:
    """Return whether the claim lacks the operator's finalizer, although its startup has begun."""
    startup = snapshot.boot.startup
    may_be_on = startup is not None and startup.claim_uid == claim.uid and claim.status.job_name != ""
    return not claim.committed and (may_be_on or claim.status.started_at is not None or claim.phase is ClaimPhase.READY)
