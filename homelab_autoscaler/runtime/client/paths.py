"""Builds the URL paths of the Kubernetes API."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final
from urllib.parse import quote, urlencode

if TYPE_CHECKING:
    from collections.abc import Mapping

    from homelab_api.meta import ResourceInfo

_IS_URL_SAFE: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9.:-]*").fullmatch
"""Matches names that need no percent-encoding."""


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
        key: ("true" if value else "false") if isinstance(value, bool) else value
        for key, value in query.items()
        if value is not None
    }
    return f"{path}?{urlencode(entries)}" if entries else path


def _quote_segment(name: str) -> str:
    if _IS_URL_SAFE(name):
        return name
    if name in {".", ".."}:
        raise ValueError(f'"{name}" is no name of an object: in a path it means another place')
    return quote(name, safe=":")
