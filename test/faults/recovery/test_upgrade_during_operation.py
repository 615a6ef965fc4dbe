"""An operation started by the previous release completes after an upgrade, with no repeated command.

The previous release is simulated by removing the slot annotations that it did not write.
"""

import pytest
from virtual.queries import is_off_and_idle, job_commands
from virtual.request_hooks import RequestHook

from homelab_api import names
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.runtime import MergePatch

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]

NEW_ANNOTATIONS = (
    names.ANNOTATION_LOCK_LEASE,
    names.ANNOTATION_LOCK_FIRST_SEEN,
    names.ANNOTATION_PENDING_SHUTDOWN,
    names.ANNOTATION_MACHINE_IDENTITY,
)


def crash_after_write(cluster, nth):
    """Crash the operator after its nth write from now, if it makes that many."""
    left = iter(range(nth - 1, -1, -1))

    def is_nth_write(method, target, body):
        del body
        return method != "GET" and "dryRun" not in target and next(left) == 0

    return RequestHook(cluster, is_nth_write, kills_operator=True)


def upgrade(cluster, fault):
    """Stop the operator, remove the annotations unknown to the previous release, and start it again."""
    if fault.triggered:
        cluster.operator = None
    else:
        cluster.kill_operator()
    cluster.client.patch(Node, "m", "lab", MergePatch({"metadata": {"annotations": dict.fromkeys(NEW_ANNOTATIONS)}}))
    cluster.start()


@pytest.mark.parametrize("nth", [5, 7, 8, 13])
def test_startup_begun_before_upgrade_sends_one_power_on(cluster, nth):
    cluster.add_machine()
    cluster.run(5)
    fault = crash_after_write(cluster, nth)
    claim = cluster.create_claim()
    cluster.run(100)
    upgrade(cluster, fault)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=1500)
    assert job_commands(cluster) == ["on"]
    cluster.delete_claim(claim)
    cluster.until("idle", lambda: is_off_and_idle(cluster), within=1800)
    assert job_commands(cluster) == ["on", "off"]


@pytest.mark.parametrize("nth", [1, 3, 5, 13])
def test_shutdown_begun_before_upgrade_sends_one_power_off(cluster, nth):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    fault = crash_after_write(cluster, nth)
    cluster.delete_claim(claim)
    cluster.run(100)
    upgrade(cluster, fault)
    cluster.until("idle", lambda: is_off_and_idle(cluster), within=1800)
    cluster.run(900)
    assert job_commands(cluster) == ["on", "off"]
    ready_claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(ready_claim)
    cluster.until("idle", lambda: is_off_and_idle(cluster), within=1800)
    assert job_commands(cluster) == ["on", "off", "on", "off"]
