"""Another machine under a slot's node name, machines that look alike, and machines that changed."""

import pytest

from homelab_api import names
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.runtime import MergePatch

A = ("aaaaaaaa-1111-2222-3333-444444444444", "a" * 31 + "1")
B = ("bbbbbbbb-1111-2222-3333-444444444444", "b" * 31 + "1")
ZERO = "00000000-0000-0000-0000-000000000000"


def two(cluster, a=A, b=B):
    """Slots a and b, whose scripts go by the node's name: `off` reaches whoever answers to it."""
    for name, says in (("a", a), ("b", b)):
        cluster.machine(name, says=says)


def mixed_up(cluster):
    """Machine a is dead; machine b comes back under a's name. Returns a's claim, that waits for a."""
    two(cluster)
    for name in ("a", "b"):
        claim = cluster.ready(name)
        cluster.delete_claim(claim)
        cluster.until("gone", lambda claim=claim: cluster.phase(claim) == "gone")
    cluster.run(120)
    cluster.set_behaviour("a", dead=True)
    cluster.rename_node("b", "node-a")
    cluster.script("off", "a", sends=0, code=0)
    claim = cluster.claim("a")
    cluster.until("a is asked to start", lambda: cluster.commands("a").count("on") == 2)
    cluster.call_in_loop(cluster.at("b").press_button)
    cluster.until("it registers", lambda: cluster.node("a") is not None)
    return claim


@pytest.mark.slow
@pytest.mark.requirement("FIELD-101")
def test_the_machine_of_another_slot_never_makes_a_claim_ready_and_is_never_switched_off_for_it(cluster):
    claim = mixed_up(cluster)
    cluster.run(60)
    assert cluster.phase(claim) == "booting"
    said = cluster.condition(cluster.slot("a"), "WrongMachine")
    assert "slot lab/b" in said.message
    assert "WrongMachine" in cluster.reasons("a")
    cluster.pod("db-0", node="node-a")
    cluster.delete_claim(claim)
    cluster.run(7200)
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


@pytest.mark.slow
def test_a_boot_that_meets_the_machine_of_another_slot_fails_at_its_gate_and_waits_for_a_person(cluster):
    claim = mixed_up(cluster)
    cluster.until("it fails", lambda: cluster.phase(claim) == "failed", within=900)
    assert cluster.reason(claim) == "ReadinessGateTimeout"
    assert "slot lab/b" in cluster.refetch(claim).status.message
    cluster.run(1800)
    assert cluster.refetch(claim).committed
    assert cluster.power("b") == "up"
    assert not cluster.node("a").spec.unschedulable


@pytest.mark.slow
def test_everything_goes_on_when_the_machine_has_its_own_name_again(cluster):
    claim = mixed_up(cluster)
    cluster.delete_claim(claim)
    cluster.run(300)
    wanted = cluster.claim("b")
    cluster.rename_node("b", "node-b")
    cluster.call_in_loop(cluster.at("b").reboot)
    cluster.until("b is ready", lambda: cluster.phase(wanted) == "ready", within=900)
    cluster.until("a's claim is over", lambda: cluster.phase(claim) == "gone", within=1800)
    assert not cluster.condition(cluster.slot("a"), "WrongMachine")
    assert cluster.power("b") == "up"
    assert cluster.phase(wanted) == "ready"


@pytest.mark.slow
def test_a_person_says_that_the_machine_is_this_slots_now(cluster):
    claim = mixed_up(cluster)
    cluster.run(60)
    assert cluster.condition(cluster.slot("a"), "WrongMachine")
    gone = MergePatch({"metadata": {"annotations": {names.ANNOTATION_MACHINE: None}}})
    cluster.client.patch(Node, "b", "lab", gone)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=200)
    assert not cluster.condition(cluster.slot("a"), "WrongMachine")


@pytest.mark.slow
@pytest.mark.parametrize("adopts", [False, True])
def test_a_machine_of_another_slot_that_nobody_claims_is_neither_adopted_nor_stopped(cluster, adopts):
    cluster.group(adoptRunningMachines=adopts)
    cluster.machine("b", says=B)
    claim = cluster.ready("b")
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    cluster.machine("a", says=A)
    cluster.rename_node("b", "node-a")
    cluster.call_in_loop(cluster.at("b").press_button)
    cluster.until("it registers", lambda: cluster.node("a") is not None)
    cluster.run(3600)
    assert cluster.power("b") == "up"
    assert not cluster.node("a").spec.unschedulable
    assert cluster.commands("a") == []
    assert not [claim for claim in cluster.claims() if claim.active]
    assert cluster.condition(cluster.slot("a"), "NeedsHuman").reason == "WrongMachine"


