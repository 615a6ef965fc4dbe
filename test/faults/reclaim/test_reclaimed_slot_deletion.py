"""Deleting a reclaimed slot also removes its claim and NodeReclaim, and sends no power command.

A leftover NodeReclaim would apply to a later slot with the same name, or stay in the namespace forever.
"""

from datetime import timedelta

import pytest
from virtual.cluster import NAMESPACE
from virtual.queries import is_off_and_idle
from virtual.request_hooks import RequestHook

from homelab_api.v2alpha1 import Node, NodeReclaim
from homelab_autoscaler.runtime import MergePatch

pytestmark = [pytest.mark.faults, pytest.mark.timeout(300)]


def create_reclaim(cluster):
    body = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}, "source": "Manual"}}
    cluster.client.create_json(NodeReclaim, body, NAMESPACE)


def delete_slot(cluster):
    cluster.client.delete(Node, "m", NAMESPACE)


def never_used(cluster):
    cluster.until("observed", lambda: cluster.slot().status.phase == "off")


def running(cluster):
    never_used(cluster)
    cluster.claim_and_wait_until_ready()


def powered_off_after_use(cluster):
    never_used(cluster)
    claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(claim)
    cluster.until("no pending shutdown", lambda: is_off_and_idle(cluster))


def sets_phase_failed(method, target, body):
    return method == "PATCH" and target.endswith("/status") and b'"phase":"failed"' in body


def is_everything_deleted(cluster):
    return cluster.slot() is None and cluster.get(NodeReclaim, "m") is None and not cluster.claims()


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("prepare_machine", "first", "gap_seconds"),
    [
        (never_used, create_reclaim, 0),
        (never_used, delete_slot, 5),
        (running, create_reclaim, 0),
        (running, create_reclaim, 300),
        (running, delete_slot, 0),
        (running, delete_slot, 0.5),
        (running, delete_slot, 5),
        (powered_off_after_use, create_reclaim, 5),
        (powered_off_after_use, delete_slot, 0.5),
    ],
)
def test_slot_and_reclaim_are_both_removed_in_any_order_and_machine_state(cluster, prepare_machine, first, gap_seconds):
    cluster.add_machine()
    prepare_machine(cluster)
    second = delete_slot if first is create_reclaim else create_reclaim
    first(cluster)
    cluster.run(gap_seconds)
    if second is create_reclaim or cluster.slot() is not None:
        second(cluster)
    sent = cluster.commands()
    cluster.run(60)
    assert cluster.commands() == sent, "a reclaimed machine must receive no power command"
    cluster.until("nothing is left", lambda: is_everything_deleted(cluster), within=660, step=10)
    assert cluster.node() is None or not cluster.node().spec.unschedulable


def test_reclaim_orphaned_by_crash_is_deleted_after_restart(cluster):
    cluster.add_machine()
    running(cluster)
    create_reclaim(cluster)
    cluster.run(60)
    hook = RequestHook(
        cluster,
        lambda method, target, _: method == "DELETE" and "nodereclaims" in target,
        before=True,
        kills_operator=True,
    )
    delete_slot(cluster)
    cluster.until("the operator crashed before deleting the NodeReclaim", lambda: hook.triggered)
    assert cluster.slot() is None
    cluster.restart()
    cluster.until("nothing is left", lambda: is_everything_deleted(cluster), within=660, step=10)
    assert cluster.commands() == ["on"]


def test_reclaim_created_before_its_slot_waits_for_slot(cluster):
    create_reclaim(cluster)
    cluster.run(20)
    cluster.add_machine(on=True)
    cluster.until("reclaimed", lambda: cluster.get(NodeReclaim, "m").status.phase == "Held", within=60)
    cluster.run(900)
    assert not cluster.increase_size()
    assert cluster.get(NodeReclaim, "m") is not None
    assert cluster.slot().status.phase == "reclaimed"
    assert cluster.commands() == []


@pytest.mark.exhaustive
def test_machine_reclaimed_after_claim_failed_stays_on_for_return_grace_period(cluster):
    cluster.add_machine(taints=({"key": "node.cilium.io/agent-not-ready", "effect": "NoExecute"},))
    claim = cluster.create_claim()
    cluster.until("power-on sent", lambda: cluster.commands() == ["on"])
    RequestHook(cluster, sets_phase_failed, action=lambda: create_reclaim(cluster))
    cluster.until("failed at the readiness gate", lambda: cluster.phase(claim) == "failed")
    cluster.run(60)
    assert cluster.reason(claim) == "ReadinessGateTimeout"
    assert cluster.power() == "up"
    until = cluster.clock.now() + timedelta(seconds=600)
    annotations = {"infra.homecluster.dev/return-until": until.isoformat()}
    cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"metadata": {"annotations": annotations}}))
    cluster.client.delete(NodeReclaim, "m", NAMESPACE)
    cluster.run(595)
    assert cluster.commands() == ["on"]
    cluster.until("unclaimed machine is off", lambda: is_off_and_idle(cluster))
