"""The API server accepts a Job but denies its pods.

The operator learns this from the Job controller's event, after it has unsuspended the Job.
"""

from datetime import timedelta

import pytest
from virtual.denials import DenialResponse, RequestDenier, RequestPattern
from virtual.queries import is_off_and_idle, job_commands

from homelab_api import names
from homelab_api.core import Job
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call, Node, SlotCondition
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown
from homelab_autoscaler.slot.shutdown_record import ShutdownRecord
from kube_sandbox.apiserver import Fault

pytestmark = pytest.mark.faults

QUOTA = "exceeded quota: q, requested: pods=1, used: pods=4, limited: pods=4"
POLICY = "ValidatingAdmissionPolicy 'p' with binding 'b' denied request: pods of this namespace need a label"


def deny_pods(cluster, message):
    """Deny all pod creations with this message."""
    fault = Fault(kind="error", code=403, verb="create", resource="/pods", subresource="", message=message)
    cluster.plane.server.faults.add(fault)


def allow_pods(cluster):
    cluster.plane.server.faults.clear()


def reported_denial(obj):
    return next((c.message for c in obj.status.conditions if c.type == "RequestDenied" and c.status == "True"), "")


def true_condition_types(cluster):
    return {c.type for c in cluster.slot().status.conditions if c.status == "True"}


@pytest.mark.exhaustive
def test_denied_startup_pod_is_reported_and_retried_until_allowed(cluster):
    cluster.add_machine()
    deny_pods(cluster, QUOTA)
    claim = cluster.create_claim()
    cluster.run(15)
    assert reported_denial(cluster.slot()) == "", "too early to report a denial"
    cluster.run(20)
    assert QUOTA in reported_denial(cluster.slot())
    assert QUOTA in reported_denial(cluster.refetch(claim))
    assert cluster.jobs() == []
    assert cluster.refetch(claim).status.power_requested_at is None
    record = PendingShutdown.read(cluster.slot())
    assert record is not None
    assert not record.is_pending
    assert names.ANNOTATION_LOCK not in cluster.slot().metadata.annotations
    cluster.run(400)
    jobs = [write for write in cluster.writes() if (write.resource, write.verb) == ("jobs", "create")]
    assert len(jobs) == 2, "tried again at the idle resync, and not before"
    denial_events = [entry for entry in cluster.reported if entry.reason == "RequestDenied" and entry.kind == "Node"]
    assert len(denial_events) == 1, "one event in total, not one per retry"
    allow_pods(cluster)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=450)
    assert reported_denial(cluster.slot()) == ""
    assert reported_denial(cluster.refetch(claim)) == ""
    assert cluster.refetch(claim).status.attempt == 1
    assert job_commands(cluster) == ["on"]


@pytest.mark.exhaustive
def test_startup_pod_denied_until_deadline_counts_no_failure_and_needs_no_shutdown(cluster):
    cluster.add_machine()
    deny_pods(cluster, POLICY)
    claim = cluster.create_claim()
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=1000)
    ended = cluster.refetch(claim)
    assert ended.status.reason == "DeadlineExceeded"
    assert POLICY in ended.status.message
    cluster.until("finalizer removed", lambda: not cluster.refetch(claim).committed, within=60)
    cluster.run(400)
    assert cluster.slot().status.last_claim.last_failure_at is None
    assert cluster.jobs() == []
    assert reported_denial(cluster.slot()) == "", "no pod is needed any more"
    assert job_commands(cluster) == []
    allow_pods(cluster)
    assert cluster.claim_and_wait_until_ready()
    assert job_commands(cluster) == ["on"]


@pytest.mark.slow
def test_failed_claim_does_not_name_the_job_of_an_earlier_claim(cluster):
    cluster.add_machine()
    deny_pods(cluster, f'pods "earlier-startup-x7k2p" is forbidden: {POLICY}')
    for name in ("earlier", "later"):
        claim = cluster.create_manual_claim(
            name, call=Call.INCREASE_SIZE, deadlineAt=format_time(cluster.time.now() + timedelta(seconds=50))
        )
        cluster.run(60)
    message = cluster.refetch(claim).status.message
    assert POLICY in message
    assert "earlier" not in message


@pytest.mark.parametrize("deleted_after", [10, 40])
def test_claim_deleted_while_pods_are_denied_sends_no_command(cluster, deleted_after):
    cluster.add_machine()
    deny_pods(cluster, QUOTA)
    claim = cluster.create_claim()
    cluster.run(deleted_after)
    committed = cluster.refetch(claim).condition("MachineCommitted")
    if deleted_after == 10:  # The operator gives up on the Job only after 20 seconds.
        assert (committed.status, committed.reason) == ("True", "PowerRequested")
    else:
        assert (committed.status, committed.reason) == ("False", "PowerNotRequested")
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=120)
    allow_pods(cluster)
    cluster.run(600)
    assert cluster.jobs() == []
    assert job_commands(cluster) == []
    assert reported_denial(cluster.slot()) == ""


