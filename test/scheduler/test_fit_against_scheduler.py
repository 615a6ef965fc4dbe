"""Compares the fit check with a real kube-scheduler. `make test-scheduler` installs it.

Set FIT_CASES for more cases, and FIT_FIRST to start at another seed.
"""

import asyncio
import os
from collections import Counter
from itertools import product
from pathlib import Path

import pytest
import yaml
from kube_scheduler import running_scheduler
from scheduling_cases import CORDON, NAMESPACES, RUNTIME_CLASS, Case, TopologyCase

from homelab_api import names
from homelab_api.core import CoreNode, PersistentVolume, PersistentVolumeClaim, StorageClass
from homelab_autoscaler.demand.pod_fit.choice import choose_machines
from homelab_autoscaler.demand.pod_fit.fit import why_uncertain, why_unfit
from homelab_autoscaler.demand.pod_fit.matching import PendingPod
from homelab_autoscaler.demand.pod_fit.moves import Destinations
from homelab_autoscaler.demand.pod_fit.packing import MachineOption
from homelab_autoscaler.demand.pod_fit.pods import PodSummary, trim_pod
from homelab_autoscaler.demand.pod_fit.rooms import current_rooms
from homelab_autoscaler.demand.pod_fit.topology import Topology
from homelab_autoscaler.demand.pod_fit.volumes import Storage
from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.client import HttpClient
from kube_sandbox.testing.envtest import real_api_server

pytestmark = pytest.mark.scheduler

FIRST = int(os.environ.get("FIT_FIRST", "0"))
SEEDS = range(FIRST, FIRST + int(os.environ.get("FIT_CASES", "100")))
BATCH_SIZE = 100
"""Cases in one cluster. The scheduler checks every pod against every node."""
TOPOLOGY_REASONS = ("pod anti-affinity rules", "existing pods anti-affinity", "spread constraints", "required label")


def path(kind, name=None, sub=None, namespace="default"):
    return resources.path(kind.resource, namespace, name, sub)


def pod_path(pod, sub=None):
    return path(PodSummary, objects.name(pod), sub, objects.namespace(pod))


async def set_node_spec(api, node, spec):
    await api.patch(path(CoreNode, objects.name(node)), {"spec": spec})


async def create_node(api, node):
    await api.create(path(CoreNode), node)
    await set_node_spec(api, node, node["spec"])  # The API server adds the not-ready taint to a new node.


async def create_case(api, case):
    for node in case.nodes:
        await create_node(api, node)
    for kind, bodies in (
        (StorageClass, case.classes),
        (PersistentVolume, case.volumes),
        (PersistentVolumeClaim, case.claims),
        (PodSummary, [*case.running, case.pod]),
    ):
        for body in bodies:
            await api.create(path(kind, namespace=objects.namespace(body)), body)
    for volume in case.volumes:
        await api.patch(path(PersistentVolume, objects.name(volume), "status"), {"status": {"phase": "Available"}})
    for pod in case.running:
        if objects.labels(pod).get("state") == "terminating":
            await api.delete(pod_path(pod))  # There is no kubelet that completes the deletion.
        elif objects.labels(pod).get("state") == "ended":
            await api.patch(pod_path(pod, "status"), {"status": {"phase": "Succeeded"}})


async def boot_or_drain(api, case):
    """Make the change that the operator has only predicted."""
    if case.situation == "boot":
        is_kept = objects.name(case.nodes[0]) == objects.name(case.booted)
        await (set_node_spec(api, case.booted, case.booted["spec"]) if is_kept else create_node(api, case.booted))
    elif case.situation == "drain":
        source = case.nodes[-1]
        taints = [taint for taint in source["spec"]["taints"] if taint != CORDON]
        taints += [CORDON, {"key": names.TAINT_DRAINING, "effect": "NoSchedule"}]
        await set_node_spec(api, source, {"taints": taints, "unschedulable": True})
        for pod in case.running:
            if pod["spec"]["nodeName"] == objects.name(source):
                await api.delete(pod_path(pod), {"gracePeriodSeconds": 0})


