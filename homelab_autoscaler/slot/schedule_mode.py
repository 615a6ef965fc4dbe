"""What the windows of a schedule mean for its machine. The default depends on the kind of machine."""

from typing import TYPE_CHECKING, Final

from homelab_api.fivespot.v1beta1 import Mode

if TYPE_CHECKING:
    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_api.v2alpha1 import Node

CLOSED_SCHEDULE_FIX: Final = (
    f"To let pods wake the machine at any time, use an enabled schedule with spec.mode {Mode.ON_DEMAND_OUTSIDE_WINDOWS}"
)
"""Ends the `overruledBy` of each pod that a closed schedule blocks."""


def effective_mode(schedule: ScheduledMachine, slot: Node | None) -> Mode:
    """Return `spec.mode` or its default. Pods that need a standalone machine cannot use another one instead."""
    is_standalone = slot is not None and slot.spec.probe is not None
    return schedule.spec.mode or (Mode.ON_DEMAND_OUTSIDE_WINDOWS if is_standalone else Mode.ALWAYS)


def allows_claims_outside_windows(schedule: ScheduledMachine, slot: Node | None) -> bool:
    """Return whether other sources may claim the machine at any time. Disabling and the kill switch prevent that."""
    spec = schedule.spec
    is_on_demand = spec.slot_ref is not None and effective_mode(schedule, slot) is Mode.ON_DEMAND_OUTSIDE_WINDOWS
    return is_on_demand and spec.is_enabled and not spec.kill_switch
