"""The release before knew neither debts on slots, nor the Lease in a lock, nor marks of a release on Jobs: what it left
in the middle of an operation is brought to its end, with each power command sent once."""

import pytest
from virtual.queries import is_off_and_idle, job_commands
from virtual.request_hooks import RequestHook

from homelab_api import names
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults

NEW_MARKS = (
    names.ANNOTATION_LOCK_LEASE,
    names.ANNOTATION_LOCK_SEEN,
    names.ANNOTATION_POWER_DEBT,
    names.ANNOTATION_MACHINE,
)


def die_at(cluster, nth):
    """The operator dies after its nth write from now on, if it makes so many."""
    left = iter(range(nth - 1, -1, -1))

    def last(method, target, body):
        del body
        return method != "GET" and "dryRun" not in target and next(left) == 0

    return RequestHook(cluster, last, kills=True)


def upgrade(cluster, strike):
    """The new release finds what the former one could have written."""
    if strike.triggered:
        cluster.operator = None
    else:
        cluster.kill()
    cluster.client.patch(Node, "m", "lab", MergePatch({"metadata": {"annotations": dict.fromkeys(NEW_MARKS)}}))
    cluster.start()


@pytest.mark.slow
@pytest.mark.parametrize("nth", range(1, 15, 2))
def test_a_boot_that_the_former_release_had_begun_is_one_power_on_and_its_end_one_power_off(cluster, nth):
    cluster.machine()
    cluster.run(5)
    strike = die_at(cluster, nth)
    claim = cluster.claim()
    cluster.run(100)
    upgrade(cluster, strike)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=1500)
    assert job_commands(cluster) == ["on"]
    cluster.delete_claim(claim)
    cluster.until("rest", lambda: is_off_and_idle(cluster), within=1800)
    assert job_commands(cluster) == ["on", "off"]


@pytest.mark.parametrize("nth", range(1, 17, 2))
@pytest.mark.matrix
def test_a_shutdown_that_the_former_release_had_begun_is_one_power_off_and_the_slot_boots_again(cluster, nth):
    cluster.machine()
    claim = cluster.ready()
    strike = die_at(cluster, nth)
    cluster.delete_claim(claim)
    cluster.run(100)
    upgrade(cluster, strike)
    cluster.until("rest", lambda: is_off_and_idle(cluster), within=1800)
    cluster.run(900)
    assert job_commands(cluster) == ["on", "off"]
    cluster.delete_claim(cluster.ready())
    cluster.until("rest", lambda: is_off_and_idle(cluster), within=1800)
    assert job_commands(cluster) == ["on", "off", "on", "off"]
