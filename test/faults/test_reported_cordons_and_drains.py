"""Cordons without an owner, locks without an operation, drains without an end: kinds lock, cordon, drain-pdb."""

import pytest
from virtual.third_parties import add_foreign_lock

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Node, SlotCondition
from homelab_autoscaler.runtime import MergePatch
from kube_sandbox.apiserver import Fault


def cordon(cluster):
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"spec": {"unschedulable": True}}))


def uncordon(cluster):
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"spec": {"unschedulable": None}}))


def locked(cluster):
    return {key for key in cluster.slot().metadata.annotations if "lock" in key}


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-170", "STATE-109", "FAULT-36", "FIELD-87")
@pytest.mark.parametrize("kind", ["scale-up", "scale-down"])
def test_a_lock_whose_owner_is_gone_is_taken_over_when_it_ends_and_not_before(cluster, kind):
    cluster.machine()
    cluster.run(1)
    add_foreign_lock(cluster, kind, 300)
    claim = cluster.claim()
    cluster.run(298)
    assert cluster.commands() == []
    assert cluster.phase(claim) == "pending"
    assert "ScaleUpDeferred" in cluster.reasons()
    cluster.until("on", lambda: cluster.commands() == ["on"], within=5)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    assert locked(cluster) == set()


@pytest.mark.requirement("CLAIM-170", "STATE-107", "FAULT-36")
def test_a_lock_of_the_leader_before_is_taken_over_at_once(cluster):
    cluster.machine()
    cluster.run(1)
    add_foreign_lock(cluster, "scale-down", 300, "manager-0/0", lease=cluster.operator.leadership.lease_uid)
    cluster.claim()
    cluster.run(5)
    assert cluster.commands() == ["on"]


@pytest.mark.requirement("CLAIM-160", "FIELD-88")
def test_a_shutdown_that_is_called_off_takes_its_cordon_back_before_its_lock(cluster):
    cluster.machine()
    claim = cluster.ready()
    cluster.pod("app")
    cluster.create_pdb("app", {"app": "app"})
    cluster.delete_claim(claim)
    cluster.until("it drains", lambda: cluster.node().spec.unschedulable)
    since = cluster.plane.server.store.revision
    again = cluster.create_manual_claim("again")
    cluster.until("wanted again", lambda: not cluster.node().spec.unschedulable, within=10)
    cluster.until("ready", lambda: cluster.phase(again) == "ready")
    assert cluster.node().spec.taints == []
    assert cluster.commands() == ["on"]
    ours = [write for write in cluster.writes(since) if "homelab" in write.user and write.name in {"m", "node-m"}]
    uncordoned = next(index for index, write in enumerate(ours) if write.name == "node-m")
    unlocked = [index for index, write in enumerate(ours) if write.name == "m" and not write.subresource]
    assert uncordoned < unlocked[-1]
    assert locked(cluster) == set()


@pytest.mark.slow
@pytest.mark.requirement("FIELD-89")
@pytest.mark.parametrize("change", ["claimed again", "still unwanted"])
def test_an_operator_that_died_after_its_cordon_knows_that_the_cordon_is_its_own(cluster, change):
    cluster.machine()
    claim = cluster.ready()
    cluster.pod("app")
    cluster.create_pdb("app", {"app": "app"})
    cluster.delete_claim(claim)
    cluster.until("it drains", lambda: cluster.node().spec.unschedulable)
    cluster.kill()
    if change == "claimed again":
        again = cluster.create_manual_claim("again")
    cluster.run(30)
    cluster.start()
    if change == "claimed again":
        cluster.run(5)
        assert not cluster.node().spec.unschedulable
        cluster.until("ready", lambda: cluster.phase(again) == "ready")
        assert cluster.commands() == ["on"]
    else:
        cluster.until("gone", lambda: cluster.phase(claim) == "gone")
        assert cluster.commands() == ["on", "off"]


@pytest.mark.requirement("CLAIM-67", "CLAIM-235", "FIELD-91")
def test_a_cordon_that_an_administrator_set_during_a_boot_keeps_the_gate_shut_until_it_is_lifted(cluster):
    cluster.machine()
    claim = cluster.claim()
    cluster.until("it registers", lambda: cluster.node() is not None)
    cordon(cluster)
    cluster.run(120)
    assert cluster.phase(claim) == "booting"
    assert cluster.node().spec.unschedulable
    said = next(entry for entry in cluster.slot().status.conditions if entry.type == SlotCondition.USABLE)
    assert "cordon" in said.message
    uncordon(cluster)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=60)


@pytest.mark.requirement("CLAIM-84", "CLAIM-155", "STATE-130")
def test_a_foreign_cordon_that_stays_fails_the_boot_and_is_not_lifted_by_it(cluster):
    cluster.machine()
    cluster.group(deleteNodeObjects=False)
    claim = cluster.claim()
    cluster.until("it registers", lambda: cluster.node() is not None)
    cordon(cluster)
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=300)
    assert "cordon" in cluster.refetch(claim).status.message
    cluster.until("off", lambda: cluster.power() == "off")
    cluster.run(60)
    assert cluster.node().spec.unschedulable
    assert names.ANNOTATION_CORDONED_BY not in cluster.node().metadata.annotations


