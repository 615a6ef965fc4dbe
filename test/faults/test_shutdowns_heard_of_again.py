"""A shutdown that ended and was accounted for is heard of again, after the next boot: it must not pay for that one."""

import pytest
from virtual.cluster import NAMESPACE
from virtual.queries import is_off_and_idle
from virtual.request_hooks import RequestHook, is_job_creation

from homelab_autoscaler.runtime import Request
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown

pytestmark = pytest.mark.faults


def follow(cluster):
    """The controller of operations looks at the slot now, with a cache that is up to date."""
    cluster.operator.sync_caches()
    cluster.operator.reconcilers["operation"].reconcile(Request(NAMESPACE, "m"))


@pytest.mark.slow
@pytest.mark.requirement("FIELD-58")
@pytest.mark.parametrize("dead", [False, True], ids=["a machine that came", "a machine that never came"])
def test_an_earlier_shutdown_does_not_pay_for_the_boot_after_it(cluster, dead):
    cluster.machine()
    cluster.delete_claim(cluster.ready())
    cluster.until("at rest", lambda: is_off_and_idle(cluster))
    cluster.set_behaviour("m", join_refused=dead)
    claim = cluster.claim() if dead else cluster.ready()
    cluster.until("asked", lambda: cluster.commands() == ["on", "off", "on"])
    strike = RequestHook(cluster, is_job_creation, action=lambda: follow(cluster))
    cluster.delete_claim(claim)
    cluster.until("the second shutdown's Job is made", lambda: strike.triggered)
    assert PendingShutdown.read(cluster.slot()).is_pending
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert cluster.commands() == ["on", "off", "on", "off"]
    cluster.until("at rest", lambda: is_off_and_idle(cluster), within=60)
    assert [job.name for job in cluster.jobs() if "shutdown" in job.name] == ["m-shutdown-1", "m-shutdown-2"]


def test_a_successor_notes_a_power_on_for_when_it_was_asked_and_not_for_when_it_found_it(cluster):
    cluster.machine(boot_seconds=2000)
    claim = cluster.claim()
    strike = RequestHook(cluster, lambda method, target, body: method == "PATCH" and b"suspend" in body, kills=True)
    cluster.until("released, and the manager dies", lambda: strike.triggered)
    released = cluster.clock.now()
    cluster.run(120)
    cluster.restart()
    cluster.until("noted", lambda: cluster.refetch(claim).status.power_requested_at)
    assert abs((cluster.refetch(claim).status.power_requested_at - released).total_seconds()) <= 2
