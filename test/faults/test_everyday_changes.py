"""Managers that move or have company, nodes that get new names, one node outside the pools: docs/operations.md."""

from dataclasses import replace

import pytest
from virtual.queries import is_off_and_idle, job_commands

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Call, Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.runtime import MergePatch

pytestmark = [pytest.mark.faults, pytest.mark.timeout(400), pytest.mark.requirement("OPS-3")]

SAYS = ("4c4c4544-0042-3510-8052-b4c04f4d3232", "9f1c2b7e5d3a4c68a0b1c2d3e4f50617")


def move_manager(cluster, node):
    cluster.assembly = replace(cluster.assembly, own_node=node)
    return cluster.restart()


def test_a_machine_is_spared_exactly_while_the_manager_runs_on_it(cluster):
    claim = cluster.claim(cluster.machine())
    cluster.run(30)
    move_manager(cluster, "node-m")
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    cluster.delete_claim(claim)
    cluster.run(600)
    assert "runs this manager" in cluster.condition(cluster.slot(), "Protected").message
    assert cluster.commands() == ["on"]
    move_manager(cluster, "host")
    cluster.until("rest", lambda: is_off_and_idle(cluster), step=5)


@pytest.mark.slow
def test_a_manager_under_another_lease_ends_what_the_one_before_began(cluster):
    claim = cluster.ready(cluster.machine())
    cluster.pod("slow")
    cluster.create_pdb("slow", {"app": "slow"})
    cluster.delete_claim(claim)
    booting = cluster.claim(cluster.machine("next"))
    cluster.run(30)
    cluster.restart().leadership.lease_uid = "of-another-namespace"
    cluster.run(30)
    assert cluster.condition(cluster.slot(), "Locked")
    cluster.until(
        "both are over", lambda: is_off_and_idle(cluster) and cluster.phase(booting) == "ready", within=600, step=5
    )
    assert (cluster.commands(), cluster.commands("next")) == (["on", "off"], ["on"])


def declare_next_door(cluster, *machines, **pool):
    cluster.namespace("attic")
    cluster.client.create_json(Group, {"metadata": {"name": "pool"}, "spec": pool}, "attic")
    for name in machines:
        body = cluster.slot_body(name)
        body["metadata"]["namespace"] = "attic"
        cluster.client.create_json(Node, body, "attic")
    return cluster.start_second_operator("attic")


@pytest.mark.slow
@pytest.mark.parametrize("adopts", [False, True])
def test_a_second_installation_serves_its_own_machines_and_leaves_one_of_the_first_alone(cluster, adopts):
    other = declare_next_door(
        cluster, cluster.machine(), cluster.machine("theirs", on=True, declare=False), adoptRunningMachines=adopts
    )
    cluster.run(90)
    claim = cluster.ready()
    cluster.run(380)
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}, "attic")
    cluster.run(20)
    assert (cluster.commands(), cluster.commands("theirs")) == (["on"], [] if adopts else ["off"])
    assert not cluster.node().spec.unschedulable
    assert 'in namespace "lab"' in cluster.condition(cluster.get(Node, "m", "attic"), "InvalidSlot").message

    cluster.delete_claim(claim)
    cluster.until("rest", lambda: is_off_and_idle(cluster), step=5)
    assert (cluster.commands(), other.bugs) == (["on", "off"], [])


@pytest.mark.slow
def test_a_machine_that_two_installations_claim_at_once_serves_one_of_them_and_goes_off_after_it(cluster):
    declare_next_door(cluster, cluster.machine())
    cluster.run(90)
    for namespace in ("lab", "attic"):
        body = {"metadata": {"name": "mine"}, "spec": {"slotRef": {"name": "m"}, "call": "Manual", "group": "pool"}}
        cluster.client.create_json(NodeClaim, body, namespace)
    cluster.run(900)
    claims = {claim.phase: claim for claim in cluster.client.list(NodeClaim).items}
    assert claims.keys() == {"ready", "failed"}
    assert f'in namespace "{claims["ready"].namespace}"' in claims["failed"].status.message
    assert "off" not in cluster.commands()
    assert not cluster.node().spec.unschedulable

    cluster.client.delete(NodeClaim, "mine", claims["ready"].namespace)
    cluster.until("let go", lambda: not any(one.committed for one in cluster.client.list(NodeClaim).items), step=10)
    assert cluster.power() == "off"


