"""Finds the resources that an API server serves, using the legacy (non-aggregated) discovery endpoints."""

from typing import TYPE_CHECKING, Final

from kube_sandbox.apimachinery import resources
from kube_sandbox.apimachinery.status import ApiStatusError
from kube_sandbox.apimachinery.types import JsonObject, ResourceInfo

if TYPE_CHECKING:
    from kube_sandbox.client import ApiClient

_REQUIRED_VERBS: Final = frozenset({"list", "watch", "delete"})


class Discovery:
    """A cached discovery client that maps kinds to resources."""

    def __init__(self, client: ApiClient) -> None:
        self._client = client
        self._by_kind: dict[tuple[str, str], ResourceInfo] = {}

    async def deletable_resources(self) -> set[ResourceInfo]:
        """Refresh the cache and return all resources that support list, watch and delete.

        Each resource is returned in its group's preferred version.
        """
        deletable: set[ResourceInfo] = set()
        by_kind: dict[tuple[str, str], ResourceInfo] = {}
        for group, version in await self._preferred_versions():
            api_version = f"{group}/{version}" if group else version
            try:
                resource_list = await self._client.get(resources.group_version_path(api_version))
            except ApiStatusError as error:
                if error.code == 404:
                    continue  # The group was removed after it was listed.
                raise
            for entry in resource_list.get("resources") or []:
                if "/" in entry["name"]:
                    continue  # A subresource, such as pods/status.
                info = ResourceInfo(group, version, entry["kind"], entry["name"], namespaced=entry["namespaced"])
                by_kind[group, entry["kind"]] = info
                if set(entry.get("verbs") or []) >= _REQUIRED_VERBS:
                    deletable.add(info)
        self._by_kind = by_kind
        return deletable

    async def _preferred_versions(self) -> list[tuple[str, str]]:
        groups: JsonObject = await self._client.get("/apis")
        preferred = [(group["name"], group["preferredVersion"]["version"]) for group in groups.get("groups") or []]
        return [("", "v1"), *preferred]

    def cached_resource(self, api_version: str, kind: str) -> ResourceInfo:
        """Return the cached resource for a kind. Only the group of `api_version` is compared.

        Raises:
            LookupError: The kind is not in the cache.
        """
        group = api_version.rpartition("/")[0]
        try:
            return self._by_kind[group, kind]
        except KeyError:
            raise LookupError(f'no resource of kind "{kind}" in "{api_version}" is served') from None

    async def resource(self, api_version: str, kind: str) -> ResourceInfo:
        """Return the resource for a kind, refreshing the cache once if the kind is unknown.

        Raises:
            LookupError: The server does not serve the kind.
        """
        try:
            return self.cached_resource(api_version, kind)
        except LookupError:
            await self.deletable_resources()  # Called only to refresh the cache.
            return self.cached_resource(api_version, kind)
