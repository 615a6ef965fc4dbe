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


@pytest.mark.parametrize("rewrite", REWRITES)
def test_modified_shutdown_job_is_not_duplicated(cluster, rewrite):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.set_power_script("off", "m", seconds=150.0)
    cluster.delete_claim(claim)
    cluster.until("command sent", lambda: is_job_running(cluster, "off"), step=0.2)
    rewrite_jobs(cluster, rewrite)
    cluster.restart()
    cluster.run(100)
    assert cluster.commands() == ["on", "off"]
    assert not cluster.increase_size(), "the shutdown is still in progress"
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["on", "off"]
