"""Machines whose Node object is kept while they are off: boots, cordons, Cluster Autoscaler and deletion."""

import pytest
from virtual.autoscaler import VirtualAutoscaler
from virtual.pending_pods import create_pending_pod

from homelab_api import names
from homelab_api.core import CoreNode, Pod
from homelab_api.v2alpha1 import Call, Group, Node, NodeReclaim
from homelab_autoscaler.lifecycle.powered_off import is_suspended
from homelab_autoscaler.runtime import MergePatch
from homelab_simulation.autoscaler.options import AutoscalerDurations, AutoscalerOptions, Generation

pytestmark = pytest.mark.faults

STARTUP_TAINT = {"key": "node.cilium.io/agent-not-ready", "effect": "NoSchedule"}


@pytest.fixture(autouse=True)
def _pool_keeps_nodes(cluster):
    cluster.apply_group(nodeObjects="Keep", template={"capacity": {"cpu": "4", "memory": "8Gi"}})


def boot(cluster):
    cluster.add_machine(boot_seconds=5)
    return cluster.claim_and_wait_until_ready()


def power_off(cluster, claim):
    cluster.delete_claim(claim)
    cluster.until("off", lambda: cluster.phase(claim) == "gone" and is_suspended(cluster.node()), step=5)


def taints_of(cluster, machine):
    return [taint.to_json() for taint in cluster.node(machine).spec.taints]


def change_spec(cluster, machine, **spec):
    cluster.client.patch(CoreNode, f"node-{machine}", None, MergePatch({"spec": spec}))
    cluster.run(2)


def start_scale_down(cluster):
    """Taint and cordon the node in one write, as Cluster Autoscaler does."""
    taint = {"key": names.TAINT_TO_BE_DELETED, "value": "1772614800", "effect": "NoSchedule"}
    change_spec(cluster, "m", unschedulable=True, taints=[*taints_of(cluster, "m"), taint])


def assert_schedulable(cluster):
    cluster.run(10)
    node = cluster.node()
    assert (node.spec.unschedulable, node.spec.taints, is_suspended(node)) == (False, [], False)


@pytest.mark.exhaustive
def test_machine_with_kept_node_has_time_for_slow_boot(cluster):
    power_off(cluster, boot(cluster))
    assert cluster.node().spec.unschedulable
    cluster.set_behaviour("m", boot_seconds=300)
    claim = cluster.create_claim()
    cluster.run(60)
    assert cluster.phase(claim) == "booting", "the stale Node must not make the claim ready"
    cluster.until("booted", lambda: cluster.phase(claim) in {"ready", "failed"}, step=10)
    assert cluster.phase(claim) == "ready"
    assert_schedulable(cluster)
    assert names.ANNOTATION_CORDONED_BY not in cluster.node().metadata.annotations


@pytest.mark.exhaustive
def test_claim_fails_if_machine_with_kept_node_does_not_boot(cluster):
    power_off(cluster, boot(cluster))
    cluster.make_unbootable("m")
    claim = cluster.create_claim()
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", step=10)
    assert "did not register" in cluster.refetch(claim).status.message


@pytest.mark.slow
@pytest.mark.parametrize("is_scaled_down", [False, True])
@pytest.mark.matrix
def test_kept_node_is_not_offered_until_user_removes_cordon(cluster, is_scaled_down):
    claim = boot(cluster)
    change_spec(cluster, "m", unschedulable=True)
    if is_scaled_down:
        start_scale_down(cluster)
    power_off(cluster, claim)
    assert not cluster.increase_size()
    assert "kubectl uncordon node-m" in cluster.provider()[0].view("pool").unavailable["m"]
    change_spec(cluster, "m", unschedulable=None)
    assert cluster.increase_size()


@pytest.mark.exhaustive
@pytest.mark.parametrize("is_scaled_down", [False, True])
def test_node_that_user_cordons_again_while_off_is_not_offered(cluster, is_scaled_down):
    claim = boot(cluster)
    if is_scaled_down:
        start_scale_down(cluster)
    power_off(cluster, claim)
    change_spec(cluster, "m", unschedulable=None)
    change_spec(cluster, "m", unschedulable=True)
    assert not cluster.increase_size()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("generation", "is_cordoned_by_user"),
    [(Generation.V1_33, False), (Generation.V1_34_1, False), (Generation.V1_34_1, True)],
)
@pytest.mark.matrix
def test_tied_pod_wakes_machine_after_scale_down_unless_user_cordoned_it(cluster, generation, is_cordoned_by_user):
    cluster.apply_group(wakeOnDemand={"pods": "Pinned"})
    boot(cluster)
    if is_cordoned_by_user:
        change_spec(cluster, "m", unschedulable=True)
    times = AutoscalerDurations(scale_down_unneeded_time=20)
    autoscaler = VirtualAutoscaler(cluster, AutoscalerOptions(generation=generation, times=times))
    autoscaler.until("tainted for deletion", lambda: autoscaler.journal("ScaleDownStarted"))
    assert cluster.node().spec.unschedulable == generation.cordons
    autoscaler.until("off", lambda: is_suspended(cluster.node()) and not cluster.claims())

    create_pending_pod(cluster.client, "tied", nodeSelector={names.LABEL_HOSTNAME: "node-m"})
    if is_cordoned_by_user:
        cluster.run(60)
        assert (cluster.claims(), cluster.node().spec.unschedulable) == ([], True)
        change_spec(cluster, "m", unschedulable=None)
    autoscaler.until("the pod runs", lambda: cluster.get(Pod, "tied").status.phase == "Running", within=120)
    assert [claim.spec.request.call for claim in cluster.claims()] == [Call.WAKE_ON_DEMAND]
    assert [taint["key"] for taint in taints_of(cluster, "m")] == [names.TAINT_ON_DEMAND]


