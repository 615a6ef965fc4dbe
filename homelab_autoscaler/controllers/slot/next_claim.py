"""Creates and releases claims for a handover, and for the sources that have no controller of their own.

Each write is decided again on an uncached read, because a stale cache could undo a user's delete.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import structlog

from homelab_autoscaler.claim.attempts import needs_summary
from homelab_autoscaler.claim.create import SlotUnavailableError
from homelab_autoscaler.claim.deadlines import is_expired
from homelab_autoscaler.claim.names import is_next_name_free
from homelab_autoscaler.claim.sources import MANUAL, source_of
from homelab_autoscaler.controllers.slot.result import CONTINUE, StepResult, stop_and_requeue
from homelab_autoscaler.demand.idle_claims import should_wake_claimed_machine
from homelab_autoscaler.lifecycle import handover
from homelab_autoscaler.lifecycle.hosts import dependency_intent
from homelab_autoscaler.lifecycle.intent import IntentInput
from homelab_autoscaler.lifecycle.shed_claims import record_for, request_for
from homelab_autoscaler.lifecycle.standing_request import find_standing_request
from homelab_autoscaler.lifecycle.status import conditions
from homelab_autoscaler.lifecycle.status.writer import patch_slot_records
from homelab_autoscaler.slot.manual_request import ManualRequest
from homelab_autoscaler.slot.power_test import is_under_test
from homelab_autoscaler.slot.shed_claim import ShedClaim
from homelab_autoscaler.slot.standing_request import StandingRequest
from homelab_autoscaler.ups.shedding import desired_record

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.claim.create import ClaimRequest
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.guards.base import OperatorState
    from homelab_autoscaler.lifecycle.intent import Release
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings

log = structlog.get_logger(__name__)


def record_requests(deps: ControllerDependencies, cached: SlotSnapshot) -> StepResult:
    """Update the slot's `manual-request`, `standing-request` and `shed-claim` annotations. Remove invalid values."""
    is_outdated = _annotation_changes(cached, deps.settings, deps.operator)
    snapshot = deps.uncached_snapshots.read(*cached.key) if is_outdated else None
    if snapshot is None:
        return CONTINUE
    changes = _annotation_changes(snapshot, deps.settings, deps.operator)
    patch_slot_records(deps.client, deps.recorder, snapshot.slot, changes)
    return stop_and_requeue(deps, cached)


def _annotation_changes(snapshot: SlotSnapshot, settings: Settings, operator: OperatorState) -> dict[str, str | None]:
    claim, shed = handover.find_manual_request(snapshot, operator), desired_record(snapshot, settings, operator)
    request = ManualRequest(claim.uid) if claim else None
    standing = StandingRequest.changes(snapshot.slot, find_standing_request(snapshot, operator))
    return ManualRequest.changes(snapshot.slot, request) | standing | ShedClaim.changes(snapshot.slot, shed)


def release_unwanted_claim(deps: ControllerDependencies, cached: SlotSnapshot) -> StepResult:
    """Release the owning claim for a source that has no controller of its own."""
    release, recheck_at = _find_release(IntentInput(cached, deps.settings, deps.operator))
    if release is None:
        return StepResult(recheck_at)
    snapshot = deps.uncached_snapshots.read(*cached.key)
    if snapshot is not None and snapshot.owning_claim is not None:
        release, _ = _find_release(IntentInput(snapshot, deps.settings, deps.operator.with_uncached_reads()))
        if release is not None:
            deps.claim_factory.release(snapshot.owning_claim, release.reason)
    return stop_and_requeue(deps, cached)


def _find_release(inputs: IntentInput) -> tuple[Release | None, datetime | None]:
    """Return the release that is due, and when to ask the sources again."""
    snapshot, claim = inputs.snapshot, inputs.snapshot.owning_claim
    intents = list(inputs.intents(slot_controller_only=True))
    times = (*(intent.recheck_at for intent in intents), snapshot.keep_off.until if snapshot.keep_off else None)
    recheck_at = min((at for at in times if at and at > snapshot.now), default=None)
    if claim is None or not claim.wants_machine or (snapshot.freeze and snapshot.must_postpone_release(claim)):
        return None, recheck_at
    return next(filter(None, (intent.due_release for intent in intents)), None), recheck_at


