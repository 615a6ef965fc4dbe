"""Manually created claims: missing deadlines, machines that are already on, and missing slots."""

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


@pytest.mark.exhaustive
def test_manual_claim_gets_no_default_request_time_or_deadline(cluster):
    cluster.add_machine()
    cluster.run(1)
    add_foreign_lock(cluster, "scale-up", 86400)
    claim = cluster.create_manual_claim("mine")
    cluster.run(3600)
    assert not {"requestedAt", "deadlineAt", "maxNodeProvisionTime"} & set(spec_of(cluster, claim))
    assert cluster.phase(claim) == "pending", "a claim without a deadline waits forever"
    assert cluster.condition(cluster.refetch(claim), "NoDeadline").reason == "NoDeadline"
    assert cluster.refetch(claim).status.attempt == 1


@pytest.mark.slow
def test_claim_that_never_starts_fails_at_deadline_and_frees_slot(cluster):
    cluster.add_machine()
    cluster.run(1)
    add_foreign_lock(cluster, "scale-up", 800)
    claim = cluster.create_claim()
    cluster.run(cluster.settings.boot_budget - 1)
    assert cluster.phase(claim) == "pending"
    cluster.run(2)
    current = cluster.refetch(claim)
    assert current.phase == "failed"
    assert current.status.reason == "SlotLocked"
    assert not current.committed
    assert (
        "not ready 12m10s after it was requested: slot m is busy with another operation (scale-up"
        in current.status.message
    )
    cluster.run(5)
    assert cluster.slot().status.phase == "off"
    assert cluster.target_size() == 0
    assert cluster.jobs() == []
    assert cluster.commands() == []
    next_claim = cluster.create_claim()
    cluster.until("attempt number set", lambda: cluster.refetch(next_claim).status.attempt)
    assert cluster.refetch(next_claim).status.attempt == 1, "no boot was attempted, so none counts as failed"


@pytest.mark.exhaustive
def test_no_deadline_condition_clears_when_deadline_is_set_or_boot_ends(cluster):
    cluster.add_machine("a")
    cluster.add_machine()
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
    assert cluster.refetch(ready).condition("NoDeadline").reason == "BootFinished"


@pytest.mark.exhaustive
def test_spec_change_updates_observed_generation(cluster):
    cluster.add_machine(boot_seconds=10)
    claim = cluster.claim_and_wait_until_ready()
    cluster.run(60)
    cluster.client.patch(NodeClaim, claim.name, "lab", MergePatch({"spec": {"ttlSecondsAfterFinished": 600}}))
    cluster.run(1)
    current = cluster.refetch(claim)
    assert current.status.observed_generation == current.metadata.generation == 3
    cluster.client.patch(Node, "m", "lab", MergePatch({"spec": {"paused": True}}))
    cluster.run(1)
    assert cluster.slot().status.observed_generation == cluster.slot().metadata.generation == 2


@pytest.mark.exhaustive
def test_boot_without_deadline_or_job_fails_as_stuck(cluster):
    """The claim has no deadline, its Job is deleted before it sends a command, and no node registers."""
    cluster.add_machine()
    cluster.set_power_script("on", "m", commands_sent=0, hangs=True)
    claim = cluster.create_manual_claim("mine")
    cluster.until("running", lambda: any(job.status.start_time for job in cluster.jobs()))
    started = cluster.refetch(claim).status.started_at
    for job in cluster.jobs():
        cluster.client.delete(Job, job.name, "lab", propagation="Background")
    cluster.until("ended", lambda: cluster.phase(claim) == "failed", step=5)
    assert cluster.reason(claim) == "StuckTransition"
    duration = cluster.refetch(claim).status.finished_at - started
    assert 1030 <= duration.total_seconds() <= 1035, "one boot window plus one lock timeout"
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    assert job_commands(cluster) == ["off"]
    assert cluster.slot().status.last_claim.attempt == 1


