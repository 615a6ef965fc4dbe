"""How claims end: by whom, with which reason, what is kept of them, and when they may go. On virtual time."""

from datetime import timedelta

import pytest
from virtual.queries import is_off_and_idle, job_commands

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim, SlotCondition
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults


def annotate(cluster, found, **annotations):
    notes = {f"{names.GROUP}/{key}": text for key, text in annotations.items()}
    cluster.client.patch(type(found), found.name, "lab", MergePatch({"metadata": {"annotations": notes}}))


def last(cluster):
    return cluster.slot().status.last_claim


def digested(cluster, claim):
    return last(cluster) is not None and last(cluster).uid == claim.uid


# --- the reason of an end -----------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-94")
@pytest.mark.parametrize(
    ("said", "kept"),
    [
        ("NodeDeleted", "NodeDeleted"),
        ("CancelledByDecreaseTargetSize", "CancelledByDecreaseTargetSize"),
        ("ScheduleEnded", "ScheduleEnded"),
        (None, "DeletedByHand"),
        ("MachineGone", "DeletedByHand"),
        ("nonsense", "DeletedByHand"),
    ],
)
def test_a_withdrawn_claim_ends_for_the_reason_that_its_deleter_wrote_else_by_hand(cluster, said, kept):
    cluster.machine(boot_seconds=10)
    claim = cluster.ready()
    if said:
        annotate(cluster, claim, **{"end-reason": said})
    cluster.client.delete(NodeClaim, claim.name, "lab")
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert (last(cluster).phase, last(cluster).reason, last(cluster).reached_ready) == ("completed", kept, True)


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-15")
def test_a_booting_claim_that_is_deleted_is_reversed_to_its_end_and_completed(cluster):
    cluster.machine()
    claim = cluster.claim()
    cluster.until("asked", lambda: cluster.commands() == ["on"], step=0.2)
    cluster.client.delete(NodeClaim, claim.name, "lab")
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert cluster.power() == "off", "it does not go before its machine"
    cluster.until("free", lambda: is_off_and_idle(cluster))
    assert job_commands(cluster) == ["on", "off"]
    assert (last(cluster).phase, last(cluster).reason, last(cluster).reached_ready) == (
        "completed",
        "DeletedByHand",
        False,
    )


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-61", "CLAIM-148")
def test_of_a_boot_that_is_reversed_the_startup_job_is_ended_before_the_shutdown_begins(cluster):
    cluster.machine()
    cluster.script("on", "m", hangs=True)
    claim = cluster.claim()
    cluster.until("asked", lambda: cluster.commands() == ["on"], step=0.2)
    since = cluster.plane.server.store.revision
    cluster.delete_claim(claim)
    cluster.until("told to stop", lambda: "off" in cluster.commands(), within=30)
    order = [
        (write.verb, write.name.rpartition("-startup")[0] != "")
        for write in cluster.writes(since)
        if write.resource == "jobs" and write.verb in {"create", "delete"} and ":manager" in write.user
    ]
    assert order == [("delete", True), ("create", False)]
    assert not [pod for pod in cluster.pods() if "startup" in pod.name], "its script does not run on"
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert cluster.power() == "off"


# --- given up by hand ---------------------------------------------------------------------------------------------


def parked(cluster):
    """A withdrawn claim whose shutdowns are spent."""
    cluster.machine(boot_seconds=10)
    claim = cluster.ready()
    cluster.script("off", "m", sends=0, code=1)
    cluster.delete_claim(claim)
    cluster.until("parked", lambda: cluster.condition(cluster.refetch(claim), "NeedsHuman"), step=10)
    return claim


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-213", "CLAIM-214")
def test_a_slot_that_was_given_up_is_given_up_once(cluster):
    """The annotation ends the delete that is parked, goes, and does nothing to the next claim."""
    claim = parked(cluster)
    annotate(cluster, cluster.slot(), abandon=cluster.slot().uid)
    cluster.until("ended", lambda: cluster.phase(claim) == "gone", within=120)
    assert last(cluster).reason == "Abandoned"
    cluster.until("consumed", lambda: names.ANNOTATION_ABANDON not in cluster.slot().metadata.annotations, within=60)
    cluster.scripts.scripts.clear()
    cluster.until("off, since nobody wants it", lambda: is_off_and_idle(cluster))
    again = cluster.ready()
    cluster.set_behaviour("m", power_off="lie")
    cluster.delete_claim(again)
    cluster.run(120)
    assert cluster.refetch(again).committed, "this one waits for its machine like any other"
    assert cluster.power() == "up"


