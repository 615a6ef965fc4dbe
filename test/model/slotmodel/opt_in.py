"""Steps and invariants for a pool that has a UPS, wake on demand or maintenance wake.

The real UPS, idle and maintenance controllers run. The wake controller does not, because its choice needs several
machines. An intent creates its claim instead.
"""

from __future__ import annotations

from homelab_api import names
from homelab_api.v2alpha1 import Call, ClaimPhase, Reason, UpsState
from homelab_autoscaler.claim.transitions import POWER_OFF_REASONS, can_hand_over_to_user
from homelab_autoscaler.slot.maintenance_record import MaintenanceRecord
from homelab_autoscaler.slot.power_on_record import PowerOnRecord, PowerOnState
from homelab_autoscaler.slot.shed_claim import ShedClaim
from slotmodel import owner
from slotmodel.fake_api import NODE, SLOT, UPS_READING, WORKLOAD
from slotmodel.object_store import OLDEST, time_ago
from slotmodel.objects import claim, is_cordoned_by_user, with_annotation, with_cordon

_DISCARDED = "discarded"
"""Entry in `State.created_names` for runs in which a user has removed the record of a shed claim."""
_READINGS = {
    "mains": ("battery", "low battery"),
    "battery": ("mains", "unreachable"),
    "low battery": ("mains", "unreachable"),
    "unreachable": ("mains",),
}
"""What the UPS may report next. An unreachable UPS on mains power changes nothing, so that step is left out."""


def _group(objects):
    return next(entry for entry in objects if entry.kind == "Group")


def has_power_cut(objects):
    """Return whether the pool reports that it is on battery or has not resumed."""
    return _ups_state(objects) is UpsState.ON_BATTERY or is_shed(objects)


def is_shed(objects):
    """Return whether the pool was shed and has not resumed."""
    return _ups_state(objects) in {UpsState.SHEDDING, UpsState.RECOVERING}


def is_ups_settled(objects):
    """Return whether no timer of the UPS is running."""
    return _ups_state(objects) not in {UpsState.ON_BATTERY, UpsState.RECOVERING}


def must_wait_for_resume(objects):
    """Return whether mains power is back, the pool has not resumed, and no user has asked for a shutdown."""
    if _ups_state(objects) is not UpsState.RECOVERING:
        return False
    models = [entry.model for entry in objects if entry.kind in ("Node", "NodeClaim")]
    is_deleted = any(entry.deleting and _end_reason(entry) in {None, *POWER_OFF_REASONS} for entry in models)
    return not is_deleted and not any(entry.body.get("spec", {}).get("killSwitch") for entry in objects)


def _ups_state(objects):
    statuses = (entry.model.status.ups for entry in objects if entry.kind == "Group")
    return next((status.state for status in statuses if status), None)


def _end_reason(claim_model):
    return claim_model.metadata.annotations.get(names.ANNOTATION_END_REASON)


def intents(state):
    """Yield the changes of the UPS and of pods, and the user actions that concern these features."""
    group, slot = _group(state.objects), state.find("Node", SLOT)
    if group.model.spec.ups is not None:
        for reading in _READINGS[group.model.metadata.annotations[UPS_READING]]:
            yield f"the UPS reports: {reading}", state.put(with_annotation(group, UPS_READING, reading))
    if ShedClaim.annotation in slot.model.metadata.annotations and not _requesting(state):
        after = state.put(with_annotation(slot, ShedClaim.annotation, None))
        yield "a user discards the shed claim", after._replace(created_names=state.created_names | {_DISCARDED})
    if group.model.spec.wake_on_demand is not None:
        yield from _pod_intents(state)
    node, claims = state.find("CoreNode", NODE), _requesting(state)
    is_waking = any(entry.spec.request.call is Call.MAINTENANCE and entry.phase is ClaimPhase.READY for entry in claims)
    if is_waking and node is not None and not node.body["spec"].get("unschedulable"):
        yield "an upgrade tool cordons the node", state.put(with_cordon(node, cordoned=True))
    for entry in state.all("NodeClaim"):
        is_wake = entry.model.spec.request.call in {Call.WAKE_ON_DEMAND, Call.MAINTENANCE}
        if is_wake and can_hand_over_to_user(entry.model) and _may_create(state, "b"):
            successor = claim("b", call=Call.MANUAL, annotations={names.ANNOTATION_HANDOVER_FROM: entry.uid})
            yield f"a user supersedes claim {entry.name}", _created(state, successor)


