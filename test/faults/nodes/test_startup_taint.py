"""A kubelet before 1.35 gets time to see the labels of its new Node before a pod can arrive."""

from contextlib import nullcontext
from dataclasses import replace

import pytest
from virtual.autoscaler import VirtualAutoscaler
from virtual.cli import run_cli
from virtual.cluster import VirtualCluster
from virtual.denials import add_node_policy
from virtual.pending_pods import create_pending_pod
from virtual.queries import is_off_and_idle
from virtual.request_hooks import RequestHook
from virtual.stalling import memory_controller_stalled

from homelab_api import names
from homelab_api.core import CoreNode, Pod
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.runtime import ApiError, MergePatch
from homelab_simulation.autoscaler.options import AutoscalerDurations, AutoscalerOptions
from kube_sandbox.cluster.timings import Timings
from kube_sandbox.kubelet import node_agent

pytestmark = pytest.mark.faults

KUBELET_LAG = 1.5
SLOT = {"nodeLabels": {"rack": "a"}, "nodeCapacity": {"cpu": "4", "memory": "8Gi"}}
USER_TAINT = {"key": "dedicated", "effect": "NoSchedule"}
HAS_TAINT = f"object.spec.taints.exists(t, t.key == '{names.TAINT_STARTUP}')"


@pytest.fixture
def cluster(monkeypatch):
    """A cluster whose kubelets are affected, and are Ready as soon as they have registered."""
    monkeypatch.setattr(node_agent, "KUBELET_VERSION", "v1.34.3+k3s1")
    with VirtualCluster(timings=Timings(kubelet=node_agent.KubeletTimings(ready_after=0))) as running:
        running.start()
        yield running


def has_taint(cluster):
    return any(taint.key == names.TAINT_STARTUP for taint in cluster.node().spec.taints)


def add_pool(cluster, **spec):
    cluster.apply_group(**spec)
    for name in "mn":
        cluster.add_machine(name, boot_seconds=5, slot=SLOT)


def patch_node(cluster, **patch):
    cluster.client.patch(CoreNode, "node-m", None, MergePatch(patch))


def restart_with(cluster, **options):
    cluster.assembly = replace(cluster.assembly, **options)
    cluster.restart()


def wait_for_label(cluster, key):
    cluster.until("labelled", lambda: cluster.node() and key in cluster.node().metadata.labels, step=0.25)


def fail_next_taint_patch(cluster):
    def fail():
        raise ApiError("etcdserver: leader changed", status=500)

    return RequestHook(
        cluster, lambda _, path, body: "/nodes/node-m" in path and b"taints" in body, before=True, action=fail
    )


def wake(cluster):
    """Wake the machine m for a pod that selects a label of its slot, and return as soon as the Node has that label."""
    add_pool(cluster, wakeOnDemand={})
    create_pending_pod(cluster.client, "p", nodeSelector={"rack": "a"})
    wait_for_label(cluster, "rack")


def remember_label_and_taint(cluster):
    """Leave the machine m off, with a label and a taint that a user had set on its deleted Node."""
    add_pool(cluster, wakeOnDemand={})
    claim = cluster.claim_and_wait_until_ready()
    patch_node(cluster, metadata={"labels": {"gpu": "yes"}}, spec={"taints": [USER_TAINT]})
    cluster.delete_claim(claim)
    cluster.until("off", lambda: is_off_and_idle(cluster), step=5)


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
def test_pod_does_not_wait_for_a_kubelet_with_the_fix(cluster, monkeypatch):
    monkeypatch.setattr(node_agent, "KUBELET_VERSION", "v1.35.0")
    wake(cluster)
    assert node_of_pod_after(cluster, KUBELET_LAG) == "node-m"


@pytest.mark.slow
def test_failed_removal_is_retried_while_a_manual_cordon_blocks_the_gate(cluster):
    wake(cluster)
    patch_node(cluster, spec={"unschedulable": True})
    assert has_taint(cluster)
    failure = fail_next_taint_patch(cluster)
    cluster.run(4)
    assert failure.triggered
    assert (has_taint(cluster), cluster.node().spec.unschedulable) == (False, True)


