"""Machine identity: the wrong machine under a node name, cloned machines and replaced hardware."""

import pytest

from homelab_api import names
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.remembered_node import RememberedNode

IDENTITY_A = ("aaaaaaaa-1111-2222-3333-444444444444", "a" * 31 + "1")
IDENTITY_B = ("bbbbbbbb-1111-2222-3333-444444444444", "b" * 31 + "1")
IDENTITY_C = ("cccccccc-1111-2222-3333-444444444444", "c" * 31 + "1")
"""An identity is the (system UUID, machine ID) that a kubelet reports."""


def add_two_machines(cluster, a=IDENTITY_A, b=IDENTITY_B):
    """Create the machines a and b with the given identities."""
    for name, identity in (("a", a), ("b", b)):
        cluster.add_machine(name, hardware_ids=identity)


def boot_wrong_machine(cluster):
    """Make machine b register under the node name of dead machine a. Return the booting claim for a."""
    add_two_machines(cluster)
    for name in ("a", "b"):
        claim = cluster.claim_and_wait_until_ready(name)
        cluster.delete_claim(claim)
        cluster.until("gone", lambda claim=claim: cluster.phase(claim) == "gone")
    cluster.run(120)
    cluster.make_unbootable("a")
    cluster.rename_node("b", "node-a")
    cluster.set_power_script("off", "a", commands_sent=0, code=0)
    claim = cluster.create_claim("a")
    cluster.until("power-on sent to a", lambda: cluster.commands("a").count("on") == 2)
    cluster.call_in_loop(cluster.simulated_machine("b").press_button)
    cluster.until("Node registered", lambda: cluster.node("a") is not None)
    return claim


@pytest.mark.exhaustive
def test_wrong_machine_neither_makes_claim_ready_nor_is_powered_off(cluster):
    claim = boot_wrong_machine(cluster)
    cluster.run(60)
    assert cluster.phase(claim) == "booting"
    condition = cluster.condition(cluster.slot("a"), "WrongMachine")
    assert "slot lab/b" in condition.message
    assert "WrongMachine" in cluster.reasons("a")
    cluster.create_pod("db-0", node="node-a")
    cluster.delete_claim(claim)
    cluster.run(1900)
    node = cluster.node("a")
    assert node is not None
    assert not node.spec.unschedulable
    assert node.spec.provider_id == ""
    assert names.LABEL_NODE not in node.metadata.labels
    assert cluster.get(Node, "a")
    assert [pod.name for pod in cluster.pods() if pod.name == "db-0"] == ["db-0"]
    assert cluster.power("b") == "up"
    assert not [job for job in cluster.jobs() if job.name.startswith("a-shutdown") and not job.suspended]
    assert cluster.phase(claim) == "booting"
    assert cluster.condition(cluster.slot("a"), "NeedsHuman").reason == "WrongMachine"
    assert cluster.condition(cluster.refetch(claim), "NeedsHuman").reason == "WrongMachine"


@pytest.mark.exhaustive
def test_slots_recover_when_machine_gets_its_own_node_name_back(cluster):
    claim = boot_wrong_machine(cluster)
    cluster.delete_claim(claim)
    cluster.run(300)
    claim_b = cluster.create_claim("b")
    cluster.rename_node("b", "node-b")
    cluster.call_in_loop(cluster.simulated_machine("b").reboot)
    cluster.until("b is ready", lambda: cluster.phase(claim_b) == "ready", within=900)
    cluster.until("a's claim is over", lambda: cluster.phase(claim) == "gone", within=1800)
    assert not cluster.condition(cluster.slot("a"), "WrongMachine")
    assert cluster.power("b") == "up"
    assert cluster.phase(claim_b) == "ready"


@pytest.mark.exhaustive
@pytest.mark.parametrize("adopts", [False, True])
def test_unclaimed_wrong_machine_is_neither_adopted_nor_powered_off(cluster, adopts):
    cluster.apply_group(adoptRunningMachines=adopts)
    cluster.add_machine("b", hardware_ids=IDENTITY_B)
    claim = cluster.claim_and_wait_until_ready("b")
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    cluster.add_machine("a", hardware_ids=IDENTITY_A)
    cluster.rename_node("b", "node-a")
    cluster.call_in_loop(cluster.simulated_machine("b").press_button)
    cluster.until("Node registered", lambda: cluster.node("a") is not None)
    cluster.run(900)
    assert cluster.power("b") == "up"
    assert not cluster.node("a").spec.unschedulable
    assert cluster.commands("a") == []
    assert not [claim for claim in cluster.claims() if claim.active]
    assert cluster.condition(cluster.slot("a"), "NeedsHuman").reason == "WrongMachine"


