"""Words the commands that power on the machines that a rollout does not wake."""

from typing import TYPE_CHECKING

from homelab_autoscaler.slot.freeze import find_active_freeze
from homelab_autoscaler.slot.power_cut import find_power_cut
from homelab_autoscaler.slot.requests import find_keep_off

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.v2alpha1 import Group, Node
    from homelab_autoscaler.demand.cluster import ClusterView


def how_to_unblock(view: ClusterView, slot: Node, now: datetime) -> str:
    """Return the advice for a rollout that waits for this machine. The operator then wakes the others."""
    group = view.group_of(slot)
    is_killed = any(schedule.spec.kill_switch for schedule in view.schedules_of(slot))
    is_pool_blocked = find_power_cut(group) or find_active_freeze(group, now)
    if is_killed or is_pool_blocked or view.availability(slot).reclaimed:
        return f"Run `homelab-autoscaler explain {slot.name}` to see how to make the machine available"
    effect = ", which replaces its mode off" if find_keep_off(slot, now) else ""
    return f"To boot it now, run {_on_command(slot.name)}{effect}"


def how_to_power_on_pool(group: Group) -> str:
    """Return the command that powers on a whole pool, worded to follow "run"."""
    return _on_command(f"--pool {group.name}")


def _on_command(target: str) -> str:
    return f"`homelab-autoscaler on {target} --for 30m --wait`"
