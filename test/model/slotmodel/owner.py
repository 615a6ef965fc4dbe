"""The owner of the machine: how they take it, and give it back, and what the product owes them.

Two ways lead to them: a NodeReclaim that a hand makes, and a request that the agent on the machine writes onto its
node. A request counts from the moment in which it is written. Only a slot with `killIfCommands` has such an agent.
"""

from __future__ import annotations

from homelab_api import names
from homelab_api.fivespot.v1alpha1 import ANNOTATION_RECLAIM_DISABLED
from homelab_api.v2alpha1 import ReclaimSource
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown
from homelab_autoscaler.slot.reclaim_request import last_handled_request
from slotmodel import schedules
from slotmodel.objects import is_ready
from slotmodel.stage import NAMESPACE, NODE, SLOT
from slotmodel.stored import REQUESTS, RETURN_PAUSES, age_of, instant, remembered, store

UNDATED = "undated"
"""What a request states that states no instant."""
RETURNED = "returned"
"""What is remembered of a return by itself, until somebody enables the schedule again."""


# --- what is so ------------------------------------------------------------------------------------------------------


@remembered
def request(objects):
    """The instant of the request on the node that was not carried out, or `UNDATED`; "" without one."""
    node = next((entry for entry in objects if entry.kind == "CoreNode"), None)
    marks = node.body["metadata"]["annotations"] if node else {}
    slot = next(entry for entry in objects if entry.kind == "Node")
    owned = any(entry.body["spec"].get("killIfCommands") for entry in objects if entry.kind in ("Node", schedules.KIND))
    if marks.get(names.ANNOTATION_RECLAIM_REQUESTED) != "true" or not owned:
        return ""
    stated = marks.get(names.ANNOTATION_RECLAIM_REQUESTED_AT, UNDATED)
    last = last_handled_request(slot.model)
    return "" if last is not None and (last.node_uid, last.requested_at) == (node.uid, stated) else stated


def holds(objects):
    """Whether the machine is in its owner's hands."""
    return any(entry.kind == "NodeReclaim" for entry in objects) or bool(request(objects))


@remembered
def closed(objects):
    """Whether the node is closed for the machine's owner, from whom pods are driven away."""
    node = next((entry for entry in objects if entry.kind == "CoreNode"), None)
    taints = (node.body["spec"].get("taints") or ()) if node else ()
    return any(taint["key"] == names.TAINT_RECLAIMED for taint in taints)


def returns(state):
    """Whether the owner gives the machine back just now, so that claims of it may be made."""
    reclaim, last = state.find("NodeReclaim", SLOT), last_handled_request(state.find("Node", SLOT).model)
    carried_out = reclaim is not None and last is not None and last.reclaim_uid == reclaim.uid
    return carried_out and reclaim.model.deleting and not request(state.objects)


# --- what they do ----------------------------------------------------------------------------------------------------


def intents(state):
    """The owner takes the machine, works at it, and gives it back."""
    reclaim = state.find("NodeReclaim", SLOT)
    if reclaim is None:
        if "reclaim" not in state.made:
            yield "the owner takes the machine", taken(state)
    elif not reclaim.model.deleting:
        yield "the owner gives the machine back", state.put(_given_back(reclaim))._replace(at_work=False)
    if _at_rest(state):
        yield "the owner switches the machine on", state._replace(power=True, silent=0, at_work=True)
    if state.at_work:  # No Job of ours proves that it is off, so its node object may stay.
        off = state._replace(power=False, silent=0, at_work=False, spotless=False)
        yield "the owner switches the machine off", off
    node = state.find("CoreNode", NODE)
    if node is None or not state.power or not is_ready(node):
        return
    marks = node.body["metadata"]["annotations"]
    if has_agent(state) and names.ANNOTATION_RECLAIM_REQUESTED not in marks:
        stated = next(text for text in REQUESTS if not any(text in entry.text for entry in state.objects))
        asked = {names.ANNOTATION_RECLAIM_REQUESTED: "true", names.ANNOTATION_RECLAIM_REQUESTED_AT: stated}
        metadata = {**node.body["metadata"], "annotations": {**marks, **asked}}
        yield "the agent asks for the machine", state.put(store("CoreNode", {**node.body, "metadata": metadata}))