def claim_if_requested(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Claim a machine for a manual request, a shed claim or a source without a controller. Report any backoff."""
    if any(claim.active for claim in snapshot.claims):
        return CONTINUE
    inputs = IntentInput(snapshot, deps.settings, deps.operator)
    request = handover.find_successor_request(inputs, slot_controller_only=True)
    if request is None:
        return CONTINUE
    if hand_over(deps, snapshot):
        return stop_and_requeue(deps, snapshot)
    due_at = handover.successor_due_at(snapshot, request, deps.settings)
    waiting = conditions.still_requested(handover.describe_successor(snapshot, request, due_at))
    return StepResult(due_at and max(due_at, deps.after_requeue_delay(snapshot.now)), (waiting,))


def replace_current_claim(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Replace a claim that has not ended: for an open window, for a dependent, or after a late suspend."""
    inputs = IntentInput(snapshot, deps.settings, deps.operator)
    is_due = _should_replace_claim(inputs) or _request_after_late_suspend(snapshot)
    return stop_and_requeue(deps, snapshot) if is_due and hand_over(deps, snapshot) else CONTINUE


def _request_after_late_suspend(snapshot: SlotSnapshot) -> ClaimRequest | None:
    """Return a copy of a user's claim if its machine needs another startup. Wake on demand does this for pods."""
    claim = snapshot.owning_claim
    if claim is None or source_of(claim) is not MANUAL or not snapshot.takeover.may_have_suspended_late:
        return None
    is_blocked = snapshot.freeze or snapshot.power_cut or snapshot.is_reclaimed or is_under_test(snapshot.slot)
    if is_blocked or snapshot.is_running or (record := record_for(claim)) is None:
        return None
    return replace(request_for(snapshot, record), handover_from=claim.uid)


def _should_replace_claim(inputs: IntentInput) -> bool:
    """Return whether the current claim gives way to a schedule, or to a dependent that needs the machine to boot."""
    snapshot, claim, schedules = inputs.snapshot, inputs.snapshot.owning_claim, inputs.operator.schedules
    is_background = claim is not None and claim.wants_machine and source_of(claim).is_background
    is_down = not snapshot.power_cut and should_wake_claimed_machine(snapshot.takeover, snapshot.group, snapshot.node)
    if is_down and not any(entry.is_running for entry in snapshot.dependents) and dependency_intent(inputs).request:
        return True
    return (is_background or is_down) and schedules is not None and schedules.due_request(snapshot) is not None


def hand_over(deps: ControllerDependencies, cached: SlotSnapshot) -> bool:
    """Create the successor of the owning claim if it is due. Return whether it was created."""
    is_due = due_request(IntentInput(cached, deps.settings, deps.operator))
    snapshot = deps.uncached_snapshots.read(*cached.key) if is_due else None
    uncached = deps.operator.with_uncached_reads()
    request = due_request(IntentInput(snapshot, deps.settings, uncached)) if snapshot else None
    if snapshot is None or request is None:
        return False
    try:
        deps.claim_factory.create(snapshot.slot, request, read_at=None)
    except SlotUnavailableError as error:
        log.info("could not hand over machine", slot=snapshot.slot.name, error=str(error))
        return False
    return True


def due_request(inputs: IntentInput) -> ClaimRequest | None:
    """Return the successor that is to be created now, or None. This writes nothing."""
    snapshot, claim = inputs.snapshot, inputs.snapshot.owning_claim
    is_current = claim is not None and claim.wants_machine and not is_expired(claim, snapshot.now)
    if is_current and not _should_replace_claim(inputs):
        return _request_after_late_suspend(snapshot)  # Usually None: the claim was extended, or is the successor.
    request = handover.find_successor_request(inputs)
    due_at = handover.successor_due_at(snapshot, request, inputs.settings) if request else None
    if request is None or due_at is None or snapshot.now < due_at:
        return None
    if claim is not None and claim.active:
        return replace(request, handover_from=claim.uid)
    # The name and the backoff follow from the slot's `status.lastClaim`, so it must be up to date.
    slot, claims = snapshot.slot, snapshot.claims
    if any(needs_summary(other, slot.status.last_claim) for other in claims) or not is_next_name_free(slot, claims):
        return None
    return replace(request, handover_from="")
