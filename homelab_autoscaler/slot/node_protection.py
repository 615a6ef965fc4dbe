"""Decides which Kubernetes Nodes the operator must leave alone. `NodeWriter` and `PodEvictor` enforce the result.

There are two levels. `reason` applies to changes and shutdowns. `removal_reason` applies when a machine leaves the
cluster without a power command: in a reclaim, and in the Cluster API backend. See docs/design/node-protection.md.
"""

from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.control_plane import control_plane_marker, has_control_plane_role
from homelab_api.fivespot.v1beta1 import ANNOTATION_MACHINE_UID
from homelab_autoscaler.slot.remembered_node import is_remembered
from homelab_autoscaler.slot.tolerations import OWN_TOLERATIONS, accepts_own_pods

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from homelab_api.core import CoreNode, Pod
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.slot.tolerations import TaintToleration

_RECHECK_INTERVAL: Final = 60.0


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeProtection:
    """Protects the control plane, the manager's node, and the nodes that the installation does not allow.

    Attributes:
        allowed_nodes: Shell patterns of the node names that the operator may manage. Empty allows all.
        allow_control_plane: Whether the installation lets slots use `spec.allowControlPlane`.
        own_node: The node that runs this manager, or "" if unknown.
        own_pod: `<namespace>/<name>` of this manager's pod, or "" if unknown.
        own_tolerations: Returns the tolerations of that pod.
        nodes: Returns all nodes of the cluster.
        slots_for_node: Returns the slots that name a node.
    """

    allowed_nodes: tuple[str, ...] = ()
    allow_control_plane: bool = False
    own_node: str = ""
    own_pod: str = ""
    own_tolerations: Callable[[], Sequence[TaintToleration]] = lambda: OWN_TOLERATIONS
    nodes: Callable[[], Iterable[CoreNode]] = tuple
    slots_for_node: Callable[[str], Sequence[Node]] = lambda _: ()

    def name_violation(self, name: str) -> str:
        """Return a message if the installation does not allow this node name, otherwise ""."""
        if not (name and self.allowed_nodes) or any(fnmatchcase(name, pattern) for pattern in self.allowed_nodes):
            return ""
        return f"node {name} matches no pattern of the Helm value nodes.allowed (flag --allowed-node)"

    def reason(self, name: str, node: CoreNode | None, slot: Node | None = None) -> str:
        """Return why the node must not be changed, drained or powered off, or "" if it is not protected.

        Args:
            name: The node's name.
            node: The Node, or None if it does not exist.
            slot: A version of the node's slot that may be newer than the cached one.
        """
        if (violation := self.name_violation(name)) or self._is_permitted(name, slot):
            return violation
        if node is not None and (marker := control_plane_marker(node)):
            return f"node {name} is a control plane node ({marker})"
        return f"node {name} runs the operator" if name and name == self.own_node else ""

    def hint(self, name: str) -> str:
        """Return what a user can do to let the operator manage a protected node."""
        if self.name_violation(name):
            return "To manage the node, add a pattern for it"
        consent = "" if self.allow_control_plane else ", and the Helm value nodes.allowControlPlane=true"
        move = "Move the operator to another node, or set" if name == self.own_node else "To allow that, set"
        return f"{move} spec.allowControlPlane: true on the slot{consent}"

    def removal_reason(self, name: str, node: CoreNode | None, slot: Node | None = None) -> str:
        """Return why the node must not be emptied without a shutdown, or "". The arguments are those of `reason`."""
        if violation := self.name_violation(name):
            return violation
        if node is not None and not self._is_permitted(name, slot):
            # A worker's kubelet must not be able to block its owner's reclaim with a marker that it can write.
            is_marked = control_plane_marker(node) is not None and not self._is_known_worker(node)
            if has_control_plane_role(node) or is_marked:
                return f"node {name} is a control plane node"
        if name and name == self.own_node:
            others = (other for other in self.nodes() if other.name != name)
            if not any(accepts_own_pods(other, self.own_tolerations()) for other in others):
                return f"node {name} is the only node that can run the operator"
        return ""

    def may_run_jobs(self, name: str, node: CoreNode | None) -> bool:
        """Return whether Jobs may run on a node although a slot names it, because it is never powered off.

        Jobs carry credentials, so the answer depends on nothing that a kubelet can write.
        """
        has_role = node is not None and has_control_plane_role(node)
        return (has_role or name == self.own_node) and not self._is_permitted(name, None)

    def recheck_after(self, name: str) -> float | None:
        """Return the seconds after which to check `removal_reason` again, or None if that is not needed.

        The protection of the manager's node depends on other nodes, whose changes do not trigger a reconcile.
        """
        return _RECHECK_INTERVAL if name == self.own_node else None

    def is_own_pod(self, pod: Pod) -> bool:
        """Return whether this is the manager's pod. Deleting it early would stall a reclaim until a new leader runs."""
        return f"{pod.namespace}/{pod.name}" == self.own_pod

    def _is_permitted(self, name: str, slot: Node | None) -> bool:
        """Return whether the installation and every slot of the node allow a control plane node."""
        if not self.allow_control_plane:
            return False
        slots = {entry.uid: entry for entry in (*self.slots_for_node(name), slot) if entry is not None}
        return bool(slots) and all(entry.spec.allow_control_plane for entry in slots.values())

    def _is_known_worker(self, node: CoreNode) -> bool:
        """Return whether the operator has managed a Node of this name while it was not protected."""
        if names.LABEL_NAMESPACE in node.metadata.labels or ANNOTATION_MACHINE_UID in node.metadata.annotations:
            return True
        return any(is_remembered(slot, node.name) for slot in self.slots_for_node(node.name))
