"""How claims end: the recorded reason, finalizer removal and garbage collection.

A claim is *committed* while it has the finalizer that keeps it until its machine is off. A user *abandons* a claim or a
slot with an annotation, which tells the operator to stop waiting for the power-off.
"""

from datetime import timedelta

import pytest
from virtual.cli import run_cli
from virtual.drivers import redfish_slot_spec
from virtual.queries import is_off_and_idle, job_commands

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import NodeClaim, NodeReclaim, SlotCondition
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults


def annotate(cluster, obj, **annotations):
    prefixed = {f"{names.GROUP}/{key}": text for key, text in annotations.items()}
    cluster.client.patch(type(obj), obj.name, "lab", MergePatch({"metadata": {"annotations": prefixed}}))


def record_statuses(cluster, claim):
    """Return a list that collects every status that is written to the claim from now on."""
    statuses = []

    def record(write):
        if write.name == claim.name and write.subresource == "status":
            statuses.append(write.after["status"])

    cluster.plane.server.writes.subscribe(record)
    return statuses


def power_unknown(cluster):
    return cluster.condition(cluster.slot(), SlotCondition.POWER_UNKNOWN)


def last_claim(cluster):
    return cluster.slot().status.last_claim


def is_recorded_on_slot(cluster, claim):
    return last_claim(cluster) is not None and last_claim(cluster).uid == claim.uid


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("annotated_reason", "recorded_reason"),
    [("ScheduleEnded", "ScheduleEnded"), ("MachineGone", "DeletedByHand"), ("nonsense", "DeletedByHand")],
)
def test_deleted_claim_uses_valid_end_reason_annotation_or_default(cluster, annotated_reason, recorded_reason):
    cluster.add_machine(boot_seconds=10)
    claim = cluster.claim_and_wait_until_ready()
    annotate(cluster, claim, **{"end-reason": annotated_reason})
    cluster.client.delete(NodeClaim, claim.name, "lab")
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert last_claim(cluster).phase == "completed"
    assert last_claim(cluster).reason == recorded_reason
    assert last_claim(cluster).reached_ready


@pytest.mark.exhaustive
def test_cancelled_boot_deletes_startup_job_before_creating_shutdown_job(cluster):
    cluster.add_machine(boot_seconds=15)
    cluster.set_power_script("on", "m", hangs=True)
    claim = cluster.create_claim()
    cluster.until("power-on sent", lambda: cluster.commands() == ["on"], step=0.2)
    since = cluster.plane.server.store.revision
    cluster.delete_claim(claim)
    cluster.until("power-off sent", lambda: "off" in cluster.commands(), within=60)
    order = [
        (write.verb, "startup" if "-startup" in write.name else "shutdown")
        for write in cluster.writes(since)
        if write.resource == "jobs" and write.verb in {"create", "delete"} and ":manager" in write.user
    ]
    assert order == [("delete", "startup"), ("create", "shutdown")]
    assert not [pod for pod in cluster.pods() if "startup" in pod.name], "the startup pod must be deleted"
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert cluster.power() == "off"


def test_claim_is_kept_if_machine_ignores_its_shutdown_and_its_node_status_is_unknown(cluster):
    cluster.add_machine(boot_seconds=2)
    cluster.set_power_script("off", "m", commands_sent=0, code=0)
    claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(claim)
    cluster.run(5)
    cluster.set_node_condition("Ready", "Unknown")  # Only the reason NodeStatusUnknown shows a missing heartbeat.
    cluster.run(0.5)
    assert cluster.power() == "up"
    assert cluster.phase(claim) != "gone"
    assert cluster.node() is not None


def claim_with_exhausted_shutdowns(cluster):
    """Return a deleted claim that has used all its shutdown attempts."""
    cluster.add_machine(boot_seconds=10)
    claim = cluster.claim_and_wait_until_ready()
    cluster.set_power_script("off", "m", commands_sent=0, code=1)
    cluster.delete_claim(claim)
    cluster.until("NeedsHuman", lambda: cluster.condition(cluster.refetch(claim), "NeedsHuman"), step=10)
    return claim


