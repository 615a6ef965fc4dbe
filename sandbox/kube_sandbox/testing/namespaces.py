"""Force-deletes a test's namespace, without relying on a namespace controller or on the operator under test."""

from typing import TYPE_CHECKING, Final

from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.apimachinery.status import ApiStatusError
from kube_sandbox.client import MERGE_PATCH
from kube_sandbox.framework.discovery import Discovery

if TYPE_CHECKING:
    from kube_sandbox.client import ApiClient

_FORCE_DELETE_OPTIONS: Final = {"gracePeriodSeconds": 0, "propagationPolicy": "Background"}


async def force_delete_namespace(client: ApiClient, name: str) -> None:
    """Delete a namespace and its contents immediately, ignoring grace periods and removing finalizers.

    It is safe for a namespace controller to run at the same time.

    Raises:
        ApiStatusError: The server denied a request.
        ConnectionLostError: The server is unreachable.
    """
    target = resources.path(resources.NAMESPACES, name=name)
    await client.request("DELETE", target)
    for info in await Discovery(client).deletable_resources():
        if info.namespaced:
            await _force_delete_collection(client, resources.path(info, name))
    await _remove_finalizers(client, target)
    while (current := await client.request("GET", target)).status != 404:
        live = current.json()
        live["spec"]["finalizers"] = []
        response = await client.request("PUT", f"{target}/finalize", body=live)
        if response.status not in {200, 404, 409}:  # 404 or 409: it was deleted or changed after the GET.
            client.raise_api_error(response)


async def _force_delete_collection(client: ApiClient, collection: str) -> None:
    response = await client.request("GET", collection)
    if response.status != 200 or not response.json()["items"]:
        return  # The resource is no longer served, or has no objects.
    await client.request("DELETE", collection, body=_FORCE_DELETE_OPTIONS)
    for remaining in (await client.list(collection))["items"]:
        await _remove_finalizers(client, f"{collection}/{objects.name(remaining)}")


async def _remove_finalizers(client: ApiClient, target: str) -> None:
    try:
        await client.patch(target, {"metadata": {"finalizers": None}}, MERGE_PATCH)
    except ApiStatusError as error:
        if error.code != 404:
            raise
