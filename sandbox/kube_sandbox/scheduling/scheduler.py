"""The scheduling loop. It schedules pods one at a time, by highest priority and then by age."""

from typing import TYPE_CHECKING, Final, Literal, override

from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.client import STRATEGIC_PATCH
from kube_sandbox.framework.controller import Controller
from kube_sandbox.scheduling.fit import select_node
from kube_sandbox.scheduling.nodes import node_state

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.client import ApiClient
    from kube_sandbox.clock import SandboxClock
    from kube_sandbox.framework.informer import InformerSet

SCHEDULER_NAME: Final = "default-scheduler"
# The only key in the queue. Each sync is one round over all pending pods.
_QUEUE_KEY: Final = "round"


class Scheduler(Controller[Literal["round"]]):
    """Tries to schedule all pending pods whenever a relevant pod, node or volume changes.

    Not simulated: preemption, preferred affinity other than anti-affinity, preferred topology spread (including the
    default that spreads the replicas of a controller), image locality, `namespaceSelector` and `mismatchLabelKeys` in
    pod affinity, and the binding of volumes. A PersistentVolumeClaim counts as bound if it has a `volumeName`.
    """

    component = SCHEDULER_NAME

    def __init__(self, client: ApiClient, clock: SandboxClock, informers: InformerSet) -> None:
        super().__init__(client, clock, informers)
        self._nodes = self.informer(resources.NODES)
        self._pods = self.informer(resources.PODS)
        self._nodes.on_change(self._node_changed)
        self._pods.on_change(self._pod_changed)
        self._claims = self.informer(resources.PERSISTENT_VOLUME_CLAIMS)
        self._volumes = self.informer(resources.PERSISTENT_VOLUMES)
        for informer in (self._claims, self._volumes):
            informer.on_change(lambda _old, _new: self.queue.add(_QUEUE_KEY))

    def _node_changed(self, old: JsonObject | None, new: JsonObject | None) -> None:
        if old is None or new is None or _scheduling_fields(old) != _scheduling_fields(new):
            self.queue.add(_QUEUE_KEY)

    def _pod_changed(self, old: JsonObject | None, new: JsonObject | None) -> None:
        became_pending = new is not None and _needs_scheduling(new) and (old is None or not _needs_scheduling(old))
        # A pod that leaves frees resources. A pod that arrives may satisfy the affinity of a pending pod.
        arrived_or_left = (old is not None and _occupies_node(old)) != (new is not None and _occupies_node(new))
        # A terminating pod no longer counts for topology spread.
        if became_pending or arrived_or_left or (new is not None and objects.is_deleting(new)):
            self.queue.add(_QUEUE_KEY)

    @override
    async def sync(self, key: Literal["round"]) -> float | None:
        """Bind every pending pod that fits on a node, and mark the others as unschedulable."""
        del key
        pending = self._pods.where(_needs_scheduling)
        if not pending:
            return None
        by_node: dict[str, list[JsonObject]] = {}
        for pod in self._pods.where(_occupies_node):
            by_node.setdefault(str(objects.spec(pod)["nodeName"]), []).append(pod)
        node_states = {
            objects.name(node): node_state(node, by_node.get(objects.name(node), ())) for node in self._nodes.items()
        }
        pending.sort(key=_scheduling_order)
        for pod in pending:
            volumes, message = self._volumes_of(pod)
            state, message = (None, message) if message else select_node(pod, list(node_states.values()), volumes)
            if state is None:
                await self._mark_unschedulable(pod, message)
                continue
            node_name = objects.name(state.node)
            await self._bind(pod, node_name)
            node_states[node_name] = state.with_pod(pod)
        return None

    def _volumes_of(self, pod: JsonObject) -> tuple[list[JsonObject], str]:
        """Return the pod's PersistentVolumes, and a message if one of its claims is missing or unbound."""
        volumes = []
        for source in objects.spec(pod).get("volumes") or []:
            if not source.get("persistentVolumeClaim"):
                continue
            name = source["persistentVolumeClaim"]["claimName"]
            claim = self._claims.get((objects.namespace(pod), name))
            if claim is None:
                return [], f'persistentvolumeclaim "{name}" not found'
            volume = self._volumes.get(("", objects.spec(claim).get("volumeName", "")))
            if volume is None:
                return [], "pod has unbound immediate PersistentVolumeClaims"
            volumes.append(volume)
        return volumes, ""

    async def _bind(self, pod: JsonObject, node: str) -> None:
        namespace, name = objects.key(pod)
        body: JsonObject = {
            "apiVersion": "v1",
            "kind": "Binding",
            "metadata": {"name": name, "namespace": namespace, "uid": objects.uid(pod)},
            "target": {"apiVersion": "v1", "kind": "Node", "name": node},
        }
        response = await self.client.request(
            "POST", resources.path(resources.PODS, namespace, name, "binding"), body=body
        )
        if response.status in (404, 409):
            return  # The pod was deleted or is already bound. The watch will deliver the change.
        text = f"Successfully assigned {namespace}/{name} to {node}"
        await self.events.record(pod, "Normal", "Scheduled", text)

    async def _mark_unschedulable(self, pod: JsonObject, message: str) -> None:
        existing = objects.condition(pod, "PodScheduled")
        if existing is not None and existing.get("status") == "False" and existing.get("message") == message:
            return
        now = objects.format_time(self.clock.now())
        entry = {
            "type": "PodScheduled",
            "status": "False",
            "reason": "Unschedulable",
            "message": message,
            "lastTransitionTime": (existing or {}).get("lastTransitionTime") or now,
        }
        namespace, name = objects.key(pod)
        patch = {"metadata": {"uid": objects.uid(pod)}, "status": {"conditions": [entry]}}
        stored = await self.client.patch(
            resources.path(resources.PODS, namespace, name, "status"), patch, STRATEGIC_PATCH
        )
        self._pods.observe(stored)  # Update the cache, so that the next round does not repeat the patch and the Event.
        await self.events.record(pod, "Warning", "FailedScheduling", message)


def _needs_scheduling(pod: JsonObject) -> bool:
    spec = objects.spec(pod)
    return (
        not spec.get("nodeName")
        and spec.get("schedulerName") in (None, "", SCHEDULER_NAME)
        and not spec.get("schedulingGates")
        and not objects.is_deleting(pod)
        and not objects.is_finished_pod(pod)
    )


def _occupies_node(pod: JsonObject) -> bool:
    return bool(objects.spec(pod).get("nodeName")) and not objects.is_finished_pod(pod)


def _scheduling_order(pod: JsonObject) -> tuple[int, str, str, str]:
    created = str(objects.metadata(pod).get("creationTimestamp") or "")
    return (-int(objects.spec(pod).get("priority") or 0), created, *objects.key(pod))


def _scheduling_fields(node: JsonObject) -> tuple[object, ...]:
    """Return the node fields that affect scheduling, so that heartbeats do not trigger a sync."""
    spec, status = objects.spec(node), objects.status(node)
    return (
        spec.get("unschedulable"),
        spec.get("taints"),
        objects.labels(node),
        status.get("allocatable"),
        status.get("capacity"),
    )