@pytest.mark.requirement("CLAIM-214")
def test_a_note_on_a_slot_that_nothing_waits_for_is_taken_off_at_once(cluster):
    cluster.machine()
    cluster.ready()
    annotate(cluster, cluster.slot(), abandon=cluster.slot().uid)
    cluster.run(1)
    assert names.ANNOTATION_ABANDON not in cluster.slot().metadata.annotations
    annotate(cluster, cluster.slot(), abandon="the uid of something else")
    cluster.run(1)
    assert cluster.slot().metadata.annotations[names.ANNOTATION_ABANDON] == "the uid of something else"


@pytest.mark.requirement("CLAIM-96")
def test_a_finalizer_stays_while_a_job_of_its_claim_runs(cluster):
    """Also when a person has given the machine up: the Job that runs may still switch it."""
    cluster.machine(boot_seconds=10)
    claim = cluster.ready()
    cluster.script("off", "m", hangs=True, sends=0)
    cluster.delete_claim(claim)
    cluster.until("it runs", lambda: any(job.status.start_time and not job.finished for job in cluster.jobs()))
    annotate(cluster, claim, abandon=claim.uid)
    cluster.run(120)
    found = cluster.refetch(claim)
    assert (found.phase, found.status.reason) == ("completed", "Abandoned")
    assert found.committed
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=600)
    assert all(job.finished for job in cluster.jobs())


# --- a machine of which nobody knows ------------------------------------------------------------------------------


def unproven(cluster):
    """A claim whose boot was sent, whose machine never joined, and whose shutdowns all failed."""
    cluster.machine(join_refused=True)
    claim = cluster.claim()
    cluster.script("off", "m", sends=0, code=1)
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", step=5)
    cluster.until("let go", lambda: not cluster.refetch(claim).committed, step=10)
    return claim


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-104")
def test_three_failed_shutdowns_of_a_machine_that_seems_off_end_in_a_doubt_that_the_slot_tells(cluster):
    claim = unproven(cluster)
    found = cluster.refetch(claim)
    assert (found.status.reason, found.status.shutdown_attempts) == ("ReadinessGateTimeout", 3)
    assert cluster.condition(cluster.slot(), SlotCondition.POWER_UNKNOWN).reason == "ShutdownUnproven"
    assert cluster.power() == "up"
    cluster.run(600)
    assert cluster.condition(cluster.slot(), SlotCondition.POWER_UNKNOWN)


@pytest.mark.requirement("CLAIM-104")
def test_a_withdrawn_claim_in_doubt_ends_for_its_reason_and_says_so_itself(cluster):
    cluster.machine(join_refused=True)
    claim = cluster.claim()
    cluster.script("off", "m", sends=0, code=1)
    cluster.until("asked", lambda: cluster.commands() == ["on"], step=0.2)
    seen = []
    cluster.plane.server.writes.subscribe(
        lambda write: write.name == claim.name and write.subresource == "status" and seen.append(write.after["status"])
    )
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", step=10)
    assert last(cluster).reason == "NodeDeleted"
    end = {entry["type"]: (entry["status"], entry["reason"]) for entry in seen[-1]["conditions"]}
    assert end["PowerUnknown"] == ("True", "ShutdownUnproven")
    assert cluster.reasons("m").count("PowerUnknown") == 1
    assert end["MachineObservedOff"][0] == "Unknown"
    assert cluster.condition(cluster.slot(), SlotCondition.POWER_UNKNOWN)


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-105")
@pytest.mark.parametrize("how", ["seen on", "a shutdown that works", "given up"])
def test_a_doubt_ends_when_the_machine_is_seen_or_switched_off_or_given_up(cluster, how):
    unproven(cluster)
    match how:
        case "seen on":
            cluster.set_behaviour("m", join_refused=False)
            told = "ObservedOn"
        case "a shutdown that works":
            cluster.scripts.scripts.clear()
            again = cluster.claim()
            cluster.until("it fails, too", lambda: cluster.phase(again) == "failed", step=5)
            told = "ShutdownSucceeded"
        case "given up":
            annotate(cluster, cluster.slot(), abandon=cluster.slot().uid)
            told = "Abandoned"
    cluster.until("known", lambda: not cluster.condition(cluster.slot(), SlotCondition.POWER_UNKNOWN), within=900)
    found = next(entry for entry in cluster.slot().status.conditions if entry.type == SlotCondition.POWER_UNKNOWN)
    assert found.reason == told
    cluster.run(5)
    assert names.ANNOTATION_ABANDON not in cluster.slot().metadata.annotations


# --- superseded, deleted with its slot, taken by the owner ---------------------------------------------------------