class Predictor:
    """Predicts the nodes on which the pod of a case may fit, and those on which it certainly fits."""

    def __init__(self, nodes, pods, storage):
        self._nodes, self._pods, self._storage = nodes, {pod.name: pod for pod in pods}, storage
        self._rooms, self._topology = current_rooms(nodes, pods), Topology(nodes, pods)

    @classmethod
    async def read(cls, api):
        async def read(kind, transform=dict):
            return [kind.from_json(transform(item)) for item in (await api.list(path(kind, namespace=None)))["items"]]

        storage = Storage(await read(PersistentVolumeClaim), await read(PersistentVolume), await read(StorageClass))
        return cls(await read(CoreNode), await read(PodSummary, trim_pod), storage)

    def is_modelled(self, case):
        pods = [self._pods[objects.name(pod)] for pod in (case.pod, *case.running)]
        is_exact = all(term.is_exact for pod in pods for term in pod.needs.anti_affinity)
        return is_exact and not self._storage.needs_of(pods[0]).unmodelled

    def predict(self, case):
        pod, node_names = self._pods[case.name], [objects.name(node) for node in case.nodes]
        needs = self._storage.needs_of(pod)
        if case.situation == "boot":
            (room,) = current_rooms([CoreNode.from_json(case.booted)], ()).values()
            machine = MachineOption(room.name, "pool", room)
            woken = set(choose_machines([PendingPod(pod, needs)], [machine], {}, topology=self._topology).wake)
            return woken, woken if self.is_modelled(case) else set()
        if case.situation == "drain":
            destinations = Destinations(node_names, self._nodes, list(self._pods.values()), self._storage)
            evicted = [other for other in self._pods.values() if other.state.node_name == node_names[-1]]
            unplaced = destinations.find_unplaced([self._pods[f"{case.name}-replaced"]], node_names[-1], evicted)
            certain = set() if unplaced else {node_names[0]}
            return certain if self.is_modelled(case) else {node_names[0]}, certain

        def accepted(why_rejected, **mode):
            why_excluded = self._topology.constrain([pod], (), **mode)[0].checker(())
            rooms = (self._rooms[name] for name in node_names)
            return {room.name for room in rooms if not (why_rejected(needs, room) or why_excluded(room))}

        return accepted(why_unfit), accepted(why_uncertain, is_pessimistic=True)


async def verdicts(api, scheduler, cases):
    """Wait until the scheduler has tried every pod. Return the node of each, or None, and the scheduler's message."""
    while True:
        assert scheduler.poll() is None, "kube-scheduler has exited"
        await asyncio.sleep(1)
        by_name = {objects.name(pod): pod for pod in (await api.list(path(PodSummary, namespace=None)))["items"]}
        pods = [by_name[case.name] for case in cases]
        if all(objects.condition(pod, "PodScheduled") for pod in pods):
            return [
                (pod["spec"].get("nodeName"), objects.condition(pod, "PodScheduled").get("message")) for pod in pods
            ]


@pytest.mark.matrix
@pytest.mark.timeout(600)
@pytest.mark.parametrize("start", range(0, len(SEEDS), BATCH_SIZE))
@pytest.mark.parametrize("generator", [Case, TopologyCase])
def test_fit_check_agrees_with_kube_scheduler(generator, start, tmp_path):
    assets = Path(os.environ["KUBEBUILDER_ASSETS"])
    cases = [generator(seed) for seed in SEEDS[start : start + BATCH_SIZE]]

    async def run(kubeconfig):
        async with HttpClient.from_kubeconfig(yaml.safe_load(kubeconfig.read_text())) as api:
            await api.create("/apis/node.k8s.io/v1/runtimeclasses", RUNTIME_CLASS)
            for name in NAMESPACES.keys() - {"default"}:
                await api.create("/api/v1/namespaces", {"metadata": {"name": name, "labels": NAMESPACES[name]}})
            for case in cases:
                await create_case(api, case)
            predictor = await Predictor.read(api)
            for case in cases:
                await boot_or_drain(api, case)
            # The scheduler starts last, so its caches are complete when it tries the first pod.
            with running_scheduler(assets, kubeconfig, tmp_path) as scheduler:
                return predictor, await verdicts(api, scheduler, cases)

    with real_api_server(assets) as server:
        predictor, results = asyncio.run(run(server.kubeconfig))

    wrong, outcomes, messages = [], Counter(), ""
    for case, (node, message) in zip(cases, results, strict=True):
        (possible, certain), is_modelled = predictor.predict(case), predictor.is_modelled(case)
        outcomes[case.situation, "modelled" if is_modelled else "unmodelled", "bound" if node else "rejected"] += 1
        messages += message or ""
        if (node not in possible if node else certain) or (is_modelled and possible != certain):
            wrong.append(
                f"{case.name} ({case.situation}): operator: {certain} to {possible}; scheduler: {node or message}"
            )
    # In a `TopologyCase`, only these constraints can keep the pod off the first node.
    reasons = Counter({reason: messages.count(reason) for reason in TOPOLOGY_REASONS})
    print(dict(outcomes), dict(reasons))  # noqa: T201 - shown with `-s`
    assert not wrong, "\n".join(wrong)
    if len(cases) >= 100:
        expected = product({case.situation for case in cases}, ["modelled"], ["bound", "rejected"])
        assert outcomes.keys() > set(expected), "the generator must produce every outcome"
        assert generator is Case or len(+reasons) >= 3, "the generator must produce rejections for these reasons"
