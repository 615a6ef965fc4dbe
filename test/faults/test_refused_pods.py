"""A Job that the API server takes and whose pods it refuses: told by the Job controller's event, after the release."""

import pytest
from virtual.denials import DenialResponse, RequestDenier, RequestPattern
from virtual.queries import is_off_and_idle, job_commands

from homelab_api import names
from homelab_api.core import Job
from homelab_api.v2alpha1 import Node, SlotCondition
from homelab_autoscaler.lifecycle.shutdown.record import ShutdownRecord
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown
from kube_sandbox.apiserver import Fault

pytestmark = pytest.mark.faults

QUOTA = "exceeded quota: q, requested: pods=1, used: pods=4, limited: pods=4"
POLICY = "ValidatingAdmissionPolicy 'p' with binding 'b' denied request: pods of this namespace need a label"
WORDS = {"quota": QUOTA, "policy": POLICY}


@pytest.fixture(params=WORDS)
def words(request):
    return WORDS[request.param]


def refuse_pods(cluster, words):
    """From now on nobody may create pods in the pool's namespace."""
    fault = Fault(kind="error", code=403, verb="create", resource="/pods", subresource="", message=words)
    cluster.plane.server.faults.add(fault)


def accept_pods(cluster):
    cluster.plane.server.faults.clear()


def refused(obj):
    return next((c.message for c in obj.status.conditions if c.type == "Refused" and c.status == "True"), "")


def held(cluster):
    return {c.type for c in cluster.slot().status.conditions if c.status == "True"}


@pytest.mark.slow
@pytest.mark.requirement("FAULT-76", "FIELD-162")
def test_a_boot_whose_pod_is_refused_says_so_within_half_a_minute_and_is_tried_again_until_it_heals(cluster, words):
    cluster.machine()
    refuse_pods(cluster, words)
    claim = cluster.claim()
    cluster.run(15)
    assert refused(cluster.slot()) == "", "nobody is sure yet"
    cluster.run(20)
    assert words in refused(cluster.slot())
    assert words in refused(cluster.refetch(claim))
    assert cluster.jobs() == []
    assert cluster.refetch(claim).status.power_requested_at is None
    record = PendingShutdown.read(cluster.slot())
    assert record is not None
    assert not record.is_pending
    assert names.ANNOTATION_LOCK not in cluster.slot().metadata.annotations
    cluster.run(400)
    jobs = [write for write in cluster.writes() if (write.resource, write.verb) == ("jobs", "create")]
    assert len(jobs) == 2, "tried again at the idle resync, and not before"
    said = [entry for entry in cluster.reported if entry.reason == "Refused" and entry.kind == "Node"]
    assert len(said) == 1, "one refusal, and not one for each try"
    accept_pods(cluster)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=450)
    assert refused(cluster.slot()) == ""
    assert refused(cluster.refetch(claim)) == ""
    assert cluster.refetch(claim).status.attempt == 1
    assert job_commands(cluster) == ["on"]


@pytest.mark.slow
def test_a_boot_whose_pods_are_refused_to_its_deadline_is_no_failed_boot_and_owes_nothing(cluster, words):
    cluster.machine()
    refuse_pods(cluster, words)
    claim = cluster.claim()
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=1000)
    ended = cluster.refetch(claim)
    assert ended.status.reason == "DeadlineExceeded"
    assert words in ended.status.message
    cluster.until("let go", lambda: not cluster.refetch(claim).committed, within=60)
    cluster.run(400)
    assert cluster.slot().status.last_claim.streak_at is None
    assert cluster.jobs() == []
    assert refused(cluster.slot()) == "", "nobody needs a pod any more"
    assert job_commands(cluster) == []
    accept_pods(cluster)
    assert cluster.ready()
    assert job_commands(cluster) == ["on"]


@pytest.mark.parametrize("after", [10, 40, 200])
def test_a_claim_withdrawn_while_its_pods_are_refused_ends_without_any_command(cluster, words, after):
    cluster.machine()
    refuse_pods(cluster, words)
    claim = cluster.claim()
    cluster.run(after)
    committed = cluster.refetch(claim).condition("MachineCommitted")
    assert (committed.status, committed.reason) == (
        ("True", "PowerRequested") if after == 10 else ("False", "PowerNotRequested")
    )
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=120)
    accept_pods(cluster)
    cluster.run(600)
    assert cluster.jobs() == []
    assert job_commands(cluster) == []
    assert refused(cluster.slot()) == ""


