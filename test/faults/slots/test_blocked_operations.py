"""Startups and shutdowns that are blocked by a lock or a missing pool."""

from datetime import timedelta

import pytest
from virtual.queries import job_commands
from virtual.request_hooks import RequestHook
from virtual.third_parties import add_foreign_lock

from homelab_api.core import Job
from homelab_api.meta import format_time
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults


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
def test_job_with_failure_target_counts_as_lost_after_thirty_seconds(cluster):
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
    assert cluster.refetch(claim).condition("JobLost") is None
    cluster.run(4)
    assert cluster.refetch(claim).condition("JobLost").reason == "JobKilled"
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
