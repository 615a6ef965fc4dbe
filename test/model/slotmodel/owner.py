"""Actions of the machine's owner, and the invariants for reclaiming and returning a machine.

A reclaim starts with a manually created NodeReclaim, or with a request annotation that the agent writes on the Node. A
request takes effect as soon as it is written. Only machines with `killIfCommands` run the agent.
"""

from __future__ import annotations

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ANNOTATION_RECLAIM_DISABLED
from homelab_api.v2alpha1 import ReclaimSource
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown
from homelab_autoscaler.slot.power_on_record import PowerOnRecord
from homelab_autoscaler.slot.reclaim_request import LastReclaim
from slotmodel import schedules
from slotmodel.fake_api import NAMESPACE, NODE, SLOT
from slotmodel.object_store import REQUEST_TIMES, RETURN_PAUSES, age_of, memoized, store, timestamp_ago
from slotmodel.objects import is_ready

UNDATED = "undated"
"""Stands for the timestamp of a request that has none."""
RETURNED = "returned"
"""Entry in `State.history` that records an automatic return until the schedule is enabled again."""


@memoized
def pending_request(objects):
    """Return the timestamp of the Node's unhandled request, `UNDATED` if it has none, or "" without a request."""
    node = next((entry for entry in objects if entry.kind == "CoreNode"), None)
    annotations = node.body["metadata"]["annotations"] if node else {}
    slot = next(entry for entry in objects if entry.kind == "Node")
    owned = any(entry.body["spec"].get("killIfCommands") for entry in objects if entry.kind in ("Node", schedules.KIND))
    if annotations.get(names.ANNOTATION_RECLAIM_REQUESTED) != "true" or not owned:
        return ""
    requested_at = annotations.get(names.ANNOTATION_RECLAIM_REQUESTED_AT, UNDATED)
    last = LastReclaim.read(slot.model)
    is_handled = last is not None and (last.node_uid, last.requested_at) == (node.uid, requested_at)
    return "" if is_handled else requested_at


def is_reclaimed(objects):
    """Return whether a NodeReclaim or an unhandled request exists."""
    return any(entry.kind == "NodeReclaim" for entry in objects) or bool(pending_request(objects))


@memoized
def has_reclaim_taint(objects):
    """Return whether the Node has the reclaim taint."""
    node = next((entry for entry in objects if entry.kind == "CoreNode"), None)
    taints = (node.body["spec"].get("taints") or ()) if node else ()
    return any(taint["key"] == names.TAINT_RECLAIMED for taint in taints)


def is_returning(state):
    """Return whether the machine is being returned, which allows new claims."""
    reclaim = state.find("NodeReclaim", SLOT)
    last = LastReclaim.read(state.find("Node", SLOT).model)
    is_handled = reclaim is not None and last is not None and last.reclaim_uid == reclaim.uid
    return is_handled and reclaim.model.deleting and not pending_request(state.objects)


def intents(state):
    """Yield the owner's actions: reclaim, return, power on and power off."""
    reclaim = state.find("NodeReclaim", SLOT)
    if reclaim is None:
        if "reclaim" not in state.created_names:
            yield "the owner reclaims the machine", with_reclaim(state)
    elif not reclaim.model.deleting:
        yield "the owner returns the machine", state.put(_deleted_reclaim(reclaim))._replace(powered_on_by_user=False)
    if _is_off_and_idle(state):
        yield (
            "the owner powers the machine on",
            state._replace(power=True, is_new_boot=True, ticks_since_heartbeat=0, powered_on_by_user=True),
        )
    if is_in_use(state):  # No shutdown Job proves that the machine is off, so its Node may remain.
        off = state._replace(
            power=False, is_new_boot=False, ticks_since_heartbeat=0, powered_on_by_user=False, fault_free=False
        )
        yield "the owner powers the machine off", off
    node = state.find("CoreNode", NODE)
    if node is None or not state.power or not is_ready(node):
        return
    annotations = node.body["metadata"]["annotations"]
    if has_agent(state) and names.ANNOTATION_RECLAIM_REQUESTED not in annotations:
        requested_at = next(text for text in REQUEST_TIMES if not any(text in entry.text for entry in state.objects))
        request = {names.ANNOTATION_RECLAIM_REQUESTED: "true", names.ANNOTATION_RECLAIM_REQUESTED_AT: requested_at}
        metadata = {**node.body["metadata"], "annotations": {**annotations, **request}}
        yield "the agent requests a reclaim", state.put(store("CoreNode", {**node.body, "metadata": metadata}))


def has_agent(state):
    """Return whether the machine runs the reclaim agent."""
    owned = (*state.all("Node"), *state.all(schedules.KIND))
    return any(entry.body["spec"].get("killIfCommands") for entry in owned)


