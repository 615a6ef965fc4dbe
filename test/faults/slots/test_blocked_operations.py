"""Startups and shutdowns that are blocked by a lock, a missing pool, a reclaim or a retry limit."""

from datetime import timedelta

import pytest
from virtual.queries import is_off_and_idle, job_commands
from virtual.request_hooks import RequestHook
from virtual.third_parties import add_foreign_lock

from homelab_api import names
from homelab_api.core import CoreNode, Job
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Node, NodeReclaim, SlotCondition
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.shutdown_record import ShutdownRecord

pytestmark = pytest.mark.faults


def press_power_button(cluster):
    cluster.call_in_loop(cluster.simulated_machine("m").press_button)


def created_job_names(cluster, operation):
    """Return the names of all Jobs ever created whose name contains `operation`."""
    created = [write for write in cluster.writes() if write.verb == "create" and write.resource == "jobs"]
    return [write.name for write in created if operation in write.name]


def test_suspended_job_times_out_counting_from_its_creation(cluster):
    """The claim fails one Job timeout after the Job was created, although a lock keeps the Job suspended."""
    cluster.add_machine()
    cluster.run(1)
    crash = RequestHook(
        cluster, lambda method, target, _: method == "POST" and target.endswith("/jobs"), kills_operator=True
    )
    claim = cluster.create_claim()
    cluster.until("the operator crashed", lambda: crash.triggered, step=0.1)
    (job,) = cluster.jobs()
    assert job.suspended
    cluster.kill_operator()
    add_foreign_lock(cluster, "scale-down", 3600)
    cluster.client.patch(
        type(claim),
        claim.name,
        "lab",
        MergePatch({"status": {"phase": "booting", "reason": "StartupJobCreated", "attempt": 1, "jobName": job.name}}),
        subresource="status",
    )
    cluster.start()
    cluster.run(300)
    assert cluster.phase(claim) == "booting"
    cluster.run(60)
    assert cluster.phase(claim) == "failed"
    assert cluster.reason(claim) == "StartupJobTimeout"
    assert job_commands(cluster) == []


@pytest.mark.exhaustive
def test_shutdown_attempt_is_not_counted_twice_after_crash(cluster):
    cluster.add_machine(boot_seconds=10)
    claim = cluster.claim_and_wait_until_ready()
    crash = RequestHook(
        cluster, lambda method, _, body: method == "PATCH" and b'"shutdownAttempts":1' in body, kills_operator=True
    )
    cluster.delete_claim(claim)
    cluster.until("the operator crashed", lambda: crash.triggered, step=0.1)
    cluster.restart()
    cluster.until("power-off sent", lambda: cluster.commands() == ["on", "off"])
    assert created_job_names(cluster, "shutdown") == ["m-shutdown-1"]
    assert cluster.refetch(claim).status.shutdown_attempts == 1


@pytest.mark.slow
def test_job_with_failure_target_counts_as_failed_after_thirty_seconds(cluster):
    """Kubernetes sets Failed only once the pods are gone, which never happens on an unreachable node."""
    cluster.add_machine()
    cluster.set_power_script("on", "m", hangs=True, commands_sent=0)
    claim = cluster.create_claim()
    cluster.until("running", lambda: any(job.status.start_time for job in cluster.jobs()))
    (job,) = cluster.jobs()
    stamp = format_time(cluster.clock.now())
    target = {"type": "FailureTarget", "status": "True", "reason": "BackoffLimitExceeded", "lastTransitionTime": stamp}
    patch = MergePatch({"status": {"conditions": [target]}})
    cluster.client.patch(Job, job.name, "lab", patch, subresource="status")
    cluster.run(28)
    assert cluster.phase(claim) == "booting"
    cluster.run(4)
    assert cluster.reason(claim) == "StartupJobFailed"
    assert job.name not in {found.name for found in cluster.jobs()}


def test_claims_of_slot_without_group_still_expire_supersede_and_delete(cluster):
    cluster.add_machine(group="absent")
    deadline = format_time(cluster.clock.now() + timedelta(seconds=300))
    old = cluster.create_manual_claim("old", group="absent")
    cluster.run(2)
    late = cluster.create_manual_claim("late", group="absent", deadlineAt=deadline)
    cluster.run(5)
    assert cluster.reason(old) == "Superseded"
    cluster.run(300)
    assert cluster.reason(late) == "DeadlineExceeded"
    brief = cluster.create_manual_claim("brief", group="absent")
    cluster.run(5)
    cluster.client.delete(type(brief), "brief", "lab")
    assert cluster.phase(brief) == "gone"
    assert cluster.jobs() == []
    assert cluster.commands() == []


