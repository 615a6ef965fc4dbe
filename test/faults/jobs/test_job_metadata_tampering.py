"""The operator keeps tracking a running power Job after its labels or owner references are changed."""

import pytest
from virtual.queries import is_off_and_idle

from homelab_api import names
from homelab_api.core import Job
from homelab_autoscaler.runtime import MergePatch

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]

REWRITES = {
    "labels": {"labels": dict.fromkeys((names.LABEL_NODE, names.LABEL_JOB_TYPE, names.LABEL_NODECLAIM))},
    "another slot's label": {"labels": {names.LABEL_NODE: "other"}},
    "another kind": {"labels": {names.LABEL_JOB_TYPE: "reclaim"}},
    "owners": {"ownerReferences": None},
    "labels and owners": {
        "labels": dict.fromkeys((names.LABEL_NODE, names.LABEL_JOB_TYPE, names.LABEL_NODECLAIM)),
        "ownerReferences": None,
    },
}


def rewrite_jobs(cluster, rewrite):
    for job in cluster.jobs():
        cluster.client.patch(Job, job.name, "lab", MergePatch({"metadata": REWRITES[rewrite]}))


def is_job_running(cluster, command):
    return cluster.commands()[-1:] == [command] and any(not job.finished for job in cluster.jobs())


@pytest.mark.parametrize(
    ("rewrite", "restarted"),
    [("another slot's label", True), ("owners", True)],
)
def test_modified_startup_job_is_still_tracked_and_blocks_scale_up(cluster, rewrite, restarted):
    cluster.add_machine(boot_seconds=200.0)
    cluster.set_power_script("on", "m", seconds=60.0)
    claim = cluster.create_claim()
    cluster.until("command sent", lambda: is_job_running(cluster, "on"), step=0.2)
    rewrite_jobs(cluster, rewrite)
    if restarted:
        cluster.restart()
    cluster.delete_claim(claim)
    cluster.run(1)
    assert not cluster.increase_size(), "the machine is still booting"
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["on", "off"]


@pytest.mark.parametrize(
    ("rewrite", "restarted"),
    [("labels", True), ("another kind", True), ("labels and owners", True)],
)
def test_modified_shutdown_job_is_not_duplicated(cluster, rewrite, restarted):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.set_power_script("off", "m", seconds=150.0)
    cluster.delete_claim(claim)
    cluster.until("command sent", lambda: is_job_running(cluster, "off"), step=0.2)
    rewrite_jobs(cluster, rewrite)
    if restarted:
        cluster.restart()
    cluster.run(100)
    assert cluster.commands() == ["on", "off"]
    assert not cluster.increase_size(), "the shutdown is still in progress"
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["on", "off"]
