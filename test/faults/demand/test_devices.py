"""Devices and labels that appear late, fail in one boot or vanish during the shutdown."""

import pytest
from dra_objects import GPU_DRIVER, claim_template, device_class, request, resource_claim, resource_slice, uses
from virtual.cluster import NAMESPACE
from virtual.devices import GPU, create_dra_objects, report_gpus, serve_dra
from virtual.pending_pods import CAPACITY, create_pending_pod

from homelab_api.core import CoreNode, Pod
from homelab_api.v2alpha1 import Call, ClaimCondition, Group, NodeReclaim, SlotCondition
from homelab_autoscaler.demand.cluster import read_cluster_view
from homelab_autoscaler.demand.plan import WakePlanner
from homelab_autoscaler.demand.pod_fit.device_summaries import SliceSummary
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from homelab_autoscaler.demand.trigger import Trigger
from homelab_autoscaler.provider.template import template_node
from homelab_autoscaler.runtime import ForbiddenError, KindNotServedError, MergePatch
from homelab_autoscaler.slot.remembered_node import RememberedNode
from homelab_autoscaler.slot.wake_backoff import WakeBackoff, WakeOutcome

SCHEDULABLE = "kubevirt.io/schedulable"
PCI = "feature.node.kubernetes.io/pci-10de.present"
GPU_CONTAINERS = [{"name": "c", "image": "app", "resources": {"limits": {GPU: "1"}}}]


def add_pool(cluster, machines="m", capacity=CAPACITY, **spec):
    """Add one machine for each letter. Earlier letters are cheaper."""
    cluster.apply_group(**{"wakeOnDemand": {"idleTimeout": "1m"}, **spec})
    for name in machines:
        pricing = {"hourlyRate": str(ord(name)), "podRate": "0"}
        cluster.add_machine(name, slot={"nodeCapacity": capacity, "pricing": pricing}, boot_seconds=5)
    cluster.run(2)


def add_gpu_pod(cluster):
    create_pending_pod(cluster.client, "p", containers=GPU_CONTAINERS)