def test_a_ready_machine_that_is_replaced_under_its_name_is_reported_and_cannot_be_withdrawn_from(cluster):
    two(cluster)
    first = cluster.ready("a")
    second = cluster.ready("b")
    cluster.call_in_loop(cluster.at("a").cut_power)
    cluster.rename_node("b", "node-a")
    cluster.call_in_loop(cluster.at("b").reboot)
    cluster.run(180)
    assert cluster.condition(cluster.slot("a"), "WrongMachine")
    assert cluster.slot("a").status.phase == "booting"
    cluster.delete_claim(first)
    cluster.run(1200)
    assert "off" not in cluster.commands("b")
    assert not cluster.node("a").spec.unschedulable
    assert cluster.refetch(first).committed
    assert cluster.phase(second) in {"ready", "failed"}


def test_a_kubelet_started_again_under_another_name_is_not_ready_while_its_old_node_still_looks_alive(cluster):
    two(cluster)
    cluster.delete_claim(cluster.ready("a"))
    cluster.until("a is off", lambda: not cluster.claims() and cluster.power("a") == "off")
    cluster.ready("b")
    cluster.set_behaviour("a", dead=True)
    cluster.script("off", "a", sends=0, code=0)
    claim = cluster.claim("a")
    cluster.until("asked", lambda: cluster.commands("a").count("on") == 2)
    cluster.set_behaviour("b", boot_seconds=1.0, stop_seconds=0.0, firmware_delay=0.0)
    cluster.rename_node("b", "node-a")
    cluster.call_in_loop(cluster.at("b").reboot)
    cluster.until("it fails", lambda: cluster.phase(claim) == "failed", within=1200)
    assert cluster.condition(cluster.slot("a"), "WrongMachine")
    cluster.run(1800)
    assert "off" not in cluster.commands("b")


@pytest.mark.slow
@pytest.mark.requirement("FIELD-102")
@pytest.mark.parametrize(
    "says", [("", "c" * 31 + "1"), (ZERO, "c" * 31 + "1"), A, ("03000200-0400-0500-0006-000700080009", A[1])]
)
def test_a_pool_of_clones_works_as_any_other_and_both_are_told(cluster, says):
    two(cluster, a=says, b=says)
    first = cluster.ready("a")
    second = cluster.ready("b")
    cluster.run(5)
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
    cluster.ready("a")
    assert cluster.commands("a") == ["on", "off", "on"]
    assert cluster.commands("b") == ["on", "off"]


@pytest.mark.parametrize(("theirs", "reason"), [(A[1], "AgentMayErr"), (B[1], "SeenTwice")], ids=["system", "board"])
def test_an_owner_is_told_that_the_agent_cannot_tell_their_machine_from_a_copy(cluster, theirs, reason):
    cluster.machine("a", says=A, slot={"killIfCommands": ["steam"]})
    cluster.machine("b", says=(A[0], theirs))
    cluster.ready("a")
    cluster.ready("b")
    cluster.run(5)
    said = cluster.condition(cluster.slot("a"), "SharedMachineId")
    assert said.reason == reason
    assert ("agent" in said.message) is (reason == "AgentMayErr")
    assert cluster.condition(cluster.slot("b"), "SharedMachineId").reason == "SeenTwice"  # nobody works there


@pytest.mark.slow
def test_clones_with_zeroed_boards_that_never_run_together_work(cluster):
    two(cluster, a=(ZERO, "c" * 31 + "1"), b=(ZERO, "c" * 31 + "1"))
    for name in ("a", "b", "a"):
        claim = cluster.ready(name)
        cluster.delete_claim(claim)
        cluster.until("gone", lambda claim=claim: cluster.phase(claim) == "gone")
    assert cluster.commands("a") == ["on", "off"] * 2


@pytest.mark.slow
def test_a_machine_with_a_new_board_or_a_new_system_is_accepted_and_recorded_anew(cluster):
    cluster.machine("a", says=A)
    for says in (A, (B[0], A[1]), B, ("", "")):
        cluster.change_hardware_ids("a", *says)
        claim = cluster.ready("a")
        cluster.run(5)
        record = cluster.slot("a").metadata.annotations[names.ANNOTATION_MACHINE]
        assert (says[1] or B[1]) in record
        cluster.delete_claim(claim)
        cluster.until("gone", lambda claim=claim: cluster.phase(claim) == "gone")
    assert cluster.commands("a") == ["on", "off"] * 4