@pytest.mark.slow
@pytest.mark.requirement("FIELD-92")
@pytest.mark.parametrize("drained", [False, True])
def test_a_person_may_cordon_and_drain_a_ready_machine_and_nothing_of_ours_interferes(cluster, drained):
    cluster.machine()
    claim = cluster.ready()
    cluster.pod("app")
    cordon(cluster)
    if drained:
        pod = next(entry for entry in cluster.pods() if entry.name == "app")
        cluster.client.evict(pod)
    for _ in range(10):
        cluster.operator.resync()
        cluster.run(60)
    assert cluster.node().spec.unschedulable
    assert cluster.phase(claim) == "ready"
    assert cluster.slot().status.phase == "booting"
    assert cluster.commands() == ["on"]
    uncordon(cluster)
    cluster.run(5)
    assert cluster.slot().status.phase == "ready"


@pytest.mark.slow
@pytest.mark.requirement("FAULT-79", "FIELD-93")
def test_a_drain_that_waits_for_a_budget_says_for_which_pod(cluster):
    cluster.machine()
    claim = cluster.ready()
    cluster.pod("app")
    cluster.create_pdb("app", {"app": "app"})
    cluster.delete_claim(claim)
    cluster.run(60)
    slot = cluster.slot()
    assert slot.status.phase == "draining"
    said = cluster.condition(slot, SlotCondition.DRAIN_BLOCKED)
    assert "lab/app" in said.message
    assert "disruption budget" in said.message
    since = cluster.plane.server.store.revision
    cluster.run(60)
    assert not [write for write in cluster.writes(since) if write.subresource == "status" and write.name == "m"]
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert not cluster.condition(cluster.slot(), SlotCondition.DRAIN_BLOCKED)


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-154", "CLAIM-186", "STATE-128", "FIELD-94")
def test_a_node_object_that_is_kept_comes_back_without_our_marks(cluster):
    cluster.group(deleteNodeObjects=False)
    cluster.machine()
    first = cluster.ready()
    cluster.delete_claim(first)
    cluster.until("gone", lambda: cluster.phase(first) == "gone")
    assert cluster.node().spec.unschedulable
    second = cluster.claim()
    cluster.until("booting", lambda: cluster.power() == "booting")
    cluster.run(20)
    assert cluster.phase(second) == "booting", "the old object is not the new machine"
    cluster.until("ready", lambda: cluster.phase(second) == "ready")
    node = cluster.node()
    assert not node.spec.unschedulable
    assert node.spec.taints == []
    assert names.ANNOTATION_CORDONED_BY not in node.metadata.annotations


@pytest.mark.slow
def test_a_kubelet_that_runs_without_a_node_object_fails_one_boot_and_serves_the_next(cluster):
    cluster.machine(on=True)
    cluster.until("it joins", lambda: cluster.node() is not None)
    cluster.kill()
    cluster.client.delete(CoreNode, "node-m")
    cluster.start()
    claim = cluster.claim()
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=900)
    assert "did not register" in cluster.refetch(claim).status.message
    cluster.until("off", lambda: cluster.power() == "off", within=300)
    cluster.run_autoscaler(1, 300)
    assert cluster.power() == "up"
    assert [str(entry.phase) for entry in cluster.claims() if entry.active] == ["ready"]


@pytest.mark.slow
@pytest.mark.requirement("STATE-39", "FIELD-95")
def test_pods_of_a_dead_machine_with_a_full_budget_do_not_hold_its_claim(cluster):
    cluster.machine()
    claim = cluster.ready()
    cluster.pod("app")
    cluster.create_pdb("app", {"app": "app"})
    cluster.call_in_loop(cluster.at("m").cut_power)
    cluster.run(90)
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=300)
    assert cluster.power() == "off"


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-157", "FAULT-79", "FIELD-96")
@pytest.mark.parametrize("force", [True, False])
@pytest.mark.parametrize("what", ["claim", "slot"])
def test_a_budget_that_never_allows_an_eviction_holds_a_machine_no_longer_than_the_pool_says(cluster, force, what):
    cluster.group(drain={"timeout": "3m", "force": force})
    cluster.machine()
    claim = cluster.ready()
    cluster.pod("app")
    cluster.create_pdb("app", {"app": "app"})
    began = cluster.seconds
    if what == "claim":
        cluster.delete_claim(claim)
    else:
        cluster.client.delete(Node, "m", "lab")
    cluster.until("the command is sent", lambda: "off" in cluster.commands())
    assert 179 <= cluster.seconds - began <= 200
    assert cluster.reasons().count("DrainForced") == 1
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert cluster.commands() == ["on", "off"]


@pytest.mark.slow
@pytest.mark.requirement("FIELD-97")
def test_an_api_error_during_a_drain_is_no_drain_that_is_done(cluster):
    cluster.machine()
    claim = cluster.ready()
    cluster.pod("app")
    cluster.plane.server.faults.add(Fault(kind="error", verb="list", resource="pods", user="*manager*"))
    cluster.delete_claim(claim)
    cluster.run(600)
    assert cluster.commands() == ["on"]
    assert cluster.phase(claim) == "ready"
    cluster.plane.server.faults.clear()
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert cluster.commands() == ["on", "off"]
    assert "DrainForced" not in cluster.reasons()