def add_rejected_pod(cluster, name="p", **spec):
    """Add a pod that stays unschedulable, whatever the nodes offer."""
    create_pending_pod(cluster.client, name, schedulerName="none", **spec)
    patch = MergePatch(
        {"status": {"conditions": [{"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}]}}
    )
    cluster.client.patch(Pod, name, NAMESPACE, patch, subresource="status")


def delete_pod(cluster, name="p"):
    cluster.client.delete(Pod, name, NAMESPACE, grace_period=0)


def set_labels(cluster, labels):
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"metadata": {"labels": labels}}))
    cluster.run(1)


def requested(cluster):
    return sorted(claim.slot_name for claim in cluster.claims() if claim.wants_machine)


def boot(cluster, machine="m"):
    cluster.claim_and_wait_until_ready(machine, call=Call.MANUAL)
    cluster.run(1)


def release(cluster):
    for claim in cluster.claims():
        if claim.wants_machine:
            cluster.delete_claim(claim)


def wait_until_off(cluster):
    cluster.until("off", lambda: not any(claim.active for claim in cluster.claims()), step=10)
    cluster.run(5)


def power_off(cluster):
    release(cluster)
    wait_until_off(cluster)


def wait_until_ready(cluster):
    cluster.until("ready", lambda: any(claim.phase == "ready" for claim in cluster.claims()), within=120)
    cluster.run(2)


def idle_condition(cluster):
    return next(claim for claim in cluster.claims() if claim.wants_machine).condition(ClaimCondition.IDLE)


def explain(cluster, name="p"):
    planner = WakePlanner(read_cluster_view(cluster.client, NAMESPACE), Trigger(), cluster.settings, cluster.time.now())
    return planner.explain(cluster.get(PodSummary, name))


def learn_gpus(cluster, machines="m", count=1):
    for name in machines:
        boot(cluster, name)
        report_gpus(cluster, name, count)
    power_off(cluster)


@pytest.mark.slow
@pytest.mark.parametrize(
    "source",
    ["Delete", *(pytest.param(name, marks=pytest.mark.exhaustive) for name in ("Keep", "template", "nodeCapacity"))],
)
def test_slow_device_plugin_wakes_no_second_machine(cluster, source):
    with_gpu = CAPACITY | {GPU: "1"}
    if source == "template":
        add_pool(cluster, "ab", template={"capacity": with_gpu})
    elif source == "nodeCapacity":
        add_pool(cluster, "ab", with_gpu)
    else:
        add_pool(cluster, "ab", nodeObjects=source)
        learn_gpus(cluster, "ab")
    add_gpu_pod(cluster)
    wait_until_ready(cluster)
    cluster.run(70)
    cluster.restart()
    cluster.run(70)
    assert requested(cluster) == ["a"]
    assert (idle_condition(cluster).reason, GPU in idle_condition(cluster).message) == ("WaitingForFeatures", True)
    assert f"waits for resource {GPU} until" in explain(cluster).message
    assert WakeOutcome.UNSCHEDULABLE not in WakeBackoff.read(cluster.slot("a")).outcomes.values()
    report_gpus(cluster, "a", 1)
    cluster.run(10)
    assert (requested(cluster), cluster.get(Pod, "p").status.phase) == (["a"], "Running")


@pytest.mark.exhaustive
def test_device_that_never_comes_is_reported_and_the_next_machine_boots_after_ten_minutes(cluster):
    add_pool(cluster, "ab")
    learn_gpus(cluster, "ab")
    add_gpu_pod(cluster)
    wait_until_ready(cluster)
    cluster.run(590)
    assert requested(cluster) == ["a"]
    cluster.run(15)
    assert "b" in requested(cluster)
    assert GPU in cluster.condition(cluster.slot("a"), SlotCondition.NODE_FEATURES_MISSING).message
    assert "NodeFeaturesMissing" in cluster.reasons("a")


@pytest.mark.exhaustive
def test_gpu_is_forgotten_after_three_long_boots_in_a_row_without_it(cluster):
    def boot_without_gpu(seconds):
        boot(cluster)
        report_gpus(cluster, "m", 0)
        cluster.run(seconds)
        cluster.restart()
        cluster.run(5)
        power_off(cluster)
        return RememberedNode.read(cluster.slot()).missing.get(f"resource {GPU}")

    add_pool(cluster, nodeObjects="Keep")
    cluster.set_behaviour("m", suspends=True)
    learn_gpus(cluster)
    assert boot_without_gpu(1300) == 1
    learn_gpus(cluster)
    assert cluster.condition(cluster.slot(), SlotCondition.NODE_FEATURES_MISSING) is None
    assert [boot_without_gpu(seconds) for seconds in (610, 60, 610)] == [1, 1, 2]
    add_gpu_pod(cluster)
    cluster.run(0.05)
    assert explain(cluster).slot is not None
    delete_pod(cluster)
    assert boot_without_gpu(610) is None
    add_gpu_pod(cluster)
    cluster.run(5)
    assert (requested(cluster), f"has no {GPU}" in explain(cluster).message) == ([], True)


@pytest.mark.exhaustive
def test_return_from_a_reclaim_does_not_count_as_another_boot_without_the_gpu(cluster):
    add_pool(cluster, minSize=1)
    wait_until_ready(cluster)
    report_gpus(cluster, "m", 1)
    report_gpus(cluster, "m", 0)
    cluster.run(610)
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}, NAMESPACE)
    cluster.run(30)
    cluster.client.delete(NodeReclaim, "m", NAMESPACE)
    cluster.run(650)
    assert (cluster.commands(), cluster.node().spec.unschedulable) == (["on"], False)
    assert RememberedNode.read(cluster.slot()).missing == {f"resource {GPU}": 1}


@pytest.mark.exhaustive
def test_one_of_two_gpus_is_not_forgotten_in_one_boot(cluster):
    add_pool(cluster)
    learn_gpus(cluster, count=2)
    learn_gpus(cluster, count=1)
    assert RememberedNode.read(cluster.slot()).allocatable[GPU] == "2"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("node_objects", "key", "value", "is_off"),
    [
        ("Keep", SCHEDULABLE, "false", True),
        ("Delete", SCHEDULABLE, "false", True),
        pytest.param("Keep", PCI, None, True, marks=pytest.mark.exhaustive),
        pytest.param("Keep", "example.com/agent", "stopped", False, marks=pytest.mark.exhaustive),
    ],
)
def test_pod_wakes_machine_for_a_label_that_it_has_only_while_it_runs(cluster, node_objects, key, value, is_off):
    add_pool(cluster, nodeObjects="Keep")
    boot(cluster)
    set_labels(cluster, {key: "true"})
    release(cluster)
    cluster.until("cordoned", lambda: cluster.node().spec.unschedulable, step=0.2)
    if is_off:
        wait_until_off(cluster)
    set_labels(cluster, {key: value})
    cluster.apply_group(nodeObjects=node_objects)
    wait_until_off(cluster)
    assert (cluster.node() is None) == (node_objects == "Delete")
    assert template_node(cluster.get(Group, "pool"), [cluster.slot()], []).metadata.labels[key] == "true"
    create_pending_pod(cluster.client, "p", nodeSelector={key: "true"})
    wait_until_ready(cluster)
    cluster.run(90)
    assert cluster.node().metadata.labels.get(key) != "true"
    assert f"label {key}" in idle_condition(cluster).message
    set_labels(cluster, {key: "true"})
    cluster.run(5)
    assert cluster.get(Pod, "p").status.phase == "Running"


