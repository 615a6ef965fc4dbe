"""Claims that people write themselves: what nobody fills in for them, and what follows from it. On virtual time."""

from datetime import timedelta

import pytest
from virtual.queries import is_off_and_idle, job_commands
from virtual.third_parties import add_foreign_lock

from homelab_api import names
from homelab_api.core import Job
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call, Node, NodeClaim
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults


def set_deadline(cluster, claim, after):
    at = format_time(cluster.clock.now() + timedelta(seconds=after))
    cluster.client.patch(NodeClaim, claim.name, "lab", MergePatch({"spec": {"deadlineAt": at}}))


def spec_of(cluster, claim):
    return cluster.raw(names.GROUP, "nodeclaims", claim.name)["spec"]


# --- times ----------------------------------------------------------------------------------------------------------


@pytest.mark.requirement("CLAIM-118")
def test_a_claim_by_hand_gets_no_time_of_asking_and_no_deadline_that_its_author_did_not_write(cluster):
    cluster.machine()
    cluster.run(1)
    add_foreign_lock(cluster, "scale-up", 86400)
    claim = cluster.create_manual_claim("mine")
    cluster.run(3600)
    assert not {"requestedAt", "deadlineAt", "maxNodeProvisionTime"} & set(spec_of(cluster, claim))
    assert cluster.phase(claim) == "pending", "without a deadline it waits for ever"
    assert cluster.condition(cluster.refetch(claim), "NoDeadline").reason == "NoDeadline"
    assert cluster.refetch(claim).status.attempt == 1


@pytest.mark.requirement("CLAIM-80", "CLAIM-117")
def test_a_claim_whose_boot_never_begins_ends_at_its_deadline_and_leaves_the_slot_free(cluster):
    cluster.machine()
    cluster.run(1)
    add_foreign_lock(cluster, "scale-up", 800)
    claim = cluster.claim()
    cluster.run(cluster.settings.boot_budget - 1)
    assert cluster.phase(claim) == "pending"
    cluster.run(2)
    found = cluster.refetch(claim)
    assert (found.phase, found.status.reason, found.committed) == ("failed", "SlotLocked", False)
    assert "not ready 12m10s after it was requested: slot m is locked for scale-up" in found.status.message
    cluster.run(5)
    assert (cluster.slot().status.phase, cluster.target()) == ("off", 0)
    assert (cluster.jobs(), cluster.commands()) == ([], [])
    again = cluster.claim()
    cluster.until("numbered", lambda: cluster.refetch(again).status.attempt)
    assert cluster.refetch(again).status.attempt == 1, "no boot failed: none was tried"


@pytest.mark.requirement("CLAIM-119")
def test_what_is_said_of_a_missing_deadline_is_taken_back_when_there_is_one_or_no_boot_to_limit(cluster):
    cluster.machine("a")
    cluster.machine()
    cluster.run(1)
    ready = cluster.create_manual_claim("ready", "a")
    add_foreign_lock(cluster, "scale-up", 86400)
    claim = cluster.create_manual_claim("mine")
    cluster.run(60)
    assert cluster.condition(cluster.refetch(claim), "NoDeadline")
    set_deadline(cluster, claim, 600)
    cluster.run(1)
    assert cluster.refetch(claim).condition("NoDeadline").reason == "DeadlineSet"
    assert cluster.refetch(claim).status.observed_generation == cluster.refetch(claim).metadata.generation == 2
    cluster.run(600)
    assert cluster.reason(claim) == "SlotLocked"
    assert cluster.phase(ready) == "ready"
    cluster.run(1)
    assert cluster.refetch(ready).condition("NoDeadline").reason == "BootOver"


@pytest.mark.requirement("CLAIM-108")
def test_a_change_of_what_may_change_in_a_claim_is_seen_and_the_status_says_so(cluster):
    cluster.machine(boot_seconds=10)
    claim = cluster.ready()
    cluster.run(60)
    cluster.client.patch(NodeClaim, claim.name, "lab", MergePatch({"spec": {"ttlSecondsAfterFinished": 600}}))
    cluster.run(1)
    found = cluster.refetch(claim)
    assert found.status.observed_generation == found.metadata.generation == 3
    cluster.client.patch(Node, "m", "lab", MergePatch({"spec": {"paused": True}}))
    cluster.run(1)
    assert cluster.slot().status.observed_generation == cluster.slot().metadata.generation == 2


