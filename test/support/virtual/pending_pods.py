"""Manifests of pods that wait for a machine."""

from typing import TYPE_CHECKING, Any, Final

from homelab_api.core import Pod

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from homelab_autoscaler.runtime import Client

CAPACITY: Final = {"cpu": "4", "memory": "16Gi"}
"""The resources of a simulated machine."""
_MISSING_NEIGHBOUR: Final = {"labelSelector": {"matchLabels": {"app": "none"}}, "topologyKey": "kubernetes.io/hostname"}
NEVER_SCHEDULED: Final = {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [_MISSING_NEIGHBOUR]}}
"""An affinity that the fit check does not model, and that no node satisfies."""


def create_pending_pod(
    client: Client,
    name: str,
    namespace: str = "lab",
    *,
    cpu: str = "1",
    image: str = "app",
    metadata: JsonObject | None = None,
    **spec: Any,
) -> Pod:
    """Create a pod that is not bound to a node."""
    container = {"name": "c", "image": image, "resources": {"requests": {"cpu": cpu}}}
    body = {"metadata": {"name": name, **(metadata or {})}, "spec": {"containers": [container], **spec}}
    return client.create_json(Pod, body, namespace)


def create_pod_with_empty_dir(client: Client, name: str, node: str, path: str = "/var/lib/grafana") -> None:
    """Create a pod on a Node that mounts the `emptyDir` volume "storage"."""
    container = {"name": "c", "image": "app", "volumeMounts": [{"name": "storage", "mountPath": path}]}
    spec = {"nodeName": node, "containers": [container], "volumes": [{"name": "storage", "emptyDir": {}}]}
    client.create_json(Pod, {"metadata": {"name": name}, "spec": spec}, "lab")
