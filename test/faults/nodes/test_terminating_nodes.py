"""Node objects whose deletion is blocked by another controller's finalizer."""

import pytest

from homelab_api.core import CoreNode
from homelab_autoscaler.runtime import MergePatch

FOREIGN_FINALIZER = "example.com/disks"


@pytest.fixture(autouse=True)
def _pool_deletes_nodes(cluster):
    """By default, a Node with a finalizer is kept."""
    cluster.apply_group(nodeObjects="Delete")


def set_node_finalizers(cluster, *finalizers, machine="m"):
    patch = MergePatch({"metadata": {"finalizers": list(finalizers) or None}})
    cluster.client.patch(CoreNode, f"node-{machine}", None, patch)


def usable_condition(cluster):
    return next(entry for entry in cluster.slot().status.conditions if entry.type == "Usable")


def leave_terminating_node(cluster):
    """Boot and shut down a machine so that its Node object is left terminating."""
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    set_node_finalizers(cluster, FOREIGN_FINALIZER)
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    cluster.run(300)
    assert cluster.node().deleting


@pytest.mark.exhaustive
def test_startup_waits_until_terminating_node_is_gone(cluster):
    leave_terminating_node(cluster)
    claim = cluster.create_claim()
    cluster.run(400)
    assert cluster.phase(claim) == "pending"
    assert not cluster.refetch(claim).committed
    assert cluster.commands() == ["on", "off"]
    assert (usable_condition(cluster).status, usable_condition(cluster).reason) == ("False", "NodeBeingDeleted")
    assert FOREIGN_FINALIZER in usable_condition(cluster).message
    messages = [entry.message for entry in cluster.reported if entry.reason == "ScaleUpDeferred"]
    assert messages
    assert all(FOREIGN_FINALIZER in message for message in messages)
    set_node_finalizers(cluster)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=120)
    assert not cluster.node().deleting
    cluster.run(900)
    assert cluster.phase(claim) == "ready"
    assert cluster.commands() == ["on", "off", "on"]


@pytest.mark.exhaustive
def test_claim_blocked_by_terminating_node_fails_at_deadline_and_names_finalizer(cluster):
    leave_terminating_node(cluster)
    claim = cluster.create_claim()
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=1200)
    assert cluster.reason(claim) == "DeadlineExceeded"
    assert FOREIGN_FINALIZER in cluster.refetch(claim).status.message
    assert cluster.commands() == ["on", "off"]
    cluster.delete_claim(claim)
    cluster.run(120)
    assert cluster.commands() == ["on", "off"]


@pytest.mark.parametrize("node_outcome", ["is replaced", "stays"])
@pytest.mark.matrix
def test_claim_does_not_become_ready_while_node_is_terminating(cluster, node_outcome):
    cluster.add_machine(boot_seconds=20)
    claim = cluster.create_claim()
    cluster.until("Node registered", cluster.node)
    set_node_finalizers(cluster, FOREIGN_FINALIZER)
    cluster.client.delete(CoreNode, "node-m")
    cluster.run(20)
    assert cluster.phase(claim) == "booting"
    assert usable_condition(cluster).reason == "NodeBeingDeleted"
    if node_outcome == "stays":
        cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=900)
        assert cluster.reason(claim) == "ReadinessGateTimeout"
        assert FOREIGN_FINALIZER in cluster.refetch(claim).status.message
        cluster.until("off", lambda: cluster.power() == "off", within=900)
        return
    set_node_finalizers(cluster)
    cluster.call_in_loop(cluster.simulated_machine("m").reboot)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=200)
    assert not cluster.node().deleting
    assert cluster.commands() == ["on"]


@pytest.mark.exhaustive
def test_terminating_node_of_ready_claim_is_reported_and_machine_stays_on(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    set_node_finalizers(cluster, FOREIGN_FINALIZER)
    cluster.client.delete(CoreNode, "node-m")
    cluster.run(900)
    assert cluster.phase(claim) == "ready"
    assert cluster.slot().status.phase == "booting"
    assert usable_condition(cluster).reason == "NodeBeingDeleted"
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert cluster.commands() == ["on", "off"]
    assert cluster.power() == "off"


@pytest.mark.slow
def test_slot_with_terminating_node_is_chosen_last_for_scale_up(cluster):
    leave_terminating_node(cluster)
    cluster.add_machine("z", slot={"pricing": {"hourlyRate": "9"}})
    cluster.run(5)
    for chosen in ("z", "m"):
        assert cluster.increase_size()
        assert chosen in [claim.slot_name for claim in cluster.claims() if claim.active]
    assert not cluster.increase_size()
