"""The conditions that report problems of maintenance wake."""

from typing import TYPE_CHECKING

from homelab_api.conditions import new_condition
from homelab_api.v2alpha1 import GroupCondition, SlotCondition
from homelab_autoscaler.claim.availability import find_cordon_obstacle
from homelab_autoscaler.claim.sources import MAINTENANCE
from homelab_autoscaler.claim.transitions import STARTUP_FAILURES
from homelab_autoscaler.maintenance.plan import validate_maintenance

if TYPE_CHECKING:
    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import Group
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot


def boot_failed_condition(snapshot: SlotSnapshot) -> Condition | None:
    """Return a condition if the slot's last claim was a maintenance wake that could not boot the machine, or None."""
    last, claim = snapshot.slot.status.last_claim, snapshot.owning_claim
    if snapshot.group is None or snapshot.group.spec.maintenance is None or (claim and claim.status.ready_at):
        return None
    if last is None or last.call is not MAINTENANCE.call or last.reason not in STARTUP_FAILURES:
        return None
    message = (
        f"the machine did not come up for maintenance ({last.reason}, claim {last.name}), so it may also fail when it "
        f"is needed. Fix the cause, then run `homelab-autoscaler on {snapshot.slot.name} --for 15m` to test it"
    )
    return new_condition(SlotCondition.MAINTENANCE_BOOT_FAILED, True, "BootFailed", message)


def blocked_condition(snapshot: SlotSnapshot) -> Condition | None:
    """Return a condition if the machine is off and a cordon keeps it from being woken again, or None."""
    group = snapshot.group
    if group is None or group.spec.maintenance is None or snapshot.owning_claim or snapshot.is_running:
        return None
    obstacle = find_cordon_obstacle(snapshot.slot, group, snapshot.node)
    if obstacle is None:
        return None
    message = f"the machine is not woken for maintenance or for pods, because {obstacle.message}"
    return new_condition(SlotCondition.MAINTENANCE_BLOCKED, True, "NodeCordoned", message)


def invalid_spec_conditions(group: Group) -> list[Condition]:
    """Return the InvalidMaintenance condition. It is False only if the Group has had it."""
    condition_type = GroupCondition.INVALID_MAINTENANCE
    if errors := validate_maintenance(group.spec.maintenance) if group.spec.maintenance else []:
        return [
            new_condition(condition_type, True, "InvalidWindows", f"{errors[0]}. No machine is woken for maintenance")
        ]
    return [
        new_condition(entry.type, False, "Valid") for entry in group.status.conditions if entry.type == condition_type
    ]