def has_agent(state):
    """Whether an agent on the machine may ask for it."""
    owned = (*state.all("Node"), *state.all(schedules.KIND))
    return any(entry.body["spec"].get("killIfCommands") for entry in owned)


def _at_rest(state):
    """Whether the machine is off, and nobody but its owner has anything to do with it."""
    others = any(state.all(kind) for kind in ("NodeClaim", "NodeReclaim", "Job", "CoreNode"))
    debt = PendingShutdown.read(state.find("Node", SLOT).model)
    owes = debt is not None and debt.is_pending
    return has_agent(state) and not (state.power or state.stopped or others or owes)


def taken(state):
    """The state with a NodeReclaim, made by hand."""
    metadata = {"name": SLOT, "namespace": NAMESPACE, "uid": "reclaim", "resourceVersion": "1"}
    made = store("NodeReclaim", {"metadata": metadata, "spec": {"slotRef": {"name": SLOT}}})
    return state.put(made)._replace(made=state.made | {"reclaim"})


def _given_back(reclaim):
    metadata = reclaim.body["metadata"]
    if not metadata.get("finalizers"):
        return reclaim.key
    return store("NodeReclaim", {**reclaim.body, "metadata": {**metadata, "deletionTimestamp": instant()}})


# --- what must hold --------------------------------------------------------------------------------------------------


def flipped(before, after):
    """For which request a write switches a schedule off; "" if it does not."""
    was, is_on = (entry.spec.schedule.enabled for entry in (before, after))
    return after.metadata.annotations.get(ANNOTATION_RECLAIM_DISABLED, "") if was and not is_on else ""


def at_flip(state, mark):
    """Judge that the product switches a schedule off for a request; "" if all is well."""
    return f"a schedule is switched off a second time for {mark}" if f"flip {mark}" in state.asked else ""


def at_return(state, source, begun):
    """Judge that the product gives a machine back; "" if all is well.

    Args:
        state: as it is before the write.
        source: of the NodeReclaim.
        begun: the state in which the pass began.
    """
    if state.departed:
        return ""  # The slot goes, and its owner's veto with it: the machine stays with them.
    if source == ReclaimSource.POWER_BUTTON:
        wanted = begun.hours is not None and schedules.wants(begun)
        return "" if wanted or not begun.power else "a machine is taken from whoever switched it on"
    if source != ReclaimSource.AGENT:
        return "a machine that a hand took is given back, and nobody did that"
    if RETURNED in state.asked:
        return "a machine returns twice, and its schedule was enabled once"
    enabled = [entry for entry in begun.all(schedules.KIND) if entry.model.spec.schedule.enabled]
    if not enabled:
        return "a machine is given back, and nobody did that"
    return "" if any(map(_has_waited, enabled)) else "a machine returns before its pause is over"


def _has_waited(schedule):
    """Whether its owner had the machine for as long as its last returns ask for."""
    taken = schedule.body["status"].get("reclaim", {})
    before = taken.get("returns", 0) - ("returnedAt" in taken)
    return "handledAt" in taken and age_of(taken["handledAt"]) >= RETURN_PAUSES[max(0, before)]


def at_rest(state):
    """Judge where a run without further faults comes to rest."""
    if closed(state.objects) and not state.all("NodeReclaim"):
        return "the node stays closed for an owner who gave the machine back"
    return "the agent's request stays on its node" if request(state.objects) or _written(state) else ""


def after_the_slot(state):
    """Judge what is left of a slot that is gone."""
    if state.all("NodeReclaim"):
        return "the NodeReclaim of a slot that is gone stays"
    node = state.find("CoreNode", NODE)
    if node is None or not state.power:
        return ""  # A machine that went off for its slot keeps the cordon of its drain.
    if names.ANNOTATION_RECLAIM_REQUESTED in node.body["metadata"]["annotations"]:
        return "a request stays on the node of a slot that is gone"
    return "the node of a slot that is gone stays closed" if node.body["spec"].get("unschedulable") else ""


def _written(state):
    """Whether annotations stay of a request that somebody has to answer."""
    node = state.find("CoreNode", NODE)
    return (
        bool(node) and has_agent(state) and names.ANNOTATION_RECLAIM_REQUESTED in node.body["metadata"]["annotations"]
    )
