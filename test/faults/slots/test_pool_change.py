"""A slot moves to another pool, as with `init --pool` or a change of its label in Git."""

import pytest
from virtual.cluster import NAMESPACE
from virtual.denials import add_node_policy
from virtual.queries import is_off_and_idle
from virtual.stalling import memory_controller_stalled

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults

OLD, NEW, OWN = ({"key": key, "effect": "NoSchedule"} for key in ("old", "new", "own"))


@pytest.fixture
def claim(cluster):
    """The ready claim of a machine in a pool without wake on demand. The user has tainted its Node."""
    cluster.apply_group(nodeObjects="Keep", nodeTaints=[OLD], adoptRunningMachines=True)
    cluster.apply_group("new", nodeObjects="Keep", nodeTaints=[NEW], wakeOnDemand={"idleTimeout": "2m"})
    cluster.add_machine(boot_seconds=3, stop_seconds=1, on=True)
    cluster.until("adopted", lambda: any(claim.phase == "ready" for claim in cluster.claims()))
    (claim,) = cluster.claims()
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"spec": {"taints": [OLD, OWN]}}))
    cluster.run(5)
    return claim


def move(cluster):
    cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"metadata": {"labels": {names.LABEL_GROUP: "new"}}}))


def pool_and_taints(cluster):
    node = cluster.node()
    return node.metadata.labels[names.LABEL_GROUP], {taint.key for taint in node.spec.taints} & {"old", "new", "own"}


@pytest.mark.parametrize("delete_old_pool", [False, pytest.param(True, marks=pytest.mark.exhaustive)])
def test_running_machine_follows_the_new_pool_without_a_power_cycle(cluster, claim, delete_old_pool):
    move(cluster)
    if delete_old_pool:
        cluster.client.delete(Group, "pool", NAMESPACE)
    cluster.run(100)

    assert pool_and_taints(cluster) == ("new", {"new", "own"})
    assert (cluster.refetch(claim).wants_machine, cluster.commands("m")) == (True, [])
    assert cluster.get(Group, "new").status.on == 1
    cluster.until("the new pool's idle timeout ends", lambda: cluster.power("m") == "off", within=120, step=5)
    old = cluster.get(Group, "pool")
    assert old is None if delete_old_pool else old.status.slots == 0


@pytest.mark.exhaustive
def test_gate_removes_the_taints_of_the_old_pool_before_it_changes_the_label(cluster, claim):
    cluster.delete_claim(claim)
    cluster.until("off", lambda: is_off_and_idle(cluster, expect_node_deleted=False), step=5)

    with memory_controller_stalled(cluster):
        move(cluster)
        cluster.claim_and_wait_until_ready()
        assert pool_and_taints(cluster) == ("new", {"new", "own"})


@pytest.mark.slow
def test_denied_removal_of_the_old_pools_taint_is_reported_and_retried_after_the_boot(cluster, claim):
    cluster.delete_claim(claim)
    cluster.until("off", lambda: is_off_and_idle(cluster, expect_node_deleted=False), step=5)
    remove_policy = add_node_policy(cluster.client, "object.spec.taints.exists(t, t.key == 'old')")

    move(cluster)
    cluster.claim_and_wait_until_ready()
    cluster.run(60)
    assert "the node policy" in cluster.condition(cluster.get(Node, "m"), "RequestDenied").message

    remove_policy()
    cluster.until("the Node has moved", lambda: pool_and_taints(cluster) == ("new", {"new", "own"}), within=400, step=5)
