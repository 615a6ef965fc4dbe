"""Device plugins and DRA for a virtual cluster. The sandbox's scheduler ignores ResourceClaims."""

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from homelab_api.core.devices import GROUP
from homelab_autoscaler.demand.pod_fit.device_summaries import DEVICE_KINDS
from kube_sandbox.apimachinery import resources
from virtual.cluster import NAMESPACE

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from virtual.cluster import VirtualCluster

GPU: Final = "nvidia.com/gpu"
_KINDS: Final = {kind.resource.kind: kind for kind in DEVICE_KINDS}


def report_gpus(cluster: VirtualCluster, machine: str, count: int) -> None:
    """Make the running kubelet report GPUs, as it does for a device plugin. After its next start, it reports zero."""
    agent = cluster.simulated_machine(machine).kubelet.agent
    cluster.change_node_spec(machine, capacity=agent.node.capacity | {GPU: "0"})
    agent.node = replace(agent.node, capacity=agent.node.capacity | {GPU: str(count)})
    cluster.spawn(agent.post_status())
    cluster.run(1)


def serve_dra(cluster: VirtualCluster) -> None:
    """Serve the DRA kinds as custom resources without a schema."""
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    for resource in (kind.resource for kind in DEVICE_KINDS):
        spec = {
            "group": GROUP,
            "scope": "Namespaced" if resource.namespaced else "Cluster",
            "names": {"kind": resource.kind, "plural": resource.plural},
            "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
        }
        body = {"metadata": {"name": resource.group_resource}, "spec": spec}
        cluster.spawn(cluster.plane.server.local().create(resources.path(resources.CRDS), body))
    cluster.run(1)


def create_dra_objects(cluster: VirtualCluster, *bodies: JsonObject) -> None:
    """Create objects from `dra_objects`."""
    for body in bodies:
        kind = _KINDS[body["kind"]]
        cluster.client.create_json(kind, body, NAMESPACE if kind.resource.namespaced else None)
