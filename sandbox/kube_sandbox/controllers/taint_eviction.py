"""The taint eviction controller, which deletes pods from nodes with NoExecute taints that they do not tolerate."""

from datetime import timedelta
from typing import TYPE_CHECKING, cast, override

from kube_sandbox.apimachinery import objects, resources, taints
from kube_sandbox.apimachinery.objects import ObjectKey
from kube_sandbox.client import STRATEGIC_PATCH
from kube_sandbox.framework.controller import Controller

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.client import ApiClient
    from kube_sandbox.clock import SandboxClock
    from kube_sandbox.framework.informer import InformerSet


class TaintEvictionController(Controller[ObjectKey]):
    """Deletes a pod when its toleration of a NoExecute taint is missing or has expired.

    `tolerationSeconds` counts from the taint's `timeAdded`, or from when the taint was first seen if that is unset. As
    upstream, PodDisruptionBudgets are ignored.
    """

    component = "taint-eviction-controller"

    def __init__(self, client: ApiClient, clock: SandboxClock, informers: InformerSet) -> None:
        super().__init__(client, clock, informers)
        # When each taint without `timeAdded` was first seen (monotonic time), by (node name, taint key).
        self._first_seen: dict[tuple[str, str], float] = {}
        self._nodes = self.informer(resources.NODES)
        self._pods = self.informer(resources.PODS)
        self._nodes.on_change(self._node_changed)
        self._pods.on_change(self._pod_changed)

    def _node_changed(self, old: JsonObject | None, new: JsonObject | None) -> None:
        node = cast("JsonObject", new or old)
        if new is None or (old is not None and taints.taints_of(old) == taints.taints_of(new)):
            return
        for pod in self._pods.where(lambda pod: objects.spec(pod).get("nodeName") == objects.name(node)):
            self.queue.add(objects.key(pod))

    def _pod_changed(self, _old: JsonObject | None, new: JsonObject | None) -> None:
        if new is not None and objects.spec(new).get("nodeName"):
            self.queue.add(objects.key(new))

    @override
    async def sync(self, key: ObjectKey) -> float | None:
        """Delete the pod if it may no longer stay on its node."""
        pod = self._pods.get(key)
        if pod is None or objects.is_deleting(pod) or objects.is_finished_pod(pod):
            return None
        node_name = str(objects.spec(pod).get("nodeName") or "")
        node = self._nodes.get(("", node_name))  # Nodes have no namespace.
        if node is None:
            return None
        no_execute = [taint for taint in taints.taints_of(node) if taint.get("effect") == "NoExecute"]
        self._forget_removed_taints(objects.name(node), no_execute)
        if not no_execute:
            return None
        tolerated_seconds = taints.toleration_seconds(no_execute, taints.tolerations_of(pod))
        if tolerated_seconds is None:  # The pod tolerates the taints forever.
            return None
        remaining = tolerated_seconds - self._taint_age(objects.name(node), no_execute)
        if tolerated_seconds > 0 and remaining > 0:
            return remaining
        await self._evict(pod)
        return None

    def _taint_age(self, node_name: str, no_execute: list[JsonObject]) -> float:
        """Return the seconds since the oldest of the taints was added."""
        ages: list[float] = []
        for taint in no_execute:
            added = objects.parse_time(taint.get("timeAdded"))
            if added is not None:
                ages.append((self.clock.now() - added) / timedelta(seconds=1))
            else:
                seen = self._first_seen.setdefault((node_name, str(taint["key"])), self.clock.monotonic())
                ages.append(self.clock.monotonic() - seen)
        return max(ages)

    def _forget_removed_taints(self, node_name: str, no_execute: list[JsonObject]) -> None:
        present = {str(taint["key"]) for taint in no_execute}
        for entry in [entry for entry in self._first_seen if entry[0] == node_name and entry[1] not in present]:
            del self._first_seen[entry]

    async def _evict(self, pod: JsonObject) -> None:
        namespace, name = objects.key(pod)
        condition = {
            "type": "DisruptionTarget",
            "status": "True",
            "reason": "DeletionByTaintManager",
            "message": "Taint manager: deleting due to NoExecute taint",
            "lastTransitionTime": objects.format_time(self.clock.now()),
        }
        await self.events.record(pod, "Normal", "TaintManagerEviction", f"Marking for deletion Pod {namespace}/{name}")
        # The UID makes both requests fail if the pod was replaced by another with the same name.
        patch = {"metadata": {"uid": objects.uid(pod)}, "status": {"conditions": [condition]}}
        await self.client.patch(resources.path(resources.PODS, namespace, name, "status"), patch, STRATEGIC_PATCH)
        options = {"preconditions": {"uid": objects.uid(pod)}}
        await self.client.delete(resources.path(resources.PODS, namespace, name), options)
