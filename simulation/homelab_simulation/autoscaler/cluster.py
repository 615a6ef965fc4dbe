"""The autoscaler's access to the Kubernetes API: listing nodes and pods, tainting nodes and evicting pods."""

from typing import TYPE_CHECKING, ClassVar, Protocol, Self, override

from pydantic import Field

from homelab_api.core import Pod
from homelab_api.meta import JsonObject, KubeObject, ObjectMeta, ResourceInfo
from homelab_autoscaler.runtime.client.patch import MergePatch
from homelab_autoscaler.runtime.errors import ApiError, ConflictError, NotFoundError, TooManyRequestsError
from kube_sandbox.apimachinery import objects

if TYPE_CHECKING:
    from homelab_autoscaler.runtime.client import Client


class Cluster(Protocol):
    """The cluster operations that the autoscaler needs."""

    def nodes(self) -> list[JsonObject]:
        """Return all nodes, sorted by name."""
        ...

    def pods(self) -> list[JsonObject]:
        """Return all pods."""
        ...

    def update_node(self, node: JsonObject, taints: list[JsonObject], *, unschedulable: bool | None) -> bool:
        """Replace a node's taints and cordon or uncordon it. `unschedulable=None` leaves the cordon unchanged.

        Returns:
            False if the node was modified or deleted in the meantime.
        """
        ...

    def evict(self, pod: JsonObject) -> bool:
        """Request a pod's eviction. Return False if a PodDisruptionBudget blocks it."""
        ...


class _RawObject(KubeObject):
    """An object that keeps its whole JSON body, because the autoscaler reads fields that the typed models omit."""

    body: JsonObject = Field(default_factory=dict)

    @classmethod
    @override
    def from_json(cls, body: JsonObject) -> Self:
        """Wrap a JSON body."""
        return cls(metadata=ObjectMeta.model_validate(body.get("metadata") or {}), body=body)


class _RawNode(_RawObject):
    resource: ClassVar[ResourceInfo] = ResourceInfo("", "v1", "Node", "nodes", namespaced=False)


class _RawPod(_RawObject):
    resource: ClassVar[ResourceInfo] = ResourceInfo("", "v1", "Pod", "pods")


class ApiCluster:
    """A `Cluster` backed by an API server.

    Args:
        client: A client from the operator's runtime, with the autoscaler's own identity.
    """

    def __init__(self, client: Client) -> None:
        self._client = client

    def nodes(self) -> list[JsonObject]:
        """Return all nodes."""
        return [node.body for node in self._client.list(_RawNode).items]

    def pods(self) -> list[JsonObject]:
        """Return all pods."""
        return [pod.body for pod in self._client.list(_RawPod).items]

    def update_node(self, node: JsonObject, taints: list[JsonObject], *, unschedulable: bool | None) -> bool:
        """Patch a node's taints and cordon. Return False if the node was modified or deleted in the meantime."""
        # In a merge patch, None removes the field.
        spec: JsonObject = {"taints": taints or None}
        if unschedulable is not None:
            spec["unschedulable"] = unschedulable or None
        version = objects.metadata(node).get("resourceVersion")
        patch = MergePatch({"metadata": {"resourceVersion": version}, "spec": spec})
        try:
            self._client.patch(_RawNode, objects.name(node), namespace=None, patch=patch)
        except ConflictError, NotFoundError:
            return False
        return True

    def evict(self, pod: JsonObject) -> bool:
        """Request a pod's eviction. Return False if a PodDisruptionBudget blocks it."""
        try:
            self._client.evict(Pod.from_json(pod))
        except TooManyRequestsError:
            return False
        except NotFoundError, ConflictError:
            return True  # The pod is already gone. A conflict means that a new pod has its name.
        return True


__all__ = ["ApiCluster", "ApiError", "Cluster"]
