"""Cluster API's node drain and volume detach check. The caller enforces the Machine's timeouts, if it has any."""

from typing import TYPE_CHECKING, Final

from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.apimachinery.status import ApiStatusError
from kube_sandbox.apimachinery.types import ResourceInfo

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.client import ApiClient

VOLUME_ATTACHMENTS: Final = ResourceInfo(
    "storage.k8s.io", "v1", "VolumeAttachment", "volumeattachments", namespaced=False
)
_MIRROR_ANNOTATION: Final = "kubernetes.io/config.mirror"
_DRAIN_LABEL: Final = "cluster.x-k8s.io/drain"


async def drain(client: ApiClient, node: str) -> list[str]:
    """Cordon a node, request the eviction of its pods, and return the remaining pods as `namespace/name`.

    DaemonSet pods and mirror pods are skipped, and the drain label applies. A pod whose eviction a PodDisruptionBudget
    blocks is retried on the next call.
    """
    node_path = resources.path(resources.NODES, name=node)
    if not objects.spec(await client.get(node_path)).get("unschedulable"):
        await client.patch(node_path, {"spec": {"unschedulable": True}})
    pods = (await client.list(resources.path(resources.PODS), fieldSelector=f"spec.nodeName={node}"))["items"]
    remaining = [pod for pod in pods if _needs_eviction(pod) and objects.labels(pod).get(_DRAIN_LABEL) != "skip"]
    for pod in remaining:
        if not objects.is_deleting(pod) and objects.labels(pod).get(_DRAIN_LABEL) != "wait-completed":
            await _evict(client, pod)
    return sorted("/".join(objects.key(pod)) for pod in remaining)


async def volume_attachments(client: ApiClient, node: str) -> list[str]:
    """Return the names of the node's VolumeAttachments."""
    attachments = (await client.list(resources.path(VOLUME_ATTACHMENTS)))["items"]
    return sorted(objects.name(entry) for entry in attachments if objects.spec(entry).get("nodeName") == node)


def _needs_eviction(pod: JsonObject) -> bool:
    owner = objects.controller_of(pod)
    is_daemon_or_mirror = _MIRROR_ANNOTATION in objects.annotations(pod) or (
        owner is not None and owner.get("kind") == "DaemonSet"
    )
    return not is_daemon_or_mirror and not objects.is_finished_pod(pod)


async def _evict(client: ApiClient, pod: JsonObject) -> None:
    namespace, name = objects.key(pod)
    body = {
        "apiVersion": "policy/v1",
        "kind": "Eviction",
        "metadata": {"name": name, "namespace": namespace},
        "deleteOptions": {"preconditions": {"uid": objects.uid(pod)}},
    }
    try:
        await client.create(resources.path(resources.PODS, namespace, name, "eviction"), body)
    except ApiStatusError as error:
        # The pod is gone (404), was replaced (409), or is protected by a PodDisruptionBudget (429).
        if error.code not in (404, 409, 429):
            raise