@pytest.mark.exhaustive
def test_abandon_annotation_on_slot_applies_only_once(cluster):
    """The annotation ends the stuck deletion and is then removed, so it cannot affect the next claim."""
    claim = claim_with_exhausted_shutdowns(cluster)
    annotate(cluster, cluster.slot(), abandon=cluster.slot().uid)
    cluster.until("ended", lambda: cluster.phase(claim) == "gone", within=120)
    assert last_claim(cluster).reason == "Abandoned"
    cluster.until("consumed", lambda: names.ANNOTATION_ABANDON not in cluster.slot().metadata.annotations, within=60)
    cluster.scripts.scripts.clear()
    cluster.until("unclaimed machine is off", lambda: is_off_and_idle(cluster))
    next_claim = cluster.claim_and_wait_until_ready()
    cluster.set_behaviour("m", power_off="lie")
    cluster.delete_claim(next_claim)
    cluster.run(120)
    assert cluster.refetch(next_claim).committed, "the next claim must wait for the power-off as usual"
    assert cluster.power() == "up"


@pytest.mark.slow
def test_unneeded_abandon_annotation_is_removed_if_uid_matches(cluster):
    cluster.add_machine()
    cluster.claim_and_wait_until_ready()
    annotate(cluster, cluster.slot(), abandon=cluster.slot().uid)
    cluster.run(1)
    assert names.ANNOTATION_ABANDON not in cluster.slot().metadata.annotations
    annotate(cluster, cluster.slot(), abandon="the uid of something else")
    cluster.run(1)
    assert cluster.slot().metadata.annotations[names.ANNOTATION_ABANDON] == "the uid of something else"


@pytest.mark.exhaustive
def test_claim_keeps_finalizer_while_its_job_runs(cluster):
    """This holds even for an abandoned claim, because the running Job may still change the power state."""
    cluster.add_machine(boot_seconds=10)
    claim = cluster.claim_and_wait_until_ready()
    cluster.set_power_script("off", "m", hangs=True, commands_sent=0)
    cluster.delete_claim(claim)
    cluster.until("running", lambda: any(job.status.start_time and not job.finished for job in cluster.jobs()))
    annotate(cluster, claim, abandon=claim.uid)
    cluster.run(120)
    found = cluster.refetch(claim)
    assert found.phase == "completed"
    assert found.status.reason == "Abandoned"
    assert found.committed
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=600)
    assert all(job.finished for job in cluster.jobs())


@pytest.mark.exhaustive
def test_deleted_claim_of_silent_machine_keeps_reason_and_reports_that_it_may_be_on(cluster):
    cluster.add_machine(join_refused=True)
    claim = cluster.create_claim()
    cluster.until("power-on sent", lambda: cluster.commands() == ["on"], step=0.2)
    statuses = record_statuses(cluster, claim)
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=800, step=10)
    assert last_claim(cluster).reason == "NodeDeleted"
    final_conditions = {entry["type"]: (entry["status"], entry["reason"]) for entry in statuses[-1]["conditions"]}
    assert final_conditions["MachineObservedOff"] == ("Unknown", "ShutdownNotConfirmed")
    assert cluster.commands() == ["on"]


@pytest.mark.slow
@pytest.mark.parametrize("resolution", ["seen on", "forced off", "abandoned"])
@pytest.mark.matrix
def test_power_unknown_clears_when_machine_is_seen_on_forced_off_or_abandoned(cluster, resolution):
    cluster.add_machine(join_refused=True, slot=redfish_slot_spec("m"))
    claim = cluster.create_claim()
    cluster.until("PowerUnknown", lambda: power_unknown(cluster), step=50)
    status = cluster.refetch(claim).status
    assert (status.reason, status.shutdown_attempts) == ("ReadinessGateTimeout", 0)
    assert (power_unknown(cluster).reason, cluster.power()) == ("NotResponding", "up")
    match resolution:
        case "seen on":
            cluster.set_behaviour("m", join_refused=False)
        case "forced off":
            run_cli(cluster, "off m --force")
        case "abandoned":
            cluster.run(600)
            assert power_unknown(cluster), "time alone does not clear it"
            annotate(cluster, cluster.slot(), abandon=cluster.slot().uid)
    cluster.until("known", lambda: not power_unknown(cluster), within=120, step=5)
    cluster.run(5)
    assert [reason for reason in cluster.reasons("m") if reason in {"PowerUnknown", "PowerKnown"}] == [
        "PowerUnknown",
        "PowerKnown",
    ]
    assert names.ANNOTATION_ABANDON not in cluster.slot().metadata.annotations