def _pod_intents(state):
    if (pod := state.find(WORKLOAD, "app")) is not None:
        yield "the pod finishes", state.put(pod.key)
    is_free = not any(entry.model.active or entry.model.committed for entry in state.all("NodeClaim"))
    if is_free and _may_create(state, "a"):
        yield "a pending pod wakes the machine", _created(state, claim("a", call=Call.WAKE_ON_DEMAND))


def _may_create(state, name):
    return name not in state.created_names and not is_shed(state.objects) and not owner.is_reclaimed(state.objects)


def _created(state, new_claim):
    return state.put(new_claim)._replace(created_names=state.created_names | {new_claim.name})


def _requesting(state):
    return [entry.model for entry in state.all("NodeClaim") if entry.model.wants_machine]


def check_claim_created(at_start, call):
    """Check that the operator may create a claim."""
    if is_shed(at_start.objects):
        return "a claim is created while the pool is shed"
    if call is Call.MAINTENANCE and (has_power_cut(at_start.objects) or owner.is_reclaimed(at_start.objects)):
        return "a maintenance wake begins during a power cut or a reclaim"
    return ""


def check_claim_ended(at_start, ended):
    """Check the reason for which the operator ends an active claim."""
    reason, node = _end_reason(ended), at_start.find("CoreNode", NODE)
    if reason == Reason.UPS_SHED and not is_shed(at_start.objects):
        return f"claim {ended.name} is shed although the pool is not"
    if reason == Reason.UPS_SHED and (owner.is_reclaimed(at_start.objects) or owner.is_in_use(at_start)):
        return f"claim {ended.name} is shed although the owner has the machine"
    if reason == Reason.IDLE and at_start.all(WORKLOAD):
        return f"claim {ended.name} is released as idle although a pod needs the machine"
    if reason == Reason.IDLE and ended.spec.request.call in {Call.MANUAL, Call.MAINTENANCE}:
        return f"claim {ended.name} is released as idle although wake on demand does not manage it"
    if reason == Reason.EXPIRED and node is not None and is_cordoned_by_user(node):
        return f"claim {ended.name} expires during an upgrade"
    return ""


def check_eviction(state):
    """Check that an idle release does not evict the pod, which has no controller and therefore needs its machine."""
    claims = (entry.model for entry in state.all("NodeClaim"))
    is_idle = any(entry.active and entry.deleting and _end_reason(entry) == Reason.IDLE for entry in claims)
    return "an idle release evicts a pod that needs the machine" if is_idle else ""


def check_final_state(state):
    """Check the final state of a run in which the slot reports no problem."""
    if owner.is_reclaimed(state.objects) or state.stalled:
        return ""
    slot, claims, node = state.find("Node", SLOT).model, _requesting(state), state.find("CoreNode", NODE)
    if is_shed(state.objects):
        # If the owner powers the machine off just before a startup, the operator cannot tell that from a reboot.
        power_on = PowerOnRecord.read(slot)
        may_be_in_use = not state.fault_free and power_on is not None and power_on.state is PowerOnState.BY_OWNER
        is_on = state.power and not state.false_shutdown and not owner.is_in_use(state) and not may_be_in_use
        return "the machine stays on although the pool is shed" if is_on else ""
    calls, last = {entry.spec.request.call for entry in claims}, slot.status.last_claim
    if Call.WAKE_ON_DEMAND in calls and not state.all(WORKLOAD):
        return "an idle machine is never released"
    if Call.MAINTENANCE in calls and not (node is not None and is_cordoned_by_user(node)):
        return "a maintenance wake never ends"
    if claims:
        return ""
    was_shed = last is not None and (last.call, last.reason) == (Call.MANUAL, Reason.UPS_SHED)
    if was_shed and not state.created_names & {_DISCARDED, "reclaim"}:
        return "a manual claim that was shed is never restored"
    record = MaintenanceRecord.read(slot)
    was_tried = last is not None and last.reason is not Reason.UPS_SHED
    is_overdue = record is not None and record.off_since <= time_ago(OLDEST) and record.wake_missed_at is None
    return "an overdue machine gets no maintenance wake" if is_overdue and not was_tried else ""
