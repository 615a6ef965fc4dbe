"""The node lifecycle controller, which marks nodes without a heartbeat as Unknown and taints nodes by condition.

It also marks the pods of an unready node as not ready.
"""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, cast, override

from kube_sandbox.apimachinery import objects, resources, taints
from kube_sandbox.client import MERGE_PATCH, STRATEGIC_PATCH
from kube_sandbox.framework.controller import Controller

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.client import ApiClient
    from kube_sandbox.clock import SandboxClock
    from kube_sandbox.framework.informer import InformerSet

_STOPPED_POSTING_MESSAGE: Final = "Kubelet stopped posting node status."
_NEVER_POSTED_MESSAGE: Final = "Kubelet never posted node status."
_CONDITIONS: Final = ("Ready", "MemoryPressure", "DiskPressure", "PIDPressure")
_MANAGED_TAINT_KEYS: Final = frozenset(
    {taints.NOT_READY, taints.UNREACHABLE, taints.UNSCHEDULABLE, *taints.CONDITION_TAINTS.values()}
)


@dataclass
class _NodeHealth:
    """A node's latest heartbeat values, and when they last changed by the controller's monotonic clock."""

    last_seen: float
    renew_time: str
    heartbeat_time: str


class NodeLifecycleController(Controller[str]):
    """Monitors kubelet heartbeats. The queue keys are node names.

    A heartbeat is any change of the Lease's `renewTime` or of the Ready condition's `lastHeartbeatTime`. These
    timestamps are never compared with the current time, so a machine with a wrong clock is not considered dead.
    """

    component = "node-controller"

    def __init__(
        self,
        client: ApiClient,
        clock: SandboxClock,
        informers: InformerSet,
        *,
        grace: float = 40.0,
        startup_grace: float = 60.0,
    ) -> None:
        """Create the controller.

        Args:
            client: A client with this controller's own user name.
            clock: The sandbox clock.
            informers: The shared informers.
            grace: Seconds without a heartbeat after which a node becomes Unknown.
            startup_grace: The same for a node that has never posted a status.
        """
        super().__init__(client, clock, informers)
        self._grace = grace
        self._startup_grace = startup_grace
        self._health: dict[str, _NodeHealth] = {}
        self._ready_status: dict[str, str] = {}
        self._nodes = self.informer(resources.NODES)
        self._leases = self.informer(resources.LEASES)
        self._pods = self.informer(resources.PODS)
        self._nodes.on_change(self._node_changed)
        self._leases.on_change(self._lease_changed)

    def _node_changed(self, old: JsonObject | None, new: JsonObject | None) -> None:
        name = objects.name(cast("JsonObject", new or old))
        if new is None:
            self._health.pop(name, None)
            self._ready_status.pop(name, None)
            return
        self._observe_heartbeat(name)
        self.queue.add(name)

    def _lease_changed(self, _old: JsonObject | None, new: JsonObject | None) -> None:
        if new is not None and objects.namespace(new) == resources.NODE_LEASE_NAMESPACE:
            name = objects.name(new)
            is_first_seen = name not in self._health
            self._observe_heartbeat(name)
            node = self._nodes.get(("", name))
            ready = objects.condition(node, "Ready") if node is not None else None
            # A healthy node already has its next check scheduled, so a Lease renewal does not need a sync.
            if is_first_seen or ready is None or ready.get("status") == "Unknown":
                self.queue.add(name)

    def _observe_heartbeat(self, name: str) -> None:
        node = self._nodes.get(("", name))
        if node is None:
            return
        lease = self._leases.get((resources.NODE_LEASE_NAMESPACE, name))
        renewed = str(objects.spec(lease).get("renewTime") or "") if lease is not None else ""
        ready = objects.condition(node, "Ready")
        # This controller writes the Unknown status itself, so that is not a heartbeat.
        heartbeat_time = str(ready.get("lastHeartbeatTime") or "") if ready and ready.get("status") != "Unknown" else ""
        health = self._health.get(name)
        if health is None:
            self._health[name] = _NodeHealth(self.clock.monotonic(), renewed, heartbeat_time)
            return
        if (renewed and renewed != health.renew_time) or (heartbeat_time and heartbeat_time != health.heartbeat_time):
            health.last_seen = self.clock.monotonic()
        health.renew_time = renewed or health.renew_time
        health.heartbeat_time = heartbeat_time or health.heartbeat_time

    @override
    async def sync(self, key: str) -> float | None:
        """Update a node's conditions, then its taints, then the readiness of its pods.

        Returns:
            The seconds until the node's heartbeat is overdue, or None if it already is or the node is gone.
        """
        node = self._nodes.get(("", key))
        if node is None:
            return None
        health = self._health.setdefault(key, _NodeHealth(self.clock.monotonic(), renew_time="", heartbeat_time=""))
        ready = objects.condition(node, "Ready")
        grace = self._startup_grace if ready is None else self._grace
        remaining = health.last_seen + grace - self.clock.monotonic()
        if remaining <= 0 and (ready is None or ready.get("status") != "Unknown"):
            node = await self._mark_unknown(node, never_posted=ready is None)
        node = await self._sync_taints(node)
        status = (objects.condition(node, "Ready") or {}).get("status", "True")
        # Only at a change, because a kubelet that is booting starts pods before its node is Ready.
        if status not in {"True", self._ready_status.get(key)}:
            await self._mark_pods_not_ready(key)
        self._ready_status[key] = status
        return remaining if remaining > 0 else None

    async def _mark_unknown(self, node: JsonObject, *, never_posted: bool) -> JsonObject:
        now = objects.format_time(self.clock.now())
        conditions: list[JsonObject] = objects.status(node).get("conditions") or []
        reason, message = (
            ("NodeStatusNeverUpdated", _NEVER_POSTED_MESSAGE)
            if never_posted
            else ("NodeStatusUnknown", _STOPPED_POSTING_MESSAGE)
        )
        for kind in _CONDITIONS:
            existing = next((item for item in conditions if item.get("type") == kind), None)
            heartbeat_time = (existing or {}).get("lastHeartbeatTime") or objects.metadata(node).get(
                "creationTimestamp"
            )
            entry = {
                "type": kind,
                "status": "Unknown",
                "reason": reason,
                "message": message,
                "lastHeartbeatTime": heartbeat_time,
                "lastTransitionTime": now,
            }
            conditions = objects.with_condition(conditions, entry)
        version = objects.metadata(node)["resourceVersion"]
        patch = {"metadata": {"resourceVersion": version}, "status": {"conditions": conditions}}
        target = resources.path(resources.NODES, name=objects.name(node), sub="status")
        stored = await self.client.patch(target, patch, MERGE_PATCH)
        self._nodes.observe(stored)
        await self.events.record(
            stored, "Normal", "NodeNotReady", f"Node {objects.name(node)} status is now: NodeNotReady"
        )
        return stored

    async def _sync_taints(self, node: JsonObject) -> JsonObject:
        current = taints.taints_of(node)
        desired = desired_taints(node, objects.format_time(self.clock.now()))
        if desired == current:
            return node
        version = objects.metadata(node)["resourceVersion"]
        patch = {"metadata": {"resourceVersion": version}, "spec": {"taints": desired or None}}
        stored = await self.client.patch(resources.path(resources.NODES, name=objects.name(node)), patch, MERGE_PATCH)
        self._nodes.observe(stored)
        return stored

    async def _mark_pods_not_ready(self, node_name: str) -> None:
        """Mark the pods of a node as not ready, so that endpoints and PodDisruptionBudgets stop counting them."""
        now = objects.format_time(self.clock.now())
        for pod in self._pods.where(lambda pod: objects.spec(pod).get("nodeName") == node_name):
            if not objects.condition_is(pod, "Ready") or objects.is_finished_pod(pod):
                continue
            entry = {"type": "Ready", "status": "False", "reason": "NodeNotReady", "lastTransitionTime": now}
            namespace, name = objects.key(pod)
            patch = {"metadata": {"uid": objects.uid(pod)}, "status": {"conditions": [entry]}}
            stored = await self.client.patch(
                resources.path(resources.PODS, namespace, name, "status"), patch, STRATEGIC_PATCH
            )
            self._pods.observe(stored)


