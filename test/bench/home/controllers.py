"""Minimal versions of the controllers that a home cluster has and the sandbox lacks."""

from collections import Counter
from typing import TYPE_CHECKING, Final

from virtual import longhorn

from kube_sandbox.apimachinery import objects, resources, taints
from kube_sandbox.apimachinery.types import ResourceInfo
from kube_sandbox.framework.controller import Controller
from kube_sandbox.scheduling.nodes import footprint, node_state

if TYPE_CHECKING:
    import random
    from collections.abc import Sequence

    from homelab_api.meta import JsonObject
    from kube_sandbox.client import ApiClient
    from kube_sandbox.clock import SandboxClock
    from kube_sandbox.framework.informer import InformerSet

STATEFUL_SETS: Final = ResourceInfo("apps", "v1", "StatefulSet", "statefulsets")
CRON_JOBS: Final = ResourceInfo("batch", "v1", "CronJob", "cronjobs")
# The defaults of the descheduler's Helm chart, as shares of a node's allocatable resources.
_UNDERUSED, _OVERUSED = 0.2, 0.5
_BALANCED: Final = ("cpu", "memory", "pods")


def owner_kind(pod: JsonObject) -> str:
    return (objects.controller_of(pod) or {}).get("kind", "")


def owned_by(owner: JsonObject) -> JsonObject:
    """Return the metadata that makes `owner` the controller of an object."""
    reference = {key: owner[key] for key in ("apiVersion", "kind")} | {"name": objects.name(owner)}
    return {"ownerReferences": [reference | {"uid": objects.uid(owner), "controller": True}]}


async def evict(client: ApiClient, pod: JsonObject) -> bool:
    """Request a pod's eviction, and return whether it was accepted."""
    body = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": objects.name(pod)}}
    response = await client.request("POST", resources.path(resources.PODS, *objects.key(pod), "eviction"), body=body)
    return response.status < 300


class StatefulSetController(Controller[str]):
    """Creates the missing pods of StatefulSets with one replica."""

    component = "statefulset-controller"

    def __init__(self, client: ApiClient, clock: SandboxClock, informers: InformerSet) -> None:
        super().__init__(client, clock, informers)
        self._pods = self.informer(resources.PODS)
        self._stateful_sets = self.informer(STATEFUL_SETS)
        self._stateful_sets.on_change(lambda *_: self.queue.add("all"))
        self._pods.on_change(lambda _, new: self.queue.add("all") if new is None else None)

    async def sync(self, key: str) -> None:
        for owner in self._stateful_sets.items():
            namespace, name, template = objects.namespace(owner), f"{objects.name(owner)}-0", owner["spec"]["template"]
            if self._pods.get((namespace, name)) is None:
                metadata = template["metadata"] | owned_by(owner) | {"name": name}
                body = {"metadata": metadata, "spec": template["spec"]}
                self._pods.observe(await self.client.create(resources.path(resources.PODS, namespace), body))


async def deschedule(
    client: ApiClient, nodes: Sequence[JsonObject], pods: Sequence[JsonObject], rng: random.Random
) -> int:
    """Evict pods from overused nodes while underused nodes have room, and return how many were evicted.

    This follows the LowNodeUtilization plugin with the chart's defaults: pods with an emptyDir are evicted, and pods
    with a PersistentVolumeClaim are not. Unlike the real plugin it skips Jobs, so only the operator can evict one.
    """
    states = [
        node_state(node, (pod for pod in pods if pod["spec"].get("nodeName") == objects.name(node)))
        for node in nodes
        if objects.condition_is(node, "Ready")
    ]
    targets = [
        state
        for state in states
        if not state.node["spec"].get("unschedulable")
        and all(state.used[name] <= _UNDERUSED * state.allocatable[name] for name in _BALANCED)
    ]
    room = Counter({name: sum(_OVERUSED * s.allocatable[name] - s.used[name] for s in targets) for name in _BALANCED})
    evicted = 0
    for state in states:
        used = Counter(state.used)
        movable = [pod for pod in state.pods if _is_movable(pod) and any(_tolerates(pod, s.node) for s in targets)]
        movable.sort(key=objects.name)
        rng.shuffle(movable)
        for pod in sorted(movable, key=lambda pod: "cpu" in footprint(pod).requests):  # BestEffort pods come first.
            is_overused = any(used[name] > _OVERUSED * state.allocatable[name] for name in _BALANCED)
            if is_overused and all(room[name] > 0 for name in _BALANCED) and await evict(client, pod):
                used.subtract(footprint(pod).requests)
                room.subtract(footprint(pod).requests)
                evicted += 1
    return evicted


def _is_movable(pod: JsonObject) -> bool:
    has_claim = any("persistentVolumeClaim" in volume for volume in pod["spec"].get("volumes") or [])
    return owner_kind(pod) in {"ReplicaSet", "StatefulSet"} and not has_claim and not objects.is_deleting(pod)


def _tolerates(pod: JsonObject, node: JsonObject) -> bool:
    effects = {"NoSchedule", "NoExecute", "PreferNoSchedule"}  # The real plugin does not exempt PreferNoSchedule.
    # The real Longhorn's pods have no toleration. The simulated one is meant only for the scheduler.
    tolerations = [] if objects.namespace(pod) == longhorn.NAMESPACE else taints.tolerations_of(pod)
    return taints.first_untolerated(taints.taints_of(node), tolerations, effects) is None
