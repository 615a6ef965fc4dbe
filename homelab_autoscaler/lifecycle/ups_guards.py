"""The guards for a pool's UPS. `guards.py` has the lists that they are part of. See docs/design/ups.md."""

from __future__ import annotations

from typing import Final

from homelab_api.v2alpha1 import UpsState
from homelab_autoscaler.claim.transitions import demands_power_off
from homelab_autoscaler.lifecycle.guard_types import Blocked, Effect, GuardInput
from homelab_autoscaler.lifecycle.shutdown.drain_policy import has_emergency_measure, is_force_requested

POWER_CUT: Final = "PowerCut"


def ups_unread(inputs: GuardInput) -> Blocked | None:
    """Wait for the operator's first attempt to read the UPS. The stored state may be from before a power cut."""
    group = inputs.snapshot.group
    if group is None or group.spec.ups is None or inputs.operator.has_checked_ups(group):
        return None
    until = inputs.after(inputs.settings.drain_interval)
    return Blocked.without_condition("UpsUnread", "the operator has not read the UPS yet", Effect.PAUSE, until)


def power_cut(inputs: GuardInput) -> Blocked | None:
    """Do not start a machine while its UPS is on battery, or until its pool resumes after shedding."""
    cut = inputs.snapshot.power_cut
    return Blocked(POWER_CUT, cut.message) if cut else None


def recovering(inputs: GuardInput) -> Blocked | None:
    """Once mains power is back, a machine that is on or may be booting waits for its pool to resume and claim it."""
    snapshot, claim = inputs.snapshot, inputs.snapshot.owning_claim
    if snapshot.power_cut is None or snapshot.power_cut.state is not UpsState.RECOVERING or snapshot.slot.deleting:
        return None
    if (claim and demands_power_off(claim)) or has_emergency_measure(snapshot) or is_force_requested(snapshot):
        return None
    message = "mains power is back, so the machine is not powered off before its pool resumes"
    return Blocked(POWER_CUT, message, effect=Effect.CANCEL)
