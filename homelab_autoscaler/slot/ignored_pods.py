"""Recognizes the pods for which wake on demand does not keep a machine on. See docs/guides/wake-on-demand.md."""

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from homelab_api.meta import KubeObject
    from homelab_api.v2alpha1 import Group

_NODE_HELPERS: Final = frozenset({"rook-ceph-crashcollector", "rook-ceph-exporter"})
"""The `app` labels of Deployments that exist once for each node. See https://github.com/rook/rook/issues/9324."""


def is_instance_manager(pod: KubeObject) -> bool:
    """Return whether this is the pod in which Longhorn runs a node's volumes and replicas.

    Its PodDisruptionBudget allows no eviction. Longhorn deletes that budget once the node is cordoned and has neither
    an attached volume nor a last replica. See https://github.com/longhorn/longhorn/issues/2203.
    """
    owner = pod.metadata.controller_owner()
    return owner is not None and owner.kind == "InstanceManager" and owner.api_version.startswith("longhorn.io/")


def is_ignored(pod: KubeObject, group: Group | None) -> bool:
    """Return whether the pod is a known per-node helper, or matches the pool's `wakeOnDemand.ignorePods`."""
    if pod.metadata.labels.get("app") in _NODE_HELPERS:
        return True
    # A selector that was read only in part could match too many pods.
    if group is None or group.spec.wake_on_demand is None or group.spec.unreadable_field:
        return False
    selectors = group.spec.wake_on_demand.ignore_pods
    return any(selector.matches(pod) for selector in selectors) and not is_instance_manager(pod)
