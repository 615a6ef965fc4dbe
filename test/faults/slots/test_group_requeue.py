"""Which changes of a Group requeue its slots, and how a slot notices a change of another slot."""

import pytest
from virtual.cluster import NAMESPACE
from virtual.ups import UPS_SPEC

from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.freeze import Freeze

pytestmark = pytest.mark.faults

TIME = "2026-01-01T00:00:00Z"


def condition(condition_type):
    return {"conditions": [{"type": condition_type, "status": "True", "reason": "Test", "lastTransitionTime": TIME}]}


def set_status(**status):
    return lambda cluster: cluster.client.patch_status(cluster.get(Group, "pool"), status)


def patch_group(**body):
    return lambda cluster: cluster.client.patch(Group, "pool", NAMESPACE, MergePatch(body))


def reconciles_after(cluster, change):
    """Return the number of reconciles that a change of the Group of an idle slot causes, by controller."""
    cluster.apply_group(ups=UPS_SPEC)
    patch_group(metadata={"finalizers": ["example.org/keep"]})(cluster)
    cluster.add_machine()
    cluster.run(5)
    before = dict(cluster.operator.reconcile_counts)
    change(cluster)
    cluster.run(0.5)
    counts = {name: count - before.get(name, 0) for name, count in cluster.operator.reconcile_counts.items()}
    return {name: count for name, count in counts.items() if count}


def test_change_of_counters_requeues_no_slot(cluster):
    change = set_status(slots=9, on=4, off=5, target=4, health="degraded", lastScaleAt=TIME, lastScaleAction="up")
    assert set(reconciles_after(cluster, change)) == {"group", "ups"}


CHANGES = {
    "spec": patch_group(spec={"maxSize": 7}),
    "freeze": patch_group(metadata={"annotations": {Freeze.annotation: TIME}}),
    "deletion": lambda cluster: cluster.client.delete(Group, "pool", NAMESPACE),
    "ups": set_status(ups={"state": "OnBattery"}),
    "outage": set_status(managerOutages=[{"from": TIME, "until": TIME}]),
    "frozen": set_status(**condition("Frozen")),
    "mass-failure": set_status(**condition("MassFailure")),
}


@pytest.mark.parametrize("change", CHANGES)
def test_change_that_slots_depend_on_requeues_them(cluster, change):
    assert {"slot", "node-memory", "maintenance"} <= set(reconciles_after(cluster, CHANGES[change]))


def test_slot_becomes_valid_when_older_slot_with_its_node_name_is_deleted(cluster):
    cluster.add_machine("a")
    cluster.run(2)
    cluster.add_machine("b", slot={"kubernetesNodeName": "node-a"})
    cluster.run(2)
    assert cluster.condition(cluster.slot("b"), "InvalidSlot")
    cluster.client.delete(Node, "a", NAMESPACE)
    cluster.run(2)
    assert cluster.condition(cluster.slot("b"), "InvalidSlot") is None
