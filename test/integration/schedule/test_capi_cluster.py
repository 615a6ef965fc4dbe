"""The Cluster that machines belong to is deleted, or not there yet, while their window is open."""

import pytest
from scheduled.world import cluster_for


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-54")
def test_a_cluster_that_is_deleted_in_an_open_window_goes_and_comes_back_with_its_machine(world):
    kinds = world.capi.kinds
    world.declare()
    world.ready()
    world.drop(kinds.cluster, "home")
    world.until("the Cluster is gone", lambda: world.raw(kinds.cluster, "home") is None, within=600)
    assert world.made().count("machines") == 1
    world.run(1800)
    assert world.parts == []
    reason, text = world.said()
    assert reason == "MachineCreationFailed"
    assert 'no Cluster "home"' in text
    world.create(kinds.cluster, cluster_for(kinds))
    world.ready()


def test_a_machine_waits_for_its_cluster_and_leaves_no_part_behind_without_one(world):
    kinds = world.capi.kinds
    world.drop(kinds.cluster, "home")
    world.until("no Cluster", lambda: world.raw(kinds.cluster, "home") is None)
    world.declare()
    world.run(60)
    assert world.made() == []
    world.delete()
    world.until("it goes", lambda: world.read() is None, within=60)


def test_no_machine_is_created_in_a_cluster_that_is_being_deleted(world):
    world.patch(world.capi.kinds.cluster, "home", {"metadata": {"finalizers": ["example.com/slow"]}})
    world.drop(world.capi.kinds.cluster, "home")
    world.declare()
    world.run(1)
    assert world.said()[1].startswith('Cluster "home" is being deleted')
    assert (world.parts, world.read().status.conditions[0].status) == ([], "False")


def test_machine_is_created_when_the_operator_may_not_read_clusters(world):
    world.refuse("clusters", methods=("GET",))
    world.declare()
    world.run(0)
    assert world.parts == ["machine", "bootstrap", "chassis"]
