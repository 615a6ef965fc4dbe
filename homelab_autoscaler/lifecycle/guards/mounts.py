"""The guard that keeps a standalone machine on while pods mount its shares. See docs/design/standalone-machines.md."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING

from homelab_autoscaler.claim.takeover import MOUNTED, MOUNTS_UNKNOWN
from homelab_autoscaler.lifecycle.guards.base import Blocked, Effect
from homelab_autoscaler.lifecycle.shutdown.drain_policy import is_kill_switch_on, shed_drain_timeout

if TYPE_CHECKING:
    from homelab_autoscaler.lifecycle.guards.base import GuardInput


def mounted(inputs: GuardInput) -> Blocked | None:
    """A machine stays on while a pod may have mounted its share. In a power cut, it waits only for shed nodes."""
    snapshot, operator = inputs.snapshot, inputs.operator
    if snapshot.slot.spec.probe is None or snapshot.takeover.is_forced or is_kill_switch_on(snapshot):
        return None
    if shed_drain_timeout(snapshot) is not None:
        return _wait_for_shed_nodes(inputs)
    pods = operator.mounts.pods(snapshot.slot, uncached=operator.uncached)
    force = (
        f"To power it off anyway, which can lose data, run `homelab-autoscaler unclaim {snapshot.slot.name} --force`"
    )
    until = inputs.after(inputs.settings.retry_interval)
    if pods is None:
        message = "the operator cannot read the pods and volumes, so a share may be mounted. If this lasts, run"
        return Blocked(MOUNTS_UNKNOWN, f"{message} `homelab-autoscaler doctor`. {force}", until, Effect.CANCEL)
    if not pods:
        return None
    return Blocked(MOUNTED, f"the machine stays on while pod {pods[0]} mounts its share. {force}", until, Effect.CANCEL)


def _wait_for_shed_nodes(inputs: GuardInput) -> Blocked | None:
    """Wait for as long as the shutdown of each node should take. The battery does not allow an unlimited wait."""
    snapshot, settings = inputs.snapshot, inputs.settings
    status = snapshot.group.status.ups if snapshot.group else None
    if status is None or status.since is None:
        return None
    for name in inputs.operator.mounts.nodes(snapshot.slot):
        node = inputs.operator.node_snapshot(name)
        if node is None or node.group is None or node.group.spec.ups is None or not node.may_be_running:
            continue
        wait = timedelta(seconds=settings.retry_interval)  # Each pool reads its UPS at a different time.
        # A shed node that still has its claim after that is kept on by a guard.
        is_kept_on = node.is_shed and (node.is_reclaimed or any(claim.wants_machine for claim in node.claims))
        if node.power_cut is not None and not is_kept_on:
            wait += 2 * node.power_cut.drain_timeout + timedelta(seconds=settings.power_off_wait)  # Pods, then volumes.
        if abs(snapshot.now - status.since) < wait:
            message = f"the machine is powered off after {node.slot.name}, which mounts its share"
            return Blocked(MOUNTED, message, inputs.after(settings.ups_poll))
    return None
