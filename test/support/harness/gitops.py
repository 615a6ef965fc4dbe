"""What a GitOps tool does to objects. Its manifests have no annotations, finalizers or status."""

from typing import TYPE_CHECKING

from homelab_autoscaler.runtime import get_or_none

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject, KubeObject
    from homelab_autoscaler.runtime import Client


def manifest_of(obj: KubeObject, annotations: dict[str, str] | None = None) -> JsonObject:
    """Return the object as it would be stored in Git."""
    metadata = {"name": obj.name, "namespace": obj.namespace, "labels": obj.metadata.labels}
    return {
        "apiVersion": obj.resource.api_version,
        "kind": obj.resource.kind,
        "metadata": metadata | {"annotations": annotations or {}},
        "spec": obj.to_json()["spec"],
    }


def prune(client: Client, obj: KubeObject) -> None:
    """Delete the object after its dependents, as Argo CD does."""
    client.delete(type(obj), obj.name, obj.namespace, propagation="Foreground")


def is_gone(client: Client, obj: KubeObject) -> bool:
    return get_or_none(client, type(obj), obj.name, obj.namespace) is None


def create(client: Client, obj: KubeObject, annotations: dict[str, str] | None = None) -> None:
    """Create a pruned object again."""
    client.create_json(type(obj), manifest_of(obj, annotations), obj.namespace)


def replace(client: Client, obj: KubeObject) -> None:
    """Do what `kubectl replace` and Argo CD's `Replace=true` do. The object keeps its UID and status."""
    current = client.get(type(obj), obj.name, obj.namespace)
    metadata = current.metadata.model_copy(update={"annotations": {}, "finalizers": []})
    client.update(current.model_copy(update={"metadata": metadata}))
