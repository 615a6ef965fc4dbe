"""Compares the fit check for DRA devices with a real kube-scheduler and real ResourceSlices."""

import asyncio
import os
import re
from pathlib import Path

import pytest
import yaml
from dra_objects import claim_template, device_class, request, resource_claim, resource_slice, selectors, uses
from fit_builders import HOSTNAME, pod_spec
from kube_scheduler import running_scheduler

from homelab_api.core import CoreNode
from homelab_autoscaler.demand.cluster import ClusterView
from homelab_autoscaler.demand.pod_fit.device_summaries import DEVICE_KINDS, ResourceClaimSummary
from homelab_autoscaler.demand.pod_fit.fit import why_uncertain, why_unfit
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.client import HttpClient
from kube_sandbox.testing.envtest import real_api_server

pytestmark = pytest.mark.scheduler

NODES = ("gpu", "nic", "plain")
GPU, NIC = 'device.driver == "gpu.io"', "'nic.io' == device.driver"
KINDS = {kind.resource.kind: kind for kind in DEVICE_KINDS}


def on_node(name):
    return {"nodeSelectorTerms": [{"matchFields": [{"key": "metadata.name", "operator": "In", "values": [name]}]}]}


CLASSES = {
    "gpu": (GPU,),
    "nic": (f"size(device.driver) > 0 && ({NIC})",),
    "either": (f"{GPU} || {NIC}",),
    "listed": ("device.driver in ['gpu.io', 'none.io']", "true"),
    "absent": ('device.driver == "none.io"',),
    "shared": ('device.driver == "shared.io"',),
    "rack": ('device.driver == "rack.io"',),
    "any": (),
    "negated": (f"!({GPU})",),
    "opaque": ('device.driver.startsWith("gpu")',),
}
SLICES = (
    resource_slice("gpu", "gpu.io", 64, nodeName="gpu"),
    resource_slice("nic", "nic.io", 64, nodeName="nic"),
    resource_slice("empty", "gpu.io", 0, nodeName="plain"),
    resource_slice("shared", "shared.io", 64, allNodes=True),
    resource_slice("rack", "rack.io", 64, nodeSelector=on_node("plain")),
)
CASES = {
    **{name: [request(name)] for name in CLASSES},
    "template": [request("gpu")],
    "first-available": [request("absent", "nic")],
    "own-selector": [request("any", selectors=selectors(GPU))],
    "both": [request("gpu"), request("nic")],
    "local-and-shared": [request("gpu"), request("shared")],
    "no-class": [request("missing")],
    "no-class-in-list": [request("gpu", "missing")],
    "allocated": [request("either")],
}
INEXACT = {"opaque"}
"""The operator does not understand this selector, so it allows too many nodes."""


def path(kind, name=None, sub=None):
    return resources.path(kind.resource, "default" if kind.resource.namespaced else None, name, sub)


async def read_view(api):
    listed = {kind: (await api.list(path(kind)))["items"] for kind in (CoreNode, PodSummary, *DEVICE_KINDS)}
    return ClusterView({kind: [kind.from_json(item) for item in items] for kind, items in listed.items()})


async def create_node(api, name, extended=None):
    status = {"allocatable": {"cpu": "4", "memory": "4Gi", "pods": "110", **(extended or {})}}
    await api.create(path(CoreNode), {"metadata": {"name": name, "labels": {HOSTNAME: name}}, "status": status})
    await api.patch(path(CoreNode, name), {"spec": {"taints": []}})


