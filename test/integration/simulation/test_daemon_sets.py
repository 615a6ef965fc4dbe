"""Tests of the sandbox's DaemonSet controller on machines that power off. The operator does not run."""

import pytest
from virtual.cluster import VirtualCluster
from virtual.daemon_sets import DaemonSet

from kube_sandbox.apimachinery import objects
from kube_sandbox.kubelet.runtime import READY_SECONDS


@pytest.fixture
def cluster():
    with VirtualCluster() as cluster:
        for name in "abm":
            cluster.add_machine(name, on=True, create_slot=False, boot_seconds=1)
        cluster.run(10)
        yield cluster


def images(daemon_set):
    return [pod["spec"]["containers"][0]["image"] for _, pod in sorted(daemon_set.pods().items())]


def toggle_power(cluster):
    cluster.press_power_button()
    cluster.run(60)


@pytest.mark.parametrize(("tolerations", "desired"), [([{"operator": "Exists"}], 3), ([], 2)])
def test_pod_on_a_node_that_is_off_blocks_the_rollout_until_the_node_returns(cluster, tolerations, desired):
    agent = DaemonSet(cluster, tolerations=tolerations)
    cluster.until("installed", agent.is_rolled_out)
    toggle_power(cluster)
    agent.set_image("v2")
    cluster.run(60)
    assert images(agent) == ["v1", "v1", "v1"]
    assert objects.is_deleting(agent.pods()["node-m"])
    assert agent.get()["status"]["desiredNumberScheduled"] == desired
    toggle_power(cluster)
    assert images(agent) == ["v2", "v2", "v2"]
    assert agent.is_rolled_out()


@pytest.mark.parametrize(
    ("strategy", "updated"), [({}, 1), ({"rollingUpdate": {"maxUnavailable": "34%"}}, 2), ({"type": "OnDelete"}, 0)]
)
def test_rollback_of_an_unready_version_keeps_the_pods_that_were_not_replaced(cluster, strategy, updated):
    agent = DaemonSet(cluster, strategy=strategy)
    cluster.until("installed", agent.is_rolled_out)
    agent.set_image("v2", {READY_SECONDS: "-1"})
    cluster.run(60)
    assert images(agent).count("v2") == updated
    agent.set_image("v1")
    agent.patch({"spec": {"revisionHistoryLimit": 1}})
    cluster.until("rolled back", agent.is_rolled_out)
    assert objects.annotations(agent.get())[objects.TEMPLATE_GENERATION] == "3"
    generations = sorted(objects.labels(pod)["pod-template-generation"] for pod in agent.pods().values())
    assert generations == ["1"] * (3 - updated) + ["3"] * updated


def test_graceful_shutdown_ends_pods_and_leaves_a_replacement_waiting_on_the_node(cluster):
    cluster.set_behaviour("m", announce_shutdown=True)
    cluster.create_pod("bare")
    agent, default = DaemonSet(cluster), DaemonSet(cluster, "default", tolerations=[])
    cluster.until("installed", agent.is_rolled_out)
    toggle_power(cluster)
    status = cluster.raw("", "pods", "bare")["status"]
    assert (status["phase"], status["reason"]) == ("Succeeded", "Terminated")
    assert objects.phase(agent.pods()["node-m"]) == "Pending"
    assert "node-m" not in default.pods()