def test_a_running_machine_moves_to_another_installation_when_its_label_is_taken_off(cluster):
    cluster.ready(cluster.machine())
    cluster.kill()
    declare_next_door(cluster, "m", adoptRunningMachines=True)
    cluster.run(30)
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"metadata": {"labels": {names.LABEL_NAMESPACE: None}}}))
    cluster.until("adopted", lambda: cluster.get(Node, "m", "attic").status.phase == "ready", within=400)
    assert (cluster.node().metadata.labels[names.LABEL_NAMESPACE], cluster.commands()) == ("attic", ["on"])


def follow_the_name(cluster):
    cluster.client.patch(Node, "m", "lab", MergePatch({"spec": {"kubernetesNodeName": "node-new"}}))


@pytest.mark.slow
def test_a_machine_that_boots_under_a_new_name_is_switched_off_and_serves_once_its_slot_has_that_name(cluster):
    cluster.rename_node(cluster.machine(), "node-new")
    claim = cluster.claim()
    cluster.until("off", lambda: cluster.phase(claim) == "failed" and is_off_and_idle(cluster), step=10)
    follow_the_name(cluster)
    cluster.ready()
    assert cluster.commands() == ["on", "off", "on"]


@pytest.mark.slow
@pytest.mark.parametrize("wanted", [False, True])
def test_a_machine_that_is_renamed_while_it_serves_is_found_and_a_person_is_told(cluster, wanted):
    claim = cluster.ready(cluster.machine(says=SAYS))
    cluster.rename_node("m", "node-new")
    cluster.call_in_loop(cluster.at("m").reboot)
    cluster.until("told", lambda: "NeedsHuman" in cluster.reasons("m"), within=120)
    cluster.until("given up", lambda: cluster.reason(claim) == "MachineGone", step=10)
    cluster.run(60)
    said = cluster.condition(cluster.slot(), "NeedsHuman")
    assert (said.reason, '"node-new"' in said.message, cluster.power()) == ("NodeRenamed", True, "up")
    if not wanted:
        in_vain = cluster.claim()
        cluster.until("it has waited", lambda: cluster.phase(in_vain) == "failed", step=20)
        cluster.run(60)
        assert job_commands(cluster) == ["on"]

    follow_the_name(cluster)
    if wanted:
        cluster.ready(call=Call.MANUAL)
    cluster.run(200)
    assert job_commands(cluster) == (["on"] if wanted else ["on", "off"])
    assert not cluster.condition(cluster.slot(), "NeedsHuman")


@pytest.mark.slow
@pytest.mark.parametrize("named_by_mistake", [False, True])
def test_one_node_outside_the_pools_runs_every_job_from_all_off_to_all_off(cluster, named_by_mistake):
    move_manager(cluster, "host")
    cluster.group(adoptRunningMachines=True)
    if named_by_mistake:
        cluster.client.create_json(Node, cluster.slot_body("last", kubernetesNodeName="host"), "lab")
    machines = [cluster.machine(name) for name in ("a1", "a2", "a3")]
    claims = [cluster.ready(name) for name in machines]
    ran_on = {pod.spec.node_name for pod in cluster.pods()}
    for claim in claims:
        cluster.delete_claim(claim)
    cluster.run(10)
    assert ran_on == {pod.spec.node_name for pod in cluster.pods()} == {"host"}
    cluster.until("rest", lambda: all(is_off_and_idle(cluster, name) for name in machines), step=5)
    assert [node.name for node in cluster.client.list(CoreNode).items] == ["host"]
    if named_by_mistake:
        slot = cluster.slot("last")
        assert cluster.condition(slot, "Protected")
        cluster.client.delete(Node, "last", "lab")
        cluster.annotate(slot, {names.ANNOTATION_ABANDON: slot.uid})
        cluster.until("it is gone", lambda: cluster.slot("last") is None, within=30)


def cordon(cluster, closed):
    cluster.client.patch(CoreNode, "host", None, MergePatch({"spec": {"unschedulable": closed}}))


@pytest.mark.slow
def test_without_that_node_nothing_is_switched_and_with_it_what_was_due_is_made_up_for(cluster):
    leaving = cluster.ready(cluster.machine())
    cordon(cluster, True)
    cluster.delete_claim(leaving)
    coming = cluster.claim(cluster.machine("dark"))
    cluster.run(1800)
    assert (cluster.commands(), cluster.commands("dark"), cluster.phase(coming)) == (["on"], [], "failed")
    assert cluster.condition(cluster.slot(), "NeedsHuman")
    cordon(cluster, False)
    cluster.ready("dark")
    cluster.until("rest", lambda: is_off_and_idle(cluster), within=2100, step=10)
