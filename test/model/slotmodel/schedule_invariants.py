"""Invariants for a slot with a schedule. Checks return the violation, or "" if there is none.

A reconcile is checked against the state at its start. The next reconcile must handle any later change, which is checked
at the next tick and in the final state.
"""

from __future__ import annotations

from homelab_api import names
from homelab_api.fivespot.v1alpha1 import ANNOTATION_MACHINE_UID
from homelab_api.v2alpha1 import Call, ClaimPhase
from homelab_autoscaler.claim import attempts
from slotmodel import owner, schedules
from slotmodel.fake_api import NODE, SLOT
from slotmodel.object_store import GRACE, NOW
from slotmodel.schedule_clock import Dismissed
from slotmodel.system_under_test import SETTINGS


def check_claim_created(begun):
    """Check that the schedule may create a claim."""
    if owner.is_reclaimed(begun.objects) and not owner.is_returning(begun):
        return "a schedule asks for a machine that is in its owner's hands"
    if is_exhausted(begun):
        return "a schedule asks for a machine whose boots fail"
    if not schedules.should_claim(begun):
        return "a schedule asks for the machine outside its window"
    sent_off = begun.hours.dismissed is Dismissed.SURELY
    return "a schedule asks for a machine that somebody sent off in this window" if sent_off else ""


def is_exhausted(state):
    """Return whether the slot is paused after too many consecutive boot failures."""
    return attempts.is_exhausted(state.find("Node", SLOT).model.status.last_claim, NOW, SETTINGS)


def check_claim_ended(begun, claim, rivals):
    """Check that the operator may end an active claim.

    Args:
        begun: The state at the start of the reconcile.
        claim: The claim that is ended.
        rivals: Number of other active claims for the slot.
    """
    if rivals or schedules.is_kill_switch_on(begun):
        return ""
    made_for = claim.metadata.annotations.get(ANNOTATION_MACHINE_UID)
    if any(entry.model.deleting and entry.uid == made_for for entry in begun.all(schedules.KIND)):
        return ""
    if schedules.is_forced(claim):
        return f"claim {claim.name} is ended though a person wants the machine outside its hours"
    if schedules.may_keep_claim(begun):
        return f"claim {claim.name} is ended inside its window, and nobody wished it"
    if claim.phase is ClaimPhase.READY and begun.hours.served < GRACE:
        return f"claim {claim.name} is ended before its grace is over"
    return ""


def check_tick(state, *, missed):
    """Check that the machine stops in time. `missed` means that the operator did not run before this tick."""
    claim, hours = schedules.governed_claim(state), state.hours
    if state.spotless and hours.idle > schedules.MAX_OVERRUN:
        return "the machine runs on long after its window"
    if missed or claim is None or schedules.may_keep_claim(state):
        return ""
    if schedules.is_kill_switch_on(state):
        return f"claim {claim.name} stays though the kill switch is on"
    allowed = hours.missed + GRACE if claim.phase is ClaimPhase.READY else -1
    return f"claim {claim.name} serves on long after its window" if hours.late > allowed else ""


def check_final_state(state):
    """Check the final state of a run without further faults."""
    machines = state.all(schedules.KIND)
    deleting = next((entry.name for entry in machines if entry.model.deleting), "")
    if deleting:
        return f"ScheduledMachine {deleting} stays for ever"
    live = [entry.model for entry in state.all("NodeClaim") if entry.model.wants_machine]
    uids = {"", *(entry.uid for entry in machines)}
    for claim in live:
        if claim.metadata.annotations.get(ANNOTATION_MACHINE_UID, "") not in uids:
            return f"claim {claim.name} outlives the ScheduledMachine that made it"
    if machines:
        return _check_schedule_followed(state, live) or _check_scale_down_protection(state, live)
    return _check_scale_down_protection(state, live)


def _check_schedule_followed(state, live):
    """Check that the slot's claims match its schedule."""
    served = schedules.governed_claim(state)
    if served is not None and not schedules.may_keep_claim(state):
        return f"claim {served.name} stays though no window is open"
    asked = schedules.should_claim(state) and not state.hours.dismissed and not state.all("NodeReclaim")
    return "nobody asks for the machine in its window" if asked and not live else ""


def _check_scale_down_protection(state, live):
    """Check that scale-down is disabled exactly while a user or a schedule requests the machine."""
    node = state.find("CoreNode", NODE)
    unknown = schedules.may_keep_claim(state) and not schedules.may_run(state) and state.all(schedules.KIND)
    if node is None or not live or live[0].phase is not ClaimPhase.READY or unknown:
        return ""
    wanted = schedules.should_claim(state) or live[0].spec.call in {Call.MANUAL, Call.SCHEDULE}
    protected = names.ANNOTATION_SCALE_DOWN_DISABLED in node.body["metadata"]["annotations"]
    if protected and not wanted:
        return "the autoscaler may not take a machine that nobody keeps"
    return "the autoscaler may take a machine that somebody keeps" if wanted and not protected else ""