@pytest.mark.requirement("CLAIM-26", "CLAIM-98")
def test_a_superseded_boot_leaves_its_machine_and_its_debt_to_the_newer_claim(cluster):
    cluster.machine(join_refused=True)
    old = cluster.claim()
    cluster.until("asked", lambda: cluster.commands() == ["on"], step=0.2)
    cluster.run(2)
    new = cluster.create_manual_claim("newer")
    cluster.until("superseded", lambda: cluster.reason(old) == "Superseded")
    cluster.until("committed", lambda: cluster.refetch(new).committed, within=900)
    assert cluster.refetch(old).committed or cluster.refetch(new).status.inherited_debt
    cluster.until("let go", lambda: not cluster.refetch(old).committed, within=120)
    assert cluster.refetch(new).status.inherited_debt
    assert "ClaimSuperseded" in cluster.reasons(old.name)
    cluster.run(1800)
    assert cluster.phase(old) == "failed", "it never comes back"


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-88")
def test_a_slots_claim_ends_with_it(cluster):
    cluster.machine()
    claim = cluster.ready()
    reasons = []
    cluster.plane.server.writes.subscribe(
        lambda write: (
            write.name == claim.name
            and write.subresource == "status"
            and reasons.append(write.after["status"].get("reason"))
        )
    )
    cluster.client.delete(Node, "m", "lab")
    cluster.until("the slot is gone", lambda: cluster.slot() is None)
    assert reasons[-1] == "SlotDeleted"
    assert job_commands(cluster) == ["on", "off"]


@pytest.mark.requirement("CLAIM-164")
def test_a_deleted_slot_whose_machine_is_on_for_nobody_goes_when_it_is_off(cluster):
    cluster.machine(on=True, boot_seconds=10)
    cluster.until("on", lambda: cluster.slot().status.power_state == "on")
    cluster.client.delete(Node, "m", "lab")
    cluster.until("told", lambda: cluster.commands() == ["off"], within=30)
    assert cluster.slot() is not None
    cluster.until("the slot is gone", lambda: cluster.slot() is None)
    assert cluster.power() == "off"
    assert cluster.commands() == ["off"]


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-164", "CLAIM-165")
@pytest.mark.parametrize("held", [False, True])
def test_a_slots_finalizer_is_there_from_its_first_boot_and_keeps_it_while_its_machine_is_ours(cluster, held):
    cluster.machine()
    cluster.run(1)
    assert names.FINALIZER_SLOT not in cluster.slot().metadata.finalizers, "nothing has to be done"
    cluster.ready()
    assert names.FINALIZER_SLOT in cluster.slot().metadata.finalizers
    if held:
        body = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}, "source": "Manual"}}
        cluster.client.create_json(NodeReclaim, body, "lab")
        cluster.run(60)
    cluster.client.delete(Node, "m", "lab")
    cluster.run(1)
    assert (cluster.slot() is None) is held
    cluster.until("the slot is gone", lambda: cluster.slot() is None)
    if held:
        cluster.run(900)
        assert job_commands(cluster) == ["on"], "its owner has the machine: no Job"
        assert cluster.power() == "up"
        assert cluster.get(NodeReclaim, "m") is None
        assert not cluster.node().spec.unschedulable
    else:
        assert cluster.power() == "off"


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-166")
def test_a_group_that_is_deleted_stays_readable_until_no_machine_needs_its_rules(cluster):
    cluster.machine()
    claim = cluster.ready()
    assert names.FINALIZER_GROUP in cluster.get(Group, "pool").metadata.finalizers
    cluster.client.delete(Group, "pool", "lab")
    cluster.run(600)
    assert cluster.get(Group, "pool").deleting
    assert cluster.phase(claim) == "ready", "its machine goes on serving"
    assert not cluster.increase()
    cluster.delete_claim(claim)
    cluster.until("off by the group's rules", lambda: cluster.phase(claim) == "gone")
    cluster.until("gone", lambda: cluster.get(Group, "pool") is None, within=60)
    assert job_commands(cluster) == ["on", "off"]


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-101")
def test_a_claim_that_the_owner_ended_lets_go_when_the_owner_gives_the_machine_back(cluster):
    cluster.machine()
    claim = cluster.ready()
    body = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}, "source": "Manual"}}
    cluster.client.create_json(NodeReclaim, body, "lab")
    cluster.until("ended", lambda: cluster.phase(claim) == "failed")
    cluster.run(600)
    assert (cluster.reason(claim), cluster.refetch(claim).committed) == ("EmergencyReclaim", True)
    cluster.call_in_loop(cluster.at("m").cut_power)
    cluster.client.delete(CoreNode, "node-m")
    cluster.client.delete(NodeReclaim, "m", "lab")
    cluster.until("let go", lambda: not cluster.refetch(claim).committed, within=60)
    assert cluster.condition(cluster.slot(), SlotCondition.POWER_UNKNOWN), "nobody saw it going off"
    assert job_commands(cluster) == ["on"]


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-102")
def test_a_machine_that_its_owner_gives_back_stays_on_for_the_time_that_was_promised(cluster):
    """Nobody's screen goes dark at their hand, although the claim that booted it still has its finalizer."""
    cluster.machine()
    claim = cluster.ready()
    body = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}, "source": "Manual"}}
    cluster.client.create_json(NodeReclaim, body, "lab")
    cluster.until("ended", lambda: cluster.phase(claim) == "failed")
    until = cluster.clock.now() + timedelta(seconds=600)
    annotate(cluster, cluster.slot(), **{"return-until": until.isoformat()})
    cluster.client.delete(NodeReclaim, "m", "lab")
    cluster.run(595)
    assert job_commands(cluster) == ["on"]
    assert cluster.node().spec.unschedulable, "it is no place for work before somebody claims it"
    cluster.until("off, since nobody claimed it", lambda: is_off_and_idle(cluster))
    assert job_commands(cluster) == ["on", "off"]


