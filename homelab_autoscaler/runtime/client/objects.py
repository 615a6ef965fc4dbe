"""Common requests for a single object. All of them bypass the cache and can raise `ApiError`."""

from typing import TYPE_CHECKING, Protocol

from homelab_api.meta import KubeObject
from homelab_autoscaler.runtime.client.patch import MergePatch
from homelab_autoscaler.runtime.errors import NotFoundError

if TYPE_CHECKING:
    from collections.abc import Mapping

    from homelab_autoscaler.runtime.client.client import Client


class ObjectReader(Protocol):
    """The part of `Client` that reads one object."""

    def get[T: KubeObject](self, kind: type[T], name: str, namespace: str | None = None) -> T:
        """Read an object from the API server."""


def get_or_none[T: KubeObject](
    client: ObjectReader, kind: type[T], name: str, namespace: str | None = None
) -> T | None:
    """Read an object. Return None if it does not exist, or if the name is empty."""
    try:
        return client.get(kind, name, namespace) if name else None
    except NotFoundError:
        return None


def reread[T: KubeObject](client: ObjectReader, obj: T) -> T | None:
    """Read an object again. Return None if it was deleted, even if a new object has its name."""
    current = get_or_none(client, type(obj), obj.name, obj.namespace or None)
    return current if current is not None and current.uid == obj.uid else None


def patch_metadata[T: KubeObject](client: Client, obj: T, metadata: Mapping[str, object], **fields: object) -> T:
    """Send a merge patch for the metadata and any other top-level `fields`. Return the updated object.

    Raises:
        ConflictError: The object has changed since it was read.
    """
    body = {"metadata": {**metadata, "resourceVersion": obj.metadata.resource_version}, **fields}
    return client.patch(type(obj), obj.name, obj.namespace or None, MergePatch(body))


def is_older(version: str, than: str) -> bool:
    """Return whether one resourceVersion is older than another. False if they are not comparable.

    The versions of one kind are increasing integers. Kubernetes guarantees this since 1.35, and earlier releases
    behave the same way.
    """
    if not (version.isdigit() and than.isdigit()):
        return False
    return int(version) < int(than)


def add_finalizer[T: KubeObject](client: Client, obj: T, finalizer: str, **metadata: object) -> T:
    """Add the finalizer and write `metadata` in one patch. See `patch_metadata`."""
    return patch_metadata(
        client, obj, {"uid": obj.uid, "finalizers": [*obj.metadata.finalizers, finalizer], **metadata}
    )


def remove_finalizer[T: KubeObject](client: Client, obj: T, finalizer: str) -> T:
    """Remove the finalizer. See `patch_metadata`."""
    kept = [entry for entry in obj.metadata.finalizers if entry != finalizer]
    return patch_metadata(client, obj, {"uid": obj.uid, "finalizers": kept or None})