@pytest.mark.exhaustive
def test_powered_off_machine_fails_ready_claim_after_its_provision_time(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready(max_node_provision_time=timedelta(minutes=25))
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    cluster.until("observed", lambda: cluster.condition(cluster.refetch(claim), "MachineObservedOff"))
    cluster.run(25 * 60 - 2)
    assert cluster.phase(claim) == "ready"
    cluster.run(4)
    assert cluster.reason(claim) == "MachineGone"


@pytest.mark.exhaustive
def test_claim_for_running_machine_waits_lock_timeout_and_gets_finalizer_before_ready(cluster):
    """The wait is needed because a power-off whose Job no longer exists may still be in progress."""
    cluster.add_machine(on=True, boot_seconds=10)
    cluster.apply_group(adoptRunningMachines=False)
    cluster.until("on", lambda: cluster.slot().status.power_state == "on")
    states = []
    claim = cluster.create_manual_claim("mine")

    def record_phase_and_finalizer(write):
        if write.name == "mine":
            states.append((write.after.get("status", {}).get("phase"), has_finalizer(write)))

    cluster.plane.server.writes.subscribe(record_phase_and_finalizer)
    cluster.run(cluster.settings.lock_timeout - 3)
    assert cluster.phase(claim) == "pending"
    assert not cluster.refetch(claim).committed
    assert cluster.slot().status.phase == "booting"
    cluster.run(5)
    assert cluster.phase(claim) == "ready"
    assert cluster.reason(claim) == "MachineAdopted"
    status = cluster.refetch(claim).status
    assert status.started_at == claim.metadata.creation_timestamp + timedelta(minutes=5)
    assert status.power_requested_at is None
    assert states.index((None, True)) < states.index(("ready", True)), (
        "the finalizer is added while the claim is still pending"
    )
    assert cluster.jobs() == []
    assert job_commands(cluster) == []


def has_finalizer(write):
    return names.FINALIZER_MACHINE in write.after["metadata"].get("finalizers", [])


@pytest.mark.exhaustive
def test_automatic_adoption_does_not_wait_for_lock_timeout(cluster):
    cluster.apply_group(adoptRunningMachines=True)
    cluster.add_machine(on=True, boot_seconds=10)
    elapsed = cluster.until("ready", lambda: [claim for claim in cluster.claims() if claim.phase == "ready"])
    assert elapsed < 60
    (claim,) = cluster.claims()
    assert claim.spec.request.call == Call.ADOPT
    assert claim.status.reason == "MachineAdopted"
    assert job_commands(cluster) == []


@pytest.mark.exhaustive
@pytest.mark.parametrize("created_last", ["slot", "group", "operator"])
def test_unused_machine_stays_on_one_minute_after_slot_group_and_operator_exist(cluster, created_last):
    cluster.add_machine(
        on=True,
        boot_seconds=10,
        group="late" if created_last == "group" else "pool",
        create_slot=created_last != "slot",
    )
    cluster.until("on", lambda: cluster.node() is not None and cluster.node().condition("Ready").status == "True")
    match created_last:
        case "slot":
            cluster.run(300)
            cluster.client.create_json(Node, cluster.slot_body("m"), "lab")
        case "group":
            cluster.run(300)
            cluster.apply_group("late")
        case "operator":
            cluster.kill_operator()
            cluster.run(300)
            cluster.start()
    cluster.run(58)
    assert not cluster.node().spec.unschedulable
    cluster.run(5)
    assert cluster.node().spec.unschedulable
    cluster.until("off", lambda: is_off_and_idle(cluster))
    assert job_commands(cluster) == ["off"]


def test_claim_for_missing_slot_fails_and_names_slot(cluster):
    claim = cluster.create_manual_claim("lost", "nowhere")
    cluster.run(5)
    current = cluster.refetch(claim)
    assert current.phase == "failed"
    assert current.status.reason == "InvalidSlot"
    assert 'slot "nowhere" does not exist in namespace "lab"' in current.status.message


def test_committed_claim_without_slot_needs_human_until_abandoned(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready(ttl_seconds_after_finished=120)
    cluster.kill_operator()
    cluster.client.patch(Node, "m", "lab", MergePatch({"metadata": {"finalizers": None}}))
    cluster.client.delete(Node, "m", "lab")
    # A manually created claim has no owner reference.
    cluster.client.patch(NodeClaim, claim.name, "lab", MergePatch({"metadata": {"ownerReferences": None}}))
    cluster.start()
    cluster.run(30)
    current = cluster.refetch(claim)
    assert current.phase == "failed"
    assert current.status.reason == "SlotDeleted"
    assert current.committed
    condition = cluster.condition(current, "NeedsHuman")
    assert condition.reason == "SlotNotFound"
    assert cluster.reasons(claim.name).count("NeedsHuman") == 1
    assert claim.uid in condition.message
    patch = {"metadata": {"annotations": {names.ANNOTATION_ABANDON: claim.uid}}}
    cluster.client.patch(NodeClaim, claim.name, "lab", MergePatch(patch))
    cluster.until("finalizer removed", lambda: not cluster.refetch(claim).committed, within=60)
    cluster.until("collected", lambda: cluster.phase(claim) == "gone", within=300)


def test_finished_claim_with_foreign_finalizer_is_not_reconciled_repeatedly(cluster):
    claim = cluster.create_manual_claim("lost", "nowhere", ttlSecondsAfterFinished=120)
    keep = MergePatch({"metadata": {"finalizers": ["example.org/keep"]}})
    cluster.client.patch(NodeClaim, "lost", "lab", keep)
    cluster.run(130)
    assert cluster.refetch(claim).deleting
    reconciles = cluster.operator.reconcile_counts["claim"]
    cluster.run(60)
    assert cluster.operator.reconcile_counts["claim"] - reconciles < 5


@pytest.mark.exhaustive
def test_paused_slot_is_skipped_by_scale_up_but_follows_manual_claims(cluster):
    cluster.add_machine("claimed", slot={"paused": True}, boot_seconds=10)
    cluster.add_machine("idle", slot={"paused": True}, boot_seconds=10)
    claim = cluster.create_manual_claim("mine", "claimed")
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    assert not cluster.increase_size()
    cluster.client.patch(Node, "idle", "lab", MergePatch({"spec": {"paused": False}}))
    cluster.run(1)
    assert cluster.increase_size()
    cluster.client.delete(NodeClaim, "mine", "lab")
    cluster.until("off", lambda: is_off_and_idle(cluster, "claimed"))
    assert job_commands(cluster, "claimed") == ["on", "off"]
