"""Compares the fit check with a real kube-scheduler. `make test-scheduler` installs it.

Set FIT_CASES for more cases, and FIT_FIRST to start at another seed.
"""

import asyncio
import os
from collections import Counter
from pathlib import Path

import pytest
import yaml
from kube_scheduler import running_scheduler
from scheduling_cases import RUNTIME_CLASS, Case

from homelab_api.core import CoreNode, PersistentVolume, PersistentVolumeClaim, StorageClass
from homelab_autoscaler.demand.pod_fit.fit import why_uncertain, why_unfit
from homelab_autoscaler.demand.pod_fit.pods import PodSummary, trim_pod
from homelab_autoscaler.demand.pod_fit.rooms import current_rooms
from homelab_autoscaler.demand.pod_fit.volumes import Storage
from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.client import HttpClient
from kube_sandbox.testing.envtest import real_api_server

pytestmark = [pytest.mark.scheduler, pytest.mark.requirement("FIT-1", "FIT-2")]

FIRST = int(os.environ.get("FIT_FIRST", "0"))
SEEDS = range(FIRST, FIRST + int(os.environ.get("FIT_CASES", "100")))
BATCH_SIZE = 500
"""Cases in one cluster. The scheduler checks every pod against every node."""


def path(kind, name=None, sub=None):
    return resources.path(kind.resource, "default", name, sub)


async def create_case(api, case):
    for node in (case.node, case.neighbour):
        await api.create(path(CoreNode), node)
        # The API server adds the not-ready taint to a new node.
        await api.patch(path(CoreNode, objects.name(node)), {"spec": node["spec"]})
    for kind, bodies in (
        (StorageClass, case.classes),
        (PersistentVolume, case.volumes),
        (PersistentVolumeClaim, case.claims),
        (PodSummary, [*case.running, case.pod]),
    ):
        for body in bodies:
            await api.create(path(kind), body)
    for volume in case.volumes:
        await api.patch(path(PersistentVolume, objects.name(volume), "status"), {"status": {"phase": "Available"}})


async def predict(api):
    """Return each pending pod's optimistic reason, its pessimistic reason, and whether its case is fully modelled."""

    async def read(kind, transform=dict):
        return [kind.from_json(transform(item)) for item in (await api.list(path(kind)))["items"]]

    pods = await read(PodSummary, trim_pod)
    rooms = current_rooms(await read(CoreNode), pods)
    storage = Storage(await read(PersistentVolumeClaim), await read(PersistentVolume), await read(StorageClass))
    answers = {}
    for pod in pods:
        if not pod.state.node_name:
            needs, room = storage.needs_of(pod), rooms[pod.name]
            is_modelled = not (needs.unmodelled or room.repelled)
            answers[pod.name] = why_unfit(needs, room), why_uncertain(needs, pod.metadata.labels, room), is_modelled
    return answers


async def verdicts(api, scheduler, names):
    """Wait until the scheduler has tried every pod. Return its message for each, or "" if it bound the pod."""
    while True:
        assert scheduler.poll() is None, "kube-scheduler has exited"
        await asyncio.sleep(0.5)
        pods = (await api.list(path(PodSummary)))["items"]
        conditions = {objects.name(pod): objects.condition(pod, "PodScheduled") for pod in pods}
        if all(conditions[name] for name in names):
            return {name: conditions[name].get("message", "") for name in names}


@pytest.mark.timeout(600)
@pytest.mark.parametrize("start", range(0, len(SEEDS), BATCH_SIZE))
def test_fit_check_agrees_with_kube_scheduler(start, tmp_path):
    assets, seeds = Path(os.environ["KUBEBUILDER_ASSETS"]), SEEDS[start : start + BATCH_SIZE]

    async def run(kubeconfig):
        async with HttpClient.from_kubeconfig(yaml.safe_load(kubeconfig.read_text())) as api:
            await api.create("/apis/node.k8s.io/v1/runtimeclasses", RUNTIME_CLASS)
            for seed in seeds:
                await create_case(api, Case(seed))
            answers = await predict(api)
            # The scheduler starts last, so its caches are complete when it tries the first pod.
            with running_scheduler(assets, kubeconfig, tmp_path) as scheduler:
                return answers, await verdicts(api, scheduler, answers)

    with real_api_server(assets) as server:
        answers, messages = asyncio.run(run(server.kubeconfig))

    wrong, outcomes = [], Counter()
    for name, (unfit, uncertain, is_modelled) in answers.items():
        is_bound = not messages[name]
        outcomes["modelled" if is_modelled else "unmodelled", "bound" if is_bound else "rejected"] += 1
        may_fit, certainly_fits = not unfit, not uncertain
        if not (certainly_fits <= is_bound <= may_fit) or (is_modelled and may_fit != certainly_fits):
            wrong.append(f"{name}: operator: {uncertain or 'fits'}; scheduler: {messages[name] or 'fits'}")
    print(dict(outcomes))  # noqa: T201 - shown with `-s`
    assert not wrong, "\n".join(wrong)
    assert len(answers) == len(seeds)
    assert len(outcomes) == 4 or len(seeds) < 100, "the generator must produce every outcome"
