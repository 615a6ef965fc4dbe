"""API discovery for Cluster API kinds and schedule providers, whose versions and plural names are not fixed.

Results are cached for ten minutes. A missing kind is looked up again after five seconds, because its provider may be in
the middle of being installed.
"""

import threading
from dataclasses import dataclass
from functools import cache
from typing import TYPE_CHECKING, Final, cast

from pydantic import Field

from homelab_api.meta import JsonObject, KubeObject, ResourceInfo
from homelab_autoscaler.runtime.client.discovery import get_document
from homelab_autoscaler.runtime.errors import KindNotServedError, NotFoundError

if TYPE_CHECKING:
    from homelab_autoscaler.runtime import Client, Clock

CORE_GROUP: Final = "cluster.x-k8s.io"
"""API group of the Machine and Cluster kinds."""
CONTROL_PLANE_GROUP: Final = "controlplane.cluster.x-k8s.io"
"""API group of the control plane objects whose version the operator reads."""
MACHINE_VERSIONS: Final = ("v1beta2", "v1beta1")
"""Supported versions of Machine, in order of preference."""
_CACHE_TTL: Final = 600.0
_MISSING_KIND_TTL: Final = 5.0


class Unstructured(KubeObject):
    """An object whose kind is only known at run time. Its spec and status are plain JSON."""

    spec: JsonObject = Field(default_factory=dict)
    status: JsonObject = Field(default_factory=dict)


@cache
def model_for(resource: ResourceInfo) -> type[Unstructured]:
    """Return the model class for a resource. The same resource always gives the same class."""
    return cast("type[Unstructured]", type(resource.kind, (Unstructured,), {"resource": resource}))


@dataclass(frozen=True, slots=True)
class _CachedGroup:
    """The cached resources of an API group, preferred version first."""

    resources: tuple[ResourceInfo, ...]
    fetched_at: float


class KindDiscovery:
    """Resolves kinds to API resources, with a cache. Thread-safe."""

    def __init__(self, client: Client, clock: Clock) -> None:
        self._client = client
        self._clock = clock
        self._lock = threading.Lock()
        self._groups: dict[str, _CachedGroup] = {}

    def find(self, group: str, kind: str, version: str = "") -> type[Unstructured] | None:
        """Return the model of a kind, or None if the kind is not served at all.

        If `version` is empty or not served, the model is for the version that the API server prefers.

        Raises:
            ApiError: Discovery failed.
        """
        resources = self._resources(group, kind)
        exact = next((resource for resource in resources if resource.version == version), None)
        return model_for(exact or resources[0]) if resources else None

    def machine_kind(self) -> type[Unstructured] | None:
        """Return the model of Cluster API's Machine, or None if no supported version is served.

        Raises:
            ApiError: Discovery failed.
        """
        served = {resource.version: resource for resource in self._resources(CORE_GROUP, "Machine")}
        version = next((version for version in MACHINE_VERSIONS if version in served), None)
        return model_for(served[version]) if version else None

    def versions(self, group: str, kind: str) -> tuple[str, ...]:
        """Return the versions in which a kind is served.

        Raises:
            ApiError: Discovery failed.
        """
        return tuple(resource.version for resource in self._resources(group, kind))

    def get_object(self, kind: type[Unstructured], name: str, namespace: str) -> Unstructured | None:
        """Get an object. Return None if it does not exist or its kind is no longer served.

        If only the cached version is no longer served, refresh the cache and retry.

        Raises:
            ApiError: The request failed for another reason.
        """
        try:
            return self._client.get(kind, name, namespace)
        except NotFoundError:
            return None
        except KindNotServedError:
            group = kind.resource.group
            self.forget(group)
            refreshed = self.find(group, kind.resource.kind, kind.resource.version)
            if refreshed is None:
                return None
            if refreshed is kind:
                raise  # Discovery still lists this version, so a retry would send the same request.
            return self.get_object(refreshed, name, namespace)

    def forget(self, group: str) -> None:
        """Drop the cached resources of an API group."""
        with self._lock:
            self._groups.pop(group, None)

    def _resources(self, group: str, kind: str) -> list[ResourceInfo]:
        cached = self._groups.get(group)
        if cached is not None:
            resources = [resource for resource in cached.resources if resource.kind == kind]
            ttl = _CACHE_TTL if resources else _MISSING_KIND_TTL
            if self._clock.monotonic() - cached.fetched_at < ttl:
                return resources
        fresh = _CachedGroup(tuple(self._fetch_group(group)), self._clock.monotonic())
        with self._lock:
            self._groups[group] = fresh
        return [resource for resource in fresh.resources if resource.kind == kind]

    def _fetch_group(self, group: str) -> list[ResourceInfo]:
        document = get_document(self._client, self._clock, f"/apis/{group}")
        resources = []
        for version in [entry["version"] for entry in document.get("versions") or []]:
            listed = get_document(self._client, self._clock, f"/apis/{group}/{version}").get("resources") or []
            resources += [
                ResourceInfo(group, version, entry["kind"], entry["name"], namespaced=entry["namespaced"])
                for entry in listed
                if "/" not in entry["name"]  # Skip subresources, such as `machines/status`.
            ]
        return resources
