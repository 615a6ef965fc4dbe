"""Simulates Longhorn's instance managers: one pod on each node, with a PodDisruptionBudget of its own."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.apimachinery.quantity import parse_quantity
from kube_sandbox.apimachinery.types import ResourceInfo
from kube_sandbox.framework.controller import Controller
from kube_sandbox.framework.informer import InformerSet
from virtual.cluster import run_sync

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from virtual.cluster import VirtualCluster

NAMESPACE: Final = "longhorn-system"
STORAGE_CLASS: Final = "longhorn"
_MANAGERS: Final = ResourceInfo("longhorn.io", "v1beta2", "InstanceManager", "instancemanagers")
_CPU_PERCENT: Final = 12
_CRD: Final = {
    "metadata": {"name": _MANAGERS.group_resource},
    "spec": {
        "group": _MANAGERS.group,
        "scope": "Namespaced",
        "names": {"kind": _MANAGERS.kind, "plural": _MANAGERS.plural},
        "versions": [
            {"name": "v1beta2", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
        ],
    },
}


class Longhorn(Controller[str]):
    """Runs the pod `longhorn-system/instance-manager-<node>` on every ready node except the cluster's host.

    The pod's budget is deleted once the node is cordoned and has neither an attached volume nor a last replica.
    The pod is not created again while the node is cordoned. A volume is attached while a pod on the node uses a
    PersistentVolumeClaim of the storage class `longhorn`.
    """

    component = "longhorn-manager"

    def __init__(self, cluster: VirtualCluster) -> None:
        informers = InformerSet(cluster.plane.server.local(), cluster.time)
        super().__init__(cluster.plane.server.local(), cluster.time, informers)
        self.nodes_with_last_replica: set[str] = set()
        self._nodes = self.informer(resources.NODES)
        self._pods = self.informer(resources.PODS)
        self._claims = self.informer(resources.PERSISTENT_VOLUME_CLAIMS)
        self._budgets = self.informer(resources.POD_DISRUPTION_BUDGETS)
        self._nodes.on_change(lambda old, new: self.queue.add(objects.name(new or old)))
        self._pods.on_change(lambda old, new: self._pod_changed(new or old))
        cluster.create_namespace(NAMESPACE)
        run_sync(self.client.create(resources.path(resources.CRDS), _CRD))
        cluster.spawn(informers.run())
        cluster.spawn(self.run())

    def _pod_changed(self, pod: JsonObject) -> None:
        if (node := objects.spec(pod).get("nodeName")) and (objects.namespace(pod) == NAMESPACE or _claim_keys(pod)):
            self.queue.add(node)

    async def sync(self, key: str) -> None:
        node, name = self._nodes.get(("", key)), f"instance-manager-{key}"
        pod, budget = self._pods.get((NAMESPACE, name)), self._budgets.get((NAMESPACE, name))
        labels = {"longhorn.io/component": "instance-manager", "longhorn.io/node": key}
        if node is None or objects.spec(node).get("unschedulable"):
            if budget and key not in self.nodes_with_last_replica and not self._has_attached_volume(key):
                await self.client.delete(resources.path(resources.POD_DISRUPTION_BUDGETS, NAMESPACE, name))
        elif key != "host" and objects.condition_is(node, "Ready"):
            if budget is None:
                body = {"metadata": {"name": name}, "spec": {"minAvailable": 1, "selector": {"matchLabels": labels}}}
                path = resources.path(resources.POD_DISRUPTION_BUDGETS, NAMESPACE)
                self._budgets.observe(await self.client.create(path, body))
            if pod is None:
                await self._create_pod(name, labels, node)
            elif objects.is_finished_pod(pod):
                await self.client.delete(resources.path(resources.PODS, NAMESPACE, name))

    def _has_attached_volume(self, node: str) -> bool:
        pods = self._pods.where(lambda pod: pod["spec"].get("nodeName") == node and not objects.is_finished_pod(pod))
        claims = (self._claims.get(key) or {} for pod in pods for key in _claim_keys(pod))
        return any(objects.spec(claim).get("storageClassName") == STORAGE_CLASS for claim in claims)

    async def _create_pod(self, name: str, labels: JsonObject, node: JsonObject) -> None:
        kind = {"apiVersion": _MANAGERS.api_version, "kind": _MANAGERS.kind}
        # The owner must exist, or the garbage collector deletes the pod. It may be left from the last boot.
        await self.client.request(
            "POST", resources.path(_MANAGERS, NAMESPACE), body=kind | {"metadata": {"name": name}}
        )
        owner = await self.client.get(resources.path(_MANAGERS, NAMESPACE, name))
        reference = kind | {"name": name, "uid": objects.uid(owner), "controller": True}
        millicores = int(parse_quantity(node["status"]["allocatable"]["cpu"]) * 10 * _CPU_PERCENT)
        spec = {
            "nodeName": objects.name(node),
            "restartPolicy": "Never",
            "containers": [{"name": "c", "image": "longhorn", "resources": {"requests": {"cpu": f"{millicores}m"}}}],
            "volumes": [{"name": "host", "hostPath": {"path": "/"}}],
        }
        body = {"metadata": {"name": name, "labels": labels, "ownerReferences": [reference]}, "spec": spec}
        self._pods.observe(await self.client.create(resources.path(resources.PODS, NAMESPACE), body))


def _claim_keys(pod: JsonObject) -> list[tuple[str, str]]:
    sources = (volume.get("persistentVolumeClaim") for volume in objects.spec(pod).get("volumes") or [])
    return [(objects.namespace(pod), source["claimName"]) for source in sources if source]
