"""Reclaims of the manager's own node and of one in a drain, and what is left of the agent. Virtual time."""

from dataclasses import replace

import pytest
from virtual.request_hooks import RequestHook

from homelab_api import names
from homelab_api.core import ConfigMap, CoreNode, Pod
from homelab_api.v2alpha1 import Node, NodeReclaim
from homelab_autoscaler.reclaim.config_map import config_map_name
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults


@pytest.fixture
def claim(cluster):
    """By which somebody's machine is at the pool's work."""
    cluster.namespace(names.AGENT_NAMESPACE)
    cluster.machine(slot={"killIfCommands": ["steam"]}, boot_seconds=2.0)
    return cluster.ready()


def change(cluster, node, **body):
    cluster.client.patch(CoreNode, node, None, MergePatch(body))


def ask(cluster):
    change(cluster, "node-m", metadata={"annotations": {names.ANNOTATION_RECLAIM_REQUESTED: "true"}})


def config(cluster):
    return cluster.get(ConfigMap, config_map_name("node-m"), names.AGENT_NAMESPACE)


def pod(cluster, name, stops_in, **spec):
    metadata = {"name": name, "annotations": {"kube-sandbox/stop-seconds": str(stops_in)}}
    spec = {"nodeName": "node-m", "containers": [{"name": "c", "image": "app"}], **spec}
    cluster.client.create_json(Pod, {"metadata": metadata, "spec": spec}, "lab")
    cluster.run(5)


def lead_from_it(cluster):
    pod(cluster, "manager", 0, tolerations=[{"operator": "Exists"}])
    cluster.assembly = replace(cluster.assembly, own_node="node-m", own_pod="lab/manager")
    cluster.restart()


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-21")
@pytest.mark.usefixtures("claim")
def test_the_manager_clears_its_own_node_and_goes_last(cluster):
    lead_from_it(cluster)
    pod(cluster, "work", 5)
    RequestHook(cluster, lambda method, target, _: method == "DELETE" and "/pods/manager" in target, kills=True)
    ask(cluster)
    cluster.until("it is gone", lambda: cluster.get(Pod, "manager") is None, within=20)
    assert cluster.get(Pod, "work") is None
    assert cluster.get(NodeReclaim, "m").status.phase == "Held"


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-12")
@pytest.mark.parametrize(
    "unfit",
    [
        {"spec": {"unschedulable": True}},
        {"spec": {"taints": [{"key": "storage", "effect": "NoSchedule"}]}},
        {"metadata": {"labels": {names.LABEL_GROUP: "other"}}},
    ],
)
def test_the_only_node_that_can_run_the_manager_is_not_cleared(cluster, claim, unfit):
    cluster.schedule(schedule={"windows": [{"from": "09:00", "to": "12:00"}]})
    change(cluster, "host", **unfit)
    lead_from_it(cluster)
    ask(cluster)
    cluster.run(5)
    assert cluster.phase(claim) == "ready"
    assert names.ANNOTATION_RECLAIM_REQUESTED not in cluster.node().metadata.annotations
    assert {said.name for said in cluster.reported if said.reason == "NodeProtected"} == {"m", "node-m", "hours"}
    assert config(cluster) is None


@pytest.mark.requirement("RECLAIM-12")
@pytest.mark.usefixtures("claim")
def test_a_reclaim_by_hand_of_that_node_ejects_when_the_manager_has_another(cluster):
    change(cluster, "host", spec={"unschedulable": True})
    lead_from_it(cluster)
    body = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}, "source": "Manual"}}
    cluster.client.create_json(NodeReclaim, body, "lab")
    cluster.run(5)
    assert not cluster.node().spec.unschedulable
    change(cluster, "host", spec={"unschedulable": None})
    cluster.until("cleared", lambda: cluster.get(Pod, "manager") is None, within=70)


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-18")
def test_a_pod_that_a_drain_has_evicted_loses_the_rest_of_its_grace(cluster, claim):
    pod(cluster, "slow", 600, terminationGracePeriodSeconds=600)
    cluster.delete_claim(claim)
    cluster.until("evicted", lambda: cluster.get(Pod, "slow").deleting, within=30)
    ask(cluster)
    cluster.until("gone", lambda: cluster.get(Pod, "slow") is None, within=5)


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-32")
def test_what_the_agent_was_told_goes_with_its_node(cluster, claim):
    assert config(cluster) is not None
    cluster.delete_claim(claim)
    cluster.until("its node is gone", lambda: cluster.node() is None)
    cluster.until("no trace", lambda: config(cluster) is None, within=30)


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-32")
@pytest.mark.usefixtures("claim")
@pytest.mark.parametrize("written", ["/nodes/node-m", "/configmaps/"])
def test_a_manager_that_dies_while_it_takes_the_agent_away_leaves_no_trace_of_it(cluster, written):
    strike = RequestHook(cluster, lambda method, target, _: method != "GET" and written in target, kills=True)
    cluster.client.patch(Node, "m", "lab", MergePatch({"spec": {"killIfCommands": []}}))
    cluster.until("dead", lambda: strike.triggered, within=5)
    cluster.restart()
    cluster.run(5)
    assert config(cluster) is None
    assert names.LABEL_RECLAIM_AGENT not in cluster.node().metadata.labels
