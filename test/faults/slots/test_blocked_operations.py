"""Startups and shutdowns that are blocked by a lock or a missing pool."""

import pytest
from virtual.queries import job_commands
from virtual.request_hooks import RequestHook
from virtual.third_parties import add_foreign_lock

from homelab_api.core import Job
from homelab_api.meta import format_time
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults


def test_claim_fails_at_its_deadline_if_a_lock_keeps_its_job_suspended(cluster):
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
    cluster.run(cluster.settings.boot_budget - 30)
    assert cluster.phase(claim) == "booting"
    cluster.run(60)
    assert (cluster.phase(claim), job_commands(cluster)) == ("failed", [])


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
