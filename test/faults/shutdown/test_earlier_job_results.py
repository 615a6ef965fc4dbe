"""A Job result that is processed late must be attributed to the right boot and time."""

import pytest
from virtual.cluster import NAMESPACE
from virtual.queries import is_off_and_idle
from virtual.request_hooks import RequestHook, is_job_creation

from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.runtime import Request
from homelab_autoscaler.slot.boot import Boot

pytestmark = pytest.mark.faults


def run_job_monitor(cluster):
    """Run the Job monitor for the slot now, with an up-to-date cache."""
    cluster.operator.sync_caches()
    cluster.operator.reconcilers["operation"].reconcile(Request(NAMESPACE, "m"))


@pytest.mark.exhaustive
@pytest.mark.parametrize("never_joins", [False, True], ids=["machine joined", "machine never joined"])
def test_earlier_shutdown_job_does_not_count_as_the_shutdown_of_a_later_boot(cluster, never_joins):
    cluster.add_machine()
    ready_claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(ready_claim)
    cluster.until("idle", lambda: is_off_and_idle(cluster))
    cluster.set_behaviour("m", join_refused=never_joins)
    claim = cluster.create_claim() if never_joins else cluster.claim_and_wait_until_ready()
    cluster.until("power-on sent", lambda: cluster.commands() == ["on", "off", "on"])
    cluster.set_power_script("off", "m", seconds=10)
    hook = RequestHook(cluster, is_job_creation, action=lambda: run_job_monitor(cluster))
    if never_joins:
        modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None, force=True)
    else:
        cluster.delete_claim(claim)
    cluster.until("the second shutdown Job is created", lambda: hook.triggered)
    assert not Boot.read(cluster.slot()).is_shut_down
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert cluster.commands() == ["on", "off", "on", "off"]
    cluster.until("idle", lambda: is_off_and_idle(cluster), within=60)
    assert [job.name for job in cluster.jobs() if "shutdown" in job.name] == ["m-shutdown-1", "m-shutdown-2"]


def test_power_requested_at_is_the_unsuspend_time_after_crash(cluster):
    cluster.add_machine(boot_seconds=2000)
    claim = cluster.create_claim()
    hook = RequestHook(
        cluster, lambda method, target, body: method == "PATCH" and b"suspend" in body, kills_operator=True
    )
    cluster.until("the operator crashes after unsuspending", lambda: hook.triggered)
    unsuspended_at = cluster.clock.now()
    cluster.run(120)
    cluster.restart()
    cluster.until("powerRequestedAt is set", lambda: cluster.refetch(claim).status.power_requested_at)
    assert abs((cluster.refetch(claim).status.power_requested_at - unsuspended_at).total_seconds()) <= 2