@pytest.mark.exhaustive
def test_reclaimed_machine_is_reported_and_left_alone_whether_on_or_off(cluster):
    """The NodeReclaim is created manually."""
    cluster.add_machine("a")
    cluster.add_machine("b")
    for name in "ab":
        body = {"metadata": {"name": name}, "spec": {"slotRef": {"name": name}, "source": "Manual"}}
        cluster.client.create_json(NodeReclaim, body, "lab")
    cluster.call_in_loop(cluster.simulated_machine("b").press_button)
    claim = cluster.create_manual_claim("mine", "a")
    cluster.run(900)
    assert cluster.reason(claim) == "EmergencyReclaim", "a claim created after the reclaim also fails"
    assert [cluster.slot(name).status.phase for name in "ab"] == ["reclaimed", "reclaimed"]
    assert [cluster.power(name) for name in "ab"] == ["off", "up"]
    assert cluster.target_size() == 0
    assert cluster.jobs() == []
    assert not cluster.increase_size(), "neither is free"


@pytest.mark.exhaustive
def test_failed_shutdowns_without_claim_pause_and_reset_after_success(cluster):
    cluster.add_machine(on=True, boot_seconds=10)
    cluster.set_power_script("off", "m", commands_sent=0, code=1)
    cluster.until("attempt limit reached", lambda: "ShutdownAttemptLimitReached" in cluster.reasons("m"), step=5)
    assert len(created_job_names(cluster, "shutdown")) == 3
    assert cluster.condition(cluster.slot(), SlotCondition.NEEDS_HUMAN)
    exhausted_at, reconciles = cluster.clock.now(), cluster.operator.reconcile_counts["slot"]
    cluster.run(cluster.settings.shutdown_pause - 200)
    assert len(created_job_names(cluster, "shutdown")) == 3
    assert cluster.operator.reconcile_counts["slot"] - reconciles < 40, "the pause must not be a busy loop"
    cluster.scripts.scripts.clear()
    cluster.until("off", lambda: is_off_and_idle(cluster))
    assert cluster.clock.now() - exhausted_at >= timedelta(seconds=cluster.settings.shutdown_pause - 200)
    assert len(created_job_names(cluster, "shutdown")) == 4
    assert '"attempts"' not in cluster.slot().metadata.annotations[ShutdownRecord.annotation]
    assert not cluster.condition(cluster.slot(), SlotCondition.NEEDS_HUMAN)


@pytest.mark.exhaustive
def test_flapping_machine_is_powered_off_at_most_six_times_per_hour(cluster):
    """The limit applies across all claims of the slot and to manual power-ons."""
    cluster.add_machine(boot_seconds=10, stop_seconds=1)
    claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(claim)
    while not cluster.condition(cluster.slot(), SlotCondition.POWER_FLAPPING):
        assert cluster.seconds < 3600
        if cluster.power() == "off" and is_off_and_idle(cluster):
            press_power_button(cluster)
        cluster.run(5)
    began = cluster.seconds
    assert job_commands(cluster).count("off") == 6
    assert "ShutdownAborted" not in cluster.reasons("m")
    assert cluster.reasons("m").count("PowerFlapping") >= 1
    cluster.until("the seventh power-off", lambda: job_commands(cluster).count("off") == 7, step=10)
    assert cluster.seconds - began >= 1500, "half an hour after the sixth"
    cluster.until("idle", lambda: is_off_and_idle(cluster))
    assert not cluster.condition(cluster.slot(), SlotCondition.POWER_FLAPPING)


@pytest.mark.exhaustive
def test_control_plane_node_is_powered_off_only_if_allowed_and_keeps_node_object(cluster):
    cluster.add_machine(boot_seconds=10)
    claim = cluster.claim_and_wait_until_ready()
    role = {"metadata": {"labels": {names.CONTROL_PLANE_LABELS[0]: ""}}}
    cluster.client.patch(CoreNode, "node-m", None, MergePatch(role))
    cluster.delete_claim(claim)
    cluster.run(300)
    assert job_commands(cluster) == ["on"]
    assert cluster.condition(cluster.slot(), SlotCondition.PROTECTED)
    assert cluster.condition(cluster.refetch(claim), "Protected")
    assert not cluster.node().spec.unschedulable
    claim_statuses = []

    def record_claim_status(write):
        if write.name == claim.name and write.subresource == "status":
            claim_statuses.append(write.after["status"])

    cluster.plane.server.writes.subscribe(record_claim_status)
    cluster.client.patch(Node, "m", "lab", MergePatch({"spec": {"allowControlPlane": True}}))
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert job_commands(cluster) == ["on", "off"]
    assert cluster.node() is not None
    assert {entry["type"]: entry["status"] for entry in claim_statuses[-1]["conditions"]}["Protected"] == "False"
    assert not cluster.condition(cluster.slot(), SlotCondition.PROTECTED)
