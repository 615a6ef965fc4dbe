"""Creates a home from a seed. At a larger scale, it repeats the home with other random sizes and workloads.

The pools `rack`, `gpu` and `storage` grow with the scale, and each repetition has its own pools `compute-N` and
`desks-N`. Both a large pool and many pools are therefore measured. No kubelet runs, so a boot never ends.
"""

import json
import random
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING

from bench_pods import POD
from observed.cluster import POOL_NAMESPACE, build_slot, until
from observed.table import BRIEF
from sample_history import full_history
from sample_homelab import TARIFF, slot_status

from homelab_api import names
from homelab_api.core import CoreNode, Pod
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeHistory
from homelab_api.v2alpha1.history import MAX_BOOTS
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.web.auth.sessions import load_session_storage
from homelab_simulation.demo import pool

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.runtime import Client

PODS, PENDING = (50, 6) if BRIEF else (300, 30)
"""The pods of a usual home, and how many of them are pending."""
GPU, HOSTNAME, ROLE, APP = "nvidia.com/gpu", "kubernetes.io/hostname", "example.com/role", "app.kubernetes.io/name"
NAS_HOST = "127.0.9.{}"
_LAYOUT = (
    # role, whether each machine is on, CPUs to choose from, whether each repetition has its own pool
    ("compute", (True, False, False), (8, 12, 16, 32), True),
    ("rack", (True, False, False), (16,), False),
    ("gpu", (False,), (16, 24), False),
    ("desks", (True, False), (6, 8, 12), True),
    ("storage", (True,), (0,), False),
)
MACHINES = sum(len(states) for _, states, _, _ in _LAYOUT)
_BOOTS = (MAX_BOOTS, 300, 150, 100, 70, 35, 35, 35, 10, 5)
"""The boots in the histories of a usual home, in the order of `_LAYOUT`."""
_ALWAYS_ON = 3
_DAEMONS = ("network", "node-exporter", "logs")
_NAMESPACES = ("media", "home", "ci", "ai", "monitoring", "databases")
_FREE_MILLICPUS = 500
"""Running pods leave this much of each node, which is less than any pending pod requests."""
_POOL_SPECS = {
    "compute": {"wakeOnDemand": {"idleTimeout": "2h"}},
    "rack": {"scaleDownUnneededTime": "10m"},
    "gpu": {"wakeOnDemand": {"idleTimeout": "2h"}, "nodeTaints": [{"key": GPU, "effect": "NoSchedule"}]},
    "desks": {},
    "storage": {"wakeOnDemand": {"idleTimeout": "2h"}},
}

# The objects that the interfaces are called with.
RUNNING, OFF, SCHEDULED, POOL, PENDING_POD = "compute-0-0", "rack-0-2", "desks-0-0", "rack", "pending-0-0-0"
SCALED_NODE = "rack-0-0"


@dataclass(frozen=True)
class Machine:
    name: str
    role: str
    pool: str
    cpus: int
    is_on: bool

    @property
    def capacity(self) -> dict[str, str]:
        gpus = {GPU: "2"} if self.role == "gpu" else {}
        return {"cpu": str(self.cpus), "memory": f"{self.cpus * 8}Gi", "pods": "110", **gpus}

    @property
    def labels(self) -> dict[str, str]:
        return {"kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64", ROLE: self.role}


