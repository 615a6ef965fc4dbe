"""A shutdown that ended and was accounted for is heard of again, after the next boot: it must not pay for that one."""

import pytest
from virtual.cluster import NAMESPACE
from virtual.rest import at_rest
from virtual.strikes import Strike, makes_shutdown_job

from homelab_autoscaler.claim.slot_debt import SlotDebt
from homelab_autoscaler.runtime import Request

pytestmark = pytest.mark.faults


def follow(cluster):
    """The controller of operations looks at the slot now, with a cache that is up to date."""
    cluster.operator.before_turn()
    cluster.operator.reconcilers["operation"].reconcile(Request(NAMESPACE, "m"))


@pytest.mark.slow
@pytest.mark.requirement("FIELD-58")
@pytest.mark.parametrize("dead", [False, True], ids=["a machine that came", "a machine that never came"])
def test_an_earlier_shutdown_does_not_pay_for_the_boot_after_it(cluster, dead):
    cluster.machine()
    cluster.unclaim(cluster.ready())
    cluster.until("at rest", lambda: at_rest(cluster))
    cluster.behave("m", join_refused=dead)
    claim = cluster.claim() if dead else cluster.ready()
    cluster.until("asked", lambda: cluster.commands() == ["on", "off", "on"])
    strike = Strike(cluster, makes_shutdown_job, does=lambda: follow(cluster))
    cluster.unclaim(claim)
    cluster.until("the second shutdown's Job is made", lambda: strike.struck)
    assert SlotDebt.read(cluster.slot()).stands
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert cluster.commands() == ["on", "off", "on", "off"]
    cluster.until("at rest", lambda: at_rest(cluster), within=60)
    assert [job.name for job in cluster.jobs() if "shutdown" in job.name] == ["m-shutdown-1", "m-shutdown-2"]


def test_a_successor_notes_a_power_on_for_when_it_was_asked_and_not_for_when_it_found_it(cluster):
    cluster.machine(boot_seconds=2000)
    claim = cluster.claim()
    strike = Strike(cluster, lambda method, target, body: method == "PATCH" and b"suspend" in body, kills=True)
    cluster.until("released, and the manager dies", lambda: strike.struck)
    released = cluster.clock.now()
    cluster.run(120)
    cluster.restart()
    cluster.until("noted", lambda: cluster.fresh(claim).status.power_requested_at)
    assert abs((cluster.fresh(claim).status.power_requested_at - released).total_seconds()) <= 2
