"""A Node object that was asked to go and that somebody else's finalizer keeps."""

import pytest

from homelab_api.core import CoreNode
from homelab_autoscaler.runtime import MergePatch

FOREIGN = "example.com/disks"


def keep(cluster, *finalizers, machine="m"):
    patch = MergePatch({"metadata": {"finalizers": list(finalizers) or None}})
    cluster.client.patch(CoreNode, f"node-{machine}", None, patch)


def usable(cluster):
    return next(entry for entry in cluster.slot().status.conditions if entry.type == "Usable")


def leftover(cluster):
    """The machine has served and is off; its Node object is still there."""
    cluster.machine()
    claim = cluster.ready()
    keep(cluster, FOREIGN)
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    cluster.run(300)
    assert cluster.node().deleting


@pytest.mark.slow
@pytest.mark.requirement("FIELD-105")
def test_a_machine_whose_old_node_object_lingers_is_not_switched_on_and_boots_once_it_is_gone(cluster):
    leftover(cluster)
    claim = cluster.claim()
    cluster.run(400)
    assert cluster.phase(claim) == "pending"
    assert not cluster.refetch(claim).committed
    assert cluster.commands() == ["on", "off"]
    assert (usable(cluster).status, usable(cluster).reason) == ("False", "NodeBeingDeleted")
    assert FOREIGN in usable(cluster).message
    assert "StaleNodeDeleted" not in cluster.reasons("m")
    said = [entry.message for entry in cluster.reported if entry.reason == "ScaleUpDeferred"]
    assert said
    assert all(FOREIGN in message for message in said)
    keep(cluster)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=120)
    assert not cluster.node().deleting
    cluster.run(1800)
    assert cluster.phase(claim) == "ready"
    assert cluster.commands() == ["on", "off", "on"]


@pytest.mark.slow
def test_waiting_for_a_node_object_to_go_costs_no_write_while_nothing_happens(cluster):
    leftover(cluster)
    cluster.run(600)
    before = len(cluster.writes())
    cluster.run(1200)
    ours = [w for w in cluster.writes()[before:] if w.user == "system:serviceaccount:homelab:manager"]
    assert ours == []


@pytest.mark.requirement("STATE-48")
def test_a_claim_that_waits_for_an_old_node_object_ends_at_its_deadline_and_says_why(cluster):
    leftover(cluster)
    claim = cluster.claim()
    cluster.until("it ends", lambda: cluster.phase(claim) == "failed", within=1200)
    assert cluster.reason(claim) == "DeadlineExceeded"
    assert FOREIGN in cluster.refetch(claim).status.message
    assert cluster.commands() == ["on", "off"]
    cluster.delete_claim(claim)
    cluster.run(120)
    assert cluster.commands() == ["on", "off"]


def test_an_accepted_delete_of_a_stale_node_is_told_as_that_and_not_as_a_deletion(cluster):
    """The machine fell silent by itself: its Node object stays until the next boot asks it to go."""
    cluster.machine()
    first = cluster.ready()
    keep(cluster, FOREIGN)
    cluster.call_in_loop(cluster.at("m").cut_power)
    cluster.until("over", lambda: cluster.phase(first) == "failed", within=3600)
    cluster.run(300)
    second = cluster.claim()
    cluster.until("asked to go", lambda: cluster.node().deleting, within=120)
    assert any(entry.reason == "NodeDeletionWaits" and FOREIGN in entry.message for entry in cluster.reported)
    assert "StaleNodeDeleted" not in cluster.reasons()
    keep(cluster)
    cluster.until("ready", lambda: cluster.phase(second) == "ready", within=300)
    assert cluster.commands()[-1] == "on"


@pytest.mark.slow
@pytest.mark.parametrize("ends", ["goes and comes back", "stays"])
def test_a_node_that_is_deleted_under_a_boot_is_not_ready_while_it_goes(cluster, ends):
    cluster.machine(boot_seconds=20)
    claim = cluster.claim()
    cluster.until("it registers", cluster.node)
    keep(cluster, FOREIGN)
    cluster.client.delete(CoreNode, "node-m")
    cluster.run(20)
    assert cluster.phase(claim) == "booting"
    assert usable(cluster).reason == "NodeBeingDeleted"
    if ends == "stays":
        cluster.until("it fails", lambda: cluster.phase(claim) == "failed", within=900)
        assert cluster.reason(claim) == "ReadinessGateTimeout"
        assert FOREIGN in cluster.refetch(claim).status.message
        cluster.until("off", lambda: cluster.power() == "off", within=900)
        return
    keep(cluster)
    cluster.call_in_loop(cluster.at("m").reboot)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=200)
    assert not cluster.node().deleting
    assert cluster.commands() == ["on"]


@pytest.mark.slow
@pytest.mark.requirement("STATE-48")
def test_a_node_that_is_deleted_under_a_ready_claim_is_reported_and_its_machine_is_left_alone(cluster):
    cluster.machine()
    claim = cluster.ready()
    keep(cluster, FOREIGN)
    cluster.client.delete(CoreNode, "node-m")
    cluster.run(3600)
    assert cluster.phase(claim) == "ready"
    assert cluster.slot().status.phase == "booting"
    assert usable(cluster).reason == "NodeBeingDeleted"
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert cluster.commands() == ["on", "off"]
    assert cluster.power() == "off"


@pytest.mark.requirement("FIELD-109")
def test_a_slot_whose_old_node_object_lingers_is_offered_after_all_others_and_is_if_it_is_the_last(cluster):
    leftover(cluster)
    cluster.machine("z", slot={"pricing": {"hourlyRate": "9"}})
    cluster.run(5)
    for chosen in ("z", "m"):
        assert cluster.increase()
        assert chosen in [claim.slot_name for claim in cluster.claims() if claim.active]
    assert not cluster.increase()
