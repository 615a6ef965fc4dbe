"""The namespace controller, which deletes the contents of a terminating namespace and then finalizes it."""

from typing import TYPE_CHECKING, Final, override

from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.apimachinery.status import ApiStatusError
from kube_sandbox.client import MERGE_PATCH, ApiClient
from kube_sandbox.framework.controller import Controller
from kube_sandbox.framework.discovery import Discovery

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.clock import SandboxClock
    from kube_sandbox.framework.informer import InformerSet

_KUBERNETES_FINALIZER: Final = "kubernetes"


class NamespaceController(Controller[str]):
    """Completes the deletion of namespaces. The queue keys are namespace names.

    Once a namespace is empty, the `kubernetes` finalizer is removed through the `finalize` subresource. Until then, the
    namespace's conditions report the remaining objects and their finalizers.
    """

    component = "namespace-controller"

    def __init__(self, client: ApiClient, clock: SandboxClock, informers: InformerSet, *, retry: float = 0.5) -> None:
        """Create the controller. `retry` is the seconds between checks of a namespace that is not yet empty."""
        super().__init__(client, clock, informers)
        self._discovery = Discovery(client)
        self._retry_seconds = retry
        self._namespaces = self.informer(resources.NAMESPACES)
        self._namespaces.on_change(self._namespace_changed)

    def _namespace_changed(self, _old: JsonObject | None, new: JsonObject | None) -> None:
        if new is not None and objects.is_deleting(new):
            self.queue.add(objects.name(new))

    @override
    async def sync(self, key: str) -> float | None:
        """Delete the contents of a terminating namespace, and finalize it if nothing remains."""
        cached = self._namespaces.get(("", key))
        if cached is None or not objects.is_deleting(cached):
            return None
        if _KUBERNETES_FINALIZER not in (objects.spec(cached).get("finalizers") or []):
            return None
        remaining: dict[str, int] = {}
        finalizer_counts: dict[str, int] = {}
        for info in sorted(await self._discovery.deletable_resources(), key=lambda info: info.group_resource):
            if not info.namespaced:
                continue
            for obj in await self._delete_collection(resources.path(info, key)):
                remaining[info.group_resource] = remaining.get(info.group_resource, 0) + 1
                for finalizer in objects.finalizers(obj):
                    finalizer_counts[finalizer] = finalizer_counts.get(finalizer, 0) + 1
        live = await self.client.get(resources.path(resources.NAMESPACES, name=key))
        if objects.uid(live) != objects.uid(cached):
            return None  # This is a new namespace with the same name.
        if remaining:
            await self._update_conditions(live, remaining, finalizer_counts)
            return self._retry_seconds
        await self._finalize(live)
        return None

    async def _delete_collection(self, collection: str) -> list[JsonObject]:
        """Delete all objects of a collection, and return those that still exist afterwards."""
        try:
            if not (await self.client.list(collection)).get("items"):
                return []
            await self.client.delete(collection, {"propagationPolicy": "Background"})
            remaining: list[JsonObject] = (await self.client.list(collection)).get("items") or []
        except ApiStatusError as error:
            if error.code in (404, 405):
                return []  # The resource was removed or does not support deletecollection.
            raise
        return remaining

    async def _finalize(self, live: JsonObject) -> None:
        other_finalizers = [
            item for item in objects.spec(live).get("finalizers") or [] if item != _KUBERNETES_FINALIZER
        ]
        body = {**live, "spec": {**objects.spec(live), "finalizers": other_finalizers}}
        target = resources.path(resources.NAMESPACES, name=objects.name(live), sub="finalize")
        response = await self.client.request("PUT", target, body=body)
        if response.status == 409:
            self.queue.add(objects.name(live))

    async def _update_conditions(
        self, live: JsonObject, remaining: dict[str, int], finalizer_counts: dict[str, int]
    ) -> None:
        now = objects.format_time(self.clock.now())
        content = ", ".join(f"{kind} has {count} resource instances" for kind, count in sorted(remaining.items()))
        desired = {
            "NamespaceDeletionDiscoveryFailure": (
                "False",
                "ResourcesDiscovered",
                "All resources successfully discovered",
            ),
            "NamespaceDeletionContentFailure": ("False", "ContentDeleted", "All content successfully deleted"),
            "NamespaceContentRemaining": ("True", "SomeResourcesRemain", f"Some resources are remaining: {content}"),
        }
        if finalizer_counts:
            counted = ", ".join(
                f"{name} in {count} resource instances" for name, count in sorted(finalizer_counts.items())
            )
            message = f"Some content in the namespace has finalizers remaining: {counted}"
            desired["NamespaceFinalizersRemaining"] = ("True", "SomeFinalizersRemain", message)
        before: list[JsonObject] = objects.status(live).get("conditions") or []
        conditions = before
        for kind, (value, reason, message) in desired.items():
            entry = {"type": kind, "status": value, "reason": reason, "message": message, "lastTransitionTime": now}
            conditions = objects.with_condition(conditions, entry)
        if conditions == before:
            return
        target = resources.path(resources.NAMESPACES, name=objects.name(live), sub="status")
        await self.client.patch(target, {"status": {"conditions": conditions}}, MERGE_PATCH)