# --- kept and collected ---------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-163")
@pytest.mark.parametrize("ttl", [None, 300, 120])
def test_an_ended_claim_is_kept_for_its_time_and_then_collected(cluster, ttl):
    cluster.machine(join_refused=True)
    claim = cluster.claim(ttl_seconds_after_finished=ttl)
    cluster.until("ended", lambda: cluster.phase(claim) == "failed", step=5)
    cluster.until("free", lambda: is_off_and_idle(cluster))
    ended = cluster.refetch(claim).status.finished_at
    until = ended + timedelta(seconds=ttl or 3600)
    if cluster.clock.now() < until:
        cluster.run((until - cluster.clock.now()).total_seconds() - 1)
        assert cluster.phase(claim) == "failed"
        cluster.run(2)
    assert cluster.phase(claim) == "gone"
    assert digested(cluster, claim)


@pytest.mark.requirement("CLAIM-34")
def test_no_claim_is_collected_before_two_minutes_have_passed(cluster):
    """Whatever its own time: a creator that saw it live may still be deciding. Without the schema's minimum."""
    cluster.settings = cluster.settings.model_copy(update={"claim_ttl": 1.0})
    cluster.restart()
    cluster.machine()
    cluster.run(1)
    first = cluster.claim()
    cluster.run(2)
    cluster.create_manual_claim("newer")
    cluster.until("ended", lambda: cluster.phase(first) == "failed", step=0.5)
    cluster.until("let go", lambda: not cluster.refetch(first).committed)
    ended = cluster.refetch(first).status.finished_at
    cluster.run((ended - cluster.clock.now()).total_seconds() + 119)
    assert cluster.phase(first) == "failed"
    cluster.run(3)
    assert cluster.phase(first) == "gone"


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-36")
def test_a_claim_that_ends_while_another_one_lives_is_no_news_of_the_slot(cluster):
    cluster.machine()
    old = cluster.ready(ttl_seconds_after_finished=120)
    cluster.run(2)
    new = cluster.create_manual_claim("newer")
    cluster.until("superseded", lambda: cluster.phase(old) == "failed")
    cluster.until("ready", lambda: cluster.phase(new) == "ready")
    cluster.run(600)
    assert not digested(cluster, old)
    assert cluster.phase(old) == "gone"


@pytest.mark.requirement("CLAIM-129", "CLAIM-130")
def test_ends_that_nobody_digested_are_digested_in_their_order_before_the_next_number(cluster):
    """The operator was away when three boots failed; the next claim, whose pass comes first, counts all of them."""
    cluster.machine()
    cluster.run(1)
    cluster.kill()
    for number in range(1, 4):
        ended = cluster.clock.now() + timedelta(seconds=number - 60)
        body = cluster.create_manual_claim(f"ended-{number}")
        stamp = ended.isoformat().replace("+00:00", "Z")
        status = {"phase": "failed", "reason": "StartupJobFailed", "attempt": number, "finishedAt": stamp}
        cluster.client.patch(NodeClaim, body.name, "lab", MergePatch({"status": status}), subresource="status")
    claim = cluster.create_manual_claim("a-next", call="IncreaseSize")
    cluster.start()
    cluster.until("counted", lambda: cluster.refetch(claim).status.attempt)
    assert cluster.refetch(claim).status.attempt == 4
    assert cluster.reason(claim) == "AttemptLimitExceeded"
    assert cluster.jobs() == []
