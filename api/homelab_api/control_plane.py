"""How Kubernetes distributions mark control plane nodes and datastore members.

The NodeRestriction admission plugin keeps a kubelet from setting the role labels (`node-role.kubernetes.io/*`).
A kubelet can write all other markers on its own Node, although taints only when it registers the Node:
https://kubernetes.io/docs/reference/access-authn-authz/admission-controllers/#noderestriction
"""

from typing import TYPE_CHECKING, Final

from homelab_api.names import CONTROL_PLANE_LABELS, LABEL_WORKER

if TYPE_CHECKING:
    from homelab_api.core import CoreNode

# Each marker's key, with the value that it needs, or None for any value.
MARKERS: Final = {
    **dict.fromkeys(CONTROL_PLANE_LABELS),
    "etcd.k3s.cattle.io/node-name": None,  # k3s, an annotation of etcd members
    "etcd.rke2.cattle.io/node-name": None,  # RKE2, the same
    "k8sd.io/role": "control-plane",  # Canonical Kubernetes
    "kubernetes.io/role": "master",  # older kOps, and manual installations
    "node-role.kubernetes.io/controller": None,  # Typhoon, a taint
    "node.k0sproject.io/role": "control-plane",  # k0s
    "node.kubernetes.io/controller": "true",  # Typhoon
    "node.kubernetes.io/microk8s-controlplane": None,  # MicroK8s
}


def is_marker(key: str, value: str) -> bool:
    """Whether a label, annotation or taint with this key and value marks a control plane node."""
    return key in MARKERS and MARKERS[key] in {None, value}


def has_control_plane_role(node: CoreNode) -> bool:
    """Whether the node has a role label. Use this where the node itself must not be able to influence the answer."""
    return any(key in node.metadata.labels for key in CONTROL_PLANE_LABELS)


def control_plane_marker(node: CoreNode) -> str | None:
    """Describe the first control plane marker on the node, for example "label k8sd.io/role". None for a worker."""
    if LABEL_WORKER in node.metadata.labels and not has_control_plane_role(node):
        return None
    entries = (
        *(("label", key, value) for key, value in node.metadata.labels.items()),
        *(("annotation", key, value) for key, value in node.metadata.annotations.items()),
        *(("taint", taint.key, taint.value or "") for taint in node.spec.taints),
    )
    return next((f"{kind} {key}" for kind, key, value in entries if is_marker(key, value)), None)


def is_control_plane(node: CoreNode) -> bool:
    """Whether the node has any control plane marker, including one that its kubelet can write."""
    return control_plane_marker(node) is not None
