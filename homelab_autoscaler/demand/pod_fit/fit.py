"""Decides whether a pod fits on a node, as kube-scheduler does. See docs/design/pod-fit.md.

`why_unfit` is optimistic and ignores the constraints that are not modelled. Use it to wake machines. `why_uncertain` is
pessimistic. Use it to release them. Both look at one node only. `topology` checks what depends on other nodes.
"""

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.demand.pod_fit.needs import UsedPorts
from homelab_autoscaler.demand.pod_fit.rejection import Rejection, RejectionCause
from homelab_autoscaler.slot.expected_metadata import is_size_known
from homelab_autoscaler.slot.selectors import NODE_NAME, matches

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from homelab_api.core import Taint
    from homelab_autoscaler.demand.pod_fit.needs import DeviceNeed, HostPort, Needs
    from homelab_autoscaler.demand.pod_fit.rejection import NodeRule
    from homelab_autoscaler.slot.tolerations import TaintToleration

DRIVER_PREFIX: Final = "driver:"
"""With the name of a DRA driver, a key of `Room.labels` and of `Room.free`. No Node can have such a key."""
PLUGIN_PREFIX: Final = "plugin:"
"""With the name of an extended resource, a key of `Room.labels`: the node has the resource without DRA."""

_UNKNOWN_SIZE: Final = Rejection(
    RejectionCause.UNKNOWN_CAPACITY, "has an unknown size: power it on once, or set spec.nodeCapacity on its slot"
)
_UNKNOWN_LABELS: Final = Rejection(
    RejectionCause.UNKNOWN_CAPACITY,
    "has an unknown size and unknown labels: power it on once, or set nodeCapacity and nodeLabels on its slot",
)


@dataclass(frozen=True, slots=True)
class Room:
    """What a node offers to further pods. `pod_fit.rooms` builds it.

    Attributes:
        labels: The node's labels, and its name under the key `NODE_NAME`.
        taints: The taints that keep pods away.
        free: The unrequested amount of each resource that the node has, and of the devices of each DRA driver.
        host_ports: The ports in use.
        planned: The pods that a plan has put on the node, by their positions in `topology`.
        has_unreadable_pod: Whether the node has a pod whose needs are unknown.
    """

    labels: Mapping[str, str]
    taints: tuple[Taint, ...]
    free: Mapping[str, int]
    host_ports: UsedPorts = field(default_factory=UsedPorts)
    planned: frozenset[int] = frozenset()
    has_unreadable_pod: bool = False

    @property
    def name(self) -> str:
        """The name of the node."""
        return self.labels[NODE_NAME]

    def with_pods(self, pods: Iterable[Needs], planned: frozenset[int] = frozenset()) -> Room:
        """Return the room that is left after these pods are added. They do not have to fit."""
        free = dict(self.free)
        ports: list[HostPort] = []
        for needs in pods:
            ports += needs.host_ports
            for resource, amount in needs.requests:
                if resource in free:
                    free[resource] -= amount
            for need in needs.devices:
                _take_devices(need, self, free)
        return replace(self, free=free, host_ports=self.host_ports.including(ports), planned=self.planned | planned)


def why_unfit(needs: Needs, room: Room) -> Rejection | None:
    """Return why the scheduler certainly rejects the node, or None if the pod may fit."""
    if needs.problem:
        return Rejection(RejectionCause.POD_PROBLEM, needs.problem)
    return why_excluded(needs.rules, needs.tolerations, room) or why_full(needs, room)


def why_uncertain(needs: Needs, room: Room) -> str:
    """Return why the scheduler may reject the node, or "" if the pod certainly fits."""
    if rejection := why_unfit(needs, room):
        return rejection.message
    if needs.unmodelled:
        return f"may not satisfy {needs.unmodelled}"
    if needs.devices and uses_dra(needs, room):
        return "may have no suitable DRA device"
    if room.has_unreadable_pod:
        return "runs a pod that the operator cannot read"
    return ""


def uses_dra(needs: Needs, room: Room) -> bool:
    """Return whether the pod would get one of its devices from a DRA driver on this node."""
    return not all(_is_from_plugin(need, room) for need in needs.devices)


def is_selected(rules: Iterable[NodeRule], room: Room) -> bool:
    """Return whether the node's labels match all rules."""
    return all(any(matches(term, room.labels) for term in rule.terms) for rule in rules)


def why_excluded(rules: Iterable[NodeRule], tolerations: Sequence[TaintToleration], room: Room) -> Rejection | None:
    """Return why the node's labels or taints keep a pod away, or None."""
    for rule in rules:
        if not is_selected([rule], room):
            return _UNKNOWN_LABELS if _may_match_once_seen(rule, room) else rule.rejection
    for taint in room.taints:
        if not any(toleration.tolerates(taint) for toleration in tolerations):
            return Rejection(RejectionCause.TAINT, f"has the taint {taint.key}, which the pod does not tolerate")
    return None


def _may_match_once_seen(rule: NodeRule, room: Room) -> bool:
    """Return whether a rule fails only on labels that a machine which was never seen may turn out to have."""
    if rule.rejection.cause is not RejectionCause.LABELS or is_size_known(room.free):
        return False
    known_parts = (tuple(entry for entry in term if entry.key in room.labels) for term in rule.terms)
    return any(matches(term, room.labels) for term in known_parts)


def why_full(needs: Needs, room: Room) -> Rejection | None:
    """Return which resource or host port the node lacks for the pod, or None."""
    for resource, amount in needs.requests:
        if resource not in room.free:
            is_known = is_size_known(room.free)
            return Rejection(RejectionCause.MISSING_RESOURCE, f"has no {resource}") if is_known else _UNKNOWN_SIZE
        if amount > room.free[resource]:
            message = "has too many pods" if resource == "pods" else f"has too little free {resource}"
            return Rejection(RejectionCause.TOO_SMALL, message)
    for port in needs.host_ports:
        if room.host_ports.conflicts_with(port):
            return Rejection(RejectionCause.HOST_PORT, f"already uses host port {port.port}")
    return _why_too_few_devices(needs.devices, room) if needs.devices else None


def _why_too_few_devices(needs: Iterable[DeviceNeed], room: Room) -> Rejection | None:
    free = dict(room.free)
    for need in needs:
        if _take_devices(need, room, free):
            continue
        if _is_from_plugin(need, room):
            return Rejection(RejectionCause.TOO_SMALL, f"has too little free {need.resource}")
        purpose = need.resource or "the pod's ResourceClaims"
        return Rejection(RejectionCause.TOO_FEW_DEVICES, f"has too few free DRA devices for {purpose}")
    return None


def _is_from_plugin(need: DeviceNeed, room: Room) -> bool:
    return PLUGIN_PREFIX + need.resource in room.labels


def _take_devices(need: DeviceNeed, room: Room, free: dict[str, int]) -> bool:
    """Subtract the devices from `free`, and return whether there may be enough.

    Nothing is subtracted if the scheduler can choose between several drivers. For a node with none of the drivers, the
    pod's rules decide.
    """
    if _is_from_plugin(need, room):
        keys = [need.resource]
    elif need.drivers is None:
        keys = [key for key in free if key.startswith(DRIVER_PREFIX)]
    else:
        keys = [key for driver in need.drivers if (key := DRIVER_PREFIX + driver) in free]
    available = sum(max(0, free[key]) for key in keys)
    if len(keys) == 1:
        free[keys[0]] -= need.amount
    return not keys or need.amount <= available
