"""What a Node shows about its machine's boot.

A heartbeat that merely comes back is no new boot, because the machine may only have been disconnected. Kubernetes also
needs about a minute to notice that a kubelet has stopped, so a Node's status can be from before a power-off.
"""

from enum import Enum, auto
from typing import TYPE_CHECKING, Final

from homelab_api.meta import format_time
from homelab_api.v2alpha1.power import Sleep
from homelab_autoscaler.slot.annotation_values import MAX_TEXT_LENGTH
from homelab_autoscaler.slot.boot.record import Boot, DevicePower

if TYPE_CHECKING:
    from homelab_api.core import CoreNode
    from homelab_api.v2alpha1 import Node, NodeClaim

_NO_NODE: Final = "none"
_POWERED_OFF: Final = "PoweredOff"
"""The Ready reason that keeps the Node from being deleted, because the device's report may be wrong."""


class Evidence(Enum):
    """Whether a machine that responds runs a new boot."""

    SAME_BOOT = auto()
    NEW_BOOT = auto()
    LIKELY_RESUME = auto()
    """It is back after the operator's suspend, but a network outage would look the same."""


def boot_id(slot: Node, node: CoreNode | None) -> str:
    """Return the value for `Boot.id` of a machine that responds."""
    if node is not None:
        return node.status.node_info.boot_id[:MAX_TEXT_LENGTH]
    probe = slot.status.probe
    return format_time(probe.since) if probe and probe.since else ""


def find_evidence(slot: Node, node: CoreNode | None, boot: Boot) -> Evidence:
    """Return what the Node or the probe of a machine that responds shows. The kubelet's Lease can show more."""
    if boot.since is None or boot_id(slot, node) != boot.id:
        return Evidence.NEW_BOOT
    if node is None:
        return Evidence.SAME_BOOT
    if boot.command.may_take_effect:
        return _find_evidence_after_command(slot, node, boot)
    has_slept = boot.device is DevicePower.OFF or (boot.silence is not None and _is_kubelet_starting(node))
    return Evidence.NEW_BOOT if has_slept else Evidence.SAME_BOOT


def _find_evidence_after_command(slot: Node, node: CoreNode, boot: Boot) -> Evidence:
    command = boot.command
    is_reported_off = boot.device is DevicePower.OFF and not command.is_stopping
    if not command.node_before:
        return Evidence.NEW_BOOT if is_reported_off else Evidence.SAME_BOOT
    if not command.node_before.startswith(node.uid):
        return Evidence.NEW_BOOT  # Only a kubelet that starts registers a Node.
    # A user's script can do anything.
    may_sleep = slot.may_suspend or (command.succeeded and slot.spec.shutdown_pod_spec is not None)
    is_starting = may_sleep and _is_kubelet_starting(node)
    if node_marker(node, "False" if is_starting else "True") in {"", command.node_before}:
        return Evidence.SAME_BOOT
    if command.last_heartbeat or is_reported_off:
        return Evidence.NEW_BOOT
    if command.is_stopping or not may_sleep:
        return Evidence.SAME_BOOT  # The Ready condition also changes during a slow shutdown.
    return Evidence.NEW_BOOT if is_starting else evidence_of_return(slot, boot)


def evidence_of_return(slot: Node, boot: Boot) -> Evidence:
    """Return what it means that a kubelet is back after a pause, with the boot ID that it had before a command."""
    if not boot.command.succeeded:
        return Evidence.SAME_BOOT
    restarts_kubelet = slot.spec.power is not None and slot.spec.power.sleep is Sleep.RESTART
    return Evidence.NEW_BOOT if restarts_kubelet else Evidence.LIKELY_RESUME


def _is_kubelet_starting(node: CoreNode) -> bool:
    """Return whether the kubelet reports Ready=False, as it does for a moment after its start."""
    ready = node.condition("Ready")
    return ready is not None and ready.status == "False" and not is_shutting_down(node)


def is_shutting_down(node: CoreNode) -> bool:
    """Return whether the kubelet has announced a shutdown or a reboot of its machine."""
    ready = node.condition("Ready")
    return ready is not None and ready.status == "False" and "node is shutting down" in ready.message


def node_marker(node: CoreNode | None, *statuses: str) -> str:
    """Return the value for `PowerOffCommand.node_before`, or "" unless the Ready condition has one of the statuses."""
    if node is None:
        return _NO_NODE
    ready = node.condition("Ready")
    changed_at = ready.last_transition_time if ready is not None and ready.status in statuses else None
    return f"{node.uid}/{format_time(changed_at)}" if changed_at else ""


def is_outdated(slot: Node, node: CoreNode | None) -> bool:
    """Return whether the Node's status comes from a boot that is off or about to go off."""
    boot = Boot.read(slot)
    if node is None or node.status_unknown or not boot.command.is_stopping:
        return False
    return find_evidence(slot, node, boot) is Evidence.SAME_BOOT


def node_for_claim(slot: Node, claim: NodeClaim | None, node: CoreNode | None) -> CoreNode | None:
    """Return the Node with Ready=Unknown if the claim is starting up and the status is outdated, or else as it is."""
    if node is None or claim is None or not claim.is_starting_up or not is_outdated(slot, node):
        return node
    unknown = {"status": "Unknown", "reason": _POWERED_OFF}
    conditions = [old.model_copy(update=unknown) if old.type == "Ready" else old for old in node.status.conditions]
    return node.model_copy(update={"status": node.status.model_copy(update={"conditions": conditions})})