@pytest.mark.exhaustive
def test_ready_machine_replaced_by_wrong_machine_is_reported_and_not_shut_down(cluster):
    add_two_machines(cluster)
    first = cluster.claim_and_wait_until_ready("a")
    second = cluster.claim_and_wait_until_ready("b")
    cluster.call_in_loop(cluster.simulated_machine("a").cut_power)
    cluster.rename_node("b", "node-a")
    cluster.call_in_loop(cluster.simulated_machine("b").reboot)
    cluster.run(180)
    assert cluster.condition(cluster.slot("a"), "WrongMachine")
    assert cluster.slot("a").status.phase == "booting"
    cluster.delete_claim(first)
    cluster.run(1200)
    assert "off" not in cluster.commands("b")
    assert not cluster.node("a").spec.unschedulable
    assert cluster.refetch(first).committed
    assert cluster.phase(second) in {"ready", "failed"}


@pytest.mark.exhaustive
def test_renamed_machine_does_not_pass_gate_while_its_old_node_looks_ready(cluster):
    add_two_machines(cluster)
    ready_claim = cluster.claim_and_wait_until_ready("a")
    cluster.delete_claim(ready_claim)
    cluster.until("a is off", lambda: not cluster.claims() and cluster.power("a") == "off")
    cluster.claim_and_wait_until_ready("b")
    cluster.make_unbootable("a")
    cluster.set_power_script("off", "a", commands_sent=0, code=0)
    claim = cluster.create_claim("a")
    cluster.until("power-on sent", lambda: cluster.commands("a").count("on") == 2)
    cluster.set_behaviour("b", boot_seconds=1.0, stop_seconds=0.0, firmware_delay=0.0)
    cluster.rename_node("b", "node-a")
    cluster.call_in_loop(cluster.simulated_machine("b").reboot)
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=1200)
    assert cluster.reason(claim) == "ReadinessGateTimeout"
    assert cluster.condition(cluster.slot("a"), "WrongMachine")
    cluster.run(1800)
    assert "off" not in cluster.commands("b")
    assert cluster.refetch(claim).committed
    assert cluster.power("b") == "up"
    assert not cluster.node("a").spec.unschedulable


@pytest.mark.exhaustive
def test_cloned_machines_work_and_both_slots_report_shared_id(cluster):
    add_two_machines(cluster, a=IDENTITY_A, b=IDENTITY_A)
    first = cluster.claim_and_wait_until_ready("a")
    second = cluster.claim_and_wait_until_ready("b")
    cluster.run(cluster.settings.idle_resync)
    for name in ("a", "b"):
        assert cluster.condition(cluster.slot(name), "SharedMachineId")
        assert cluster.slot(name).status.phase == "ready"
    cluster.delete_claim(first)
    cluster.until("gone", lambda: cluster.phase(first) == "gone")
    cluster.run(600)
    assert cluster.phase(second) == "ready"
    assert cluster.slot("b").status.phase == "ready"
    assert not cluster.condition(cluster.slot("b"), "SharedMachineId")
    cluster.delete_claim(second)
    cluster.until("gone", lambda: cluster.phase(second) == "gone")
    cluster.claim_and_wait_until_ready("a")
    assert cluster.commands("a") == ["on", "off", "on"]
    assert cluster.commands("b") == ["on", "off"]


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("machine_id_of_b", "reason"),
    [(IDENTITY_A[1], "DuplicateIdWithAgent"), (IDENTITY_B[1], "DuplicateId")],
    ids=["system", "board"],
)
def test_shared_machine_id_warns_that_agent_may_confuse_machines(cluster, machine_id_of_b, reason):
    cluster.add_machine("a", hardware_ids=IDENTITY_A, slot={"killIfCommands": ["steam"]})
    cluster.add_machine("b", hardware_ids=(IDENTITY_A[0], machine_id_of_b))
    cluster.claim_and_wait_until_ready("a")
    cluster.claim_and_wait_until_ready("b")
    cluster.run(cluster.settings.idle_resync)
    condition = cluster.condition(cluster.slot("a"), "SharedMachineId")
    assert condition.reason == reason
    assert ("agent" in condition.message) is (reason == "DuplicateIdWithAgent")
    assert (
        cluster.condition(cluster.slot("b"), "SharedMachineId").reason == "DuplicateId"
    )  # Slot b has no reclaim agent.


@pytest.mark.exhaustive
def test_identity_is_updated_after_board_replacement_or_reinstall(cluster):
    cluster.add_machine("a", hardware_ids=IDENTITY_A)
    for identity in (IDENTITY_A, (IDENTITY_B[0], IDENTITY_A[1]), IDENTITY_B, ("", "")):
        cluster.change_hardware_ids("a", *identity)
        claim = cluster.claim_and_wait_until_ready("a")
        cluster.run(5)
        record = RememberedNode.read(cluster.slot("a"))
        _, machine_id = identity
        assert record.machine_id == machine_id
        cluster.delete_claim(claim)
        cluster.until("gone", lambda claim=claim: cluster.phase(claim) == "gone")
    assert cluster.commands("a") == ["on", "off"] * 4


