"""The guards for standalone machines. A probe is weaker evidence than a kubelet. `table` sets their order."""

from __future__ import annotations

from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.guards.base import Blocked, Effect, GuardInput
from homelab_autoscaler.lifecycle.standalone import LEFT_ON, why_left_on
from homelab_autoscaler.phase import Operation
from homelab_autoscaler.slot.machine_addresses import find_node_at_address


def unprobed(inputs: GuardInput) -> Blocked | None:
    """Wait for a current result of the probe of the machine or its host. The stored one may predate a restart."""
    snapshot = inputs.snapshot
    hosts = map(snapshot.related, snapshot.slot.spec.depends_on) if inputs.operation is Operation.START_NODE else ()
    if not any(machine and machine.awaits_probe for machine in (snapshot, *hosts)):
        return None
    until = inputs.after(inputs.settings.requeue_delay)
    return Blocked.without_condition("Unprobed", "the machine has not been probed yet", Effect.PAUSE, until)


def left_on(inputs: GuardInput) -> Blocked | None:
    """A machine without a shutdown stays on. So does a standalone machine or a host without an activity check."""
    message = why_left_on(inputs.snapshot)
    return Blocked(LEFT_ON, message, effect=Effect.CANCEL) if message else None


def address_of_node(inputs: GuardInput) -> Blocked | None:
    """Do not power off a standalone machine whose address belongs to a Node. It would not be drained."""
    slot = inputs.snapshot.slot
    node = find_node_at_address(slot, inputs.operator.protection.nodes()) if slot.spec.probe else None
    if node is None:
        return None
    message = (
        f"spec.probe: the address belongs to node {node.name}, so the machine is not powered off. Correct the "
        f"address, or replace spec.probe with kubernetesNodeName: {node.name}"
    )
    until = inputs.after(inputs.settings.retry_interval)
    return Blocked("NodeProtected", message, until, Effect.CANCEL, SlotCondition.PROTECTED, events.NODE_PROTECTED)