@pytest.mark.slow
@pytest.mark.requirement("FAULT-76", "FIELD-162")
@pytest.mark.parametrize("asked", ["by a claim's end", "by nobody's claim"])
@pytest.mark.matrix
def test_a_shutdown_whose_pod_is_refused_is_taken_back_and_tried_again_until_it_heals(cluster, words, asked):
    cluster.machine()
    claim = cluster.ready()
    if asked == "by nobody's claim":
        cluster.kill()
        path = MergePatch({"metadata": {"finalizers": None}})
        cluster.client.patch(type(claim), claim.name, "lab", path)
        cluster.client.patch(
            Node, "m", "lab", MergePatch({"metadata": {"annotations": {names.ANNOTATION_POWER_DEBT: None}}})
        )
        cluster.client.delete(type(claim), claim.name, "lab")
        cluster.start()
    else:
        cluster.delete_claim(claim)
    cluster.pod("app")
    refuse_pods(cluster, words)
    cluster.until("said", lambda: words in refused(cluster.slot()), within=120)
    cluster.run(2)
    assert cluster.node().spec.unschedulable is not True
    assert not cluster.node().spec.taints
    assert [job for job in cluster.jobs() if "shutdown" in job.name] == []
    ledger = ShutdownRecord.read(cluster.slot())
    assert (ledger.start_times, ledger.attempts, ledger.in_progress) == ((), 0, False)
    if cluster.refetch(claim) is not None:
        assert cluster.refetch(claim).status.shutdown_attempts == 0
        assert words in refused(cluster.refetch(claim))
    cluster.run(3600)
    assert not {"PowerFlapping", "NeedsHuman", "PowerUnknown"} & held(cluster)
    made = [write for write in cluster.writes() if (write.resource, write.verb) == ("jobs", "create")]
    assert len(made) <= 2 + 1 + 3600 / cluster.settings.idle_resync
    said = [entry for entry in cluster.reported if entry.reason == "Refused" and entry.kind == "Node"]
    assert len(said) == 1
    accept_pods(cluster)
    cluster.until("off", lambda: is_off_and_idle(cluster), within=600)
    assert refused(cluster.slot()) == ""
    assert job_commands(cluster) == ["on", "off"]


def test_a_shutdown_whose_pods_are_refused_is_forgotten_when_the_machine_is_wanted_again(cluster):
    cluster.machine()
    claim = cluster.ready()
    cluster.delete_claim(claim)
    refuse_pods(cluster, QUOTA)
    cluster.until("said", lambda: QUOTA in refused(cluster.slot()), within=120)
    again = cluster.create_manual_claim("again")
    cluster.until("ready", lambda: cluster.phase(again) == "ready", within=900)
    cluster.run(400)
    assert refused(cluster.slot()) == ""
    assert job_commands(cluster) == ["on"]


def test_a_pod_that_is_taken_at_the_second_try_of_the_job_controller_is_a_boot_like_any_other(cluster):
    cluster.machine()
    refuse_pods(cluster, QUOTA)
    claim = cluster.claim()
    cluster.run(5)
    accept_pods(cluster)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=300)
    assert refused(cluster.slot()) == ""
    assert job_commands(cluster) == ["on"]


@pytest.mark.parametrize("operation", ["boot", "shutdown"])
def test_a_manager_that_starts_while_pods_are_refused_comes_to_the_same_end(cluster, operation):
    cluster.machine()
    claim = cluster.ready() if operation == "shutdown" else None
    refuse_pods(cluster, QUOTA)
    claim = claim or cluster.claim()
    if operation == "shutdown":
        cluster.delete_claim(claim)
    cluster.run(10)
    for _ in range(4):
        cluster.restart()
        cluster.run(40)
    assert QUOTA in refused(cluster.slot())
    accept_pods(cluster)
    if operation == "boot":
        cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=450)
        assert job_commands(cluster) == ["on"]
    else:
        cluster.until("off", lambda: is_off_and_idle(cluster), within=600)
        assert job_commands(cluster) == ["on", "off"]


def test_without_a_word_of_the_job_controller_a_job_without_a_pod_is_left_to_its_time(cluster, monkeypatch):
    """A Job controller that does not run says nothing of pods: they may come yet."""
    cluster.machine()
    fault = Fault(kind="error", code=403, verb="*", resource="/pods", user="*job-controller*", message="no")
    cluster.plane.server.faults.add(fault)
    cluster.plane.server.faults.add(Fault(kind="error", code=403, verb="create", resource="/events", message="no"))
    claim = cluster.claim()
    cluster.run(120)
    assert [job for job in cluster.jobs() if isinstance(job, Job)]
    assert cluster.condition(cluster.slot(), SlotCondition.REFUSED) is None
    cluster.until("ended", lambda: cluster.phase(claim) == "failed", within=600)
    assert cluster.reason(claim) == "StartupJobTimeout"


def test_job_with_a_rejected_pod_is_deleted_after_twenty_seconds(cluster):
    cluster.machine()
    refuse_pods(cluster, QUOTA)
    claim = cluster.claim()
    assert cluster.until("reported", lambda: QUOTA in refused(cluster.slot()), within=30) == 20
    assert "Error creating" not in refused(cluster.slot())
    assert (cluster.jobs(), cluster.refetch(claim).status.power_requested_at) == ([], None)


@pytest.mark.parametrize(
    ("message", "commands"),
    [('admission webhook "w" does not support dry run', ["off"]), ('admission webhook "w" denied the request', [])],
)
def test_rejected_dry_run_blocks_a_shutdown_unless_dry_runs_are_unsupported(cluster, message, commands):
    cluster.intercept_requests(
        RequestDenier(
            [(RequestPattern("POST", ".*/jobs", dry_run=True), DenialResponse(400, "BadRequest", message))]
        ).respond
    )
    cluster.delete_claim(cluster.ready(cluster.machine(boot_seconds=5.0)))
    cluster.run(10)
    assert job_commands(cluster) == ["on", *commands]