@pytest.mark.exhaustive
def test_reclaimed_machine_that_owner_powers_on_is_not_marked_as_powered_off(cluster):
    power_off(cluster, boot(cluster))
    spec = {"slotRef": {"name": "m"}, "source": "Manual", "reason": "mine"}
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "m"}, "spec": spec}, "lab")
    cluster.press_power_button()
    cluster.until("the marks are gone", lambda: not is_suspended(cluster.node()), within=60)
    assert names.TAINT_TO_BE_DELETED not in {taint.key for taint in cluster.node().spec.taints}


@pytest.mark.exhaustive
def test_pool_can_be_deleted_and_leaves_kept_node_usable(cluster):
    power_off(cluster, boot(cluster))
    cluster.client.delete(Group, "pool", "lab")
    cluster.until("the Group is gone", lambda: cluster.get(Group, "pool") is None, within=60)
    cluster.client.delete(Node, "m", "lab")
    cluster.until("the slot is gone", lambda: cluster.slot() is None, within=60)
    node = cluster.node()
    assert not node.spec.unschedulable
    assert not is_suspended(node)
    assert {taint.key for taint in node.spec.taints} <= {names.TAINT_UNREACHABLE, names.TAINT_UNSCHEDULABLE}


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("generation", "powered_off_by"),
    [(Generation.V1_34_1, "user"), (Generation.V1_36, "operator")],
)
def test_one_pending_pod_boots_one_machine_while_most_nodes_are_kept_and_off(cluster, generation, powered_off_by):
    machines = [f"m{number}" for number in range(5)]
    cluster.kill_operator()
    for name in machines:
        cluster.add_machine(name, on=True, boot_seconds=45, provider_id=f"k3s://{name}")
    cluster.run(60)
    if powered_off_by == "user":
        for name in machines:
            cluster.call_in_loop(cluster.simulated_machine(name).cut_power)
        cluster.run(60)
    cluster.start()
    cluster.until("all are free", lambda: len(cluster.provider()[0].view("pool").free) == len(machines), step=20)
    cluster.run(10)
    for name in machines:  # The node is Ready for a while before it can accept pods.
        change_spec(cluster, name, taints=[*taints_of(cluster, name), STARTUP_TAINT])
    # The startup time is short, so that the Nodes already count as old.
    times = AutoscalerDurations(max_node_startup_time=60, scale_down_unneeded_time=20, scale_down_delay_after_add=20)
    options = AutoscalerOptions(generation=generation, times=times, startup_taints=(STARTUP_TAINT["key"],))
    autoscaler = VirtualAutoscaler(cluster, options)
    container = {"name": "c", "image": "app", "resources": {"requests": {"cpu": "1"}}}
    cluster.client.create_json(Pod, {"metadata": {"name": "work"}, "spec": {"containers": [container]}}, "lab")

    autoscaler.until("a machine is requested", cluster.target_size, within=60)
    (name,) = [claim.slot_name for claim in cluster.claims()]
    autoscaler.until("its node is Ready", lambda: cluster.node(name).condition("Ready").status == "True")
    until = cluster.seconds + 30
    autoscaler.until("time passes", lambda: cluster.seconds >= until)
    change_spec(cluster, name, taints=[taint for taint in taints_of(cluster, name) if taint != STARTUP_TAINT])
    autoscaler.until("the pod is scheduled", lambda: cluster.get(Pod, "work").spec.node_name)

    cluster.client.delete(Pod, "work", "lab")
    autoscaler.until("scaled down", lambda: autoscaler.journal("NodeDeleted") and is_suspended(cluster.node(name)))
    assert [entry.text for entry in autoscaler.journal("ScaledUp")] == ["+1"]
    assert [cluster.commands(other).count("on") for other in machines] == [other == name for other in machines]
    assert len(cluster.provider()[0].view("pool").free) == len(machines)