def desired_taints(node: JsonObject, now: str) -> list[JsonObject]:
    """Return the taints that a node should have, given its conditions and `spec.unschedulable`.

    Taints that this controller does not manage are kept in order. If the node has no Ready condition yet, the not-ready
    taint that the API server added is kept too.
    """
    desired: list[JsonObject] = []
    ready = objects.condition(node, "Ready")
    if ready is not None and ready.get("status") != "True":
        key = taints.UNREACHABLE if ready.get("status") == "Unknown" else taints.NOT_READY
        desired += [{"key": key, "effect": "NoSchedule"}, {"key": key, "effect": "NoExecute"}]
    desired += [
        {"key": key, "effect": "NoSchedule"}
        for kind, key in taints.CONDITION_TAINTS.items()
        if objects.condition_is(node, kind)
    ]
    if objects.spec(node).get("unschedulable"):
        desired.append({"key": taints.UNSCHEDULABLE, "effect": "NoSchedule"})
    current = taints.taints_of(node)
    kept: list[JsonObject] = []
    for taint in current:
        taint_key, effect = taint.get("key"), taint.get("effect")
        awaits_first_status = ready is None and taint_key in (taints.NOT_READY, taints.UNREACHABLE)
        is_managed = taint_key in _MANAGED_TAINT_KEYS and not awaits_first_status
        if not is_managed or any((item["key"], item["effect"]) == (taint_key, effect) for item in desired):
            kept.append(taint)
    kept_keys = {(taint.get("key"), taint.get("effect")) for taint in kept}
    return kept + [{**taint, "timeAdded": now} for taint in desired if (taint["key"], taint["effect"]) not in kept_keys]