def is_in_use(state):
    """Return whether the owner works at a machine that they powered on."""
    return state.powered_on_by_user and has_agent(state)


def _is_off_and_idle(state):
    """Return whether the machine has an agent, is off, and no power command is due. Its Node may still be Ready."""
    slot = state.find("Node", SLOT).model
    pending, record = PendingShutdown.read(slot), PowerOnRecord.read(slot)
    is_busy = (
        (pending is not None and pending.is_pending)
        or (record is not None and not record.is_off)  # A reboot is no evidence of the owner.
        or any(entry.model.wants_machine for entry in state.all("NodeClaim"))
        or any(not job.model.finished for job in state.all("Job"))
    )
    return has_agent(state) and not (state.power or is_busy or state.all("NodeReclaim") or state.stalled)


def with_reclaim(state):
    """Return the state with a manually created NodeReclaim."""
    metadata = {"name": SLOT, "namespace": NAMESPACE, "uid": "reclaim", "resourceVersion": "1"}
    reclaim = store("NodeReclaim", {"metadata": metadata, "spec": {"slotRef": {"name": SLOT}}})
    return state.put(reclaim)._replace(created_names=state.created_names | {"reclaim"})


def _deleted_reclaim(reclaim):
    metadata = reclaim.body["metadata"]
    if not metadata.get("finalizers"):
        return reclaim.key
    return store("NodeReclaim", {**reclaim.body, "metadata": {**metadata, "deletionTimestamp": timestamp_ago()}})


def disabled_for_request(before, after):
    """Return the request for which this write disables a schedule, or ""."""
    if before.spec.schedule.enabled and not after.spec.schedule.enabled:
        return after.metadata.annotations.get(ANNOTATION_RECLAIM_DISABLED, "")
    return ""


def check_schedule_disabled(state, request):
    """Check that a schedule is disabled only once per request. Return the violation or ""."""
    return f"a schedule is disabled a second time for {request}" if f"disabled for {request}" in state.history else ""


def check_return(state, source, at_start):
    """Check that the operator may return the machine. Return the violation or "".

    Args:
        state: The state before the write.
        source: The source of the NodeReclaim.
        at_start: The state at the start of the reconcile.
    """
    if state.slot_deleted:
        return ""  # The NodeReclaim is deleted with its slot. The owner keeps the machine.
    if source == ReclaimSource.POWER_BUTTON:
        wanted = at_start.window is not None and schedules.should_claim(at_start)
        return "" if wanted or not at_start.power else "a machine is returned while the owner who powered it on uses it"
    if source != ReclaimSource.AGENT:
        return "a manual reclaim ends without a user action"
    if RETURNED in state.history:
        return "a machine returns twice, and its schedule was enabled once"
    enabled = [entry for entry in at_start.all(schedules.KIND) if entry.model.spec.schedule.enabled]
    if not enabled:
        return "a machine is returned without a user action"
    return "" if any(map(_has_waited, enabled)) else "a machine returns before its pause is over"


def _has_waited(schedule):
    """Return whether the backoff after the previous automatic returns has passed."""
    reclaim_status = schedule.body["status"].get("reclaim", {})
    earlier_returns = reclaim_status.get("returns", 0) - ("returnedAt" in reclaim_status)
    return (
        "handledAt" in reclaim_status and age_of(reclaim_status["handledAt"]) >= RETURN_PAUSES[max(0, earlier_returns)]
    )


def check_final_state(state):
    """Check the reclaim invariants of a final state. Return the violation or ""."""
    if has_reclaim_taint(state.objects) and not state.all("NodeReclaim"):
        return "the Node keeps the reclaim taint after the return"
    if pending_request(state.objects) or _has_request_annotation(state):
        return "the agent's request stays on its node"
    return ""


def check_slot_deleted(state):
    """Check that a deleted slot left nothing behind. Return the violation or ""."""
    if state.all("NodeReclaim"):
        return "the NodeReclaim of a slot that is gone stays"
    node = state.find("CoreNode", NODE)
    if node is None or not state.power:
        return ""  # A machine that was shut down for the slot's deletion stays cordoned from the drain.
    if names.ANNOTATION_RECLAIM_REQUESTED in node.body["metadata"]["annotations"]:
        return "a request stays on the node of a slot that is gone"
    return "the node of a slot that is gone stays cordoned" if node.body["spec"].get("unschedulable") else ""


def _has_request_annotation(state):
    """Return whether a request annotation that the operator should clear is still on the Node."""
    node = state.find("CoreNode", NODE)
    return (
        bool(node) and has_agent(state) and names.ANNOTATION_RECLAIM_REQUESTED in node.body["metadata"]["annotations"]
    )
