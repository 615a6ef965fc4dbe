"""Invariants for a slot with a schedule. Checks return the violation, or "" if there is none.

A reconcile is checked against the state at its start. The next reconcile must handle any later change, which is checked
at the next tick and in the final state.
"""

from __future__ import annotations

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ANNOTATION_MACHINE_UID
from homelab_api.v2alpha1 import Call, ClaimPhase
from homelab_autoscaler.claim import attempts
from slotmodel import opt_in, owner, schedules
from slotmodel.fake_api import NODE, SLOT, WORKLOAD
from slotmodel.object_store import GRACE_TICKS, NOW
from slotmodel.objects import is_ready
from slotmodel.schedule_clock import Dismissed
from slotmodel.system_under_test import SETTINGS


def check_claim_created(at_start):
    """Check that the schedule may create a claim."""
    if owner.is_reclaimed(at_start.objects) and not owner.is_returning(at_start):
        return "a schedule claims a machine while the machine is reclaimed"
    node = at_start.find("CoreNode", NODE)
    if is_exhausted(at_start) and not (node is not None and is_ready(node)):  # A late machine needs no further boot.
        return "a schedule claims a machine whose boots fail"
    if not schedules.should_claim(at_start):
        return "a schedule claims the machine outside its window"
    is_dismissed = at_start.window.dismissed is Dismissed.SURELY
    return "a schedule claims a machine that a user dismissed in this window" if is_dismissed else ""


def is_exhausted(state):
    """Return whether the slot is paused after too many consecutive boot failures."""
    return attempts.is_exhausted(state.find("Node", SLOT).model.status.last_claim, NOW, SETTINGS)


def check_claim_ended(at_start, claim, other_claim_count):
    """Check that the operator may end an active claim.

    Args:
        at_start: The state at the start of the reconcile.
        claim: The claim that is ended.
        other_claim_count: Number of other active claims for the slot.
    """
    if other_claim_count or schedules.is_kill_switch_on(at_start):
        return ""
    creator_uid = claim.metadata.annotations.get(ANNOTATION_MACHINE_UID)
    if any(entry.model.deleting and entry.uid == creator_uid for entry in at_start.all(schedules.KIND)):
        return ""
    if schedules.is_forced(claim):
        return f"claim {claim.name} is ended although a user forced it outside the window"
    if schedules.may_keep_claim(at_start):
        return f"claim {claim.name} is ended inside its window without a reason"
    if claim.phase is ClaimPhase.READY and at_start.all(WORKLOAD) and at_start.window.grace_used < GRACE_TICKS:
        return f"claim {claim.name} is ended before its grace is over"
    return ""


def check_tick(state, *, missed):
    """Check that the machine stops in time. `missed` means that the operator did not run before this tick."""
    claim = schedules.governed_claim(state)
    window = state.window
    if state.fault_free and window.idle > schedules.MAX_OVERRUN:
        return "the machine runs on long after its window"
    if missed or claim is None or schedules.may_keep_claim(state):
        return ""
    if schedules.is_kill_switch_on(state):
        return f"claim {claim.name} stays though the kill switch is on"
    allowed = window.missed + GRACE_TICKS if claim.phase is ClaimPhase.READY else -1
    return f"claim {claim.name} stays long after its window" if window.late > allowed else ""


def check_final_state(state):
    """Check the final state of a run without further faults."""
    machines = state.all(schedules.KIND)
    deleting = next((entry.name for entry in machines if entry.model.deleting), "")
    if deleting:
        return f"ScheduledMachine {deleting} stays forever"
    requesting_claims = [entry.model for entry in state.all("NodeClaim") if entry.model.wants_machine]
    uids = {"", *(entry.uid for entry in machines)}
    for claim in requesting_claims:
        if claim.metadata.annotations.get(ANNOTATION_MACHINE_UID, "") not in uids:
            return f"claim {claim.name} outlives the ScheduledMachine that made it"
    if machines:
        return _check_schedule_followed(state, requesting_claims) or _check_scale_down_protection(
            state, requesting_claims
        )
    return _check_scale_down_protection(state, requesting_claims)


def _check_schedule_followed(state, requesting_claims):
    """Check that the slot's claims match its schedule."""
    governed = schedules.governed_claim(state)
    if governed is not None and not schedules.may_keep_claim(state):
        return f"claim {governed.name} stays though no window is open"
    needs_claim = schedules.should_claim(state) and not state.window.dismissed and not state.all("NodeReclaim")
    is_missing = needs_claim and not requesting_claims and not opt_in.is_shed(state.objects)
    return "no claim requests the machine in its window" if is_missing else ""


def _check_scale_down_protection(state, requesting_claims):
    """Check that scale-down is disabled exactly while a user or a schedule requests the machine."""
    node = state.find("CoreNode", NODE)
    is_schedule_invalid = schedules.may_keep_claim(state) and not schedules.may_run(state) and state.all(schedules.KIND)
    if (
        node is None
        or not requesting_claims
        or requesting_claims[0].phase is not ClaimPhase.READY
        or is_schedule_invalid
    ):
        return ""
    wanted = schedules.should_claim(state) or requesting_claims[0].spec.request.call in {Call.MANUAL, Call.SCHEDULE}
    protected = names.ANNOTATION_SCALE_DOWN_DISABLED in node.body["metadata"]["annotations"]
    if protected and not wanted:
        return "the autoscaler may not take a machine that no user or schedule requests"
    return "the autoscaler may take a machine that a user or schedule requests" if wanted and not protected else ""
