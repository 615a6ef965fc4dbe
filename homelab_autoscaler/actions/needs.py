"""Predicts who takes a machine over when a user releases it. The operator decides that in `lifecycle/handover.py`."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from homelab_api.v2alpha1 import Node, NodeClaim
from homelab_autoscaler.actions.lookup import find_pool, list_slot_schedules
from homelab_autoscaler.actions.pods import pods_to_evict
from homelab_autoscaler.claim.sources import (
    AUTOSCALER,
    DEPENDENCY,
    ROLLOUT,
    SCHEDULE,
    WAKE_ON_DEMAND,
    is_in_target,
    source_of,
)
from homelab_autoscaler.demand.cluster import read_cluster_view
from homelab_autoscaler.demand.idle import stored_needing_pod
from homelab_autoscaler.demand.plan import WakePlanner
from homelab_autoscaler.demand.usage import Usage
from homelab_autoscaler.runtime import ApiError
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.schedule.slot_schedule import SlotSchedules
from homelab_autoscaler.slot.depends_on import HostRecord
from homelab_autoscaler.slot.keep_off import find_keep_off
from homelab_autoscaler.slot.node_slots import node_slots
from homelab_autoscaler.slot.power_cut import why_claim_rejected
from homelab_autoscaler.views.demand import reported_trigger

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import Group
    from homelab_autoscaler.actions.base import Actor
    from homelab_autoscaler.claim.sources import ClaimSource


class Need(NamedTuple):
    """Something other than a user that needs a machine.

    Attributes:
        source: The source that claims the machine for it.
        description: Its name for users, such as "a schedule".
        pod: `NAMESPACE/NAME` if it is a known pod, otherwise "".
        is_certain: False if the actor cannot read the pods, so that there may be no such need.
    """

    source: ClaimSource
    description: str
    pod: str = ""
    is_certain: bool = True


def find_need(actor: Actor, slot: Node) -> Need | None:
    """Return what keeps the machine on after its claim is released, or None if nothing does."""
    group, now = find_pool(actor.client, slot), actor.clock.now()
    schedules, lookup = list_slot_schedules(actor.client, slot), SlotSchedules(ScheduleStateCache())
    is_withheld = find_keep_off(slot, now) or why_claim_rejected(slot, group)
    if is_withheld or lookup.find_closed(schedules, now):
        return None
    if lookup.is_claim_due(schedules, now):
        return Need(SCHEDULE, SCHEDULE.description)
    claims = actor.client.list(NodeClaim, slot.namespace).items
    dependents = HostRecord.read(slot).dependents
    if name := next((claim.slot_name for claim in claims if claim.wants_machine and claim.slot_name in dependents), ""):
        return Need(DEPENDENCY, f"machine {name}")
    return _find_pool_need(actor, slot, group, claims)


def _find_pool_need(actor: Actor, slot: Node, group: Group | None, claims: list[NodeClaim]) -> Need | None:
    """Return the pod or the pool's `minSize` that keeps the machine on, or None."""
    current = [claim for claim in claims if claim.slot_name == slot.name and claim.wants_machine]
    is_on_demand = group is not None and group.spec.wake_on_demand is not None
    if group is None or not (is_on_demand or any(source_of(claim) in {WAKE_ON_DEMAND, ROLLOUT} for claim in current)):
        return _find_autoscaler_need(actor, slot) if group and group.reports_connected_autoscaler else None
    in_target = {claim.slot_name for claim in claims if is_in_target(claim)}
    if group.spec.min_size and not group.uses_cluster_autoscaler:
        slots = node_slots(actor.client.list(Node, slot.namespace).items)
        nodes = {entry.name for entry in slots if entry.group == group.name}
        if slot.name in nodes and len((in_target & nodes) - {slot.name}) < group.spec.min_size:
            return Need(WAKE_ON_DEMAND, f"minSize of pool {group.name}")
    try:
        pod = _find_needing_pod(actor, slot, group)
    except ApiError:  # For example, the actor may not list pods. The claim may still name one.
        if not (pod := next(map(stored_needing_pod, current), "")):
            return Need(WAKE_ON_DEMAND, "a pod", is_certain=False)
    return Need(WAKE_ON_DEMAND, f"pod {pod}", pod) if pod else None


def _find_autoscaler_need(actor: Actor, slot: Node) -> Need | None:
    """Return the first pod on the machine as a need. Only Cluster Autoscaler decides whether the pod can move."""
    try:
        pods = pods_to_evict(actor, slot).names
    except ApiError:
        pods = None
    if pods is None:
        return Need(AUTOSCALER, "a pod", is_certain=False)
    return Need(AUTOSCALER, f"pod {pods[0]}", pods[0]) if pods else None


def _find_needing_pod(actor: Actor, slot: Node, group: Group) -> str:
    """Return `NAMESPACE/NAME` of a pod that cannot leave the machine or waits for its boot, or ""."""
    view, trigger, now = read_cluster_view(actor.client, slot.namespace), reported_trigger([group]), actor.clock.now()
    usage = Usage(view, trigger, now, is_for_unclaim=True)
    planner = WakePlanner(view, trigger, actor.settings, now)
    if blocking := usage.find_blocking_pods(slot, usage.pods_to_evict(slot)) or planner.needs.blocking_pods(slot):
        return blocking[0].pod.key
    waiting = planner.plan().waiting
    return min((pod.key for pod, claim in waiting if claim.slot_name == slot.name), default="")
