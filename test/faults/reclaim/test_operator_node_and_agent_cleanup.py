"""Reclaiming the operator's own node or a draining node, and removing the agent's configuration."""

from dataclasses import replace

import pytest
from control_plane_taints import TAINTS_BY_DISTRIBUTION
from virtual.request_hooks import RequestHook

from homelab_api import names
from homelab_api.core import ConfigMap, CoreNode, Pod
from homelab_api.v2alpha1 import Node, NodeReclaim
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.reclaim.config_map import config_map_name
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults


@pytest.fixture
def claim(cluster):
    """The ready claim of a machine that has the reclaim agent enabled."""
    cluster.create_namespace(names.AGENT_NAMESPACE)
    cluster.add_machine(slot={"killIfCommands": ["steam"]}, boot_seconds=2.0)
    return cluster.claim_and_wait_until_ready()


def patch_node(cluster, node, **body):
    cluster.client.patch(CoreNode, node, None, MergePatch(body))


def request_reclaim(cluster):
    patch_node(cluster, "node-m", metadata={"annotations": {names.ANNOTATION_RECLAIM_REQUESTED: "true"}})


def agent_config_map(cluster):
    return cluster.get(ConfigMap, config_map_name("node-m"), names.AGENT_NAMESPACE)


def create_pod(cluster, name, stop_seconds, **spec):
    metadata = {"name": name, "annotations": {"kube-sandbox/stop-seconds": str(stop_seconds)}}
    spec = {"nodeName": "node-m", "containers": [{"name": "c", "image": "app"}], **spec}
    cluster.client.create_json(Pod, {"metadata": metadata, "spec": spec}, "lab")
    cluster.run(5)


def run_operator_on_machine(cluster):
    create_pod(cluster, "manager", stop_seconds=0, tolerations=[{"operator": "Exists"}])
    cluster.assembly = replace(cluster.assembly, own_node="node-m", own_pod="lab/manager")
    cluster.restart()


@pytest.mark.exhaustive
@pytest.mark.usefixtures("claim")
@pytest.mark.parametrize("distribution", ["kubeadm", "k3s"])
def test_operator_deletes_its_own_pod_last_when_its_node_is_reclaimed(cluster, distribution):
    patch_node(cluster, "host", spec={"taints": TAINTS_BY_DISTRIBUTION[distribution]})
    run_operator_on_machine(cluster)
    create_pod(cluster, "work", stop_seconds=5)
    RequestHook(
        cluster, lambda method, target, _: method == "DELETE" and "/pods/manager" in target, kills_operator=True
    )
    request_reclaim(cluster)
    cluster.until("it is gone", lambda: cluster.get(Pod, "manager") is None, within=20)
    assert cluster.get(Pod, "work") is None
    assert cluster.get(NodeReclaim, "m").status.phase == "Held"


@pytest.mark.parametrize(
    "makes_host_unusable",
    [
        {"spec": {"unschedulable": True}},
        {"spec": {"taints": [{"key": "storage", "effect": "NoSchedule"}]}},
        {"metadata": {"labels": {names.LABEL_GROUP: "other"}}},
    ],
)
@pytest.mark.matrix
def test_reclaim_request_is_rejected_on_only_node_that_can_run_operator(cluster, claim, makes_host_unusable):
    cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "12:00"}]})
    patch_node(cluster, "host", **makes_host_unusable)
    run_operator_on_machine(cluster)
    request_reclaim(cluster)
    cluster.run(5)
    assert cluster.phase(claim) == "ready"
    assert names.ANNOTATION_RECLAIM_REQUESTED not in cluster.node().metadata.annotations
    assert {event.name for event in cluster.reported if event.reason == "NodeProtected"} == {"m", "node-m", "hours"}
    assert agent_config_map(cluster) is None


@pytest.mark.slow
@pytest.mark.usefixtures("claim")
def test_reclaim_of_operator_node_waits_if_its_own_tolerations_exclude_the_only_other_node(cluster):
    patch_node(cluster, "host", spec={"taints": TAINTS_BY_DISTRIBUTION["k3s"]})
    cluster.assembly = replace(cluster.assembly, own_tolerations=lambda: ())
    run_operator_on_machine(cluster)
    body = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}, "source": "Manual"}}
    cluster.client.create_json(NodeReclaim, body, "lab")
    cluster.run(70)
    assert not cluster.node().spec.unschedulable
    assert cluster.get(Pod, "manager") is not None


@pytest.mark.slow
@pytest.mark.usefixtures("claim")
def test_manual_reclaim_of_operator_node_waits_for_another_schedulable_node(cluster):
    patch_node(cluster, "host", spec={"unschedulable": True})
    run_operator_on_machine(cluster)
    body = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}, "source": "Manual"}}
    cluster.client.create_json(NodeReclaim, body, "lab")
    cluster.run(5)
    assert not cluster.node().spec.unschedulable
    patch_node(cluster, "host", spec={"unschedulable": None})
    cluster.until("cleared", lambda: cluster.get(Pod, "manager") is None, within=70)


@pytest.mark.exhaustive
def test_reclaim_cuts_short_grace_period_of_already_evicted_pod(cluster, claim):
    create_pod(cluster, "slow", stop_seconds=600, terminationGracePeriodSeconds=600)
    cluster.delete_claim(claim)
    cluster.until("evicted", lambda: cluster.get(Pod, "slow").deleting, within=30)
    request_reclaim(cluster)
    cluster.until("gone", lambda: cluster.get(Pod, "slow") is None, within=5)


@pytest.mark.exhaustive
@pytest.mark.usefixtures("claim")
def test_agent_config_is_deleted_with_its_node(cluster):
    assert agent_config_map(cluster) is not None
    modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None)
    cluster.until("its node is gone", lambda: cluster.node() is None)
    cluster.until("ConfigMap deleted", lambda: agent_config_map(cluster) is None, within=30)


@pytest.mark.exhaustive
@pytest.mark.usefixtures("claim")
@pytest.mark.parametrize("crash_after_write_to", ["/nodes/node-m", "/configmaps/"])
def test_agent_config_and_label_are_removed_despite_operator_crash(cluster, crash_after_write_to):
    crash = RequestHook(
        cluster, lambda method, target, _: method != "GET" and crash_after_write_to in target, kills_operator=True
    )
    cluster.client.patch(Node, "m", "lab", MergePatch({"spec": {"killIfCommands": []}}))
    cluster.until("the operator crashed", lambda: crash.triggered, within=5)
    cluster.restart()
    cluster.run(5)
    assert agent_config_map(cluster) is None
    assert names.LABEL_RECLAIM_AGENT not in cluster.node().metadata.labels


@pytest.mark.slow
@pytest.mark.usefixtures("claim")
def test_operator_of_another_namespace_does_not_disable_the_agent(cluster):
    cluster.assembly = replace(cluster.assembly, namespace="other")
    cluster.restart()
    cluster.run(5)
    assert agent_config_map(cluster) is not None
    assert names.LABEL_RECLAIM_AGENT in cluster.node().metadata.labels
