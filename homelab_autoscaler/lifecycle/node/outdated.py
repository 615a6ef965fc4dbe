"""Recognizes a Node whose status is from before a power-off.

Kubernetes needs about a minute to notice that a kubelet has stopped, and a slow shutdown adds to that. A startup within
that time must not take the old status for that of the new boot. See docs/design/crash-safety.md.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_autoscaler.slot.shutdown_record import ShutdownRecord

if TYPE_CHECKING:
    from homelab_api.core import CoreNode
    from homelab_api.v2alpha1 import Node, NodeClaim
    from homelab_autoscaler.lifecycle.node.heartbeat import HeartbeatTracker


def is_outdated(heartbeats: HeartbeatTracker, slot: Node, node: CoreNode | None) -> bool:
    """Return whether the kubelet has neither changed the Node's status nor renewed its Lease since the power-off."""
    record = ShutdownRecord.read(slot)
    if node is None or record.old_boot_may_run or not record.is_status_at_power_off(node):
        return False
    renewed_at = heartbeats.last_renewal(node.name)
    return renewed_at is None or renewed_at.isoformat() == record.lease_at_power_off


def node_for_claim(
    heartbeats: HeartbeatTracker, slot: Node, claim: NodeClaim | None, node: CoreNode | None
) -> CoreNode | None:
    """Return the Node with Ready=Unknown if the claim is starting up and the status is outdated, or else as it is."""
    if node is None or claim is None or not claim.is_starting_up:
        return node
    if not ShutdownRecord.read(slot).is_old_boot(node) and not is_outdated(heartbeats, slot, node):
        return node
    # With this reason, the heartbeat does not count as stopped, so the Node is not deleted. The device may be wrong.
    unknown = {"status": "Unknown", "reason": "PoweredOff"}
    conditions = [old.model_copy(update=unknown) if old.type == "Ready" else old for old in node.status.conditions]
    return node.model_copy(update={"status": node.status.model_copy(update={"conditions": conditions})})
