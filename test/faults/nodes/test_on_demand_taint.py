"""The PreferNoSchedule taint that keeps pods off the machines of a pool with wake on demand."""

from dataclasses import replace

import pytest
from virtual.cluster import NAMESPACE
from virtual.stalling import memory_controller_stalled

from homelab_api import names
from homelab_api.v2alpha1 import Group, Node, NodeReclaim
from homelab_autoscaler.lifecycle.powered_off import is_suspended
from homelab_autoscaler.provider.template import template_node
from homelab_autoscaler.runtime import ForbiddenError, MergePatch
from homelab_autoscaler.slot.remembered_node import RememberedNode

pytestmark = pytest.mark.faults

TAINT = {"key": names.TAINT_ON_DEMAND, "effect": "PreferNoSchedule"}


@pytest.fixture(autouse=True)
def _pool_wakes_on_demand(cluster):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "2h"}, nodeObjects="Keep")


def taints(cluster):
    return [taint.to_json() for taint in cluster.node().spec.taints]


def assert_tainted_whenever_schedulable(cluster, since=0):
    specs = [write.after["spec"] for write in cluster.writes(since) if write.after.get("kind") == "Node"]
    schedulable = [
        spec
        for spec in specs
        if "kubernetesNodeName" not in spec
        and not spec.get("unschedulable")
        and all(taint["effect"] == "PreferNoSchedule" for taint in spec.get("taints", ()))
    ]
    assert schedulable
    assert all(spec.get("taints") == [TAINT] for spec in schedulable)


def boot(cluster):
    cluster.add_machine(boot_seconds=5)
    return cluster.claim_and_wait_until_ready()


def power_off(cluster):
    cluster.delete_claim(boot(cluster))
    cluster.until("off", lambda: not cluster.claims() and is_suspended(cluster.node()), step=5)


def lose_power(cluster):
    """Leave a Node that has no other taint or cordon of the operator, and a slot without a claim."""
    cluster.apply_group(nodeObjects="Delete")
    cluster.kill_operator()
    cluster.add_machine(on=True)
    cluster.until("registered", cluster.node)
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    cluster.run(60)
    cluster.start()
    cluster.run(120)


def reclaim(cluster):
    boot(cluster)
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}, NAMESPACE)
    cluster.run(60)


def configure(cluster, **options):
    cluster.assembly = replace(cluster.assembly, **options)
    cluster.restart()


def turn_taint_off(cluster):
    cluster.apply_group(wakeOnDemand={"preferNoSchedule": False})


def remove_wake_on_demand(cluster):
    cluster.apply_group(wakeOnDemand=None)


def delete_group(cluster):
    cluster.client.delete(Group, "pool", NAMESPACE)


def protect_node(cluster):
    configure(cluster, allowed_nodes=("other",))


def move_slot(cluster):
    cluster.apply_group("other", nodeObjects="Keep")
    cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"metadata": {"labels": {names.LABEL_GROUP: "other"}}}))


def delete_slot(cluster):
    cluster.client.delete(Node, "m", NAMESPACE)
    cluster.until("the slot is gone", lambda: cluster.slot() is None, step=5)


@pytest.mark.exhaustive
def test_readiness_gate_taints_kept_node_before_the_uncordon(cluster):
    cluster.apply_group(wakeOnDemand={"preferNoSchedule": False})
    power_off(cluster)
    since = cluster.writes()[-1].revision
    with memory_controller_stalled(cluster):
        cluster.apply_group(wakeOnDemand={"preferNoSchedule": True})
        cluster.claim_and_wait_until_ready()
        cluster.run(5)
    assert_tainted_whenever_schedulable(cluster, since)


def test_machine_that_is_powered_on_manually_is_tainted_before_it_accepts_pods(cluster):
    cluster.add_machine(boot_seconds=5)
    cluster.run(5)
    cluster.press_power_button()
    cluster.run(20)
    assert_tainted_whenever_schedulable(cluster)


@pytest.mark.exhaustive
def test_taint_is_neither_remembered_nor_in_the_template(cluster):
    boot(cluster)
    cluster.run(10)
    assert RememberedNode.read(cluster.slot()).taints == []
    assert not template_node(cluster.get(Group, "pool"), [cluster.slot()], []).spec.taints


@pytest.mark.slow
def test_machine_becomes_ready_if_the_taint_is_denied(cluster):
    def deny_taint(_request, body):
        if isinstance(body, dict) and TAINT in (body.get("spec", {}).get("taints") or ()):
            raise ForbiddenError("taints cannot be changed", status=403)

    cluster.operator.client.before_request(deny_taint)
    boot(cluster)
    assert taints(cluster) == []


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("prepare", "change"),
    [
        (boot, turn_taint_off),
        (boot, protect_node),
        (power_off, remove_wake_on_demand),
        (power_off, delete_group),
        (power_off, delete_slot),
        (lose_power, move_slot),
        (lose_power, delete_slot),
        (reclaim, delete_slot),
    ],
)
def test_taint_is_removed_when_it_no_longer_applies(cluster, prepare, change):
    prepare(cluster)
    assert TAINT in taints(cluster)
    change(cluster)
    cluster.run(10)
    assert TAINT not in taints(cluster)
