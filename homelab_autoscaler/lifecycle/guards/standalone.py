"""The guards for standalone machines. A probe is weaker evidence than a kubelet. `table` sets their order."""

from __future__ import annotations

from homelab_api.meta import format_time
from homelab_api.v2alpha1 import ClaimPhase, SlotCondition, WakeOnDemand
from homelab_autoscaler.lifecycle import events, missing_kubelet
from homelab_autoscaler.lifecycle.guards.base import Blocked, Effect, GuardInput
from homelab_autoscaler.lifecycle.standalone import LEFT_ON, is_power_off_ordered, why_left_on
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


def came_up_unclaimed(inputs: GuardInput) -> Blocked | None:
    """A standalone machine that comes up without a claim gets the idle timeout, so that a person can begin to use it.

    If a claim has just failed because of the readiness probe, it stays on until that probe succeeds.
    """
    snapshot, claim, since = inputs.snapshot, inputs.snapshot.owning_claim, inputs.snapshot.observation.since
    if snapshot.slot.spec.probe is None or since is None or (claim and claim.active) or is_power_off_ordered(snapshot):
        return None
    last = claim or snapshot.slot.status.last_claim
    if last is not None and last.phase is ClaimPhase.FAILED and not snapshot.is_usable:
        message = (
            f"{snapshot.unusable_reason}. A failed probe never causes a power-off. Fix the service or "
            f"spec.probe.readiness, or run `homelab-autoscaler keep-off {snapshot.slot.name}`"
        )
        return Blocked(missing_kubelet.PROBE_FAILED, message, None, Effect.CANCEL, SlotCondition.NEEDS_HUMAN)
    on_demand = snapshot.group.spec.wake_on_demand if snapshot.group else None
    until = since + (on_demand or WakeOnDemand()).idle_timeout
    message = f"the machine came up without a claim, so it stays on at least until {format_time(until)}"
    return Blocked(events.POWERED_ON_MANUALLY, message, until, Effect.CANCEL) if snapshot.now < until else None
