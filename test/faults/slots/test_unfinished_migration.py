"""If a user skips a step of the migration from homecluster-dev/homelab-autoscaler, machines stay on."""

import pytest
from upstream.homelab_state import CLAIM_FINALIZER, PreviousController, create_node_of_sleeping_machine, hold_lease
from virtual.cluster import NAMESPACE, VirtualCluster

from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults

NO_FINALIZERS = MergePatch({"metadata": {"finalizers": None}})


@pytest.fixture
def cluster():
    """A cluster in which the operator is not running yet."""
    with VirtualCluster() as cluster:
        yield cluster


def add_machine(cluster, *, on=True):
    cluster.add_machine(on=on, boot_seconds=3)
    cluster.client.patch(Group, "pool", NAMESPACE, MergePatch({"spec": {"adoptRunningMachines": True}}))
    cluster.run(10)
    return PreviousController(cluster.client, NAMESPACE, "m")


def expect_refusal(cluster, fix):
    cluster.start()
    cluster.run(120)
    assert (cluster.slot().status.display_status, cluster.commands()) == ("Problem", [])
    assert fix in cluster.condition(cluster.slot(), "InvalidSlot").message


def expect_adoption(cluster):
    cluster.run(90)
    assert [(claim.spec.request.call, claim.phase) for claim in cluster.claims()] == [("Adopt", "ready")]
    assert cluster.commands() == []


@pytest.mark.matrix
@pytest.mark.parametrize("phase", [None, "booting", "ready", "failed"])
def test_old_slot_is_reported_and_can_be_replaced_while_the_operator_runs(cluster, phase):
    previous = add_machine(cluster)
    previous.observe("ready")
    claim = phase and previous.claim(phase)
    expect_refusal(cluster, "manifests migrate")
    if claim:
        cluster.client.patch(NodeClaim, claim.name, NAMESPACE, NO_FINALIZERS)
    cluster.client.delete(Node, "m", NAMESPACE)
    cluster.run(10)
    cluster.client.create_json(Node, cluster.slot_body("m"), NAMESPACE)
    expect_adoption(cluster)


@pytest.mark.matrix
@pytest.mark.parametrize(("phase", "deleting"), [("ready", True), ("ready", False), ("booting", False)])
def test_old_claim_blocks_the_new_slot_until_its_finalizer_is_removed(cluster, phase, deleting):
    claim = add_machine(cluster).claim(phase, deleting=deleting)
    expect_refusal(cluster, CLAIM_FINALIZER)
    cluster.client.delete(NodeClaim, claim.name, NAMESPACE)
    cluster.client.patch(NodeClaim, claim.name, NAMESPACE, NO_FINALIZERS)
    expect_adoption(cluster)


@pytest.mark.slow
def test_adoption_waits_until_the_old_controller_has_stopped(cluster):
    add_machine(cluster)
    hold_lease(cluster.client, cluster.clock.now(), seconds=120)
    cluster.start()
    cluster.run(100)
    assert (cluster.condition(cluster.slot(), "Waiting").reason, cluster.claims()) == ("AnotherController", [])
    expect_adoption(cluster)


@pytest.mark.slow
@pytest.mark.parametrize("on", [True, False])
def test_old_cordon_is_reported_and_the_node_is_kept(cluster, on):
    previous = add_machine(cluster, on=on)
    if not on:
        create_node_of_sleeping_machine(cluster.client, "node-m")
    previous.mark_node(cordon=True)
    uid = cluster.node().uid
    cluster.start()
    if not on:
        cluster.create_manual_claim("manual")
    cluster.run(1200)
    (claim,) = cluster.claims()
    assert any("kubectl uncordon node-m" in entry.message for entry in claim.status.conditions), claim.status
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"spec": {"unschedulable": None}}))
    cluster.until("the claim is ready", lambda: cluster.phase(claim) == "ready")
    assert (cluster.node().uid, cluster.commands()) == (uid, [] if on else ["on"])