@pytest.mark.exhaustive
def test_superseded_claim_passes_its_booting_machine_to_newer_claim(cluster):
    cluster.add_machine()
    old = cluster.create_claim()
    cluster.until("power-on sent", lambda: cluster.commands() == ["on"], step=0.2)
    cluster.run(2)
    new = cluster.create_manual_claim("newer")
    cluster.until("superseded", lambda: cluster.reason(old) == "Superseded")
    cluster.until("committed", lambda: cluster.refetch(new).committed, within=900)
    cluster.until("finalizer removed", lambda: not cluster.refetch(old).committed, within=120)
    cluster.until("ready", lambda: cluster.phase(new) == "ready", within=120)
    assert cluster.commands() == ["on"]
    assert "ClaimSuperseded" in cluster.reasons(old.name)
    cluster.run(1800)
    assert cluster.phase(old) == "failed", "a superseded claim stays failed"


@pytest.mark.exhaustive
def test_reclaimed_claim_loses_finalizer_when_machine_is_returned(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    body = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}, "source": "Manual"}}
    cluster.client.create_json(NodeReclaim, body, "lab")
    cluster.until("ended", lambda: cluster.phase(claim) == "failed")
    cluster.run(600)
    assert cluster.reason(claim) == "EmergencyReclaim"
    assert cluster.refetch(claim).committed
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    cluster.client.delete(CoreNode, "node-m")
    cluster.client.delete(NodeReclaim, "m", "lab")
    cluster.until("finalizer removed", lambda: not cluster.refetch(claim).committed, within=60)
    assert job_commands(cluster) == ["on"]


@pytest.mark.exhaustive
def test_returned_machine_stays_on_for_return_grace_period(cluster):
    """The owner may still be using the machine, although the old claim still has its finalizer."""
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    body = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}, "source": "Manual"}}
    cluster.client.create_json(NodeReclaim, body, "lab")
    cluster.until("ended", lambda: cluster.phase(claim) == "failed")
    until = cluster.clock.now() + timedelta(seconds=600)
    annotate(cluster, cluster.slot(), **{"return-until": until.isoformat()})
    cluster.client.delete(NodeReclaim, "m", "lab")
    cluster.run(595)
    assert job_commands(cluster) == ["on"]
    assert cluster.node().spec.unschedulable, "the node stays cordoned until it is claimed"
    cluster.until("unclaimed machine is off", lambda: is_off_and_idle(cluster))
    assert job_commands(cluster) == ["on", "off"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("ttl", [None, 300])
def test_finished_claim_is_deleted_after_ttl(cluster, ttl):
    cluster.add_machine(join_refused=True)
    claim = cluster.create_claim(ttl_seconds_after_finished=ttl)
    cluster.until("ended", lambda: cluster.phase(claim) == "failed", step=5)
    cluster.until("finalizer removed", lambda: not cluster.refetch(claim).committed, within=120)
    ended = cluster.refetch(claim).status.finished_at
    until = ended + timedelta(seconds=ttl or 3600)
    if cluster.clock.now() < until:
        cluster.run((until - cluster.clock.now()).total_seconds() - 1)
        assert cluster.phase(claim) == "failed"
        cluster.run(2)
    assert cluster.phase(claim) == "gone"
    assert is_recorded_on_slot(cluster, claim)


@pytest.mark.slow
def test_finished_claim_is_kept_for_at_least_two_minutes(cluster):
    """A client that saw the claim as active may still act on that. The minimum applies to any TTL."""
    cluster.settings = cluster.settings.model_copy(update={"claim_ttl": 1.0})
    cluster.restart()
    cluster.add_machine()
    cluster.run(1)
    first = cluster.create_claim()
    cluster.run(2)
    cluster.create_manual_claim("newer")
    cluster.until("ended", lambda: cluster.phase(first) == "failed", step=0.5)
    cluster.until("finalizer removed", lambda: not cluster.refetch(first).committed)
    ended = cluster.refetch(first).status.finished_at
    cluster.run((ended - cluster.clock.now()).total_seconds() + 119)
    assert cluster.phase(first) == "failed"
    cluster.run(3)
    assert cluster.phase(first) == "gone"


@pytest.mark.exhaustive
def test_claim_that_ends_while_another_is_active_is_not_recorded_on_slot(cluster):
    cluster.add_machine()
    old = cluster.claim_and_wait_until_ready(ttl_seconds_after_finished=120)
    cluster.run(2)
    new = cluster.create_manual_claim("newer")
    cluster.until("superseded", lambda: cluster.phase(old) == "failed")
    cluster.until("ready", lambda: cluster.phase(new) == "ready")
    cluster.run(600)
    assert not is_recorded_on_slot(cluster, old)
    assert cluster.phase(old) == "gone"


def test_unrecorded_failures_are_counted_before_next_attempt_number(cluster):
    """Three boots failed while the operator was down. The next claim is reconciled first and counts them."""
    cluster.add_machine()
    cluster.run(1)
    cluster.kill_operator()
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