async def create_pod(api, case, node):
    """Create a pod with a claim of its own, which may only run on this node."""
    name = f"{case}-on-{node}"
    await api.create(path(ResourceClaimSummary), resource_claim(name, *CASES[case]))
    spec = pod_spec(
        "1m", "1Mi", nodeSelector={HOSTNAME: node}, **(uses(template=case) if case == "template" else uses(name))
    )
    spec["containers"][0]["image"] = "app"
    pod = await api.create(path(PodSummary), {"metadata": {"name": name}, "spec": spec})
    if case == "template":  # kube-controller-manager does this.
        owner = {"apiVersion": "v1", "kind": "Pod", "name": name, "uid": objects.uid(pod), "controller": True}
        await api.patch(path(ResourceClaimSummary, name), {"metadata": {"ownerReferences": [owner]}})
        status = {"resourceClaimStatuses": [{"name": "device", "resourceClaimName": name}]}
        await api.patch(path(PodSummary, name, "status"), {"status": status})
    elif case == "allocated":
        result = {"request": "request-0", "driver": "nic.io", "pool": "nic", "device": f"device-{NODES.index(node)}"}
        allocation = {"devices": {"results": [result]}, "nodeSelector": on_node("nic")}
        # The scheduler may undo an allocation that no pod uses.
        status = {"allocation": allocation, "reservedFor": [{"resource": "pods", "name": "other", "uid": "other"}]}
        await api.patch(path(ResourceClaimSummary, name, "status"), {"status": status})


async def compare(kubeconfig, assets, folder):
    """Return the cluster before the scheduler starts, and whether the scheduler has bound each pod."""
    async with HttpClient.from_kubeconfig(yaml.safe_load(kubeconfig.read_text())) as api:
        for name in NODES:
            await create_node(api, name)
        classes = (device_class(name, *expressions) for name, expressions in CLASSES.items())
        for body in (*SLICES, *classes, claim_template("template", *CASES["template"])):
            await api.create(path(KINDS[body["kind"]]), body)
        for case in CASES:
            for node in NODES:
                await create_pod(api, case, node)
        view = await read_view(api)
        with running_scheduler(assets, kubeconfig, folder) as scheduler:
            while True:
                assert scheduler.poll() is None, "kube-scheduler has exited"
                await asyncio.sleep(1)
                pods = (await api.list(path(PodSummary)))["items"]
                verdicts = {objects.name(pod): objects.condition(pod, "PodScheduled") or {} for pod in pods}
                if all(entry and entry.get("reason") != "SchedulerError" for entry in verdicts.values()):
                    return view, {name: entry["status"] == "True" for name, entry in verdicts.items()}


@pytest.mark.timeout(300)
def test_fit_of_resource_claims_agrees_with_kube_scheduler(tmp_path):
    assets = Path(os.environ["KUBEBUILDER_ASSETS"])
    with real_api_server(assets) as server:
        view, is_bound = asyncio.run(compare(server.kubeconfig, assets, tmp_path))
    rooms = view.rooms_of(view.all(CoreNode), ())
    wrong = []
    for pod in view.all(PodSummary):
        case, _, node = pod.name.rpartition("-on-")
        may_fit = why_unfit(view.needs_of(pod), rooms[node]) is None
        if may_fit != is_bound[pod.name] and not (may_fit and case in INEXACT):
            wrong.append(f"{pod.name}: operator: {may_fit}; scheduler: {is_bound[pod.name]}")
        assert why_uncertain(view.needs_of(pod), rooms[node]), "a pod with a claim never certainly fits"
    assert not wrong, "\n".join(wrong)
    assert (is_bound["gpu-on-gpu"], is_bound["gpu-on-nic"]) == (True, False)


EXPLICIT, IMPLICIT = "example.com/gpu", "deviceclass.resource.kubernetes.io/gpu"
OFFERS = {"dra": (2, None), "plugin": (0, "2"), "both": (3, "1"), "stopped-plugin": (2, "0"), "plain": (0, None)}
"""The DRA devices and the allocatable amount of `EXPLICIT` on each kind of node."""
SEQUENCES = {
    "explicit": [{EXPLICIT: 3}, {EXPLICIT: 1}, {EXPLICIT: 1}, {EXPLICIT: 1}],
    "mixed": [{EXPLICIT: 2, IMPLICIT: 1}, {IMPLICIT: 1}, {EXPLICIT: 1}, {IMPLICIT: 1}],
    "claims": [{"one": 1}, {EXPLICIT: 2}, {"one": 1, EXPLICIT: 1}, {"one": 1}, {"two": 2}],
    "claim-last": [{EXPLICIT: 1}, {"two": 2}, {"one": 1}],
}
"""The pods that arrive on one node, in order. A key without a slash is a ResourceClaim, which those pods share."""
DIFFERENT_IN_1_34 = re.compile("mixed-on-.*|.*-on-stopped-plugin|claims-on-both")
"""The alpha version ignores `IMPLICIT`, takes an amount of zero for a device plugin, and gives a pod with a claim a
DRA device in addition to that of the plugin."""


