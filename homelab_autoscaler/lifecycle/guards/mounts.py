"""The guard that keeps a standalone machine on while pods mount its shares. See docs/design/standalone-machines.md."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_autoscaler.lifecycle.guards.base import Blocked, Effect
from homelab_autoscaler.lifecycle.hosts import waits_in_power_cut
from homelab_autoscaler.lifecycle.shutdown.drain_policy import shed_drain_timeout

if TYPE_CHECKING:
    from homelab_autoscaler.lifecycle.guards.base import GuardInput


MOUNTED: Final = "Mounted"


def mounted(inputs: GuardInput) -> Blocked | None:
    """A machine stays on while a pod may have mounted its share. In a power cut, it waits only for shed nodes."""
    snapshot, operator = inputs.snapshot, inputs.operator
    if snapshot.slot.spec.probe is None:
        return None
    # The forced shutdown of a host can wait for hours, so it must not affect the mounts that begin meanwhile.
    if (snapshot.is_forced or snapshot.has_kill_switch_on) and not snapshot.is_host:
        return None
    if shed_drain_timeout(snapshot) is not None:
        return _wait_for_shed_nodes(inputs)
    pods = operator.mounts.pods(snapshot.slot, uncached=operator.uncached)
    command = f"`homelab-autoscaler unclaim {snapshot.slot.name} --force`"
    force = "" if snapshot.is_host else f". To power it off anyway, which can lose data, run {command}"
    until = inputs.after(inputs.settings.retry_interval)
    if pods is None:
        message = "the operator cannot read the pods and volumes, so a share may be mounted. If this lasts, run"
        return Blocked("MountsUnknown", f"{message} `homelab-autoscaler doctor`{force}", until, Effect.CANCEL)
    if not pods:
        return None
    return Blocked(MOUNTED, f"the machine stays on while pod {pods[0]} mounts its share{force}", until, Effect.CANCEL)


def _wait_for_shed_nodes(inputs: GuardInput) -> Blocked | None:
    for name in inputs.operator.mounts.nodes(inputs.snapshot.slot):
        node = inputs.operator.node_snapshot(name)
        if node is not None and node.may_be_running and waits_in_power_cut(inputs.snapshot, node, inputs.settings):
            message = f"the machine is powered off after {node.slot.name}, which mounts its share"
            return Blocked(MOUNTED, message, inputs.after(inputs.settings.ups_poll))
    return None
