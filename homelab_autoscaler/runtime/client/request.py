"""Describes API requests: their URL paths, and the records that `Client` passes to its callbacks."""

import re
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Final, NamedTuple
from urllib.parse import quote, urlencode

if TYPE_CHECKING:
    from homelab_api.meta import KubeObject, ResourceInfo
    from homelab_autoscaler.runtime.errors import ApiError

_is_url_safe: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9.:-]*").fullmatch
"""Matches names that need no percent-encoding."""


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
RequestCheck = Callable[[RequestInfo, object], None]
"""Called before each request, with its JSON body or None. It raises to prevent the request."""


def collection_path(resource: ResourceInfo, namespace: str | None) -> str:
    """Return the path for listing and creating a kind. An empty `namespace` means all namespaces."""
    root = f"/apis/{resource.group}/{resource.version}" if resource.group else f"/api/{resource.version}"
    if resource.namespaced and namespace:
        return f"{root}/namespaces/{_quote_segment(namespace)}/{resource.plural}"
    return f"{root}/{resource.plural}"


def object_path(resource: ResourceInfo, name: str, namespace: str | None, subresource: str | None = None) -> str:
    """Return the path of an object or of its subresource.

    Raises:
        ValueError: The name or a required namespace is empty, "." or "..". The path would address something else.
    """
    if not name:
        raise ValueError(f"a {resource.kind} needs a name")
    if resource.namespaced and not namespace:
        raise ValueError(f'{resource.kind} "{name}" needs a namespace')
    path = f"{collection_path(resource, namespace)}/{_quote_segment(name)}"
    return f"{path}/{subresource}" if subresource else path


def with_query(path: str, query: Mapping[str, str | int | bool | None]) -> str:
    """Append a query string to a path. None values are omitted, and booleans become `true` and `false`."""
    entries = {
        key: str(value).lower() if isinstance(value, bool) else value
        for key, value in query.items()
        if value is not None
    }
    return f"{path}?{urlencode(entries)}" if entries else path


def _quote_segment(name: str) -> str:
    if _is_url_safe(name):
        return name
    if name in {".", ".."}:
        raise ValueError(f'"{name}" is not a valid object name: it is a relative segment in a URL path')
    return quote(name, safe=":")
