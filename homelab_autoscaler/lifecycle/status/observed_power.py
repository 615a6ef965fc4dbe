"""Describes what the Node or the probe shows of a machine, for the conditions Observed and Usable.

In the decision table, "off" only means that the Node is not Ready. User-facing text is more precise. A machine with a
live kubelet is on, even if it is NotReady. A machine without a heartbeat may be off, hung or partitioned. Such a
machine is called off only after a successful shutdown Job.
"""

import re
from enum import StrEnum
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import sanitize_message
from homelab_api.v2alpha1 import PowerState
from homelab_api.v2alpha1.probe import ProbeState
from homelab_autoscaler.phase.observation import Heartbeat
from homelab_autoscaler.slot.boot import Boot

if TYPE_CHECKING:
    from homelab_api.core import CoreNode
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

_MAX_MESSAGE_LENGTH: Final = 256
"""The maximum number of characters quoted from a kubelet's message."""
_NUMBERS_WITH_UNITS: Final = re.compile(r"(\d[\d.,:]*+\s?(ns|us|µs|ms|s|m|h|d|%|[KMGT]i?B?)?)++")
"""Numbers with an optional unit of time, percent or size, such as `3m5s`, `85%` or `1.5GiB`."""
_MAX_REASON_LENGTH: Final = 128


class KnownPower(StrEnum):
    """What is known about a machine's power. Each value is a reason of the Observed condition."""

    ON = "On"
    """The Node is Ready."""
    NOT_READY = "OnNotReady"
    """The kubelet is running, but the Node is not Ready."""
    NO_HEARTBEAT = "NoHeartbeat"
    """There is no heartbeat. The machine is off, hung or partitioned from the cluster."""
    OFF = "Off"
    """A shutdown Job powered the machine off, and there has been no heartbeat since."""
    NO_RESPONSE = "NoResponse"
    """A standalone machine that may be on does not respond to its probe."""
    NO_NODE = "NoNode"
    """No Node is registered, and there is no proof that the machine is off."""
    UNKNOWN = "Unknown"
    """The Node is not Ready, and it is not known yet whether the kubelet is running."""


def power_from_node(node: CoreNode | None, *, powered_off: bool) -> KnownPower:
    """Return the power state based only on the Node's Ready condition.

    Args:
        node: The Node, or None if it does not exist.
        powered_off: Whether a shutdown Job is known to have powered the machine off.
    """
    ready = node.condition("Ready") if node else None
    if ready is not None and ready.status in {"True", "False"}:
        return KnownPower.ON if ready.status == "True" else KnownPower.NOT_READY
    if powered_off:
        return KnownPower.OFF
    if node is None:
        return KnownPower.NO_NODE
    # Kubernetes sets Ready=Unknown when the heartbeat stops. Without the condition, nothing is known yet.
    return KnownPower.NO_HEARTBEAT if ready is not None else KnownPower.UNKNOWN


def kubelet_reports_status(node: CoreNode | None) -> bool:
    """Return whether the Node's Ready condition is True or False, which only a running kubelet reports."""
    return power_from_node(node, powered_off=False) in {KnownPower.ON, KnownPower.NOT_READY}


def power_from_snapshot(snapshot: SlotSnapshot) -> KnownPower:
    """Return the power state based on the Node, the heartbeat and the slot's shutdown history."""
    if snapshot.is_running:
        return KnownPower.ON if snapshot.power is PowerState.ON else KnownPower.NOT_READY
    if snapshot.slot.spec.probe is not None:
        status = snapshot.slot.status.probe
        if status is None or status.state is ProbeState.NOT_ALLOWED:
            return KnownPower.UNKNOWN
        return KnownPower.NO_RESPONSE if snapshot.owning_claim or snapshot.boot.is_reported_on else KnownPower.OFF
    from_node = power_from_node(snapshot.node, powered_off=is_known_off(snapshot.slot))
    # The kubelet is not running, so Ready=False is only the last status that it reported before it stopped.
    has_stale_status = from_node is KnownPower.NOT_READY
    # Here, UNKNOWN means that the Node has no Ready condition.
    stopped_without_status = from_node is KnownPower.UNKNOWN and snapshot.heartbeat is Heartbeat.STOPPED
    if has_stale_status or stopped_without_status:
        return KnownPower.OFF if is_known_off(snapshot.slot) else KnownPower.NO_HEARTBEAT
    return from_node


def describe_power(snapshot: SlotSnapshot) -> str:  # noqa: PLR0911 - one return for each state
    """Return a sentence that describes the power state of the slot's machine."""
    if snapshot.slot.spec.probe is not None:
        return snapshot.unusable_reason or "the machine responds to its probe"
    name = snapshot.node_name
    ready = snapshot.node_ready_condition
    match power_from_snapshot(snapshot):
        case KnownPower.ON:
            return f"node {name} is Ready"
        case KnownPower.NOT_READY:
            cause = describe_not_ready(
                snapshot.node, detail=not (snapshot.live_claim and snapshot.live_claim.is_starting_up)
            )
            return f"the machine is on, but not ready: {cause}"
        case KnownPower.NO_HEARTBEAT:
            reason = f" ({sanitize_message(ready.reason, _MAX_REASON_LENGTH)})" if ready and ready.reason else ""
            return f"node {name} has no heartbeat{reason}. The machine is off, hung or disconnected"
        case KnownPower.OFF:
            return f"a shutdown Job powered off the machine, and node {name} has no heartbeat"
        case KnownPower.NO_NODE:
            return f"node {name} is not registered"
        case _:
            return f"node {name} is not Ready, and it is not known yet whether the kubelet is running"


def describe_not_ready(node: CoreNode | None, *, detail: bool = True) -> str:
    """Return why a Node with a live kubelet is not Ready.

    Args:
        node: The Node.
        detail: Include the kubelet's message. Turn this off during a boot, when each new message would cause a status
            write.
    """
    ready = node.condition("Ready") if node else None
    if ready is None:
        return "the kubelet renews its Lease, but the node has no Ready condition"
    if ready.status == "Unknown":
        return "the kubelet renews its Lease, but does not update the node status"
    reason = sanitize_message(ready.reason, _MAX_REASON_LENGTH) or "Ready is False"
    message = sanitize_message(ready.message, _MAX_MESSAGE_LENGTH) if detail else ""
    return f"{reason}: {message}" if message else reason


def stable_message(message: str, previous: str) -> str:
    """Return `previous` if `message` differs only in numbers, such as "last seen active 3m5s ago".

    This avoids a status write for each new number.
    """
    return previous if _NUMBERS_WITH_UNITS.sub("#", message) == _NUMBERS_WITH_UNITS.sub("#", previous) else message


def is_known_off(slot: Node) -> bool:
    """Return whether a shutdown Job has powered the machine off, and nothing has shown it on since."""
    boot = Boot.read(slot)
    return boot.is_shut_down and not boot.is_reported_on