@pytest.mark.requirement("CLAIM-85")
def test_a_boot_that_nothing_else_limits_is_ended_as_stuck(cluster):
    """No deadline, its Job taken away before it sent anything, and a node that never comes."""
    cluster.machine()
    cluster.script("on", "m", sends=0, hangs=True)
    claim = cluster.create_manual_claim("mine")
    cluster.until("running", lambda: any(job.status.start_time for job in cluster.jobs()))
    started = cluster.refetch(claim).status.started_at
    for job in cluster.jobs():
        cluster.client.delete(Job, job.name, "lab", propagation="Background")
    cluster.until("ended", lambda: cluster.phase(claim) == "failed", step=5)
    assert cluster.reason(claim) == "StuckTransition"
    lasted = cluster.refetch(claim).status.finished_at - started
    assert lasted >= timedelta(seconds=cluster.settings.boot_budget + cluster.settings.lock_timeout)
    cluster.until("free", lambda: is_off_and_idle(cluster))
    assert job_commands(cluster) == ["off"]
    assert cluster.slot().status.last_claim.attempt == 1


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-87")
def test_the_grace_of_a_ready_machine_that_went_off_is_one_boot_window_of_its_own_claim(cluster):
    cluster.machine()
    claim = cluster.ready(max_node_provision_time=timedelta(minutes=25))
    cluster.call_in_loop(cluster.at("m").cut_power)
    cluster.until("seen", lambda: cluster.condition(cluster.refetch(claim), "MachineObservedOff"))
    cluster.run(25 * 60 - 2)
    assert cluster.phase(claim) == "ready"
    cluster.run(4)
    assert cluster.reason(claim) == "MachineGone"


# --- a machine that is on already -----------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-43", "CLAIM-44")
def test_a_claim_for_a_machine_that_is_on_waits_one_lock_window_and_then_commits_before_it_is_ready(cluster):
    """A power-off that nobody sees any more may be under way."""
    cluster.machine(on=True, boot_seconds=10)
    cluster.group(adoptRunningMachines=False)
    cluster.until("on", lambda: cluster.slot().status.power_state == "on")
    seen = []
    claim = cluster.create_manual_claim("mine")
    cluster.plane.server.writes.subscribe(
        lambda write: (
            write.name == "mine" and seen.append((write.after.get("status", {}).get("phase"), finalized(write)))
        )
    )
    cluster.run(cluster.settings.lock_timeout - 3)
    assert (cluster.phase(claim), cluster.refetch(claim).committed) == ("pending", False)
    assert cluster.slot().status.phase == "booting"
    cluster.run(5)
    assert (cluster.phase(claim), cluster.reason(claim)) == ("ready", "MachineAdopted")
    assert seen.index((None, True)) < seen.index(("ready", True)), "pending with the finalizer, and no Job"
    assert (cluster.jobs(), job_commands(cluster)) == ([], [])


def finalized(write):
    return names.FINALIZER_MACHINE in write.after["metadata"].get("finalizers", [])


