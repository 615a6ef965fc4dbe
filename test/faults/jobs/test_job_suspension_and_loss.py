"""Another actor deletes, suspends or unsuspends a power Job. Each attempt sends at most one command."""

import pytest
from virtual.operator import OperatorKilled
from virtual.queries import is_off_and_idle
from virtual.request_hooks import RequestHook

from homelab_api.core import Job
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.lifecycle.jobs.client import JobClient
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

pytestmark = pytest.mark.faults


def is_job_running(cluster, command):
    return cluster.commands()[-1:] == [command] and any(not job.finished for job in cluster.jobs())


def suspend_jobs(cluster, *, value=True):
    for job in cluster.jobs():
        if not job.finished and job.suspended is not value:
            cluster.client.patch(Job, job.name, "lab", MergePatch({"spec": {"suspend": value}}))


def delete_jobs(cluster):
    for job in cluster.jobs():
        cluster.client.delete(Job, job.name, "lab", propagation="Background")


def crash_before_unsuspend(cluster):
    """Make the operator crash just before it unsuspends a Job."""

    def before(method, target, body):
        if method == "PATCH" and "/jobs/" in target and b"suspend" in body:
            raise OperatorKilled

    cluster.operator.client.transport.before = before


@pytest.mark.slow
@pytest.mark.parametrize(
    ("interfere", "restarted", "shutdown_of"),
    [
        (delete_jobs, False, "unclaimed machine"),
        (delete_jobs, True, "deleted claim"),
        (suspend_jobs, False, "deleted claim"),
    ],
)
@pytest.mark.matrix
def test_lost_shutdown_job_is_reported_and_not_retried_immediately(cluster, interfere, restarted, shutdown_of):
    cluster.add_machine(stop_seconds=60.0, on=shutdown_of == "unclaimed machine")
    if shutdown_of == "deleted claim":
        claim = cluster.claim_and_wait_until_ready()
        cluster.delete_claim(claim)
    cluster.set_power_script("off", "m", seconds=15.0)
    cluster.until("command sent", lambda: is_job_running(cluster, "off"), step=0.2)
    before = len(cluster.commands())
    interfere(cluster)
    if restarted:
        cluster.restart()
    cluster.run(2)
    reason = "JobDeleted" if interfere is delete_jobs else "JobSuspended"
    assert reason in cluster.reasons()
    assert cluster.condition(cluster.slot(), "JobFailed")
    assert reason in cluster.reasons()
    assert not cluster.increase_size()
    cluster.run(110)
    assert len(cluster.commands()) == before, "the operator must first wait to see if the machine powers off"
    cluster.scripts.scripts.clear()
    cluster.until("off and idle", lambda: is_off_and_idle(cluster, expect_node_deleted=False), within=7200)
    assert cluster.commands().count("off") <= 2, "at most one more power-off may be sent as confirmation"


