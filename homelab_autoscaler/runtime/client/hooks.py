"""The types that `Client` passes to its request and write callbacks."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from homelab_api.meta import KubeObject
    from homelab_autoscaler.runtime.errors import ApiError


class Write(NamedTuple):
    """A write that the API server accepted.

    Attributes:
        kind: The model class of the object.
        namespace: The namespace, or "" for a cluster-scoped object.
        name: The name of the object.
        uid: The UID of the object, or "" if the response did not contain it.
        resource_version: The version after the write, or "" if the object no longer exists.
        deleted: Whether the write was a delete.
    """

    kind: type[KubeObject]
    namespace: str
    name: str
    uid: str
    resource_version: str
    deleted: bool = False


class RequestInfo(NamedTuple):
    """The verb and the target of an API request.

    Attributes:
        verb: The RBAC verb: get, list, create, update, patch or delete.
        kind: The model class of the object.
        namespace: The namespace, or "" for a cluster-scoped object or a list across all namespaces.
        name: The name of the object, or "" for a list or a create with a generated name.
        subresource: The subresource, or "" for the object itself.
        dry_run: Whether the request is a server-side dry run.
    """

    verb: str
    kind: type[KubeObject]
    namespace: str
    name: str = ""
    subresource: str = ""
    dry_run: bool = False

    @property
    def is_read(self) -> bool:
        """Whether the verb is read-only."""
        return self.verb in {"get", "list", "watch"}


WriteObserver = Callable[[Write], None]
ResponseObserver = Callable[[RequestInfo, "ApiError | None"], None]
"""Called with each request and its error, or with None if the request succeeded."""
RequestCheck = Callable[[RequestInfo], None]
"""Called before each request. It raises to prevent the request."""
