"""What must hold of a slot that follows the clock.

A pass is judged by what it could know: by the objects and the hours of the moment in which it began. What came in
between has to be put right by the next one, and that is judged at the next tick, and at rest.
"""

from __future__ import annotations

from homelab_api import names
from homelab_api.fivespot.v1alpha1 import ANNOTATION_MACHINE_UID
from homelab_api.v2alpha1 import Call, ClaimPhase
from homelab_autoscaler.claim import attempts
from slotmodel import owner, schedules
from slotmodel.hours import Dismissed
from slotmodel.product import SETTINGS
from slotmodel.stage import NODE, SLOT
from slotmodel.stored import GRACE, NOW


def at_claiming(begun):
    """Judge that a schedule asks for the machine; "" if all is well."""
    if owner.holds(begun.objects) and not owner.returns(begun):
        return "a schedule asks for a machine that is in its owner's hands"
    if exhausted(begun):
        return "a schedule asks for a machine whose boots fail"
    if not schedules.wants(begun):
        return "a schedule asks for the machine outside its window"
    sent_off = begun.hours.dismissed is Dismissed.SURELY
    return "a schedule asks for a machine that somebody sent off in this window" if sent_off else ""


def exhausted(state):
    """Whether the slot rests because its boots have failed too often in a row."""
    return attempts.is_exhausted(state.find("Node", SLOT).model.status.last_claim, NOW, SETTINGS)


def at_end(begun, claim, rivals):
    """Judge that the manager ends a claim that wants its machine.

    Args:
        begun: the state in which the pass began.
        claim: the claim.
        rivals: how many other claims of the slot are live.
    """
    if rivals or schedules.killed(begun):
        return ""
    made_for = claim.metadata.annotations.get(ANNOTATION_MACHINE_UID)
    if any(entry.model.deleting and entry.uid == made_for for entry in begun.all(schedules.KIND)):
        return ""
    if schedules.outside(claim):
        return f"claim {claim.name} is ended though a person wants the machine outside its hours"
    if schedules.stands(begun):
        return f"claim {claim.name} is ended inside its window, and nobody wished it"
    if claim.phase is ClaimPhase.READY and begun.hours.served < GRACE:
        return f"claim {claim.name} is ended before its grace is over"
    return ""


def at_tick(state, *, missed):
    """Judge the passing of time; `missed`: the manager had no turn before it."""
    claim, hours = schedules.served(state), state.hours
    if state.spotless and hours.idle > schedules.LONGEST:
        return "the machine runs on long after its window"
    if missed or claim is None or schedules.stands(state):
        return ""
    if schedules.killed(state):
        return f"claim {claim.name} stays though the kill switch is on"
    allowed = hours.missed + GRACE if claim.phase is ClaimPhase.READY else -1
    return f"claim {claim.name} serves on long after its window" if hours.late > allowed else ""


def at_rest(state):
    """Judge where a run without further faults comes to rest."""
    machines = state.all(schedules.KIND)
    marked = next((entry.name for entry in machines if entry.model.deleting), "")
    if marked:
        return f"ScheduledMachine {marked} stays for ever"
    live = [entry.model for entry in state.all("NodeClaim") if entry.model.wants_machine]
    uids = {"", *(entry.uid for entry in machines)}
    for claim in live:
        if claim.metadata.annotations.get(ANNOTATION_MACHINE_UID, "") not in uids:
            return f"claim {claim.name} outlives the ScheduledMachine that made it"
    if machines:
        return _followed(state, live) or _barred(state, live)
    return _barred(state, live)


def _followed(state, live):
    """Whether the slot does what its schedule says."""
    served = schedules.served(state)
    if served is not None and not schedules.stands(state):
        return f"claim {served.name} stays though no window is open"
    asked = schedules.wants(state) and not state.hours.dismissed and not state.all("NodeReclaim")
    return "nobody asks for the machine in its window" if asked and not live else ""


def _barred(state, live):
    """Whether the autoscaler is told to leave the machine alone exactly while a person or a schedule wants it."""
    node = state.find("CoreNode", NODE)
    unknown = schedules.stands(state) and not schedules.serves(state) and state.all(schedules.KIND)
    if node is None or not live or live[0].phase is not ClaimPhase.READY or unknown:
        return ""
    wanted = schedules.wants(state) or live[0].spec.call in {Call.MANUAL, Call.SCHEDULE}
    barred = names.ANNOTATION_SCALE_DOWN_DISABLED in node.body["metadata"]["annotations"]
    if barred and not wanted:
        return "the autoscaler may not take a machine that nobody keeps"
    return "the autoscaler may take a machine that somebody keeps" if wanted and not barred else ""