@pytest.mark.exhaustive
def test_repeatedly_suspended_shutdown_runs_once_per_attempt(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.set_power_script("off", "m", commands_sent=0, seconds=15.0)
    cluster.delete_claim(claim)
    end = cluster.seconds + 900
    while cluster.seconds < end:
        suspend_jobs(cluster)
        cluster.run(0.5)
    shutdown_runs = [job for command, _, job in cluster.scripts.runs if command == "off"]
    assert len(shutdown_runs) <= 3, "the attempt limit"
    assert len(set(shutdown_runs)) == len(shutdown_runs), "no Job ran twice"
    assert cluster.power() == "up"
    assert cluster.condition(cluster.slot(), "NeedsHuman")


@pytest.mark.slow
@pytest.mark.parametrize("interfere", [delete_jobs, suspend_jobs])
@pytest.mark.matrix
def test_lost_startup_job_neither_fails_claim_nor_reruns(cluster, interfere):
    cluster.add_machine()
    cluster.set_power_script("on", "m", seconds=15.0)
    claim = cluster.create_claim()
    cluster.until("command sent", lambda: is_job_running(cluster, "on"), step=0.2)
    interfere(cluster)
    cluster.restart()
    cluster.run(2)
    assert ("JobSuspended" in cluster.reasons(claim.name)) is (interfere is suspend_jobs)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    assert cluster.commands() == ["on"]


@pytest.mark.exhaustive
def test_startup_job_that_failed_and_vanished_fails_the_claim_at_its_deadline(cluster):
    cluster.add_machine()
    cluster.set_power_script("on", "m", commands_sent=0, seconds=5.0, code=1)
    claim = cluster.create_claim()
    cluster.until("running", lambda: any(job.status.start_time for job in cluster.jobs()), step=0.2)
    cluster.kill_operator()
    cluster.run(10)
    delete_jobs(cluster)
    cluster.start()
    cluster.until("failed", lambda: cluster.phase(claim) == "failed")
    found = cluster.refetch(claim)
    assert found.status.reason == "DeadlineExceeded"


@pytest.mark.parametrize("operation", ["boot", "shutdown"])
@pytest.mark.matrix
def test_job_unsuspended_by_another_actor_is_deleted_immediately(cluster, operation):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready() if operation == "shutdown" else None
    command_count = len(cluster.commands())
    cluster.set_power_script("on" if operation == "boot" else "off", "m", commands_sent=0, seconds=200.0)

    crash_before_unsuspend(cluster)
    if operation == "boot":
        claim = cluster.create_claim()
    else:
        cluster.delete_claim(claim)
    cluster.until("suspended", lambda: any(job.suspended for job in cluster.jobs()), step=0.2)
    cluster.run(1)
    (waiting,) = [job for job in cluster.jobs() if job.suspended]
    suspend_jobs(cluster, value=False)
    cluster.run(1)
    cluster.restart()
    cluster.run(2)
    assert all(job.uid != waiting.uid for job in cluster.jobs())
    assert "JobResumedExternally" in cluster.reasons()
    assert len(cluster.commands()) == command_count
    cluster.scripts.scripts.clear()
    if operation == "shutdown":
        cluster.until("off and idle", lambda: is_off_and_idle(cluster), within=7200)
        assert cluster.commands() == ["on", "off"]


def test_job_that_was_suspended_again_cannot_be_unsuspended_twice(cluster):
    """A paused former leader may still hold a copy of the Job from before it was unsuspended."""
    cluster.add_machine()
    crash_before_unsuspend(cluster)
    claim = cluster.create_claim()
    cluster.until("suspended", lambda: any(job.suspended for job in cluster.jobs()), step=0.2)
    cluster.run(1)
    cluster.kill_operator()
    jobs = JobClient(cluster.client, cluster.clock, cluster.settings)
    (before,) = cluster.jobs()
    assert jobs.unsuspend(before, f"lease/1/{claim.uid}")
    suspend_jobs(cluster)
    assert not jobs.unsuspend(before, f"lease/0/{claim.uid}")
    (after,) = cluster.jobs()
    assert not jobs.unsuspend(after, f"lease/2/{claim.uid}")
    assert all(job.suspended for job in cluster.jobs())


@pytest.mark.slow
def test_suspended_job_missing_from_shutdown_record_is_recorded_before_it_runs(cluster):
    cluster.add_machine(on=True, stop_seconds=60.0)
    crash_before_unsuspend(cluster)
    cluster.until("suspended", lambda: any(job.suspended for job in cluster.jobs()), within=120, step=0.2)
    cluster.kill_operator()
    (job,) = cluster.jobs()
    shutdown_record = ShutdownProgress().serialize()
    body = {"metadata": {"annotations": {ShutdownProgress.annotation: shutdown_record}}}
    cluster.client.patch(Node, "m", "lab", MergePatch(body))
    cluster.start()
    cluster.until("command sent", lambda: cluster.commands() == ["off"], step=0.2)
    record = ShutdownProgress.read(cluster.slot())
    assert record.job_name == job.name
    assert record.last_attempt_job_name == job.name
    assert record.in_progress


@pytest.mark.slow
def test_deleting_copied_job_keeps_running_shutdown_open(cluster):
    cluster.add_machine(stop_seconds=60.0)
    claim = cluster.claim_and_wait_until_ready()
    cluster.set_power_script("off", "m", seconds=40.0)
    cluster.delete_claim(claim)
    cluster.until("command sent", lambda: is_job_running(cluster, "off"), step=0.2)
    (job,) = [job for job in cluster.jobs() if not job.finished]
    raw = cluster.raw("batch", "jobs", job.name)
    metadata = {"name": "m-shutdown-7", "labels": raw["metadata"]["labels"]}
    template = {"metadata": {}, "spec": raw["spec"]["template"]["spec"]}
    spec = {"suspend": True, "backoffLimit": 0, "template": template}
    cluster.client.create_json(Job, {"metadata": metadata, "spec": spec}, "lab")
    cluster.run(5)
    assert [entry.name for entry in cluster.jobs() if not entry.finished] == [job.name]
    shutdown_record = ShutdownProgress.read(cluster.slot())
    assert shutdown_record.job_name == job.name
    assert shutdown_record.in_progress
    assert not cluster.increase_size()


@pytest.mark.parametrize(
    ("interference", "may_have_run"), [("none", False), ("annotate", False), ("unsuspend", True), ("delete", True)]
)
@pytest.mark.matrix
def test_job_that_changes_while_its_boot_is_cancelled_is_awaited_if_it_may_have_run(
    cluster, interference, may_have_run
):
    cluster.add_machine()
    crash_before_unsuspend(cluster)
    claim = cluster.create_claim()
    cluster.run(2)
    (job,) = cluster.jobs()
    cluster.delete_claim(claim)
    cluster.restart()
    actions = {
        "none": lambda: None,
        "annotate": lambda: cluster.annotate(job, {"example.com/seen": "true"}),
        "unsuspend": lambda: suspend_jobs(cluster, value=False),
        "delete": lambda: delete_jobs(cluster),
    }
    RequestHook(
        cluster, lambda verb, path, _: verb == "DELETE" and "/jobs/" in path, before=True, action=actions[interference]
    )
    cluster.run(10)
    assert cluster.get(Job, job.name) is None
    assert (cluster.commands(), cluster.phase(claim) != "gone") == ([], may_have_run)


def test_startup_job_suspended_by_another_controller_is_deleted_and_reported_on_the_claim(cluster):
    cluster.add_machine()
    cluster.set_power_script("on", "m", seconds=15.0)
    claim = cluster.create_claim()
    cluster.run(3)
    suspend_jobs(cluster)
    cluster.run(2)
    assert cluster.jobs() == []
    assert cluster.commands() == ["on"]
    assert cluster.condition(cluster.refetch(claim), "JobLost").reason == "JobSuspended"
    assert cluster.reasons(claim.name).count("JobSuspended") == 1


@pytest.mark.slow
@pytest.mark.parametrize(("finished", "commands"), [(False, []), (True, ["on"])])
def test_foreign_job_with_the_name_of_the_startup_job_is_deleted_only_when_finished(cluster, finished, commands):
    cluster.add_machine()
    cluster.add_machine("other", create_slot=False)
    cluster.kill_operator()
    cluster.create_manual_claim("c")
    pod = {
        "restartPolicy": "Never",
        "nodeName": "host",
        "containers": [{"name": "c", "image": "i", "command": ["off", "other"]}],
    }
    spec = {"suspend": not finished, "template": {"spec": pod}}
    cluster.set_power_script("off", "other", commands_sent=0)
    foreign = cluster.client.create_json(Job, {"metadata": {"name": "c-startup"}, "spec": spec}, "lab")
    cluster.run(5)
    cluster.start()
    cluster.run(20)
    assert cluster.commands() == commands
    was_replaced = cluster.get(Job, "c-startup").uid != foreign.uid
    assert was_replaced == finished


@pytest.mark.slow
def test_pod_of_a_deleted_shutdown_job_is_stopped_within_a_second(cluster):
    cluster.add_machine(boot_seconds=5.0, stop_seconds=200.0)
    claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(claim)
    cluster.set_power_script("off", "m", hangs=True)
    cluster.until("running", lambda: is_job_running(cluster, "off"), within=60)
    (job,) = (job for job in cluster.jobs() if not job.finished)
    cluster.client.delete(Job, job.name, "lab", propagation="Orphan")
    assert cluster.until("stopped", lambda: all(pod.ended for pod in cluster.pods()), within=10, step=0.5) == 1
    cluster.run(3)
    assert "was deleted" in cluster.condition(cluster.slot(), "JobFailed").message