async def create_sequence_pod(api, name, node, amounts):
    limits = {key: str(amount) for key, amount in amounts.items() if "/" in key}
    spec = {
        "nodeSelector": {HOSTNAME: node},
        "containers": [{"name": "c", "image": "c", "resources": {"limits": limits}}],
    }
    for claim in amounts.keys() - limits.keys():
        spec |= uses(f"{node}-{claim}")
    await api.create(path(PodSummary), {"metadata": {"name": name}, "spec": spec})


async def compare_counts(kubeconfig, assets, folder, gate):
    """Return for each pod whether the operator expects it to fit, and whether the scheduler has bound it."""
    results = {}
    async with HttpClient.from_kubeconfig(yaml.safe_load(kubeconfig.read_text())) as api:
        await api.create(path(KINDS["DeviceClass"]), device_class("gpu", GPU, extendedResourceName=EXPLICIT))
        nodes = {f"{case}-on-{kind}": (case, *offer) for case in SEQUENCES for kind, offer in OFFERS.items()}
        if (await api.get("/version"))["gitVersion"].startswith("v1.34."):
            nodes = {node: entry for node, entry in nodes.items() if not DIFFERENT_IN_1_34.fullmatch(node)}
        for node, (_, devices, allocatable) in nodes.items():
            await create_node(api, node, allocatable and {EXPLICIT: allocatable})
            await api.create(path(KINDS["ResourceSlice"]), resource_slice(node, "gpu.io", devices, nodeName=node))
            for claim, count in (("one", 1), ("two", 2)):
                await api.create(
                    path(ResourceClaimSummary), resource_claim(f"{node}-{claim}", request("gpu", count=count))
                )
        with running_scheduler(assets, kubeconfig, folder, gate) as scheduler:
            for step in range(max(map(len, SEQUENCES.values()))):
                before, names = await read_view(api), {}
                for node, (case, *_) in nodes.items():
                    for amounts in SEQUENCES[case][step : step + 1]:
                        names[f"{node}-{step}"] = node
                        await create_sequence_pod(api, f"{node}-{step}", node, amounts)
                while True:
                    assert scheduler.poll() is None, "kube-scheduler has exited"
                    await asyncio.sleep(0.5)
                    pods = [p for p in (await read_view(api)).all(PodSummary) if p.name in names]
                    if all(pod.state.node_name or pod.state.unschedulable_since for pod in pods):
                        break
                pending = [
                    pod.model_copy(update={"state": pod.state._replace(node_name="", nominated_node="")})
                    for pod in pods
                ]
                view = before.replacing({PodSummary: [*before.all(PodSummary), *pending]})
                rooms = view.rooms_of(view.all(CoreNode), view.all(PodSummary))
                for pod, unbound in zip(pods, pending, strict=True):
                    may_fit = why_unfit(view.needs_of(unbound), rooms[names[pod.name]]) is None
                    results[pod.name] = may_fit, bool(pod.state.node_name)
                    if not pod.state.node_name:
                        await api.delete(path(PodSummary, pod.name))
    return results


@pytest.mark.timeout(300)
def test_count_of_devices_for_extended_resources_and_claims_agrees_with_kube_scheduler(tmp_path):
    assets, gate = Path(os.environ["KUBEBUILDER_ASSETS"]), "--feature-gates=DRAExtendedResource=true"
    with real_api_server(assets, gate) as server:
        results = asyncio.run(compare_counts(server.kubeconfig, assets, tmp_path, gate))
    assert {name: result for name, result in results.items() if len(set(result)) > 1} == {}
    assert [results[f"explicit-on-dra-{step}"][1] for step in range(4)] == [False, True, True, False]
