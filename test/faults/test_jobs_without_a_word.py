"""A lifecycle Job that somebody takes away, stops, or lets run: one intent, one command. On virtual time."""

import pytest
from virtual.operator import OperatorKilled
from virtual.queries import is_off_and_idle
from virtual.request_hooks import RequestHook

from homelab_api import names
from homelab_api.core import Job
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.lifecycle.jobs.client import JobClient
from homelab_autoscaler.lifecycle.shutdown.record import ShutdownRecord
from homelab_autoscaler.runtime import JsonPatch, MergePatch

pytestmark = pytest.mark.faults


def running(cluster, command):
    return cluster.commands()[-1:] == [command] and any(not job.finished for job in cluster.jobs())


def suspend(cluster, *, value=True):
    for job in cluster.jobs():
        if not job.finished and job.suspended is not value:
            cluster.client.patch(Job, job.name, "lab", MergePatch({"spec": {"suspend": value}}))


def sweep(cluster):
    for job in cluster.jobs():
        cluster.client.delete(Job, job.name, "lab", propagation="Background")


def dies_before_release(cluster):
    """The manager dies in the moment before it releases a Job."""

    def before(method, target, body):
        if method == "PATCH" and "/jobs/" in target and b"suspend" in body:
            raise OperatorKilled

    cluster.operator.client.transport.before = before


@pytest.fixture(params=[False, True], ids=["same manager", "new manager"])
def then(request, cluster):
    return cluster.restart if request.param else lambda: None


@pytest.mark.slow
@pytest.mark.requirement("FIELD-116")
@pytest.mark.parametrize("meddle", [sweep, suspend])
@pytest.mark.parametrize("asked_by", ["claim", "nobody"])
def test_a_shutdown_whose_job_is_lost_is_sent_once(cluster, meddle, then, asked_by):
    cluster.machine(stop_seconds=60.0, on=asked_by == "nobody")
    if asked_by == "claim":
        cluster.delete_claim(cluster.ready())
    cluster.script("off", "m", seconds=15.0)
    cluster.until("asked", lambda: running(cluster, "off"), step=0.2)
    before = len(cluster.commands())
    meddle(cluster)
    then()
    cluster.run(2)
    reason = "JobVanished" if meddle is sweep else "JobSuspended"
    assert reason in cluster.reasons()
    assert cluster.condition(cluster.slot(), "JobLost").reason == reason
    assert not cluster.increase()
    cluster.run(110)
    assert len(cluster.commands()) == before, "whether the machine goes is seen first"
    cluster.scripts.scripts.clear()
    cluster.until("free", lambda: is_off_and_idle(cluster, by_us=False), within=7200)
    assert cluster.commands().count("off") <= 2, "the machine went; a proof is asked for once more at most"


@pytest.mark.slow
@pytest.mark.requirement("FIELD-114")
def test_a_controller_that_suspends_whatever_runs_gets_one_command_per_attempt(cluster):
    cluster.machine()
    claim = cluster.ready()
    cluster.script("off", "m", sends=0, seconds=15.0)
    cluster.delete_claim(claim)
    end = cluster.seconds + 900
    while cluster.seconds < end:
        suspend(cluster)
        cluster.run(0.5)
    assert sum(command == "off" for command, _, _ in cluster.scripts.runs) <= 3
    assert len({job for command, _, job in cluster.scripts.runs if command == "off"}) == sum(
        command == "off" for command, _, _ in cluster.scripts.runs
    )
    assert cluster.power() == "up"
    assert cluster.condition(cluster.slot(), "NeedsHuman")


@pytest.mark.slow
@pytest.mark.parametrize("meddle", [sweep, suspend])
def test_a_boot_whose_job_is_lost_is_no_verdict_and_is_not_sent_again(cluster, meddle, then):
    cluster.machine()
    cluster.script("on", "m", seconds=15.0)
    claim = cluster.claim()
    cluster.until("asked", lambda: running(cluster, "on"), step=0.2)
    meddle(cluster)
    then()
    cluster.run(2)
    reason = "JobVanished" if meddle is sweep else "JobSuspended"
    assert cluster.condition(cluster.refetch(claim), "JobLost").reason == reason
    assert reason in cluster.reasons(claim.name)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    assert cluster.commands() == ["on"]


@pytest.mark.slow
def test_a_startup_job_that_failed_and_vanished_is_said_at_once(cluster):
    cluster.machine()
    cluster.script("on", "m", sends=0, seconds=5.0, code=1)
    claim = cluster.claim()
    cluster.until("running", lambda: any(job.status.start_time for job in cluster.jobs()), step=0.2)
    cluster.kill()
    cluster.run(10)
    sweep(cluster)
    cluster.start()
    cluster.run(2)
    assert "JobVanished" in cluster.reasons(claim.name)
    cluster.until("failed", lambda: cluster.phase(claim) == "failed")
    found = cluster.refetch(claim)
    assert found.status.reason == "DeadlineExceeded"
    assert "was lost" in found.status.message


