"""A slot that is deleted while its machine is in its owner's hands: slot, claim and veto go, and nothing is powered.

What is left of it would hold a later slot of the same name from its first day, or hang in its namespace for ever.
"""

from datetime import timedelta

import pytest
from virtual.cluster import NAMESPACE
from virtual.queries import is_off_and_idle
from virtual.request_hooks import RequestHook

from homelab_api.v2alpha1 import Node, NodeReclaim
from homelab_autoscaler.runtime import MergePatch

pytestmark = [pytest.mark.faults, pytest.mark.timeout(300)]


def take_back(cluster):
    body = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}, "source": "Manual"}}
    cluster.client.create_json(NodeReclaim, body, NAMESPACE)


def delete_slot(cluster):
    cluster.client.delete(Node, "m", NAMESPACE)


def never_used(cluster):
    cluster.until("seen", lambda: cluster.slot().status.phase == "off")


def serving(cluster):
    never_used(cluster)
    cluster.ready()


def off_again(cluster):
    never_used(cluster)
    cluster.delete_claim(cluster.ready())
    cluster.until("nothing is owed", lambda: is_off_and_idle(cluster))


def fails_a_claim(method, target, body):
    return method == "PATCH" and target.endswith("/status") and b'"phase":"failed"' in body


def nothing_left(cluster):
    return cluster.slot() is None and cluster.get(NodeReclaim, "m") is None and not cluster.claims()


@pytest.mark.requirement("CLAIM-103", "FIELD-131")
@pytest.mark.parametrize("apart", [0, 0.5, 5, 300])
@pytest.mark.parametrize("first", [take_back, delete_slot], ids=["held first", "deleted first"])
@pytest.mark.parametrize("was", [never_used, serving, off_again])
@pytest.mark.matrix
def test_slot_and_veto_end_together_whichever_comes_first_and_whatever_the_machine_did(cluster, was, first, apart):
    cluster.machine()
    was(cluster)
    second = delete_slot if first is take_back else take_back
    first(cluster)
    cluster.run(apart)
    if second is take_back or cluster.slot() is not None:
        second(cluster)
    sent = cluster.commands()
    cluster.run(60)
    assert cluster.commands() == sent, "while its owner has the machine, it is told nothing"
    cluster.until("nothing is left", lambda: nothing_left(cluster), within=300)
    assert cluster.node() is None or not cluster.node().spec.unschedulable


@pytest.mark.requirement("CLAIM-103")
def test_a_veto_whose_slot_went_in_the_last_instant_of_a_manager_is_collected_by_the_next(cluster):
    cluster.machine()
    serving(cluster)
    take_back(cluster)
    cluster.run(60)
    strike = RequestHook(
        cluster, lambda method, target, _: method == "DELETE" and "nodereclaims" in target, before=True, kills=True
    )
    delete_slot(cluster)
    cluster.until("the manager died before it ended the veto", lambda: strike.triggered)
    assert cluster.slot() is None
    cluster.restart()
    cluster.until("nothing is left", lambda: nothing_left(cluster), within=60)
    assert cluster.commands() == ["on"]


@pytest.mark.requirement("CLAIM-103")
def test_a_veto_that_was_declared_before_its_slot_waits_for_it(cluster):
    take_back(cluster)
    cluster.run(20)
    cluster.machine(on=True)
    cluster.run(900)
    assert cluster.get(NodeReclaim, "m") is not None
    assert cluster.slot().status.phase == "reclaimed"
    assert cluster.commands() == []


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-102")
def test_a_machine_whose_claim_had_failed_before_its_owner_took_it_stays_on_for_the_time_that_was_promised(cluster):
    cluster.machine(taints=({"key": "node.cilium.io/agent-not-ready", "effect": "NoExecute"},))
    claim = cluster.claim()
    cluster.until("asked", lambda: cluster.commands() == ["on"])
    RequestHook(cluster, fails_a_claim, action=lambda: take_back(cluster))
    cluster.until("given up at the gate", lambda: cluster.phase(claim) == "failed")
    cluster.run(60)
    assert (cluster.reason(claim), cluster.power()) == ("ReadinessGateTimeout", "up")
    until = cluster.clock.now() + timedelta(seconds=600)
    note = {"infra.homecluster.dev/return-until": until.isoformat()}
    cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"metadata": {"annotations": note}}))
    cluster.client.delete(NodeReclaim, "m", NAMESPACE)
    cluster.run(595)
    assert cluster.commands() == ["on"]
    cluster.until("off, since nobody claimed it", lambda: is_off_and_idle(cluster))
