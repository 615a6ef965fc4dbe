"""Power Jobs that are deleted, or that cannot run because of a quota or a missing image."""

import pytest
from virtual.queries import is_off_and_idle

from homelab_api.core import Job, Pod
from kube_sandbox.apiserver import Fault

pytestmark = pytest.mark.faults


def delete_jobs(cluster, *, only_running=True):
    """Delete the unfinished Jobs (all Jobs if `only_running` is false) and every pod."""
    for job in cluster.jobs():
        if not only_running or not job.finished:
            cluster.client.delete(Job, job.name, "lab", propagation="Background")
    for pod in cluster.pods():
        cluster.client.delete(Pod, pod.name, "lab", grace_period=0)


@pytest.mark.slow
def test_startup_job_deleted_while_running_neither_fails_claim_nor_reruns(cluster):
    cluster.add_machine()
    cluster.set_power_script("on", "m", hangs=True)
    claim = cluster.create_claim()
    cluster.until("power-on sent", lambda: cluster.commands() == ["on"], step=0.2)
    delete_jobs(cluster)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    assert cluster.commands() == ["on"], "the machine booted, so the lost Job does not matter"


@pytest.mark.exhaustive
def test_startup_job_deleted_before_power_on_fails_claim_at_deadline(cluster):
    cluster.add_machine()
    cluster.set_power_script("on", "m", commands_sent=0, hangs=True)
    claim = cluster.create_claim()
    cluster.until("running", lambda: any(job.status.start_time for job in cluster.jobs()))
    cluster.run(5)
    delete_jobs(cluster)
    cluster.until("failed", lambda: cluster.phase(claim) == "failed")
    assert cluster.reason(claim) == "DeadlineExceeded"
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    assert set(cluster.commands()) <= {"off"}


@pytest.mark.exhaustive
@pytest.mark.parametrize("when", ["booting", "off"])
def test_deleting_all_jobs_in_namespace_repeats_no_command(cluster, when):
    cluster.add_machine()
    claim = cluster.create_claim()
    cluster.until("power-on sent", lambda: any(job.succeeded for job in cluster.jobs()))
    if when != "booting":
        cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    if when == "off":
        cluster.delete_claim(claim)
        cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    delete_jobs(cluster, only_running=False)
    cluster.run(1200)
    assert cluster.commands() == (["on", "off"] if when == "off" else ["on"])
    if when != "off":
        assert cluster.phase(claim) == "ready"
        cluster.delete_claim(claim)
        cluster.until("off and idle", lambda: is_off_and_idle(cluster))
        assert cluster.commands() == ["on", "off"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("when", ["boot", "shutdown"])
def test_denied_job_pod_is_reported_and_operation_ends_in_time(cluster, when):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready() if when == "shutdown" else None
    denial = Fault(kind="error", verb="create", resource="pods", namespace="lab", code=403, message="exceeded quota")
    rule = cluster.call_in_loop(lambda: cluster.plane.server.faults.add(denial))
    if when == "boot":
        claim = cluster.create_claim()
        elapsed = cluster.until("failed", lambda: cluster.phase(claim) == "failed")
        assert elapsed <= cluster.settings.autoscaler_max_node_provision_time
        assert cluster.reason(claim) == "DeadlineExceeded"
        assert "exceeded quota" in cluster.refetch(claim).status.message
    else:
        cluster.delete_claim(claim)
        cluster.until("reported", lambda: "RequestDenied" in cluster.reasons("m"), within=60)
        cluster.run(1800)
        assert cluster.power() == "up"
        assert cluster.phase(claim) == "ready", "the deleted claim remains while the machine is on"
    assert cluster.commands() == (["on"] if when == "shutdown" else [])
    cluster.call_in_loop(lambda: cluster.plane.server.faults.remove(rule))
    cluster.until("off and idle", lambda: is_off_and_idle(cluster), within=600)
    assert cluster.commands() == (["on", "off"] if when == "shutdown" else []), (
        "no shutdown is needed if no power-on was sent"
    )