@pytest.mark.slow
def test_denied_removal_is_reported_and_retried_while_a_manual_cordon_blocks_the_gate(cluster):
    wake(cluster)
    patch_node(cluster, spec={"unschedulable": True})
    remove_policy = add_node_policy(cluster.client, HAS_TAINT)
    cluster.run(20)
    assert "the node policy" in cluster.condition(cluster.slot(), "RequestDenied").message
    remove_policy()
    cluster.until("removed", lambda: not has_taint(cluster), within=60)


@pytest.mark.slow
def test_startup_succeeds_if_the_taint_is_denied(cluster):
    add_node_policy(cluster.client, f"!has(object.spec.taints) || !{HAS_TAINT}")
    wake(cluster)
    assert (node_of_pod_after(cluster, 5), cluster.slot().status.phase) == ("node-m", "ready")


@pytest.mark.matrix
@pytest.mark.slow
@pytest.mark.parametrize("is_stalled", [False, True], ids=["node memory controller", "gate"])
def test_taint_precedes_remembered_label_even_after_a_server_error(cluster, is_stalled):
    remember_label_and_taint(cluster)
    failure = fail_next_taint_patch(cluster)

    with memory_controller_stalled(cluster) if is_stalled else nullcontext():
        create_pending_pod(cluster.client, "p", nodeSelector={"gpu": "yes"}, tolerations=[USER_TAINT])
        wait_for_label(cluster, "gpu")
        assert failure.triggered
        assert not node_of_pod_after(cluster, KUBELET_LAG)
        assert node_of_pod_after(cluster, 3) == "node-m"


@pytest.mark.matrix
@pytest.mark.slow
@pytest.mark.parametrize("is_stalled", [False, True], ids=["node memory controller", "gate"])
def test_taint_is_added_if_a_remembered_label_is_denied(cluster, is_stalled):
    remember_label_and_taint(cluster)
    add_node_policy(cluster.client, "!('gpu' in object.metadata.labels)")

    with memory_controller_stalled(cluster) if is_stalled else nullcontext():
        create_pending_pod(cluster.client, "p", nodeSelector={"rack": "a"}, tolerations=[USER_TAINT])
        wait_for_label(cluster, "rack")
        assert not node_of_pod_after(cluster, KUBELET_LAG)
        assert node_of_pod_after(cluster, 3) == "node-m"


@pytest.mark.slow
@pytest.mark.parametrize(("command", "node"), [("reclaim m --yes", ""), ("freeze m --for 1h", "node-m")])
def test_taint_is_removed_while_power_actions_are_blocked(cluster, command, node):
    wake(cluster)
    run_cli(cluster, command)
    assert (node_of_pod_after(cluster, 4), has_taint(cluster)) == (node, False)


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "name"), [(Node, "m"), (Group, "pool")])
def test_taint_is_removed_if_the_slot_or_group_is_deleted(cluster, kind, name):
    wake(cluster)
    cluster.client.delete(kind, name, "lab")
    assert (node_of_pod_after(cluster, 5), has_taint(cluster)) == ("node-m", False)


@pytest.mark.slow
def test_taint_is_removed_from_a_node_that_becomes_protected(cluster):
    wake(cluster)
    restart_with(cluster, allowed_nodes=("other-*",))
    assert (node_of_pod_after(cluster, 5), has_taint(cluster)) == ("node-m", False)


@pytest.mark.slow
def test_cluster_autoscaler_requests_no_second_machine_because_of_the_taint(cluster):
    add_pool(cluster)
    autoscaler = VirtualAutoscaler(cluster, AutoscalerOptions(times=AutoscalerDurations(scan_interval=1)))
    create_pending_pod(cluster.client, "p")
    autoscaler.until("tainted", lambda: cluster.node() and has_taint(cluster), within=120)
    autoscaler.until("scheduled", lambda: cluster.get(Pod, "p").spec.node_name)
    assert [claim.slot_name for claim in cluster.claims()] == ["m"]