@pytest.mark.slow
def test_what_a_machine_says_is_recorded_without_a_write_of_its_own(cluster):
    counts = []
    for name, says in (("a", ("", "")), ("b", B)):
        cluster.machine(name, says=says)
        before = len(cluster.writes())
        cluster.ready(name)
        cluster.run(5)
        ours = [w for w in cluster.writes()[before:] if w.user == "system:serviceaccount:homelab:manager"]
        counts.append(len([w for w in ours if name in str(w.name)]))
    assert counts[0] == counts[1]
    assert cluster.slot("b").metadata.annotations[names.ANNOTATION_MACHINE]


def test_a_machine_that_was_ready_before_records_were_made_is_recorded_once(cluster):
    cluster.machine("a", says=A)
    cluster.ready("a")
    cluster.client.patch(Node, "a", "lab", MergePatch({"metadata": {"annotations": {names.ANNOTATION_MACHINE: None}}}))
    cluster.restart()
    cluster.run(30)
    assert A[1] in cluster.slot("a").metadata.annotations[names.ANNOTATION_MACHINE]


C = ("cccccccc-1111-2222-3333-444444444444", "c" * 31 + "1")


def gone_round(cluster, names_of):
    """Ready machines come back from a restart under each other's names; their claims by name of slot."""
    says = {"a": A, "b": B, "c": C}
    for name in names_of:
        cluster.machine(name, says=says[name])
    claims = {name: cluster.ready(name) for name in names_of}
    for name, other in names_of.items():
        cluster.pod(f"app-{name}", node=f"node-{name}")
        cluster.rename_node(name, f"node-{other}")
    for name in names_of:
        cluster.call_in_loop(cluster.at(name).reboot)
    cluster.run(150)
    return claims


@pytest.mark.slow
@pytest.mark.requirement("FIELD-108")
@pytest.mark.parametrize("names_of", [{"a": "b", "b": "a"}, {"a": "b", "b": "c", "c": "a"}], ids=["swapped", "round"])
def test_machines_whose_names_went_round_are_not_switched_off_for_each_other(cluster, names_of):
    claims = gone_round(cluster, names_of)
    for name, other in names_of.items():
        said = cluster.condition(cluster.slot(other), "WrongMachine")
        assert f"is the machine of slot lab/{name}," in said.message
    cluster.delete_claim(claims["a"])
    cluster.run(1800)
    assert all(cluster.commands(name) == ["on"] for name in names_of)
    assert {f"app-{name}" for name in names_of} <= {pod.name for pod in cluster.pods()}
    assert cluster.condition(cluster.slot("a"), "NeedsHuman").reason == "WrongMachine"


@pytest.mark.slow
def test_names_that_were_swapped_for_good_are_so_once_both_records_are_gone(cluster):
    claims = gone_round(cluster, {"a": "b", "b": "a"})
    gone = MergePatch({"metadata": {"annotations": {names.ANNOTATION_MACHINE: None}}})
    for name in ("a", "b"):
        cluster.client.patch(Node, name, "lab", gone)
    cluster.run(10)
    for name, claim in claims.items():
        assert not cluster.condition(cluster.slot(name), "WrongMachine")
        assert cluster.slot(name).status.phase == "ready"
        assert cluster.phase(claim) == "ready"
        assert names.ANNOTATION_MACHINE in cluster.slot(name).metadata.annotations


@pytest.mark.slow
@pytest.mark.requirement("FIELD-108")
def test_a_machine_under_anothers_name_is_told_as_soon_as_its_own_node_is_given_up(cluster):
    two(cluster)
    first = cluster.ready("a")
    cluster.ready("b")
    cluster.delete_claim(first)
    cluster.until("a is off", lambda: not cluster.node("a") and cluster.power("a") == "off")
    cluster.set_behaviour("b", boot_seconds=1.0, stop_seconds=0.0, firmware_delay=0.0)
    cluster.rename_node("b", "node-a")
    cluster.call_in_loop(cluster.at("b").reboot)

    def given_up():
        return cluster.node("b").condition("Ready").status == "Unknown"

    cluster.until("its own node is silent", given_up)
    cluster.run(2)
    assert cluster.condition(cluster.slot("a"), "WrongMachine")