class Home:
    """Writes the objects of a home to an API server. `nas_ports` has an open port for each repetition."""

    def __init__(self, client: Client, seed: int, nas_ports: list[int]) -> None:
        self._client, self._nas_ports = client, nas_ports
        self._now = datetime.now(UTC)
        # Each repetition has its own generator, so the first one is the same at every scale.
        self._randoms = [random.Random(f"{seed}/{part}") for part in range(len(nas_ports))]
        self._parts = [list(self._machines(part)) for part in range(len(nas_ports))]
        self.machines = [machine for machines in self._parts for machine in machines]

    def _machines(self, part: int) -> Iterator[Machine]:
        for role, states, sizes, has_own_pool in _LAYOUT:
            for number, is_on in enumerate(states):
                group = f"{role}-{part}" if has_own_pool else role
                yield Machine(f"{role}-{part}-{number}", role, group, self._randoms[part].choice(sizes), is_on)

    def create_machines(self) -> None:
        """Create the pools, slots, schedules, histories and nodes."""
        for namespace in (*_NAMESPACES, names.DEFAULT_NAMESPACE):
            self._post("/api/v1/namespaces", {"metadata": {"name": namespace}})
        self._post(f"/api/v1/namespaces/{POOL_NAMESPACE}/secrets", pool.credentials())
        load_session_storage(self._client, names.DEFAULT_NAMESPACE)  # `web-login` needs its Secret.
        for machine in {machine.pool: machine for machine in self.machines}.values():
            spec = {"nodeReadinessTaints": [], "nodeLabels": {ROLE: machine.role}, "energy": TARIFF}
            spec |= _POOL_SPECS[machine.role] | {"maxNodeProvisionTime": "1h"}
            if machine.role in {"rack", "desks"}:
                spec["template"] = {"capacity": machine.capacity}
            self._client.create_json(Group, {"metadata": {"name": machine.pool}, "spec": spec}, POOL_NAMESPACE)
        for part, machines in enumerate(self._parts):
            for machine, boots in zip(machines, _BOOTS, strict=True):
                self._create_slot(part, machine)
                self._create_history(machine, boots)
            _in_parallel(self._create_node, self._nodes(part))

    def _nodes(self, part: int) -> list[Machine]:
        always_on = [Machine(f"small-{part}-{number}", "small", "", 4, is_on=True) for number in range(_ALWAYS_ON)]
        return always_on + [machine for machine in self._parts[part] if machine.is_on and machine.cpus]

    def create_running_pods(self) -> None:
        """Create the DaemonSets, and fill the nodes with pods."""
        owners = {name: self._create_daemon_set(name) for name in _DAEMONS}
        for part in range(len(self._parts)):
            _in_parallel(self._create_running_pod, self._running_pods(part, self._nodes(part), owners))

    def create_pending_pods(self) -> None:
        """Create the pending pods, and wait until a running scheduler has marked them as unschedulable."""
        pods = [pod for part in range(len(self._parts)) for pod in self._pending_pods(part)]
        _in_parallel(lambda pod: self._client.create_json(Pod, pod, pod["metadata"]["namespace"]), pods)

        def are_marked() -> bool:
            listed = self._client.transport.request("GET", "/api/v1/pods?fieldSelector=spec.nodeName%3D").body
            return sum("conditions" in pod["status"] for pod in json.loads(listed)["items"]) == len(pods)

        until(are_marked, every=0.5)

    def _post(self, path: str, body: JsonObject) -> JsonObject:
        reply = self._client.transport.request("POST", path, body=json.dumps(body).encode())
        assert reply.status == 201, reply.body
        return json.loads(reply.body)

    def _create_slot(self, part: int, machine: Machine) -> None:
        chance, body = self._randoms[part], build_slot(machine.name, machine.pool)
        spec, watts = body["spec"], chance.randrange(20, 140)
        spec["watts"] = {"idle": watts, "max": 3 * watts, "standby": 2}
        if machine.role != "desks":  # The desks keep their scripts.
            del spec["startupPodSpec"], spec["shutdownPodSpec"]
            spec["power"] = pool.power(machine.name, "http://127.0.0.1:1")  # No Job runs, so nothing connects.
        if machine.role == "storage":
            del spec["kubernetesNodeName"], spec["pricing"]
            spec["probe"] = {"tcpSocket": {"host": NAS_HOST.format(part + 1), "port": self._nas_ports[part]}}
        else:
            spec["nodeCapacity"] = machine.capacity
        slot = self._client.create_json(Node, body, POOL_NAMESPACE)
        sessions = [(start, start - chance.uniform(0.5, 3)) for start in (22, 17, 12, 7)]
        self._client.patch_status(slot, slot_status(self._now, sessions, "off", watts))
        if machine.role == "desks":
            start = self._now.hour + (-1 if machine.is_on else 5)
            hours = [str((start + offset) % 24) for offset in range(4)]
            schedule = pool.office_schedule(machine.name, self._now) | {"metadata": {"name": machine.name}}
            schedule["spec"]["schedule"]["hoursOfDay"] = hours
            self._client.create_json(ScheduledMachine, schedule, POOL_NAMESPACE)

    def _create_history(self, machine: Machine, boots: int) -> None:
        history = full_history(self._now, machine.pool)
        spec = history.model_copy(update={"boots": history.boots[-boots:]}).to_json()
        self._client.create_json(NodeHistory, {"metadata": {"name": machine.name}, "spec": spec}, POOL_NAMESPACE)

    def _create_node(self, machine: Machine) -> None:
        labels = machine.labels | {HOSTNAME: machine.name} | ({names.LABEL_GROUP: machine.pool} if machine.pool else {})
        status = {"capacity": machine.capacity, "allocatable": machine.capacity}
        status["conditions"] = [{"type": "Ready", "status": "True", "reason": "KubeletReady"}]
        self._client.create_json(
            CoreNode, {"metadata": {"name": machine.name, "labels": labels}, "status": status}, None
        )
        # The API server adds the not-ready taint to a new node.
        self._client.patch(CoreNode, machine.name, None, MergePatch({"spec": {"taints": None}}))

    def _create_daemon_set(self, name: str) -> JsonObject:
        """Return the owner reference for its pods."""
        container = {"name": name, "image": name, "resources": {"requests": {"cpu": "50m", "memory": "64Mi"}}}
        template = {"metadata": {"labels": {APP: name}}, "spec": {"containers": [container]}}
        template["spec"]["tolerations"] = [{"operator": "Exists"}]
        body = {"metadata": {"name": name}, "spec": {"selector": {"matchLabels": {APP: name}}, "template": template}}
        uid = self._post("/apis/apps/v1/namespaces/monitoring/daemonsets", body)["metadata"]["uid"]
        return {"apiVersion": "apps/v1", "kind": "DaemonSet", "name": name, "uid": uid, "controller": True}

    def _running_pods(self, part: int, nodes: list[Machine], owners: dict[str, JsonObject]) -> list[JsonObject]:
        """Return pods that fill the nodes. Also create the PodDisruptionBudgets of their apps."""
        chance, pods = self._randoms[part], []
        for node in nodes:
            for name, owner in owners.items():
                pod = _pod(f"{name}-{node.name}", name, 100, "monitoring", node.name)
                pod["metadata"]["ownerReferences"] = [owner]
                pods.append(pod)
        while room := PODS - PENDING - len(pods):
            number, namespace = 101 + len(pods), chance.choice(_NAMESPACES)
            app, replicas = f"app-{part}-{number}", min(room, chance.choice((1, 1, 1, 2, 3)))
            extras = [{}] * 4 + [_anti_affinity(app), _spread(app), {"priorityClassName": "system-cluster-critical"}]
            extra = chance.choice(extras)
            for node in chance.sample(nodes, replicas):
                pod = _pod(f"{app}-{node.name}", app, number, namespace, node.name)
                pod["spec"] |= extra
                if namespace == "media":
                    share = {"server": NAS_HOST.format(part + 1), "path": "/media"}
                    pod["spec"]["volumes"].append({"name": "media", "nfs": share})
                pods.append(pod)
            if replicas == 3:
                spec = {"maxUnavailable": 1, "selector": {"matchLabels": {APP: app}}}
                path = f"/apis/policy/v1/namespaces/{namespace}/poddisruptionbudgets"
                self._post(path, {"metadata": {"name": app}, "spec": spec})
        for node in nodes:
            own = [pod for pod in pods if pod["spec"]["nodeName"] == node.name]
            for pod in own:
                _request(pod, (node.cpus * 1000 - _FREE_MILLICPUS) // len(own))
        return pods

    def _create_running_pod(self, body: JsonObject) -> None:
        self._client.patch_status(self._client.create_json(Pod, body, body["metadata"]["namespace"]), body["status"])

    def _pending_pods(self, part: int) -> Iterator[JsonObject]:
        """Yield workloads of one to four pods. The second workload fits on no machine."""
        chance, left = self._randoms[part], PENDING
        for number in range(PENDING):
            app, replicas = f"pending-{part}-{number}", min(left, chance.randint(1, 4))
            left -= replicas
            wants_gpu = {"nodeSelector": {ROLE: "gpu"}, "tolerations": [{"key": GPU, "operator": "Exists"}]}
            pinned = {"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": [f"compute-{part}-1"]}]}
            required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [pinned]}}
            kinds = [{"nodeSelector": {ROLE: "compute"}}, {}, wants_gpu, _anti_affinity(app), _spread(app), {}]
            extra = [*kinds, {"affinity": {"nodeAffinity": required}}][number % 7]
            millicpus = 128_000 if number == 1 else chance.choice((1000, 1000, 1500, 2000, 4000))
            for replica in range(replicas):
                pod = _pod(f"{app}-{replica}", app, 900 + number, "ai" if extra is wants_gpu else "ci", "")
                pod["spec"] |= extra
                _request(pod, millicpus)
                if extra is wants_gpu:
                    pod["spec"]["containers"][0]["resources"]["limits"][GPU] = "1"
                yield pod


