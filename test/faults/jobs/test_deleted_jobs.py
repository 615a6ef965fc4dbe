"""Power Jobs that are deleted."""

import pytest
from virtual.queries import is_off_and_idle

from homelab_api.core import Job, Pod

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
