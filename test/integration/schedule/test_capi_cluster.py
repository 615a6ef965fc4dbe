"""Tests of an open schedule window when the Cluster object is missing or being deleted."""

import pytest
from capi.backend_harness import capi_cluster_body


@pytest.mark.slow
def test_machine_is_removed_with_cluster_and_recreated_with_it(world):
    kinds = world.capi.kinds
    world.define()
    world.wait_until_ready()
    world.delete_object(kinds.cluster, "home")
    world.until("the Cluster is gone", lambda: world.raw(kinds.cluster, "home") is None, within=600)
    assert world.created().count("machines") == 1
    world.run(400)  # Longer than the longest retry delay.
    assert world.capi_objects == []
    reason, text = world.reported()
    assert reason == "MachineCreationFailed"
    assert 'Cluster "home" does not exist' in text
    world.create(kinds.cluster, capi_cluster_body(kinds))
    world.wait_until_ready()


def test_nothing_is_created_while_cluster_is_missing(world):
    kinds = world.capi.kinds
    world.delete_object(kinds.cluster, "home")
    world.until("no Cluster", lambda: world.raw(kinds.cluster, "home") is None)
    world.define()
    world.run(60)
    assert world.created() == []
    world.delete()
    world.until("the ScheduledMachine is gone", lambda: world.read() is None, within=60)


def test_no_machine_is_created_in_a_cluster_that_is_being_deleted(world):
    world.patch(world.capi.kinds.cluster, "home", {"metadata": {"finalizers": ["example.com/slow"]}})
    world.delete_object(world.capi.kinds.cluster, "home")
    world.define()
    world.run(1)
    assert world.reported()[1].startswith('Cluster "home" is being deleted')
    assert world.capi_objects == []
    assert world.read().status.conditions[0].status == "False"


def test_machine_is_not_created_until_the_operator_may_read_clusters(world):
    denial = world.deny("clusters", methods=("GET",))
    world.define()
    world.run(0)
    assert world.capi_objects == []
    denial.clear()
    world.until("the Machine is created", lambda: "machine" in world.capi_objects)
