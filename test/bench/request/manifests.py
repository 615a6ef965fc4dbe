"""The objects of examples/ollama, and those that a cluster needs to run them."""

from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

import yaml
from observed.cluster import POOL_NAMESPACE

from homelab_simulation.demo import pool
from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.apimachinery.types import ResourceInfo
from kube_sandbox.cluster.simulators import CONTROL_PLANE_ROLE
from kube_sandbox.kubelet.runtime import STOP_SECONDS

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject

EXAMPLE = Path(__file__).parents[3] / "examples/ollama"
NAMESPACE = "ollama"
DEPLOYMENT = f"/apis/apps/v1/namespaces/{NAMESPACE}/deployments/ollama"
GPU, DRA_DRIVER = "nvidia.com/gpu", "gpu.nvidia.com"
SLICES = ResourceInfo("resource.k8s.io", "v1", "ResourceSlice", "resourceslices", namespaced=False)
GPU_MACHINES = ("gpu-1", "gpu-2")
MACHINES = ("cpu-1", "cpu-2", *GPU_MACHINES)
"""All are in the example's pool, and are large enough for Ollama. Earlier machines are cheaper."""
IDLE_TIMEOUT = "3s"


@dataclass(frozen=True)
class Setup:
    """A variant of the example.

    Attributes:
        dra: Ollama requests its GPU through DRA instead of a device plugin.
        local_volume: The models are on the disk of `gpu-1`, so its Node is kept. Otherwise, they are on NFS.
    """

    dra: bool
    local_volume: bool

    def __str__(self) -> str:
        return f"{'DRA' if self.dra else 'device plugin'}, {'local volume' if self.local_volume else 'NFS'}"


def collection(body: JsonObject) -> str:
    """Return the API path at which an object is created."""
    group, _, version = body["apiVersion"].rpartition("/")
    kind = body["kind"].lower()
    plural = f"{kind}es" if kind.endswith("s") else f"{kind}s"
    return resources.path(ResourceInfo(group, version, body["kind"], plural), objects.namespace(body))


def _object(api_version: str, kind: str, name: str, spec: JsonObject, **metadata: object) -> JsonObject:
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": name, **metadata}, "spec": spec}


def pool_objects(bmc: str) -> list[JsonObject]:
    """Return the example's pool, with slots that use the Redfish server at `bmc`."""
    group = next(yaml.safe_load_all((EXAMPLE / "pool.yaml").read_text()))
    group["spec"]["wakeOnDemand"]["idleTimeout"] = IDLE_TIMEOUT
    bodies = [group, pool.credentials()]
    for number, machine in enumerate(MACHINES, 1):
        slot = pool.slot(number, bmc, objects.name(group))
        slot["metadata"]["name"] = machine
        slot["spec"] |= {"kubernetesNodeName": machine, "power": pool.power(machine, bmc)}
        bodies.append(slot)
    for body in bodies:
        body["metadata"]["namespace"] = POOL_NAMESPACE
    return bodies


def ollama_objects(setup: Setup) -> list[JsonObject]:
    """Return the example's application with zero replicas, and its PersistentVolume."""
    bodies = list(yaml.safe_load_all((EXAMPLE / "ollama.yaml").read_text()))
    deployment = next(body for body in bodies if body["kind"] == "Deployment")
    deployment["spec"]["replicas"] = 0
    if setup.dra:
        pod = deployment["spec"]["template"]["spec"]
        pod["resourceClaims"] = [{"name": "gpu", "resourceClaimTemplateName": "gpu"}]
        pod["containers"][0]["resources"] |= {"limits": {}, "claims": [{"name": "gpu"}]}
        bodies += _dra_objects()
    return [*bodies, _volume(local=setup.local_volume)]


def _dra_objects() -> list[JsonObject]:
    selectors = [{"cel": {"expression": f"device.driver == '{DRA_DRIVER}'"}}]
    claim = {"devices": {"requests": [{"name": "gpu", "exactly": {"deviceClassName": DRA_DRIVER}}]}}
    return [
        _object(SLICES.api_version, "DeviceClass", DRA_DRIVER, {"selectors": selectors}),
        _object(SLICES.api_version, "ResourceClaimTemplate", "gpu", {"spec": claim}, namespace=NAMESPACE),
    ]


def _volume(*, local: bool) -> JsonObject:
    spec: JsonObject = {"capacity": {"storage": "100Gi"}, "accessModes": ["ReadWriteOnce"]}
    if local:
        host = {"key": "kubernetes.io/hostname", "operator": "In", "values": [GPU_MACHINES[0]]}
        spec["local"] = {"path": "/models"}
        spec["nodeAffinity"] = {"required": {"nodeSelectorTerms": [{"matchExpressions": [host]}]}}
    else:
        spec["nfs"] = {"server": "nas.invalid", "path": "/models"}
    return _object("v1", "PersistentVolume", "models", spec)


def resource_slice(node: JsonObject) -> JsonObject:
    """Return the ResourceSlice with which a DRA driver publishes the GPU of a Node."""
    name = objects.name(node)
    owner = {"apiVersion": "v1", "kind": "Node", "name": name, "uid": objects.uid(node), "controller": True}
    devices = {"pool": {"name": name, "generation": 1, "resourceSliceCount": 1}, "devices": [{"name": "gpu-0"}]}
    spec = {"driver": DRA_DRIVER, "nodeName": name, **devices}
    return _object(SLICES.api_version, SLICES.kind, name, spec, ownerReferences=[owner])


def slow_pod(node: str) -> JsonObject:
    """Return a pod that does not need its machine, and makes the drain take ten seconds."""
    spec: JsonObject = {"nodeName": node, "containers": [{"name": "slow", "image": "local/slow"}]}
    spec["tolerations"] = [{"key": key, "operator": "Exists"} for key in (GPU, CONTROL_PLANE_ROLE)]
    annotations = {"cluster-autoscaler.kubernetes.io/safe-to-evict": "true", STOP_SECONDS: "10"}
    return _object("v1", "Pod", "slow", spec, namespace=POOL_NAMESPACE, annotations=annotations)
