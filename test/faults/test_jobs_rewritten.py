"""Labels and owners of a running lifecycle Job are rewritten by somebody: it stays what it is. On virtual time."""

import pytest
from virtual.queries import is_off_and_idle

from homelab_api import names
from homelab_api.core import Job
from homelab_autoscaler.runtime import MergePatch

pytestmark = [pytest.mark.faults, pytest.mark.slow]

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


def rewrite(cluster, how):
    for job in cluster.jobs():
        cluster.client.patch(Job, job.name, "lab", MergePatch({"metadata": REWRITES[how]}))


def running(cluster, command):
    return cluster.commands()[-1:] == [command] and any(not job.finished for job in cluster.jobs())


@pytest.fixture(params=[False, True], ids=["same manager", "new manager"])
def restarted(request):
    return request.param


@pytest.mark.parametrize("how", REWRITES)
def test_a_running_startup_job_is_followed_and_its_slot_not_offered(cluster, how, restarted):
    cluster.machine(boot_seconds=200.0)
    cluster.script("on", "m", seconds=60.0)
    claim = cluster.claim()
    cluster.until("asked", lambda: running(cluster, "on"), step=0.2)
    rewrite(cluster, how)
    if restarted:
        cluster.restart()
    cluster.delete_claim(claim)
    cluster.run(1)
    assert not cluster.increase(), "its machine is on its way"
    cluster.until("free", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["on", "off"]


@pytest.mark.parametrize("how", REWRITES)
def test_a_boot_whose_job_was_rewritten_becomes_ready(cluster, how, restarted):
    cluster.machine()
    cluster.script("on", "m", seconds=20.0)
    claim = cluster.claim()
    cluster.until("asked", lambda: running(cluster, "on"), step=0.2)
    rewrite(cluster, how)
    if restarted:
        cluster.restart()
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    assert cluster.commands() == ["on"]


@pytest.mark.requirement("FIELD-117")
@pytest.mark.parametrize("how", REWRITES)
def test_a_running_shutdown_job_is_not_made_a_second_time(cluster, how, restarted):
    cluster.machine()
    claim = cluster.ready()
    cluster.script("off", "m", seconds=150.0)
    cluster.delete_claim(claim)
    cluster.until("asked", lambda: running(cluster, "off"), step=0.2)
    rewrite(cluster, how)
    if restarted:
        cluster.restart()
    cluster.run(100)
    assert cluster.commands() == ["on", "off"]
    assert not cluster.increase(), "its shutdown is under way"
    cluster.until("free", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["on", "off"]
