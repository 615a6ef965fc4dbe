"""API discovery documents, both legacy and aggregated, and the /version document."""

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Callable

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.registry.resources import Registry, Resource, Subresource

# The Kubernetes version that this server emulates. A kubectl wrapper may use it to pick a matching kubectl.
VERSION: JsonObject = {
    "major": "1",
    "minor": "36",
    "gitVersion": "v1.36.2+sandbox",
    "gitCommit": "0000000000000000000000000000000000000000",
    "gitTreeState": "clean",
    "buildDate": "1970-01-01T00:00:00Z",
    "goVersion": "none",
    "compiler": "cpython",
    "platform": "any",
}
# The order in which kube-apiserver lists API groups. Other groups follow alphabetically.
_GROUP_ORDER = [
    "apps",
    "events.k8s.io",
    "authentication.k8s.io",
    "authorization.k8s.io",
    "autoscaling",
    "batch",
    "networking.k8s.io",
    "policy",
    "rbac.authorization.k8s.io",
    "admissionregistration.k8s.io",
    "apiextensions.k8s.io",
    "scheduling.k8s.io",
    "coordination.k8s.io",
]


class Discovery:
    """Builds discovery documents on demand and caches them until the registry changes."""

    def __init__(self, registry: Registry) -> None:
        self._registry = registry
        self._cache: dict[Any, Any] = {}
        self._registry_generation = -1

    def _cached[T](self, key: Any, build: Callable[[], T]) -> T:
        if self._registry_generation != self._registry.generation:
            self._cache.clear()
            self._registry_generation = self._registry.generation
        if key not in self._cache:
            self._cache[key] = build()
        document: T = self._cache[key]
        return document

    def _versions_by_group(self) -> dict[str, list[str]]:
        """Return the versions of each API group except the core group. The preferred version comes first."""
        versions_by_group: dict[str, list[str]] = {}
        for group, version in self._registry.group_versions():
            if group:
                versions_by_group.setdefault(group, []).append(version)
        rank = {name: index for index, name in enumerate(_GROUP_ORDER)}
        ordered = sorted(versions_by_group, key=lambda name: (rank.get(name, len(rank)), name))
        return {name: sorted(versions_by_group[name], key=_version_rank) for name in ordered}

    def api(self) -> JsonObject:
        """Return the legacy document for GET /api."""
        return {
            "kind": "APIVersions",
            "versions": ["v1"],
            "serverAddressByClientCIDRs": [{"clientCIDR": "0.0.0.0/0", "serverAddress": ""}],
        }

    def apis(self) -> JsonObject:
        """Return the legacy document for GET /apis."""
        return self._cached(
            "apis",
            lambda: {
                "kind": "APIGroupList",
                "apiVersion": "v1",
                "groups": [_group_entry(name, versions) for name, versions in self._versions_by_group().items()],
            },
        )

    def group(self, name: str) -> JsonObject | None:
        """Return the document for GET /apis/GROUP, or None if the group is not served."""
        versions = self._versions_by_group().get(name)
        return {"kind": "APIGroup", "apiVersion": "v1", **_group_entry(name, versions)} if versions else None

    def resources(self, group: str, version: str) -> JsonObject | None:
        """Return the document for GET /api/v1 or /apis/GROUP/VERSION, or None if the version is not served."""
        return self._cached(("resources", group, version), lambda: self._resources(group, version))

    def _resources(self, group: str, version: str) -> JsonObject | None:
        resources = self._registry.group_versions().get((group, version))
        if resources is None:
            return None
        entries: list[JsonObject] = []
        for resource in sorted(resources, key=lambda item: item.plural):
            entries.append(_resource_entry(resource))
            entries += [_subresource_entry(resource, item) for item in resource.subresources.values()]
        return {
            "kind": "APIResourceList",
            "apiVersion": "v1",
            "groupVersion": f"{group}/{version}" if group else version,
            "resources": entries,
        }

    def aggregated(self, version: str, *, core: bool) -> JsonObject:
        """Return the APIGroupDiscoveryList for GET /api (`core`) or GET /apis.

        `version` is the version of apidiscovery.k8s.io that the client requested.
        """
        return self._cached((version, core), lambda: self._aggregated(version, core=core))

    def _aggregated(self, discovery_version: str, *, core: bool) -> JsonObject:
        resources_by_group_version = self._registry.group_versions()
        groups = {"": ["v1"]} if core else self._versions_by_group()
        items = []
        for name, versions in groups.items():
            metadata = {"name": name, "creationTimestamp": None} if name else {"creationTimestamp": None}
            entries = [
                {
                    "version": version,
                    "freshness": "Current",
                    "resources": [
                        _aggregated_resource(resource)
                        for resource in sorted(resources_by_group_version[name, version], key=lambda item: item.plural)
                    ],
                }
                for version in versions
            ]
            items.append({"metadata": metadata, "versions": entries})
        return {
            "kind": "APIGroupDiscoveryList",
            "apiVersion": f"apidiscovery.k8s.io/{discovery_version}",
            "metadata": {},
            "items": items,
        }


def _version_rank(version: str) -> tuple[int, int, int, str]:
    """Return the sort key of an API version: stable before beta before alpha, then newest first.

    A name that is not a Kubernetes-style version sorts last, alphabetically.
    """
    for stage, suffix in ((1, "beta"), (2, "alpha")):
        if suffix in version:
            major, _, minor = version.removeprefix("v").partition(suffix)
            if major.isdigit():
                return (stage, -int(major), -int(minor or 0), "")
    major = version.removeprefix("v")
    return (0, -int(major), 0, "") if major.isdigit() else (3, 0, 0, version)


def _group_entry(name: str, versions: list[str]) -> JsonObject:
    entries = [{"groupVersion": f"{name}/{version}", "version": version} for version in versions]
    return {"name": name, "versions": entries, "preferredVersion": entries[0]}


def _resource_entry(resource: Resource) -> JsonObject:
    entry: JsonObject = {
        "name": resource.plural,
        "singularName": resource.singular,
        "namespaced": resource.namespaced,
        "kind": resource.kind,
        "verbs": list(resource.verbs),
    }
    if resource.short_names:
        entry["shortNames"] = list(resource.short_names)
    if resource.categories:
        entry["categories"] = list(resource.categories)
    return entry


def _subresource_entry(resource: Resource, item: Subresource) -> JsonObject:
    entry: JsonObject = {
        "name": f"{resource.plural}/{item.name}",
        "singularName": "",
        "namespaced": resource.namespaced,
        "kind": item.kind,
        "verbs": list(item.verbs),
    }
    if item.group is not None:
        entry["group"] = item.group
        entry["version"] = item.version
    return entry


def _aggregated_resource(resource: Resource) -> JsonObject:
    kind = {"group": resource.group, "version": resource.version, "kind": resource.kind}
    entry: JsonObject = {
        "resource": resource.plural,
        "responseKind": kind,
        "scope": "Namespaced" if resource.namespaced else "Cluster",
        "singularResource": resource.singular,
        "verbs": list(resource.verbs),
    }
    if resource.short_names:
        entry["shortNames"] = list(resource.short_names)
    if resource.categories:
        entry["categories"] = list(resource.categories)
    if resource.subresources:
        entry["subresources"] = [
            {
                "subresource": item.name,
                "responseKind": {
                    "group": resource.group if item.group is None else item.group,
                    "version": item.version or resource.version,
                    "kind": item.kind,
                },
                "verbs": list(item.verbs),
            }
            for item in resource.subresources.values()
        ]
    return entry
