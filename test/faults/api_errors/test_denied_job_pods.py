"""The API server accepts a Job but denies its pods.

The operator learns this from the Job controller's event, after it has unsuspended the Job.
"""

import pytest
from virtual.denials import DenialResponse, RequestDenier, RequestPattern
from virtual.queries import job_commands

from homelab_api.core import Job
from homelab_api.v2alpha1 import SlotCondition
from kube_sandbox.apiserver import Fault

pytestmark = pytest.mark.faults

QUOTA = "exceeded quota: q, requested: pods=1, used: pods=4, limited: pods=4"
POLICY = "ValidatingAdmissionPolicy 'p' with binding 'b' denied request: pods of this namespace need a label"


def deny_pods(cluster, message):
    """Deny all pod creations with this message."""
    fault = Fault(kind="error", code=403, verb="create", resource="/pods", subresource="", message=message)
    cluster.plane.server.faults.add(fault)


def reported_denial(obj):
    return next((c.message for c in obj.status.conditions if c.reason == "JobCannotStart" and c.status == "True"), "")


def test_denied_startup_pod_is_reported_and_retried_until_allowed(cluster):
    cluster.add_machine()
    deny_pods(cluster, QUOTA)
    claim = cluster.create_claim()
    cluster.until("reported", lambda: QUOTA in reported_denial(cluster.slot()), within=30)
    cluster.plane.server.faults.clear()
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=120)
    assert reported_denial(cluster.slot()) == ""
    assert (cluster.refetch(claim).status.attempt, job_commands(cluster)) == (1, ["on"])


@pytest.mark.exhaustive
def test_startup_pod_denied_until_the_timeout_needs_no_shutdown(cluster):
    cluster.add_machine()
    deny_pods(cluster, POLICY)
    claim = cluster.create_claim()
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=1000)
    ended = cluster.refetch(claim)
    assert ended.status.reason == "StartupJobTimeout"
    assert POLICY in ended.status.message
    cluster.until("finalizer removed", lambda: not cluster.refetch(claim).committed, within=60)
    cluster.run(60)
    assert POLICY in reported_denial(cluster.slot())
    assert job_commands(cluster) == []


@pytest.mark.parametrize("deleted_after", [10, 40])
def test_claim_deleted_while_pods_are_denied_sends_no_command(cluster, deleted_after):
    cluster.add_machine()
    deny_pods(cluster, QUOTA)
    claim = cluster.create_claim()
    cluster.run(deleted_after)
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=120)
    cluster.plane.server.faults.clear()
    cluster.run(330)
    assert cluster.jobs() == []
    assert job_commands(cluster) == []


def test_job_without_pod_or_denial_event_runs_until_timeout(cluster, monkeypatch):
    """Without an event, the Job controller may just be down and the pod may still be created."""
    cluster.add_machine()
    fault = Fault(kind="error", code=403, verb="*", resource="/pods", user="*job-controller*", message="no")
    cluster.plane.server.faults.add(fault)
    cluster.plane.server.faults.add(Fault(kind="error", code=403, verb="create", resource="/events", message="no"))
    claim = cluster.create_claim()
    cluster.run(120)
    assert [job for job in cluster.jobs() if isinstance(job, Job)]
    assert cluster.condition(cluster.slot(), SlotCondition.REQUEST_DENIED) is None
    cluster.until("ended", lambda: cluster.phase(claim) == "failed", within=600)
    assert cluster.reason(claim) == "StartupJobTimeout"


def test_shutdown_runs_if_a_webhook_does_not_support_dry_runs(cluster):
    response = DenialResponse(400, "BadRequest", 'admission webhook "w" does not support dry run')
    cluster.intercept_requests(RequestDenier([(RequestPattern("POST", ".*/jobs", dry_run=True), response)]).respond)
    cluster.add_machine(boot_seconds=5.0)
    cluster.delete_claim(cluster.claim_and_wait_until_ready())
    cluster.run(10)
    assert job_commands(cluster) == ["on", "off"]
    assert "RequestDenied" not in cluster.reasons()


def test_claim_takes_the_machine_back_while_the_shutdown_pod_is_denied(cluster):
    cluster.add_machine(boot_seconds=5)
    claim = cluster.claim_and_wait_until_ready()
    deny_pods(cluster, QUOTA)
    cluster.delete_claim(claim)
    cluster.until("reported", lambda: QUOTA in reported_denial(cluster.slot()), within=30)
    again = cluster.create_manual_claim("again")
    cluster.until("ready", lambda: cluster.phase(again) == "ready", within=60)
    assert job_commands(cluster) == ["on"]