@pytest.mark.slow
def test_missing_identity_of_ready_machine_is_recorded_after_restart(cluster):
    cluster.add_machine("a", hardware_ids=IDENTITY_A)
    cluster.claim_and_wait_until_ready("a")
    cluster.client.patch(Node, "a", "lab", MergePatch({"metadata": {"annotations": {RememberedNode.annotation: None}}}))
    cluster.restart()
    cluster.run(30)
    assert IDENTITY_A[1] in cluster.slot("a").metadata.annotations[RememberedNode.annotation]


@pytest.mark.slow
def test_ids_are_kept_while_the_node_may_be_another_running_machine(cluster):
    add_two_machines(cluster)
    for name in ("a", "b"):
        cluster.claim_and_wait_until_ready(name)
    cluster.run(1)
    node_info = {"systemUUID": IDENTITY_B[0], "machineID": IDENTITY_B[1]}
    cluster.client.patch_status(cluster.node("a"), {"nodeInfo": node_info})
    cluster.run(1)
    assert cluster.node("a").status.node_info.machine_id == IDENTITY_B[1]
    assert RememberedNode.read(cluster.slot("a")).machine_id == IDENTITY_A[1]


def rotate_node_names(cluster, new_node_of):
    """Reboot ready machines under each other's node names. Return their claims by slot name."""
    identities = {"a": IDENTITY_A, "b": IDENTITY_B, "c": IDENTITY_C}
    for name in new_node_of:
        cluster.add_machine(name, hardware_ids=identities[name])
    claims = {name: cluster.claim_and_wait_until_ready(name) for name in new_node_of}
    for name, other in new_node_of.items():
        cluster.create_pod(f"app-{name}", node=f"node-{name}")
        cluster.rename_node(name, f"node-{other}")
    for name in new_node_of:
        cluster.call_in_loop(cluster.simulated_machine(name).reboot)
    cluster.run(150)
    return claims


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    "new_node_of", [{"a": "b", "b": "a"}, {"a": "b", "b": "c", "c": "a"}], ids=["swapped", "rotated"]
)
def test_machines_with_swapped_node_names_are_not_powered_off(cluster, new_node_of):
    claims = rotate_node_names(cluster, new_node_of)
    for name, other in new_node_of.items():
        condition = cluster.condition(cluster.slot(other), "WrongMachine")
        assert f"reports the hardware IDs of slot lab/{name} (" in condition.message
    cluster.delete_claim(claims["a"])
    cluster.run(900)
    assert all(cluster.commands(name) == ["on"] for name in new_node_of)
    assert {f"app-{name}" for name in new_node_of} <= {pod.name for pod in cluster.pods()}
    assert cluster.condition(cluster.slot("a"), "NeedsHuman").reason == "WrongMachine"


@pytest.mark.exhaustive
def test_swapped_node_names_are_accepted_after_both_identities_are_cleared(cluster):
    claims = rotate_node_names(cluster, {"a": "b", "b": "a"})
    clear_identity = MergePatch({"metadata": {"annotations": {RememberedNode.annotation: None}}})
    for name in ("a", "b"):
        cluster.client.patch(Node, name, "lab", clear_identity)
    cluster.run(10)
    for name, claim in claims.items():
        assert not cluster.condition(cluster.slot(name), "WrongMachine")
        assert cluster.slot(name).status.phase == "ready"
        assert cluster.phase(claim) == "ready"
        assert RememberedNode.annotation in cluster.slot(name).metadata.annotations


@pytest.mark.exhaustive
def test_wrong_machine_is_reported_once_its_old_node_becomes_unknown(cluster):
    add_two_machines(cluster)
    first = cluster.claim_and_wait_until_ready("a")
    cluster.claim_and_wait_until_ready("b")
    cluster.delete_claim(first)
    cluster.until("a is off", lambda: not cluster.node("a") and cluster.power("a") == "off")
    cluster.set_behaviour("b", boot_seconds=1.0, stop_seconds=0.0, firmware_delay=0.0)
    cluster.rename_node("b", "node-a")
    cluster.call_in_loop(cluster.simulated_machine("b").reboot)

    def is_old_node_unknown():
        return cluster.node("b").condition("Ready").status == "Unknown"

    cluster.until("its old Node is Unknown", is_old_node_unknown)
    cluster.until("reported", lambda: cluster.condition(cluster.slot("a"), "WrongMachine"), within=305, step=5)
