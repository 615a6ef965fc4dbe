"""Compares the placements of the sandbox's scheduler with those of a real kube-scheduler.

The pods have no controller, so kube-scheduler's default spread of replicas, which is not simulated, does not apply.
"""

import asyncio
import os
import random
from collections import Counter
from pathlib import Path

import pytest
import yaml
from kube_scheduler import running_scheduler

from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.client import HttpClient
from kube_sandbox.scheduling.fit import best_nodes, filter_nodes
from kube_sandbox.scheduling.nodes import node_state
from kube_sandbox.testing.envtest import real_api_server

pytestmark = pytest.mark.scheduler

PODS_PER_CLUSTER = 150
HOSTNAME = "kubernetes.io/hostname"
ON_DEMAND = {"key": "on-demand", "effect": "PreferNoSchedule"}
SLOW = {"key": "slow", "effect": "PreferNoSchedule"}
CORDON = {"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}
TAINTS = {
    "none": {},
    "large machines": {"gpu": [ON_DEMAND], "big": [ON_DEMAND]},
    "different counts": {"small-1": [SLOW], "gpu": [ON_DEMAND], "big": [ON_DEMAND, SLOW]},
}


def generate_nodes(taints):
    sizes = {"small-1": (6, 32), "small-2": (6, 32), "small-3": (4, 16), "gpu": (8, 32), "big": (32, 64), "off": (8, 8)}
    for number, (name, (cpu, memory)) in enumerate(sizes.items()):
        labels = {HOSTNAME: name, "kind": name.partition("-")[0]} | ({"zone": f"z{number % 2}"} if number else {})
        yield {
            "metadata": {"name": name, "labels": labels},
            "spec": {"unschedulable": name == "off", "taints": [CORDON] if name == "off" else taints.get(name, [])},
            "status": {"allocatable": {"cpu": str(cpu), "memory": f"{memory}Gi", "pods": "110"}},
        }


def generate_pod(rng, name):
    requests = {"cpu": rng.choice(["", "0", "10m", "50m", "250m", "500m"]), "memory": rng.choice(["", "64Mi", "1Gi"])}
    if rng.random() < 0.03:
        requests = {"cpu": "7", "memory": "8Gi"}
    requests = {key: value for key, value in requests.items() if value}
    spec = {"containers": [{"name": "c", "image": "app", "resources": {"requests": requests}}]}
    labels = {"app": f"app-{rng.randrange(12)}", "revision": rng.choice("ab")}
    selected = labels["app"] if rng.random() < 0.8 else "app-0"
    term = {
        "topologyKey": rng.choice([HOSTNAME, HOSTNAME, "zone"]),
        "labelSelector": {"matchLabels": {"app": selected}},
    }
    if rng.random() < 0.3:
        term["matchLabelKeys"] = ["revision"]
    if rng.random() < 0.15:
        spec["tolerations"] = [{"key": "on-demand", "operator": "Exists"}]
    if rng.random() < 0.2:
        spec["nodeSelector"] = {"kind": "small"}
    if rng.random() < 0.1:
        spec["affinity"] = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    elif rng.random() < 0.4:
        options = {"nodeTaintsPolicy": "Honor", "nodeAffinityPolicy": "Ignore", "minDomains": 4}
        term |= {key: value for key, value in options.items() if rng.random() < 0.5}
        spec["topologySpreadConstraints"] = [term | {"maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}]
    elif rng.random() < 0.4:
        preferred = [{"weight": rng.choice([1, 50]), "podAffinityTerm": term}]
        spec["affinity"] = {"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": preferred}}
    return {"metadata": {"name": name, "labels": labels}, "spec": spec}


async def place(api, scheduler, body):
    """Return the node that kube-scheduler chooses, or None. A pod that fits nowhere is deleted."""
    await api.create(resources.path(resources.PODS, "default"), body)
    path = resources.path(resources.PODS, "default", objects.name(body))
    while not objects.condition(pod := await api.get(path), "PodScheduled"):
        assert scheduler.poll() is None, "kube-scheduler has exited"
        await asyncio.sleep(0.005)
    if "nodeName" not in pod["spec"]:
        await api.delete(path)
    return pod["spec"].get("nodeName")


@pytest.mark.matrix
@pytest.mark.parametrize("taints", TAINTS)
def test_kube_scheduler_chooses_one_of_the_simulated_best_nodes(taints, tmp_path):
    assets, rng = Path(os.environ["KUBEBUILDER_ASSETS"]), random.Random(taints)
    states = {objects.name(node): node_state(node, []) for node in generate_nodes(TAINTS[taints])}
    best_counts = Counter()

    async def run(kubeconfig):
        async with HttpClient.from_kubeconfig(yaml.safe_load(kubeconfig.read_text())) as api:
            for name, state in states.items():
                await api.create(resources.path(resources.NODES), state.node)
                # The API server adds the not-ready taint to a new node.
                await api.patch(resources.path(resources.NODES, name=name), {"spec": state.node["spec"]})
            with running_scheduler(assets, kubeconfig, tmp_path) as scheduler:
                for number in range(PODS_PER_CLUSTER):
                    pod = generate_pod(rng, f"pod-{number}")
                    fitting, _ = filter_nodes(pod, list(states.values()))
                    best = [objects.name(state.node) for state in best_nodes(pod, fitting, list(states.values()))]
                    chosen = await place(api, scheduler, pod)
                    assert chosen in (best or [None]), pod
                    best_counts[len(best)] += 1
                    if chosen:
                        states[chosen] = states[chosen].with_pod(pod)

    with real_api_server(assets) as server:
        asyncio.run(run(server.kubeconfig))

    print("pods by number of best nodes:", dict(best_counts))  # noqa: T201 - shown with `-s`
    assert best_counts[0], "some pods must fit nowhere"
    assert best_counts[1] > PODS_PER_CLUSTER / 2, "with many ties, the comparison would prove little"
