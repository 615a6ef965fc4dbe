"""Predicts what happens when a claim expires, with the guards that the operator will evaluate then."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.v2alpha1 import Reason
from homelab_autoscaler.claim.sources import WAKE_ON_DEMAND
from homelab_autoscaler.demand.idle import stored_need
from homelab_autoscaler.lifecycle import activity
from homelab_autoscaler.lifecycle.guards.base import GuardInput, OperatorState
from homelab_autoscaler.lifecycle.guards.table import all_blockers
from homelab_autoscaler.lifecycle.missing_kubelet import PROBE_FAILED
from homelab_autoscaler.lifecycle.requests import RequestInput
from homelab_autoscaler.lifecycle.standalone import LEFT_ON
from homelab_autoscaler.phase import Operation
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.schedule.slot_schedule import SlotSchedules
from homelab_autoscaler.views.power_off import describe_power_off

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings


def describe_expiry(snapshot: SlotSnapshot, claim: NodeClaim, expires_at: datetime, settings: Settings) -> str:
    """Return what happens to the machine when its owning claim expires, if nothing changes until then."""
    expired = _after_expiry(snapshot, claim, max(snapshot.now, expires_at))
    if expired.freeze is not None and not claim.committed and not snapshot.is_running:
        return "The claim expires without booting the machine, because the pool is still frozen."
    states = ScheduleStateCache()
    state = OperatorState(SlotSchedules(states), intent_table(states))
    inputs = GuardInput(Operation.SHUTDOWN_NODE, expired, settings, state, claim.uid)
    # No shutdown is due while the machine is still starting, but one will be due by the time of the expiry.
    blockers = all_blockers(inputs, assume_due=True)
    blocked = next((entry for entry in blockers if entry.reason != PROBE_FAILED), None)
    if blocked is None or blocked.reason in {activity.CHECKING.reason, LEFT_ON}:
        outcome = describe_power_off(snapshot.slot, force=blocked is None, by_user=False)
        return f"The claim expires, and the machine is {outcome}."
    if request := find_successor_request(RequestInput(expired, settings, state)):
        if request.source is WAKE_ON_DEMAND:
            return f"The claim expires. The machine stays on for as long as a pod needs it. {stored_need(claim)}"
        return f"The claim expires. The machine stays on, because {request.source.description} requests it then."
    return "The claim expires. The machine stays on while its shutdown is blocked."


def _after_expiry(snapshot: SlotSnapshot, claim: NodeClaim, at: datetime) -> SlotSnapshot:
    """Return the snapshot as it is when the operator has released the expired claim."""
    annotations = {**claim.metadata.annotations, names.ANNOTATION_END_REASON: Reason.EXPIRED.value}
    metadata = claim.metadata.model_copy(update={"annotations": annotations, "deletion_timestamp": at})
    released = claim.model_copy(update={"metadata": metadata})
    return replace(snapshot, now=at, claims=tuple(released if other is claim else other for other in snapshot.claims))