def _pod(name: str, app: str, number: int, namespace: str, node: str) -> JsonObject:
    pod = json.loads(POD.substitute(number=f"{number:05}", app=number, node=node))
    metadata, owner = pod["metadata"], pod["metadata"]["ownerReferences"][0]
    metadata |= {"name": name, "namespace": namespace, "generateName": f"{app}-"}
    metadata["labels"][APP] = app
    owner |= {"name": app, "uid": f"uid-{app}"}
    return pod


def _request(pod: JsonObject, millicpus: int) -> None:
    """Set the CPU request of the whole pod. Its sidecar has 10m."""
    pod["spec"]["containers"][0]["resources"]["requests"]["cpu"] = f"{millicpus - 10}m"


def _anti_affinity(app: str) -> JsonObject:
    term = {"topologyKey": HOSTNAME, "labelSelector": {"matchLabels": {APP: app}}}
    return {"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}


def _spread(app: str) -> JsonObject:
    constraint = {"topologyKey": HOSTNAME, "maxSkew": 2, "whenUnsatisfiable": "DoNotSchedule"}
    return {"topologySpreadConstraints": [constraint | {"labelSelector": {"matchLabels": {APP: app}}}]}


def _in_parallel[T](create: Callable[[T], object], items: Iterable[T]) -> None:
    with ThreadPoolExecutor(4) as threads:
        list(threads.map(create, items))
