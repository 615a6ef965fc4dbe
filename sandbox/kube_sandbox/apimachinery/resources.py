"""The built-in resources that the simulated components use, and their URL paths."""

from typing import TYPE_CHECKING, Final

from kube_sandbox.apimachinery.types import ResourceInfo

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import Kind

PODS: Final = ResourceInfo("", "v1", "Pod", "pods")
NODES: Final = ResourceInfo("", "v1", "Node", "nodes", namespaced=False)
NAMESPACES: Final = ResourceInfo("", "v1", "Namespace", "namespaces", namespaced=False)
SECRETS: Final = ResourceInfo("", "v1", "Secret", "secrets")
CONFIG_MAPS: Final = ResourceInfo("", "v1", "ConfigMap", "configmaps")
PERSISTENT_VOLUMES: Final = ResourceInfo("", "v1", "PersistentVolume", "persistentvolumes", namespaced=False)
PERSISTENT_VOLUME_CLAIMS: Final = ResourceInfo("", "v1", "PersistentVolumeClaim", "persistentvolumeclaims")
EVENTS: Final = ResourceInfo("", "v1", "Event", "events")
DAEMON_SETS: Final = ResourceInfo("apps", "v1", "DaemonSet", "daemonsets")
JOBS: Final = ResourceInfo("batch", "v1", "Job", "jobs")
LEASES: Final = ResourceInfo("coordination.k8s.io", "v1", "Lease", "leases")
POD_DISRUPTION_BUDGETS: Final = ResourceInfo("policy", "v1", "PodDisruptionBudget", "poddisruptionbudgets")
CRDS: Final = ResourceInfo(
    "apiextensions.k8s.io", "v1", "CustomResourceDefinition", "customresourcedefinitions", namespaced=False
)

NODE_LEASE_NAMESPACE: Final = "kube-node-lease"
"""The namespace of the kubelets' heartbeat Leases."""


def group_version_path(api_version: str) -> str:
    """Return `/api/v1` for the core group, or `/apis/<group>/<version>` for any other."""
    return f"/apis/{api_version}" if "/" in api_version else f"/api/{api_version}"


def path(resource: Kind, namespace: str | None = None, name: str | None = None, sub: str | None = None) -> str:
    """Return the URL path of a collection, an object or a subresource.

    Args:
        resource: The kind.
        namespace: Empty or None for all namespaces. Ignored for cluster-scoped kinds.
        name: The object's name, or None for the collection.
        sub: A subresource such as `status`.
    """
    parts = [group_version_path(resource.api_version)]
    if namespace and resource.namespaced:
        parts += ["namespaces", namespace]
    parts.append(resource.plural)
    parts += [part for part in (name, sub) if part]
    return "/".join(parts)