@pytest.mark.exhaustive
@pytest.mark.parametrize("trigger", ["claim deleted", "no claim"])
def test_denied_shutdown_pod_rolls_back_drain_and_is_retried_until_allowed(cluster, trigger):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    if trigger == "no claim":
        cluster.kill_operator()
        patch = MergePatch({"metadata": {"finalizers": None}})
        cluster.client.patch(type(claim), claim.name, "lab", patch)
        cluster.client.patch(
            Node, "m", "lab", MergePatch({"metadata": {"annotations": {PendingShutdown.annotation: None}}})
        )
        cluster.client.delete(type(claim), claim.name, "lab")
        cluster.start()
    else:
        cluster.delete_claim(claim)
    cluster.create_pod("app")
    deny_pods(cluster, POLICY)
    cluster.until("reported", lambda: POLICY in reported_denial(cluster.slot()), within=120)
    cluster.run(2)
    assert cluster.node().spec.unschedulable is not True
    assert not cluster.node().spec.taints
    assert [job for job in cluster.jobs() if "shutdown" in job.name] == []
    record = ShutdownRecord.read(cluster.slot())
    assert record.recent_shutdown_times == ()
    assert record.attempts == 0
    assert not record.in_progress
    if cluster.refetch(claim) is not None:
        assert cluster.refetch(claim).status.shutdown_attempts == 0
        assert POLICY in reported_denial(cluster.refetch(claim))
    cluster.run(1800)
    assert not {"PowerFlapping", "NeedsHuman", "PowerUnknown"} & true_condition_types(cluster)
    job_creations = [write for write in cluster.writes() if (write.resource, write.verb) == ("jobs", "create")]
    # The startup Job, the first shutdown Job, one spare, and one retry per idle resync.
    assert len(job_creations) <= 2 + 1 + 1800 / cluster.settings.idle_resync
    denial_events = [entry for entry in cluster.reported if entry.reason == "RequestDenied" and entry.kind == "Node"]
    assert len(denial_events) == 1
    allow_pods(cluster)
    cluster.until("off", lambda: is_off_and_idle(cluster), within=600)
    assert reported_denial(cluster.slot()) == ""
    assert job_commands(cluster) == ["on", "off"]


@pytest.mark.exhaustive
def test_shutdown_with_denied_pod_is_dropped_when_machine_is_claimed_again(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(claim)
    deny_pods(cluster, QUOTA)
    cluster.until("reported", lambda: QUOTA in reported_denial(cluster.slot()), within=120)
    again = cluster.create_manual_claim("again")
    cluster.until("ready", lambda: cluster.phase(again) == "ready", within=900)
    cluster.run(400)
    assert reported_denial(cluster.slot()) == ""
    assert job_commands(cluster) == ["on"]


@pytest.mark.slow
def test_startup_succeeds_when_pod_is_allowed_on_job_controller_retry(cluster):
    cluster.add_machine()
    deny_pods(cluster, QUOTA)
    claim = cluster.create_claim()
    cluster.run(5)
    allow_pods(cluster)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=300)
    assert reported_denial(cluster.slot()) == ""
    assert job_commands(cluster) == ["on"]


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


def test_job_with_a_rejected_pod_is_deleted_after_twenty_seconds(cluster):
    cluster.add_machine()
    deny_pods(cluster, QUOTA)
    claim = cluster.create_claim()
    assert cluster.until("reported", lambda: QUOTA in reported_denial(cluster.slot()), within=30) == 20
    assert "Error creating" not in reported_denial(cluster.slot())
    assert cluster.jobs() == []
    assert cluster.refetch(claim).status.power_requested_at is None


@pytest.mark.slow
@pytest.mark.parametrize(
    ("message", "commands"),
    [('admission webhook "w" does not support dry run', ["off"]), ('admission webhook "w" denied the request', [])],
)
@pytest.mark.matrix
def test_rejected_dry_run_blocks_a_shutdown_unless_dry_runs_are_unsupported(cluster, message, commands):
    denier = RequestDenier()
    denier.deny(RequestPattern("POST", ".*/jobs", dry_run=True), DenialResponse(400, "BadRequest", message))
    cluster.intercept_requests(denier.respond)
    cluster.add_machine(boot_seconds=5.0)
    claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(claim)
    cluster.run(10)
    assert job_commands(cluster) == ["on", *commands]
