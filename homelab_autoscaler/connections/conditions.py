"""The slot's condition `WakeOnConnectionReady`. Each message that reports a problem ends with the fix."""

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import new_condition, sanitize_message
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.connections.messages import Problem

if TYPE_CHECKING:
    from homelab_api.meta import Condition
    from homelab_autoscaler.connections.messages import MachineReport, Target

_PODS: Final = f"-n {names.WATCHER_NAMESPACE}"
_MOVE_WATCHER: Final = "with the Helm value wakeOnConnection.nodeSelector"
_CHECKED_AGAIN: Final = "This is checked again after the next power-off"
_MESSAGES: Final = {
    Problem.NOT_ALLOWED: (
        "the watcher may not answer for {address}. Add this IP address to the Helm value probes.allowed"
    ),
    Problem.NODE: "{address} belongs to node {node}. Correct the address in spec.probe",
    Problem.GATEWAY: (
        "node {node} has a route through {address}, and the watcher never answers for a gateway. Correct the address "
        "in spec.probe, or move that route to your router. `ip route show table all` on the node lists it"
    ),
    Problem.OTHER_NETWORK: (
        "the watcher's node {node} is not in the network segment of {address}. Choose a wired node in that segment "
        + _MOVE_WATCHER
    ),
    Problem.WIRELESS: "the watcher's node {node} reaches {address} over Wi-Fi. Choose a wired node " + _MOVE_WATCHER,
    Problem.SOCKET_FAILED: (
        "the watcher on node {node} cannot use the network. Find the cause with "
        f"`kubectl logs {_PODS} deployment/watcher`"
    ),
    Problem.OTHER_DEVICE: (
        "the device {other_mac} answered for {address} while the machine was off. Reserve the address for the machine "
        f"in your DHCP server, and disable proxy ARP and other sleep proxies. {_CHECKED_AGAIN}"
    ),
    Problem.SLEEPING_CARD: (
        "the machine's network card stayed active while the machine was off, so connections did not reach the watcher. "
        "Disable ARP offload, and any management engine that shares the card. On Windows, run "
        f"`Disable-NetAdapterPowerManagement -Name * -ArpOffload -NSOffload`. {_CHECKED_AGAIN}"
    ),
}


def _not_ready(reason: str, message: str) -> Condition:
    return new_condition(SlotCondition.WAKE_ON_CONNECTION_READY, False, reason, message)


WATCHER_DISABLED: Final = _not_ready(
    "WatcherDisabled", "the watcher is not installed. Set the Helm value wakeOnConnection.enabled=true"
)
WATCHER_NOT_RUNNING: Final = _not_ready(
    "WatcherNotRunning", f"the watcher is not running. Find the cause with `kubectl describe pods {_PODS}`"
)
NO_ADDRESS: Final = _not_ready(
    "NoIPv4Address", "the machine has not responded at an IPv4 address. Use its IPv4 address as the host in spec.probe"
)


def address_of_node(target: Target, node: str) -> Condition:
    """Return the condition for a machine whose address belongs to a Kubernetes node."""
    return _not_ready(Problem.NODE, _MESSAGES[Problem.NODE].format(address=target.address, node=node))


def reported(target: Target, report: MachineReport, node: str) -> Condition:
    """Return the condition for the report of the watcher on this node."""
    node = sanitize_message(node, 253)
    if report.problem:
        message = _MESSAGES[report.problem].format(address=target.address, node=node, other_mac=report.other_mac)
        return _not_ready(report.problem, message)
    ports = " or ".join(map(str, target.ports))
    message = f"a connection to port {ports} of {target.address} wakes the machine. The watcher runs on node {node}"
    return new_condition(SlotCondition.WAKE_ON_CONNECTION_READY, True, "Watching", message)