@pytest.mark.exhaustive
@pytest.mark.parametrize(("key", "is_off"), [("rack", True), (PCI, False)])
def test_removed_label_does_not_keep_later_boots_on(cluster, key, is_off):
    add_pool(cluster, nodeObjects="Keep")
    boot(cluster)
    set_labels(cluster, {key: "true"})
    if is_off:
        power_off(cluster)
    set_labels(cluster, {key: None})
    cluster.run(610 if key == PCI else 0)
    power_off(cluster)
    create_pending_pod(cluster.client, "p")
    wait_until_ready(cluster)
    delete_pod(cluster)
    cluster.run(70)
    assert requested(cluster) == []


def add_dra_pool(cluster, **spec):
    """Machine a was never seen, b has another driver, and c has two GPUs."""
    serve_dra(cluster)
    add_pool(cluster, "abc", **spec)
    for name, driver in (("b", "net.example.com"), ("c", GPU_DRIVER)):
        boot(cluster, name)
        create_dra_objects(cluster, resource_slice(name, driver, 2, nodeName=f"node-{name}"))
    cluster.run(1)
    release(cluster)
    for name in "bc":
        cluster.client.delete(SliceSummary, name, None)
    wait_until_off(cluster)
    gpu_class = device_class("gpu", f"device.driver == '{GPU_DRIVER}'")
    create_dra_objects(cluster, gpu_class, resource_claim("gpu", request("gpu")), claim_template("gpu", request("gpu")))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("pods", "source"), [("All", "claim"), pytest.param("Pinned", "template", marks=pytest.mark.exhaustive)]
)
def test_pod_with_a_resource_claim_wakes_the_machine_with_its_driver(cluster, pods, source):
    add_dra_pool(cluster, wakeOnDemand={"pods": pods, "idleTimeout": "1m"})
    cluster.restart()
    create_pending_pod(cluster.client, "p", **uses(**{source: "gpu"}))
    cluster.run(3)
    assert requested(cluster) == ["c"]
    assert GPU_DRIVER in explain(cluster).machines["b"].message


@pytest.mark.slow
@pytest.mark.parametrize("pods", ["All", pytest.param("Pinned", marks=pytest.mark.exhaustive)])
def test_pod_with_a_resource_that_a_class_serves_wakes_the_machine_and_keeps_it_on(cluster, pods):
    add_dra_pool(cluster, wakeOnDemand={"pods": pods, "idleTimeout": "1m"})
    create_dra_objects(cluster, device_class("served", f"device.driver == '{GPU_DRIVER}'", extendedResourceName=GPU))
    cluster.restart()
    add_rejected_pod(cluster, containers=GPU_CONTAINERS)
    cluster.run(3)
    assert requested(cluster) == ["c"]
    assert explain(cluster).machines["b"].message == f"has no {GPU} and no devices of DRA driver {GPU_DRIVER}"
    wait_until_ready(cluster)
    cluster.run(120)
    assert (requested(cluster), GPU_DRIVER in idle_condition(cluster).message) == (["c"], True)
    create_dra_objects(cluster, resource_slice("c", nodeName="node-c"))
    delete_pod(cluster)
    boot(cluster, "b")
    evictable = {"annotations": {"cluster-autoscaler.kubernetes.io/safe-to-evict": "true"}}
    create_pending_pod(cluster.client, "p", metadata=evictable, containers=GPU_CONTAINERS, nodeName="node-c")
    cluster.run(200)
    assert (requested(cluster), cluster.get(Pod, "p").status.phase) == (["b", "c"], "Running")


