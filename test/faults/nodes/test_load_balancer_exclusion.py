"""A node is excluded from load balancers from its drain until it is in service again."""

import pytest
from virtual.cluster import NAMESPACE
from virtual.denials import add_node_policy
from virtual.pending_pods import CAPACITY, create_pending_pod

from homelab_api.core import CoreNode, Pod
from homelab_api.v2alpha1 import Call, Node, NodeReclaim
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.remembered_node import RememberedNode

LABEL = "node.kubernetes.io/exclude-from-external-load-balancers"
RECLAIM = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}
exhaustive = pytest.mark.exhaustive


def is_excluded(cluster):
    return LABEL in cluster.node().metadata.labels


def set_label(cluster, key, value):
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"metadata": {"labels": {key: value}}}))


def boot(cluster, node_objects="Keep", **pool):
    cluster.apply_group(nodeObjects=node_objects, **pool)
    cluster.add_machine(boot_seconds=3, slot={"nodeCapacity": CAPACITY})
    return cluster.claim_and_wait_until_ready(call=Call.MANUAL)


def power_off(cluster, claim):
    cluster.delete_claim(claim)
    cluster.until("the command", lambda: cluster.commands()[-1] == "off")
    assert is_excluded(cluster)
    cluster.until("off", lambda: cluster.phase(claim) == "gone", step=10)


@pytest.mark.parametrize("end", ["claim", pytest.param("protection", marks=exhaustive)])
def test_label_is_removed_when_a_drain_is_aborted(cluster, end):
    claim = boot(cluster)
    cluster.create_pod("p", labels={"app": "a"})
    cluster.create_pdb("a", {"app": "a"})
    cluster.delete_claim(claim)
    cluster.run(2)
    assert is_excluded(cluster)
    cluster.restart()
    if end == "claim":
        cluster.create_manual_claim("again")
    else:
        set_label(cluster, "node-role.kubernetes.io/control-plane", "")
    cluster.until("included", lambda: not is_excluded(cluster), within=30)
    assert cluster.commands() == ["on"]


@exhaustive
@pytest.mark.parametrize("node_objects", ["Keep", "Delete"])
@pytest.mark.parametrize("own", [None, "", "true"])
def test_power_cycle_leaves_only_the_users_label(cluster, node_objects, own):
    claim = boot(cluster, node_objects)
    set_label(cluster, LABEL, own)
    power_off(cluster, claim)
    assert (LABEL in cluster.slot().metadata.annotations[RememberedNode.annotation]) == (own is not None)
    cluster.restart()
    cluster.claim_and_wait_until_ready()
    assert cluster.node().metadata.labels.get(LABEL) == own


@exhaustive
def test_pod_that_avoids_excluded_nodes_wakes_the_machine(cluster):
    power_off(cluster, boot(cluster, wakeOnDemand={}))
    terms = {"nodeSelectorTerms": [{"matchExpressions": [{"key": LABEL, "operator": "DoesNotExist"}]}]}
    affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}
    create_pending_pod(cluster.client, "p", affinity=affinity)
    cluster.until("scheduled", lambda: cluster.get(Pod, "p").spec.node_name, within=120)


@exhaustive
def test_label_is_removed_with_the_slot(cluster):
    power_off(cluster, boot(cluster))
    cluster.client.delete(Node, "m", NAMESPACE)
    cluster.until("deleted", lambda: cluster.slot() is None)
    assert not is_excluded(cluster)


@exhaustive
def test_reclaimed_node_is_excluded_until_it_is_in_service_again(cluster):
    boot(cluster)
    cluster.client.create_json(NodeReclaim, RECLAIM, NAMESPACE)
    cluster.run(10)
    assert is_excluded(cluster)
    cluster.client.delete(NodeReclaim, "m", NAMESPACE)
    cluster.run(10)
    if not any(claim.wants_machine for claim in cluster.claims()):
        cluster.create_manual_claim("again")
    cluster.until("uncordoned", lambda: not cluster.node().spec.unschedulable, within=60)
    assert not is_excluded(cluster)


@exhaustive
@pytest.mark.parametrize("is_reclaim", [False, True])
def test_policy_that_denies_the_label_blocks_no_shutdown_or_reclaim(cluster, is_reclaim):
    claim = boot(cluster)
    add_node_policy(cluster.client, f"!('{LABEL}' in object.metadata.labels)")
    if is_reclaim:
        cluster.client.create_json(NodeReclaim, RECLAIM, NAMESPACE)
    else:
        cluster.delete_claim(claim)
    cluster.run(30)
    assert (cluster.node().spec.unschedulable, is_excluded(cluster)) == (True, False)
    assert cluster.power() == ("up" if is_reclaim else "off")