@pytest.mark.requirement("FIELD-115")
@pytest.mark.parametrize("operation", ["boot", "shutdown"])
def test_a_job_that_somebody_else_lets_run_is_deleted_at_first_sight(cluster, operation):
    cluster.machine()
    claim = cluster.ready() if operation == "shutdown" else None
    told = len(cluster.commands())
    cluster.script("on" if operation == "boot" else "off", "m", sends=0, seconds=200.0)

    dies_before_release(cluster)
    if operation == "boot":
        claim = cluster.claim()
    else:
        cluster.delete_claim(claim)
    cluster.until("suspended", lambda: any(job.suspended for job in cluster.jobs()), step=0.2)
    cluster.run(1)
    (waiting,) = [job for job in cluster.jobs() if job.suspended]
    suspend(cluster, value=False)
    cluster.run(1)
    cluster.restart()
    cluster.run(2)
    assert all(job.uid != waiting.uid for job in cluster.jobs())
    assert "ReleasedByOthers" in cluster.reasons()
    assert len(cluster.commands()) == told
    cluster.scripts.scripts.clear()
    if operation == "shutdown":
        cluster.until("free", lambda: is_off_and_idle(cluster), within=7200)
        assert cluster.commands() == ["on", "off"]


def test_a_job_that_was_released_once_and_suspended_by_somebody_is_not_released_again(cluster):
    """A leader that was paused since it read the Job still has it as it was before its release."""
    cluster.machine()
    dies_before_release(cluster)
    claim = cluster.claim()
    cluster.until("suspended", lambda: any(job.suspended for job in cluster.jobs()), step=0.2)
    cluster.run(1)
    cluster.kill()
    jobs = JobClient(cluster.client, cluster.clock, cluster.settings)
    (before,) = cluster.jobs()
    assert jobs.unsuspend(before, f"lease/1/{claim.uid}")
    suspend(cluster)
    assert not jobs.unsuspend(before, f"lease/0/{claim.uid}")
    (after,) = cluster.jobs()
    assert not jobs.unsuspend(after, f"lease/2/{claim.uid}")
    assert all(job.suspended for job in cluster.jobs())


@pytest.mark.slow
def test_what_a_job_left_behind_is_seen_off_before_its_time_is_over(cluster):
    cluster.machine(stop_seconds=200.0)
    claim = cluster.ready()
    cluster.script("off", "m", hangs=True)
    cluster.delete_claim(claim)
    cluster.until("asked", lambda: running(cluster, "off"), step=0.2)
    for job in cluster.jobs():
        cluster.client.delete(Job, job.name, "lab", propagation="Orphan")
    cluster.run(10)
    assert [pod.name for pod in cluster.pods() if "shutdown" in pod.name] == []
    assert "JobVanished" in cluster.reasons()
    cluster.scripts.scripts.clear()
    cluster.until("free", lambda: is_off_and_idle(cluster, by_us=False), within=7200)
    assert cluster.commands() == ["on", "off", "off"], "a proof is asked for once more"


def test_a_suspended_job_that_the_slot_does_not_remember_is_entered_before_it_runs(cluster):
    cluster.machine(on=True, stop_seconds=60.0)
    dies_before_release(cluster)
    cluster.until("suspended", lambda: any(job.suspended for job in cluster.jobs()), within=120, step=0.2)
    cluster.kill()
    (job,) = cluster.jobs()
    ledger = ShutdownRecord().serialize()
    body = {"metadata": {"annotations": {names.ANNOTATION_SHUTDOWN_LEDGER: ledger}}}
    cluster.client.patch(Node, "m", "lab", MergePatch(body))
    cluster.start()
    cluster.until("asked", lambda: cluster.commands() == ["off"], step=0.2)
    kept = ShutdownRecord.read(cluster.slot())
    assert (kept.job_name, kept.counted_job, kept.in_progress) == (job.name, job.name, True)