@pytest.mark.exhaustive
def test_pods_wake_as_many_machines_as_their_devices_need(cluster):
    serve_dra(cluster)
    add_pool(cluster, "abcd")
    for name in "abcd":
        boot(cluster, name)
    report_gpus(cluster, "a", 1)
    halves = [(name, f"{name}{half}") for name in "bcd" for half in "12"]
    create_dra_objects(cluster, *(resource_slice(half, nodeName=f"node-{name}") for name, half in halves))
    cluster.run(1)
    for _, half in halves:
        cluster.client.delete(SliceSummary, half, None)
        cluster.run(1)
    power_off(cluster)
    assert RememberedNode.read(cluster.slot("b")).device_counts == {GPU_DRIVER: 2}
    gpu_class = device_class("gpu", f"device.driver == '{GPU_DRIVER}'", extendedResourceName=GPU)
    create_dra_objects(cluster, gpu_class, claim_template("gpu", request("gpu", count=2)))
    add_rejected_pod(cluster, "large", containers=[{"name": "c", "image": "c", "resources": {"limits": {GPU: "3"}}}])
    add_rejected_pod(cluster, "claim", **uses(template="gpu"))
    for name in "pqr":
        add_rejected_pod(cluster, name, containers=GPU_CONTAINERS)
    cluster.run(4)
    assert len(requested(cluster)) == 3
    reasons = {name: rejection.message for name, rejection in explain(cluster, "large").machines.items()}
    assert (reasons["a"], reasons["d"]) == (f"has too little free {GPU}", f"has too few free DRA devices for {GPU}")


def wake_unseen_machine_for_dra_pod(cluster, machines):
    serve_dra(cluster)
    add_pool(cluster, machines)
    gpu_class = device_class("gpu", f"device.driver == '{GPU_DRIVER}'")
    create_dra_objects(cluster, gpu_class, resource_claim("gpu", request("gpu")))
    add_rejected_pod(cluster, **uses("gpu"))
    wait_until_ready(cluster)


@pytest.mark.exhaustive
def test_pod_tries_unseen_machines_soon_and_each_stays_on_only_while_the_pod_is_pending(cluster):
    wake_unseen_machine_for_dra_pod(cluster, "abc")
    cluster.run(300)
    assert requested(cluster) == ["a", "b", "c"]
    delete_pod(cluster)
    cluster.run(70)
    assert requested(cluster) == []


@pytest.mark.exhaustive
def test_slow_driver_is_found_in_the_first_boot_despite_a_short_idle_timeout(cluster):
    wake_unseen_machine_for_dra_pod(cluster, "a")
    cluster.run(480)
    create_dra_objects(cluster, resource_slice("gpu", nodeName="node-a"))
    cluster.run(50)
    assert (requested(cluster), RememberedNode.read(cluster.slot("a")).device_drivers) == (["a"], [GPU_DRIVER])


@pytest.mark.exhaustive
def test_first_boot_waits_for_the_needed_driver_after_another_one_has_started(cluster):
    wake_unseen_machine_for_dra_pod(cluster, "ab")
    create_dra_objects(cluster, resource_slice("cpu", "cpu.example.com", nodeName="node-a"))
    cluster.run(110)
    assert requested(cluster) == ["a"]
    create_dra_objects(cluster, resource_slice("gpu", nodeName="node-a"))
    cluster.run(50)
    assert requested(cluster) == ["a"]
    cluster.run(20)  # The scheduler still rejects the pod, and no other driver would help it.
    assert "b" in requested(cluster)


@pytest.mark.exhaustive
def test_pod_that_may_wait_for_the_gpu_of_another_pod_causes_no_backoff(cluster):
    add_dra_pool(cluster)
    create_pending_pod(cluster.client, "first", cpu="2", **uses(template="gpu"))
    add_rejected_pod(cluster, "second", image="other", **uses("gpu"))
    wait_until_ready(cluster)
    create_dra_objects(cluster, resource_slice("c", nodeName="node-c"))
    cluster.run(100)
    assert len(WakeBackoff.read(cluster.slot("c")).outcomes) == 2
    for name in ("second", "first"):
        delete_pod(cluster, name)
    wait_until_off(cluster)
    assert WakeBackoff.read(cluster.slot("c")).active(cluster.time.now()) == {}


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    "error", [ForbiddenError("denied", status=403), KindNotServedError("no such kind", status=404)]
)
def test_operator_works_without_dra_and_uses_it_once_it_is_available(cluster, error):
    add_dra_pool(cluster)
    next(watch for watch in cluster.operator.cache.watches if watch.kind is SliceSummary).fail(error)
    create_pending_pod(cluster.client, "p", **uses("gpu"))
    cluster.run(3)
    assert (requested(cluster), "WakeOnDemandNotReady" in cluster.reasons()) == (["a"], False)
    delete_pod(cluster)
    wait_until_off(cluster)
    cluster.run(300)
    create_pending_pod(cluster.client, "q", image="other", **uses("gpu"))
    cluster.run(3)
    assert requested(cluster) == ["c"]
