"""Predicts what happens when a claim expires, with the guards that the operator will evaluate then."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.conditions import sanitize_message
from homelab_api.v2alpha1 import ClaimCondition, Reason
from homelab_autoscaler.claim.create import ClaimRequest
from homelab_autoscaler.claim.sources import WAKE_ON_DEMAND
from homelab_autoscaler.demand.idle import NEEDED_BY_PODS, stays_on_for_pods
from homelab_autoscaler.lifecycle.guards.base import Alternative, GuardInput, OperatorState
from homelab_autoscaler.lifecycle.guards.table import all_blockers
from homelab_autoscaler.phase import Operation
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.schedule.slot_schedule import SlotSchedules

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings


class _StateAtExpiry(OperatorState):
    """Adds the requests that are known in advance: those of the schedule, and of the pods that need the machine now."""

    def __init__(self, settings: Settings) -> None:
        self._settings = settings

    def successor_request(self, snapshot: SlotSnapshot, /) -> ClaimRequest | None:
        schedules = SlotSchedules(ScheduleStateCache())
        is_needed = _needed_by(snapshot.owning_claim) and stays_on_for_pods(snapshot, schedules, self._settings)
        return schedules.due_request(snapshot) or (ClaimRequest(WAKE_ON_DEMAND) if is_needed else None)


def _needed_by(claim: NodeClaim | None) -> str:
    idle = claim.condition(ClaimCondition.IDLE) if claim else None
    return sanitize_message(idle.message) if idle is not None and idle.reason == NEEDED_BY_PODS else ""


def describe_expiry(snapshot: SlotSnapshot, claim: NodeClaim, expires_at: datetime, settings: Settings) -> str:
    """Return what happens to the machine when its owning claim expires, if nothing changes until then."""
    expired = _after_expiry(snapshot, claim, max(snapshot.now, expires_at))
    if expired.freeze is not None and not claim.committed and not snapshot.is_kubelet_running:
        return "The claim expires without booting the machine, because the pool is still frozen."
    state = _StateAtExpiry(settings)
    inputs = GuardInput(Operation.SHUTDOWN_NODE, expired, settings, state, claim.uid)
    # No shutdown is due while the machine is still starting, but one will be due by the time of the expiry.
    blocked = next(all_blockers(inputs, assume_due=True), None)
    if blocked is None:
        return "The claim expires, and the machine is drained and powered off."
    if blocked.alternative is Alternative.HAND_OVER:
        if (request := state.successor_request(expired)) and request.source is WAKE_ON_DEMAND:
            return f"The claim expires. The machine stays on for as long as a pod needs it. {_needed_by(claim)}"
        return "The claim expires. The machine stays on, because its schedule requests it then."
    return "The claim expires. The machine stays on while its shutdown is blocked."


def _after_expiry(snapshot: SlotSnapshot, claim: NodeClaim, at: datetime) -> SlotSnapshot:
    """Return the snapshot as it is when the operator has released the expired claim."""
    annotations = {**claim.metadata.annotations, names.ANNOTATION_END_REASON: Reason.EXPIRED.value}
    metadata = claim.metadata.model_copy(update={"annotations": annotations, "deletion_timestamp": at})
    released = claim.model_copy(update={"metadata": metadata})
    return replace(snapshot, now=at, claims=tuple(released if other is claim else other for other in snapshot.claims))