def test_withdrawing_a_job_that_somebody_copied_leaves_the_shutdown_that_runs_open(cluster):
    cluster.machine(stop_seconds=60.0)
    claim = cluster.ready()
    cluster.script("off", "m", seconds=40.0)
    cluster.delete_claim(claim)
    cluster.until("asked", lambda: running(cluster, "off"), step=0.2)
    (job,) = [job for job in cluster.jobs() if not job.finished]
    raw = cluster.raw("batch", "jobs", job.name)
    metadata = {"name": "m-shutdown-7", "labels": raw["metadata"]["labels"]}
    template = {"metadata": {}, "spec": raw["spec"]["template"]["spec"]}
    spec = {"suspend": True, "backoffLimit": 0, "template": template}
    cluster.client.create_json(Job, {"metadata": metadata, "spec": spec}, "lab")
    cluster.run(5)
    assert [entry.name for entry in cluster.jobs() if not entry.finished] == [job.name]
    ledger = ShutdownRecord.read(cluster.slot())
    assert (ledger.job_name, ledger.in_progress) == (job.name, True)
    assert not cluster.increase()


def test_a_release_leaves_its_token_where_nobody_can_change_it(cluster):
    cluster.machine()
    claim = cluster.ready()
    (job,) = [job for job in cluster.jobs() if "startup" in job.name]
    token = job.spec.template["metadata"]["annotations"][names.ANNOTATION_RELEASED]
    lease, transitions, asker = token.split("/")
    assert (lease, int(transitions), asker) == ("lease-of-the-pool", 1, claim.uid)
    path = "/spec/template/metadata/annotations/" + names.ANNOTATION_RELEASED.replace("/", "~1")
    with pytest.raises(Exception, match="immutable"):
        cluster.client.patch(Job, job.name, "lab", JsonPatch([{"op": "remove", "path": path}]))


@pytest.mark.parametrize(
    ("meddling", "commands"), [("none", []), ("annotate", []), ("unsuspend", ["off"]), ("delete", ["off"])]
)
def test_job_that_changes_while_its_boot_is_cancelled_needs_a_shutdown_if_it_may_have_run(cluster, meddling, commands):
    cluster.machine()
    dies_before_release(cluster)
    claim = cluster.claim()
    cluster.run(2)
    (job,) = cluster.jobs()
    cluster.delete_claim(claim)
    cluster.restart()
    actions = {
        "none": lambda: None,
        "annotate": lambda: cluster.annotate(job, {"example.com/seen": "true"}),
        "unsuspend": lambda: suspend(cluster, value=False),
        "delete": lambda: sweep(cluster),
    }
    RequestHook(
        cluster, lambda verb, path, _: verb == "DELETE" and "/jobs/" in path, before=True, action=actions[meddling]
    )
    cluster.run(10)
    assert cluster.get(Job, job.name) is None
    assert cluster.commands() == commands


def test_startup_job_suspended_by_another_controller_is_deleted_and_reported_on_the_claim(cluster):
    cluster.machine()
    cluster.script("on", "m", seconds=15.0)
    claim = cluster.claim()
    cluster.run(3)
    suspend(cluster)
    cluster.run(2)
    assert (cluster.jobs(), cluster.commands()) == ([], ["on"])
    assert cluster.condition(cluster.refetch(claim), "JobLost").reason == "JobSuspended"
    assert cluster.reasons(claim.name).count("JobSuspended") == 1


@pytest.mark.parametrize(("finished", "commands"), [(False, []), (True, ["on"])])
def test_foreign_job_with_the_name_of_the_startup_job_is_deleted_only_when_finished(cluster, finished, commands):
    cluster.machine()
    cluster.machine("other", declare=False)
    cluster.kill()
    cluster.create_manual_claim("c")
    pod = {
        "restartPolicy": "Never",
        "nodeName": "host",
        "containers": [{"name": "c", "image": "i", "command": ["off", "other"]}],
    }
    spec = {"suspend": not finished, "template": {"spec": pod}}
    cluster.script("off", "other", sends=0)
    foreign = cluster.client.create_json(Job, {"metadata": {"name": "c-startup"}, "spec": spec}, "lab")
    cluster.run(5)
    cluster.start()
    cluster.run(20)
    assert (cluster.commands(), cluster.get(Job, "c-startup").uid != foreign.uid) == (commands, finished)


def test_pod_of_a_deleted_shutdown_job_is_stopped_within_a_second(cluster):
    cluster.delete_claim(cluster.ready(cluster.machine(boot_seconds=5.0, stop_seconds=200.0)))
    cluster.script("off", "m", hangs=True)
    cluster.until("running", lambda: running(cluster, "off"), within=60)
    (job,) = (job for job in cluster.jobs() if not job.finished)
    cluster.client.delete(Job, job.name, "lab", propagation="Orphan")
    assert cluster.until("stopped", lambda: all(pod.ended for pod in cluster.pods()), within=10, step=0.5) == 1
    cluster.run(3)
    assert cluster.condition(cluster.slot(), "JobLost").reason == "JobVanished"
