"""Recognizes a Node whose status is from before a power-off.

Kubernetes needs about a minute to notice that a kubelet has stopped, and a slow shutdown adds to that. A startup within
that time must not take the old status for that of the new boot. See docs/design/crash-safety.md.
"""

from typing import TYPE_CHECKING, Final

from homelab_autoscaler.lifecycle.observation.boot import is_new_boot
from homelab_autoscaler.slot.boot_record import Boot
from homelab_autoscaler.slot.power_off_command import PowerOffCommand

if TYPE_CHECKING:
    from homelab_api.core import CoreNode
    from homelab_api.v2alpha1 import Node, NodeClaim

_POWERED_OFF: Final = "PoweredOff"
"""With this reason, the heartbeat does not count as stopped, so the Node is not deleted. The device may be wrong."""


def is_outdated(slot: Node, node: CoreNode | None) -> bool:
    """Return whether the Node's status comes from a boot that is off or about to go off."""
    command = PowerOffCommand.read(slot)
    if node is None or node.status_unknown or not command.is_stopping:
        return False
    return not is_new_boot(slot, node, Boot.read(slot), command)


def node_for_claim(slot: Node, claim: NodeClaim | None, node: CoreNode | None) -> CoreNode | None:
    """Return the Node with Ready=Unknown if the claim is starting up and the status is outdated, or else as it is."""
    if node is None or claim is None or not claim.is_starting_up or not is_outdated(slot, node):
        return node
    unknown = {"status": "Unknown", "reason": _POWERED_OFF}
    conditions = [old.model_copy(update=unknown) if old.type == "Ready" else old for old in node.status.conditions]
    return node.model_copy(update={"status": node.status.model_copy(update={"conditions": conditions})})
