"""How Kubernetes distributions mark control plane nodes and datastore members.

The NodeRestriction admission plugin keeps a kubelet from setting the role labels (`node-role.kubernetes.io/*`).
A kubelet can write all other markers on its own Node, although taints only when it registers the Node:
https://kubernetes.io/docs/reference/access-authn-authz/admission-controllers/#noderestriction
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api.names import CONTROL_PLANE_LABELS

if TYPE_CHECKING:
    from homelab_api.core import CoreNode

# Labels that a kubelet can set, with the value that marks a control plane node.
_KUBELET_LABELS: Final = {
    "node.kubernetes.io/microk8s-controlplane": None,  # MicroK8s, with any value
    "node.k0sproject.io/role": "control-plane",  # k0s
    "k8sd.io/role": "control-plane",  # Canonical Kubernetes
}
_ETCD_MEMBER_ANNOTATIONS: Final = ("etcd.k3s.cattle.io/node-name", "etcd.rke2.cattle.io/node-name")


def has_control_plane_role(node: CoreNode) -> bool:
    """Whether the node has a role label. Use this where the node itself must not be able to influence the answer."""
    return any(key in node.metadata.labels for key in CONTROL_PLANE_LABELS)


def control_plane_marker(node: CoreNode) -> str | None:
    """Describe the first control plane marker on the node, for example "label k8sd.io/role". None for a worker."""
    labels = node.metadata.labels
    for key in CONTROL_PLANE_LABELS:
        if key in labels:
            return f"label {key}"
    for key, required_value in _KUBELET_LABELS.items():
        if key in labels and required_value in {None, labels[key]}:
            return f"label {key}"
    for key in _ETCD_MEMBER_ANNOTATIONS:
        if key in node.metadata.annotations:
            return f"annotation {key}"
    for taint in node.spec.taints:
        if taint.key in CONTROL_PLANE_LABELS:  # The taints have the same keys as the role labels.
            return f"taint {taint.key}"
    return None


def is_control_plane(node: CoreNode) -> bool:
    """Whether the node has any control plane marker, including one that its kubelet can write."""
    return control_plane_marker(node) is not None
