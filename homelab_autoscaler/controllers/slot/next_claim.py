"""Records a slot's manual request and shed claim, and creates successors. `lifecycle/handover.py` decides on them.

Each write is decided again on an uncached read, because a stale cache could undo a user's delete.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import structlog

from homelab_api import names
from homelab_autoscaler.claim.attempts import needs_summary
from homelab_autoscaler.claim.create import SlotUnavailableError
from homelab_autoscaler.claim.deadlines import is_expired
from homelab_autoscaler.claim.names import is_next_name_free
from homelab_autoscaler.claim.sources import source_of
from homelab_autoscaler.controllers.slot.result import CONTINUE, StepResult, stop_and_requeue
from homelab_autoscaler.lifecycle import handover
from homelab_autoscaler.lifecycle.guards.operator_state import RunningOperatorState
from homelab_autoscaler.lifecycle.status import conditions
from homelab_autoscaler.lifecycle.status.writer import patch_slot_metadata
from homelab_autoscaler.ups.shedding import desired_record

if TYPE_CHECKING:
    from homelab_autoscaler.claim.create import ClaimRequest
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot

log = structlog.get_logger(__name__)


def record_requests(deps: ControllerDependencies, cached: SlotSnapshot) -> StepResult:
    """Update the slot's `manual-request` and `shed-claim` annotations. An invalid value is removed."""
    snapshot = deps.uncached_snapshots.read(*cached.key) if _annotation_changes(deps, cached) else None
    if snapshot is None:
        return CONTINUE
    if changes := _annotation_changes(deps, snapshot):
        patch_slot_metadata(deps.client, snapshot.slot, {"annotations": changes})
    return stop_and_requeue(deps, cached)


def _annotation_changes(deps: ControllerDependencies, snapshot: SlotSnapshot) -> dict[str, str | None]:
    operator = RunningOperatorState(deps)
    claim, shed = handover.find_manual_request(snapshot, operator), desired_record(snapshot, deps.settings, operator)
    desired = {
        names.ANNOTATION_MANUAL_REQUEST: claim.uid if claim else None,
        names.ANNOTATION_SHED_CLAIM: shed.serialize() if shed else None,
    }
    return {key: value for key, value in desired.items() if snapshot.slot.metadata.annotations.get(key) != value}


def renew_request(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Claim a machine that is off again for its manual request or shed claim, or report the backoff."""
    request = handover.find_successor_request(snapshot, RunningOperatorState(deps))
    if request is None or any(claim.active for claim in snapshot.claims):
        return CONTINUE
    if not request.source.restored_after_power_cut:
        return CONTINUE  # The source has a controller that creates its claims.
    if hand_over(deps, snapshot):
        return stop_and_requeue(deps, snapshot)
    due_at = handover.successor_due_at(snapshot, deps.settings)
    waiting = conditions.still_requested(handover.describe_successor(snapshot, request, due_at))
    return StepResult(due_at and max(due_at, deps.after_requeue_delay(snapshot.now)), (waiting,))


def replace_background_claim(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Hand the machine of a background claim over to its schedule as soon as a window requests it."""
    return (
        stop_and_requeue(deps, snapshot)
        if _yields_to_schedule(deps, snapshot) and hand_over(deps, snapshot)
        else CONTINUE
    )


def _yields_to_schedule(deps: ControllerDependencies, snapshot: SlotSnapshot) -> bool:
    claim = snapshot.owning_claim
    is_background = claim is not None and claim.wants_machine and source_of(claim).is_background
    return is_background and deps.schedules.due_request(snapshot) is not None


def hand_over(deps: ControllerDependencies, cached: SlotSnapshot) -> bool:
    """Create the successor of the owning claim if it is due. Return whether it was created."""
    snapshot = deps.uncached_snapshots.read(*cached.key) if due_request(deps, cached) else None
    request = due_request(deps, snapshot, uncached=True) if snapshot else None
    if snapshot is None or request is None:
        return False
    try:
        deps.claim_factory.create(snapshot.slot, request, read_at=None)
    except SlotUnavailableError as error:
        log.info("could not hand over machine", slot=snapshot.slot.name, error=str(error))
        return False
    return True


def due_request(deps: ControllerDependencies, snapshot: SlotSnapshot, *, uncached: bool = False) -> ClaimRequest | None:
    """Return the successor that is to be created now, or None. This writes nothing."""
    claim = snapshot.owning_claim
    is_current = claim is not None and claim.wants_machine and not is_expired(claim, snapshot.now)
    if is_current and not _yields_to_schedule(deps, snapshot):
        return None  # The claim was extended, or it is the successor.
    request = handover.find_successor_request(snapshot, RunningOperatorState(deps, uncached=uncached))
    due_at = handover.successor_due_at(snapshot, deps.settings)
    if request is None or due_at is None or snapshot.now < due_at:
        return None
    if claim is not None and claim.active:
        return replace(request, handover_from=claim.uid)
    # The name and the backoff follow from the slot's `status.lastClaim`, so it must be up to date.
    slot, claims = snapshot.slot, snapshot.claims
    if any(needs_summary(other, slot.status.last_claim) for other in claims) or not is_next_name_free(slot, claims):
        return None
    return replace(request, handover_from="")
