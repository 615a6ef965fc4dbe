"""Decides whether a pod fits on a node, as kube-scheduler does. See docs/design/pod-fit.md.

`why_unfit` is optimistic and ignores the constraints that are not modelled. Use it to wake machines. `why_uncertain` is
pessimistic. Use it to release them.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from homelab_autoscaler.demand.pod_fit.needs import UsedPorts
from homelab_autoscaler.demand.pod_fit.rejection import Rejection, RejectionCause
from homelab_autoscaler.demand.pod_fit.selectors import NODE_NAME, matches

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from homelab_api.core import Taint
    from homelab_autoscaler.demand.pod_fit.needs import HostPort, Needs
    from homelab_autoscaler.demand.pod_fit.selectors import Term


@dataclass(frozen=True, slots=True)
class Room:
    """What a node offers to further pods. `demand.rooms` builds it.

    Attributes:
        labels: The node's labels, and its name under the key `NODE_NAME`.
        taints: The taints that keep pods away.
        free: The unrequested amount of each resource that the node has.
        host_ports: The ports in use.
        repelled: Selectors of the pods that the anti-affinity of other pods may keep away.
        has_unreadable_pod: Whether the node has a pod whose needs are unknown.
    """

    labels: Mapping[str, str]
    taints: tuple[Taint, ...]
    free: Mapping[str, int]
    host_ports: UsedPorts = field(default_factory=UsedPorts)
    repelled: tuple[Term, ...] = ()
    has_unreadable_pod: bool = False

    @property
    def name(self) -> str:
        """The name of the node."""
        return self.labels[NODE_NAME]

    def with_pods(self, pods: Iterable[Needs]) -> Room:
        """Return the room that is left after these pods are added. They do not have to fit."""
        free = dict(self.free)
        ports: list[HostPort] = []
        for needs in pods:
            ports += needs.host_ports
            for resource, amount in needs.requests:
                if resource in free:
                    free[resource] -= amount
        return replace(self, free=free, host_ports=self.host_ports.including(ports))


def why_unfit(needs: Needs, room: Room) -> Rejection | None:
    """Return why the scheduler certainly rejects the node, or None if the pod may fit."""
    if needs.problem:
        return Rejection(RejectionCause.POD_PROBLEM, needs.problem)
    return _why_excluded(needs, room) or why_full(needs, room)


def why_uncertain(needs: Needs, labels: Mapping[str, str], room: Room) -> str:
    """Return why the scheduler may reject the node for a pod with these labels, or "" if the pod certainly fits."""
    if rejection := why_unfit(needs, room):
        return rejection.message
    if needs.unmodelled:
        return f"may not satisfy {needs.unmodelled}"
    if room.has_unreadable_pod:
        return "runs a pod that the operator cannot read"
    if any(matches(selector, labels) for selector in room.repelled):
        return "may be excluded by the anti-affinity of another pod"
    return ""


def _why_excluded(needs: Needs, room: Room) -> Rejection | None:
    """Return why the pod cannot run on the node even if the node is empty, apart from its resources, or None."""
    for rule in needs.rules:
        if not any(matches(term, room.labels) for term in rule.terms):
            return rule.rejection
    for taint in room.taints:
        if not any(toleration.tolerates(taint) for toleration in needs.tolerations):
            return Rejection(RejectionCause.TAINT, f"has the taint {taint.key}, which the pod does not tolerate")
    return None


def why_full(needs: Needs, room: Room) -> Rejection | None:
    """Return which resource or host port the node lacks for the pod, or None."""
    for resource, amount in needs.requests:
        if resource not in room.free:
            if resource not in {"cpu", "memory"}:
                return Rejection(RejectionCause.MISSING_RESOURCE, f"has no {resource}")
            message = f"has an unknown amount of {resource}: set spec.nodeCapacity on its slot"
            return Rejection(RejectionCause.UNKNOWN_CAPACITY, message)
        if amount > room.free[resource]:
            message = "has too many pods" if resource == "pods" else f"has too little free {resource}"
            return Rejection(RejectionCause.TOO_SMALL, message)
    for port in needs.host_ports:
        if room.host_ports.conflicts_with(port):
            return Rejection(RejectionCause.HOST_PORT, f"already uses host port {port.port}")
    return None
