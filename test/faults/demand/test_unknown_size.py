"""A machine that the operator has not seen has an unknown size, and does not just lack what a pod needs."""

import pytest
from virtual.cli import run_cli
from virtual.cluster import NAMESPACE
from virtual.devices import GPU, report_gpus
from virtual.people import set_on, wait_for_status
from virtual.views import doctor, machine_page

from homelab_api.core import Pod
from homelab_api.v2alpha1 import Node

pytestmark = [pytest.mark.faults, pytest.mark.slow]


def create_pod(cluster, limits, **spec):
    spec["containers"] = [{"name": "c", "image": "app", "resources": {"limits": limits}}]
    cluster.client.create_json(Pod, {"metadata": {"name": "app"}, "spec": spec}, NAMESPACE)
    cluster.run(30)


def machine_views(cluster):
    return [run_cli(cluster, "status"), run_cli(cluster, "explain m"), machine_page(cluster), " ".join(doctor(cluster))]


@pytest.fixture(autouse=True)
def _unseen_machine(cluster):
    cluster.apply_group(wakeOnDemand={})
    cluster.add_machine(boot_seconds=2, stop_seconds=1)
    cluster.run(5)


@pytest.mark.parametrize(
    ("limits", "selector", "reason"),
    [
        ({"amd.com/gpu": "1", "cpu": "1"}, {}, "m has an unknown size: power it on once"),
        ({"example.com/zigbee": "1"}, {}, "m has an unknown size: power it on once"),
        ({}, {"nvidia.com/gpu.present": "true"}, "m has an unknown size and unknown labels: power it on once"),
        ({"amd.com/gpu": "1"}, {"kubernetes.io/hostname": "other"}, "m does not match the pod's node selector"),
    ],
)
def test_event_and_explanation_of_a_pod_name_what_is_unknown(cluster, limits, selector, reason):
    for number in range(4):
        cluster.add_machine(f"a{number}", slot={"nodeCapacity": {"cpu": "4", "memory": "8Gi"}})
    create_pod(cluster, limits, nodeSelector=selector)
    assert reason in run_cli(cluster, "explain pod/app")
    assert any("m has an unknown" in event.message for event in cluster.reported) == ("unknown" in reason)
    assert cluster.claims() == []


def test_every_view_shows_the_unknown_size_until_the_machine_has_run(cluster):
    assert [view for view in machine_views(cluster) if "size is unknown" not in view] == []
    set_on(cluster, "--for 1m")
    wait_for_status(cluster, "On", 60)
    wait_for_status(cluster, "Off", 1200)
    assert [view for view in machine_views(cluster) if "size is unknown" in view] == []
    create_pod(cluster, {"amd.com/gpu": "1"})
    assert "m has no amd.com/gpu" in run_cli(cluster, "explain pod/app")


@pytest.mark.exhaustive
@pytest.mark.parametrize("node_objects", ["Keep", "Delete"])
@pytest.mark.parametrize("node", ["node-m", "node-renamed"])
def test_machine_that_is_renamed_while_off_is_not_said_to_lack_its_gpu(cluster, node_objects, node):
    cluster.apply_group(nodeObjects=node_objects)
    set_on(cluster, "--for 1m")
    wait_for_status(cluster, "On", 60)
    report_gpus(cluster, "m", 1)
    wait_for_status(cluster, "Off", 1200)
    cluster.run(120)
    cluster.client.delete(Node, "m", NAMESPACE)
    cluster.until("the slot is gone", lambda: cluster.slot() is None, 60)
    cluster.rename_node("m", node)
    body = cluster.slot_body("m", kubernetesNodeName=node)
    body["metadata"]["name"] = "renamed"
    cluster.client.create_json(Node, body, NAMESPACE)
    cluster.run(30)
    create_pod(cluster, {GPU: "1"})
    if (node_objects, node) == ("Keep", "node-m"):  # The Node object still shows the GPU.
        assert cluster.commands() == ["on", "off", "on"]
    else:
        assert "renamed has an unknown size: power it on once" in run_cli(cluster, "explain pod/app")
