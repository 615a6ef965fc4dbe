"""The pod garbage collector, which removes pods whose node is gone and terminating pods that were never scheduled."""

from typing import TYPE_CHECKING, cast, override

from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.apimachinery.objects import ObjectKey
from kube_sandbox.client import STRATEGIC_PATCH
from kube_sandbox.framework.controller import Controller

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.client import ApiClient
    from kube_sandbox.clock import SandboxClock
    from kube_sandbox.framework.informer import InformerSet


class PodGarbageCollector(Controller[ObjectKey]):
    """Force-deletes pods that no kubelet will clean up.

    A node must be missing for a quarantine period first, because it may register again under the same name.
    """

    component = "pod-garbage-collector"

    def __init__(
        self, client: ApiClient, clock: SandboxClock, informers: InformerSet, *, quarantine: float = 40.0
    ) -> None:
        """Create the controller.

        `quarantine` is the seconds that a node must be missing before its pods are deleted.
        """
        super().__init__(client, clock, informers)
        self._quarantine = quarantine
        self._missing_since: dict[str, float] = {}
        self._nodes = self.informer(resources.NODES)
        self._pods = self.informer(resources.PODS)
        self._nodes.on_change(self._node_changed)
        self._pods.on_change(lambda _, new: self.queue.add(objects.key(new)) if new is not None else None)

    def _node_changed(self, old: JsonObject | None, new: JsonObject | None) -> None:
        name = objects.name(cast("JsonObject", new or old))
        if new is not None:
            self._missing_since.pop(name, None)
            return
        for pod in self._pods.where(lambda pod: objects.spec(pod).get("nodeName") == name):
            self.queue.add(objects.key(pod))

    @override
    async def sync(self, key: ObjectKey) -> float | None:
        """Force-delete the pod if it has no kubelet that could finish its deletion."""
        pod = self._pods.get(key)
        if pod is None:
            return None
        node = str(objects.spec(pod).get("nodeName") or "")
        if not node:
            if objects.is_deleting(pod):
                await self._force_delete(pod, message="")
            return None
        if self._nodes.get(("", node)) is not None:  # A Node has no namespace.
            return None
        since = self._missing_since.setdefault(node, self.clock.monotonic())
        remaining = since + self._quarantine - self.clock.monotonic()
        if remaining > 0:
            return remaining
        # The cache may be out of date, so confirm on the API server that the node is gone.
        response = await self.client.request("GET", resources.path(resources.NODES, name=node))
        if response.status != 404:
            return self._quarantine
        await self._force_delete(pod, f"PodGC: node no longer exists: {node}")
        return None

    async def _force_delete(self, pod: JsonObject, message: str) -> None:
        """Delete a pod without a grace period.

        An unfinished pod is first marked as Failed, with a DisruptionTarget condition if there is a `message`.
        """
        namespace, name = objects.key(pod)
        target = resources.path(resources.PODS, namespace, name)
        if not objects.is_finished_pod(pod):
            status: JsonObject = {"phase": "Failed"}
            if message:
                condition = {
                    "type": "DisruptionTarget",
                    "status": "True",
                    "reason": "DeletionByPodGC",
                    "message": message,
                    "lastTransitionTime": objects.format_time(self.clock.now()),
                }
                status["conditions"] = [condition]
            patch = {"metadata": {"uid": objects.uid(pod)}, "status": status}
            await self.client.patch(f"{target}/status", patch, STRATEGIC_PATCH)
        await self.client.delete(target, {"gracePeriodSeconds": 0, "preconditions": {"uid": objects.uid(pod)}})
