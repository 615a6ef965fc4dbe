"""Which machines are not cleared even for their owners, and which pod goes last: one answer for both backends."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.control_plane import has_control_plane_role

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from homelab_api.core import CoreNode, Pod
    from homelab_api.v2alpha1 import Node

_TOLERATED: Final = ("node-role.kubernetes.io/control-plane", "NoSchedule")
_LOOK_AGAIN: Final = 60.0


@dataclass(frozen=True, slots=True)
class Protection:
    """What the cluster and this manager stand on.

    Attributes:
        own_node: the node that runs this manager; "" if that is not known.
        own_pod: `<namespace>/<name>` of its pod; "" if that is not known.
        nodes: all nodes of the cluster.
    """

    own_node: str = ""
    own_pod: str = ""
    nodes: Callable[[], Iterable[CoreNode]] = tuple

    def of(self, node: CoreNode, slot: Node | None = None) -> str:
        """Why nothing may be ejected from the node; "" if it may."""
        # Only role labels count here. Otherwise a compromised node could keep its owner from reclaiming it.
        if has_control_plane_role(node) and not (slot is not None and slot.spec.allow_control_plane):
            return f"node {node.name} has a control-plane role"
        if node.name == self.own_node and not any(_fit(other) for other in self.nodes() if other.name != node.name):
            return f"node {node.name} runs the manager, and no other node could"
        return ""

    def good_for(self, node_name: str) -> float | None:
        """Seconds after which to ask again, where the answer hangs on other nodes, whose events wake nobody."""
        return _LOOK_AGAIN if node_name == self.own_node else None

    def goes_last(self, pod: Pod) -> bool:
        """Whether it is this manager's pod: were it among the first, the owner would wait for the next leader."""
        return f"{pod.namespace}/{pod.name}" == self.own_pod


def _fit(node: CoreNode) -> bool:
    """Whether the manager's pod could go there, by the affinity and the toleration of the shipped Deployment."""
    ready = node.condition("Ready")
    if ready is None or ready.status != "True" or node.spec.unschedulable or names.LABEL_GROUP in node.metadata.labels:
        return False
    return all(
        taint.effect == "PreferNoSchedule" or (taint.key, taint.effect) == _TOLERATED for taint in node.spec.taints
    )