@pytest.mark.requirement("CLAIM-44")
def test_the_managers_own_adoption_does_not_wait(cluster):
    cluster.group(adoptRunningMachines=True)
    cluster.machine(on=True, boot_seconds=10)
    took = cluster.until("ready", lambda: [claim for claim in cluster.claims() if claim.phase == "ready"])
    assert took < 60
    (claim,) = cluster.claims()
    assert (claim.spec.call, claim.status.reason) == (Call.ADOPT, "MachineAdopted")
    assert job_commands(cluster) == []


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-72")
@pytest.mark.parametrize("latest", ["slot", "group", "operator"])
def test_a_machine_of_a_slot_that_was_never_used_stays_on_for_a_minute_from_the_latest_of_three(cluster, latest):
    cluster.machine(on=True, boot_seconds=10, group="late" if latest == "group" else "pool", declare=latest != "slot")
    cluster.until("on", lambda: cluster.node() is not None and cluster.node().condition("Ready").status == "True")
    match latest:
        case "slot":
            cluster.run(300)
            cluster.client.create_json(Node, cluster.slot_body("m"), "lab")
        case "group":
            cluster.run(300)
            cluster.group("late")
        case "operator":
            cluster.kill()
            cluster.run(300)
            cluster.start()
    cluster.run(58)
    assert not cluster.node().spec.unschedulable
    cluster.run(5)
    assert cluster.node().spec.unschedulable
    cluster.until("off", lambda: is_off_and_idle(cluster))
    assert job_commands(cluster) == ["off"]


# --- without a slot -------------------------------------------------------------------------------------------------


@pytest.mark.requirement("CLAIM-86")
def test_a_claim_for_a_slot_that_is_not_there_fails_and_says_what_to_do(cluster):
    claim = cluster.create_manual_claim("lost", "nowhere")
    cluster.run(5)
    found = cluster.refetch(claim)
    assert (found.phase, found.status.reason) == ("failed", "InvalidSlot")
    assert '"nowhere" is no slot in namespace "lab"' in found.status.message


@pytest.mark.requirement("CLAIM-168")
def test_a_committed_claim_whose_slot_is_gone_waits_for_a_human_and_goes_when_given_up(cluster):
    cluster.machine()
    claim = cluster.ready(ttl_seconds_after_finished=120)
    cluster.kill()
    cluster.client.patch(Node, "m", "lab", MergePatch({"metadata": {"finalizers": None}}))
    cluster.client.delete(Node, "m", "lab")
    cluster.client.patch(
        NodeClaim, claim.name, "lab", MergePatch({"metadata": {"ownerReferences": None}})
    )  # as by hand
    cluster.start()
    cluster.run(30)
    found = cluster.refetch(claim)
    assert (found.phase, found.status.reason, found.committed) == ("failed", "SlotDeleted", True)
    said = cluster.condition(found, "NeedsHuman")
    assert said.reason == "SlotMissing"
    assert cluster.reasons(claim.name).count("NeedsHuman") == 1
    assert claim.uid in said.message
    note = {"metadata": {"annotations": {names.ANNOTATION_ABANDON: claim.uid}}}
    cluster.client.patch(NodeClaim, claim.name, "lab", MergePatch(note))
    cluster.until("let go", lambda: not cluster.refetch(claim).committed, within=60)
    cluster.until("collected", lambda: cluster.phase(claim) == "gone", within=300)


@pytest.mark.requirement("CLAIM-124", "STATE-27")
def test_an_ended_claim_without_a_slot_that_something_else_keeps_costs_no_passes(cluster):
    body = cluster.create_manual_claim("lost", "nowhere", ttlSecondsAfterFinished=120)
    keep = MergePatch({"metadata": {"finalizers": ["example.org/keep"]}})
    cluster.client.patch(NodeClaim, "lost", "lab", keep)
    cluster.run(130)
    assert cluster.refetch(body).deleting
    passes = cluster.operator.reconcile_counts["claim"]
    cluster.run(60)
    assert cluster.operator.reconcile_counts["claim"] - passes < 5


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-234")
def test_a_paused_slot_is_offered_to_nobody_and_goes_on_as_it_was(cluster):
    cluster.machine("serves", slot={"paused": True}, boot_seconds=10)
    cluster.machine("rests", slot={"paused": True}, boot_seconds=10)
    claim = cluster.create_manual_claim("mine", "serves")
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    assert not cluster.increase()
    cluster.client.patch(Node, "rests", "lab", MergePatch({"spec": {"paused": False}}))
    cluster.run(1)
    assert cluster.increase()
    cluster.client.delete(NodeClaim, "mine", "lab")
    cluster.until("off", lambda: is_off_and_idle(cluster, "serves"))
    assert job_commands(cluster, "serves") == ["on", "off"]
