"""Simulates the pods that Longhorn always runs, as `neighbour_pods.yaml` lists them."""

from typing import TYPE_CHECKING, Final

from neighbour_pods import NEIGHBOURS, pod_template

from homelab_api import names
from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.apimachinery.quantity import parse_quantity
from kube_sandbox.apimachinery.types import ResourceInfo
from kube_sandbox.controllers.replicas import DEPLOYMENTS
from kube_sandbox.framework.controller import Controller
from kube_sandbox.framework.informer import InformerSet
from virtual.cluster import run_sync
from virtual.daemon_sets import DaemonSet

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from virtual.cluster import VirtualCluster

NAMESPACE: Final = "longhorn-system"
STORAGE_CLASS: Final = "longhorn"
_MANAGERS: Final = ResourceInfo("longhorn.io", "v1beta2", "InstanceManager", "instancemanagers")
_CSI_NODES: Final = ResourceInfo("storage.k8s.io", "v1", "CSINode", "csinodes", namespaced=False)
_ROWS: Final = NEIGHBOURS["Longhorn"]["pods"]
_DEPLOYMENTS: Final = {name: row for name, row in _ROWS.items() if row["owner"] == "Deployment"}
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

    def install_workloads(self, cluster: VirtualCluster) -> None:
        """Add the DaemonSets, and the Deployments with their PodDisruptionBudgets."""
        self._daemon_sets = [
            DaemonSet(cluster, name, NAMESPACE, strategy=_strategy(name), **pod_template(name, row)["spec"])
            for name, row in _ROWS.items()
            if row["owner"] == "DaemonSet"
        ]
        for name, row in _DEPLOYMENTS.items():
            specs = {DEPLOYMENTS: {"replicas": row.get("replicas", 1), "template": _template(name, "v1")}}
            specs |= {resources.POD_DISRUPTION_BUDGETS: row["budget"]} if "budget" in row else {}
            for kind, spec in specs.items():
                body = {"metadata": {"name": name}, "spec": spec | {"selector": {"matchLabels": {"app": name}}}}
                run_sync(self.client.create(resources.path(kind, NAMESPACE), body))

    async def upgrade(self, image: str) -> None:
        """Roll out a version. The Deployments follow once no node has a DaemonSet pod of the old one."""
        for daemon_set in self._daemon_sets:
            daemon_set.set_image(image)
        await self._wait_for_pods("DaemonSet", image)
        for name in _DEPLOYMENTS:
            patch = {"spec": {"template": _template(name, image)}}
            await self.client.patch(resources.path(DEPLOYMENTS, NAMESPACE, name), patch)
        await self._wait_for_pods("ReplicaSet", image)

    async def _wait_for_pods(self, owner: str, image: str) -> None:
        while not all(
            pod["spec"]["containers"][0]["image"] == image and objects.condition_is(pod, "Ready")
            for pod in self._pods.where(lambda pod: objects.namespace(pod) == NAMESPACE)
            if objects.controller_of(pod)["kind"] == owner
        ):
            await self.clock.sleep(2)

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
                drivers = [{"name": "driver.longhorn.io", "nodeID": key}]
                body = {"metadata": {"name": key}, "spec": {"drivers": drivers}}
                await self.client.request("POST", resources.path(_CSI_NODES), body=body)  # It may already exist.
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
        spec = pod_template(name, _ROWS["instance-manager"], objects.name(node))["spec"] | {
            "nodeName": objects.name(node),
            "containers": [{"name": "c", "image": "longhorn", "resources": {"requests": {"cpu": f"{millicores}m"}}}],
        }
        body = {"metadata": {"name": name, "labels": labels, "ownerReferences": [reference]}, "spec": spec}
        self._pods.observe(await self.client.create(resources.path(resources.PODS, NAMESPACE), body))


def _strategy(name: str) -> JsonObject:
    return {"rollingUpdate": {"maxUnavailable": 1 if name == "longhorn-csi-plugin" else "100%"}}


def _template(name: str, image: str) -> JsonObject:
    template = pod_template(name, _ROWS[name])
    template["spec"]["containers"][0]["image"] = image
    # The real pods lack this toleration. They can overcome the taint through the scheduler's default spread of
    # replicas, which the sandbox does not have. The toleration models the worst case, in which they always do.
    template["spec"]["tolerations"] = [{"key": names.TAINT_ON_DEMAND, "operator": "Exists"}]
    return template


def _claim_keys(pod: JsonObject) -> list[tuple[str, str]]:
    sources = (volume.get("persistentVolumeClaim") for volume in objects.spec(pod).get("volumes") or [])
    return [(objects.namespace(pod), source["claimName"]) for source in sources if source]
