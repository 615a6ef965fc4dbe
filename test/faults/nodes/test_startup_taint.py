"""A kubelet before 1.35 gets time to see the labels of its new Node before a pod can arrive."""

import pytest
from virtual.cluster import VirtualCluster
from virtual.pending_pods import create_pending_pod
from virtual.stalling import memory_controller_stalled

from homelab_api import names
from homelab_api.core import CoreNode, Pod
from homelab_api.v2alpha1 import NodeClaim
from homelab_autoscaler.runtime import ForbiddenError, MergePatch
from kube_sandbox.cluster.timings import Timings
from kube_sandbox.kubelet import node_agent

pytestmark = pytest.mark.faults

KUBELET_LAG = 1.5


@pytest.fixture
def cluster(monkeypatch):
    """A cluster whose kubelets are affected, and are Ready as soon as they have registered."""
    monkeypatch.setattr(node_agent, "KUBELET_VERSION", "v1.34.3+k3s1")
    with VirtualCluster(timings=Timings(kubelet=node_agent.KubeletTimings(ready_after=0))) as running:
        running.start()
        yield running


def has_taint(cluster):
    return any(taint.key == names.TAINT_STARTUP for taint in cluster.node().spec.taints)


def wake(cluster):
    """Wake the machine m for a pod that selects its pool, and return as soon as the Node has that label."""
    cluster.apply_group(wakeOnDemand={})
    for name in "mn":
        cluster.add_machine(name, boot_seconds=5, slot={"nodeCapacity": {"cpu": "4", "memory": "8Gi"}})
    create_pending_pod(cluster.client, "p", nodeSelector={names.LABEL_GROUP: "pool"})
    cluster.until("labelled", lambda: cluster.node() and names.LABEL_GROUP in cluster.node().metadata.labels, step=0.25)


def node_of_pod_after(cluster, seconds):
    cluster.run(seconds)
    return cluster.get(Pod, "p").spec.node_name


@pytest.mark.parametrize("restart", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_pod_is_scheduled_only_after_the_kubelet_has_had_time_to_see_the_label(cluster, restart):
    wake(cluster)
    if restart:
        cluster.restart()

    assert not node_of_pod_after(cluster, KUBELET_LAG)
    assert node_of_pod_after(cluster, 3) == "node-m"
    assert (cluster.slot().status.phase, cluster.commands("n")) == ("ready", [])
    assert not has_taint(cluster)


@pytest.mark.slow
def test_gate_sets_and_removes_the_taint_if_it_sees_the_node_first(cluster):
    with memory_controller_stalled(cluster):
        wake(cluster)
        assert not node_of_pod_after(cluster, KUBELET_LAG)
        assert node_of_pod_after(cluster, 3) == "node-m"


@pytest.mark.slow
def test_pod_does_not_wait_for_a_kubelet_with_the_fix(cluster, monkeypatch):
    monkeypatch.setattr(node_agent, "KUBELET_VERSION", "v1.35.0")
    wake(cluster)
    assert node_of_pod_after(cluster, KUBELET_LAG) == "node-m"


@pytest.mark.slow
def test_taint_is_removed_while_a_manual_cordon_blocks_the_gate(cluster):
    wake(cluster)
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"spec": {"unschedulable": True}}))
    assert has_taint(cluster)
    cluster.run(4)
    assert (has_taint(cluster), cluster.node().spec.unschedulable) == (False, True)


@pytest.mark.slow
def test_taint_is_removed_if_the_claim_is_deleted(cluster):
    wake(cluster)
    cluster.delete_claim(cluster.get(NodeClaim, cluster.slot().status.claim))
    assert has_taint(cluster)
    cluster.run(4)
    assert not has_taint(cluster)


@pytest.mark.slow
def test_startup_succeeds_if_the_taint_is_denied(cluster):
    def deny_taint(_request, body):
        if names.TAINT_STARTUP in str(body):
            raise ForbiddenError("this taint is not allowed", status=403)

    cluster.operator.client.before_request(deny_taint)
    wake(cluster)
    assert (node_of_pod_after(cluster, 5), cluster.slot().status.phase) == ("node-m", "ready")
