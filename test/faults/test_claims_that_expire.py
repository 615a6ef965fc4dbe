"""A claim by hand may say until when it wants its machine. Then it ends as if its owner had withdrawn it.

On virtual time: a boot takes about a minute.
"""

from datetime import timedelta

import pytest
from virtual.cluster import NAMESPACE, VirtualCluster
from virtual.operator import OperatorKilled
from virtual.queries import is_off_and_idle
from virtual.request_hooks import RequestHook

from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call, NodeClaim
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults

WANTED = 600


def for_a_while(cluster, seconds=WANTED):
    """`homelab-autoscaler claim m --for …`."""
    return cluster.claim("m", Call.MANUAL, expires_at=cluster.time.now() + timedelta(seconds=seconds))


def move(cluster, claim, seconds):
    """`kubectl patch`: the end is that many seconds from now; None for no end."""
    until = None if seconds is None else format_time(cluster.time.now() + timedelta(seconds=seconds))
    cluster.client.patch(NodeClaim, claim.name, NAMESPACE, MergePatch({"spec": {"expiresAt": until}}))


def ends_well(cluster, commands, reason="Expired"):
    """The machine was sent just that, is off and free, and its slot remembers why, and no failure."""
    cluster.until("over", lambda: cluster.slot().status.last_claim is not None and is_off_and_idle(cluster))
    assert cluster.commands() == commands
    last = cluster.slot().status.last_claim
    assert (last.phase, last.reason, last.streak_at) == ("completed", reason, None)
    assert not cluster.reasons("ClaimFailed")


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-90")
def test_when_its_time_is_over_a_machine_is_drained_and_switched_off(cluster):
    cluster.machine()
    claim = for_a_while(cluster)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    cluster.pod("app")
    cluster.create_pdb("keep", {"app": "app"})
    cluster.run((claim.spec.expires_at - cluster.time.now()).total_seconds() - 2)
    assert (cluster.refetch(claim).deleting, cluster.node().spec.unschedulable) == (False, False)
    cluster.run(4)
    assert (cluster.refetch(claim).deleting, cluster.node().spec.unschedulable) == (True, True)
    assert cluster.commands() == ["on"]  # The pod has the time that the pool gives it.
    ends_well(cluster, ["on", "off"])


@pytest.mark.requirement("CLAIM-90")
def test_a_boot_whose_time_ends_in_the_middle_of_it_is_reversed_and_no_failure(cluster):
    cluster.machine()
    claim = for_a_while(cluster, 30)
    cluster.until("booting", lambda: cluster.phase(claim) == "booting")
    ends_well(cluster, ["on", "off"])


@pytest.mark.requirement("CLAIM-90")
def test_a_claim_whose_boot_had_not_begun_ends_and_its_machine_is_never_asked(cluster):
    cluster.machine()
    cluster.run(1)
    cluster.kill()
    claim = for_a_while(cluster)
    cluster.run(WANTED + 5)
    cluster.start()
    cluster.until("ended", lambda: cluster.phase(claim) == "completed", within=5)
    assert "no boot had begun" in cluster.refetch(claim).status.message
    ends_well(cluster, [])


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-91")
@pytest.mark.parametrize("away", [WANTED, 3 * WANTED])
def test_a_manager_that_was_away_at_the_instant_ends_the_claim_when_it_is_back(cluster, away):
    cluster.machine()
    claim = for_a_while(cluster)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    cluster.kill()
    cluster.run(away)
    cluster.start()
    cluster.until("withdrawn", lambda: cluster.refetch(claim).deleting, within=5)
    ends_well(cluster, ["on", "off"])


@pytest.mark.slow
def test_a_claim_that_was_withdrawn_before_keeps_its_reason_when_its_time_ends_in_the_drain(cluster):
    cluster.machine()
    claim = for_a_while(cluster, 200)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    cluster.pod("app")
    cluster.create_pdb("keep", {"app": "app"})
    cluster.client.delete(NodeClaim, claim.name, NAMESPACE)
    cluster.until("time over", lambda: cluster.time.now() > claim.spec.expires_at + timedelta(seconds=10))
    assert cluster.commands() == ["on"]
    ends_well(cluster, ["on", "off"], "DeletedByHand")


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-92")
@pytest.mark.parametrize("longer", [2 * WANTED, None])
def test_an_end_that_is_moved_counts_as_if_it_had_always_been_there(cluster, longer):
    cluster.machine()
    claim = for_a_while(cluster)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    move(cluster, claim, longer)
    cluster.run(WANTED + 60)
    assert (cluster.phase(claim), cluster.refetch(claim).deleting) == ("ready", False)
    move(cluster, claim, 30)
    cluster.run(28)
    assert not cluster.refetch(claim).deleting
    cluster.run(4)
    assert cluster.refetch(claim).deleting
    ends_well(cluster, ["on", "off"])


def deletes_claim(method, target, body):
    del body
    return method == "DELETE" and "/nodeclaims/" in target


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-92")
def test_more_time_that_is_given_in_the_last_instant_is_given(cluster):
    cluster.machine()
    claim = for_a_while(cluster)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    strike = RequestHook(cluster, deletes_claim, before=True, action=lambda: move(cluster, claim, WANTED))
    cluster.until("struck", lambda: strike.triggered)
    cluster.run(60)
    assert (cluster.phase(claim), cluster.refetch(claim).deleting, cluster.commands()) == ("ready", False, ["on"])
    ends_well(cluster, ["on", "off"])


def makes_job(method, target, body):
    del body
    return method == "POST" and target.partition("?")[0].endswith("/jobs")


@pytest.mark.requirement("CLAIM-90")
def test_a_machine_is_not_asked_to_start_for_a_claim_whose_time_ended_before_the_release(cluster):
    cluster.machine()
    cluster.run(1)
    claims = []
    strike = RequestHook(cluster, makes_job, action=lambda: move(cluster, claims[0], -1))
    claims.append(for_a_while(cluster))
    cluster.until("struck", lambda: strike.triggered)
    cluster.until("over", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == []
    assert cluster.slot().status.last_claim.reason == "Expired"


@pytest.mark.requirement("CLAIM-93")
def test_a_schedule_goes_on_with_a_machine_that_somebody_had_until_then(cluster):
    cluster.machine()
    claim = for_a_while(cluster)  # Until 09:10; the window is open from 09:05 to 09:20.
    cluster.schedule()
    cluster.until("over", lambda: cluster.refetch(claim) is None)
    cluster.until("claimed", lambda: any(one.wants_machine for one in cluster.claims()), within=300)
    assert cluster.claims()[0].spec.call == "Schedule"


class Killer:
    """Ends the operator at its write number `at`, counted from now on."""

    def __init__(self, cluster, at, *, after):
        self.writes = 0
        self.struck = False
        self._at = at
        wire = cluster.operator.client.transport
        if after:
            wire.after = self._strike
        else:
            wire.before = self._strike

    def _strike(self, method, _target, _body):
        if method == "GET" or self.struck:
            return
        self.writes += 1
        if self.writes == self._at:
            self.struck = True
            raise OperatorKilled


def play(at, *, after):
    """A claim whose time ends, with a manager that dies at one of its writes from then on; how many there were."""
    with VirtualCluster() as cluster:
        cluster.start()
        cluster.machine()
        claim = for_a_while(cluster, 120)
        cluster.until("ready", lambda: cluster.phase(claim) == "ready")
        cluster.until("soon over", lambda: cluster.time.now() > claim.spec.expires_at - timedelta(seconds=5))
        killer = Killer(cluster, at, after=after)
        cluster.until("gone or dead", lambda: killer.struck or cluster.phase(claim) == "gone")
        writes = killer.writes
        if killer.struck:
            cluster.restart()
        ends_well(cluster, ["on", "off"])
        assert cluster.phase(claim) == "gone"
        assert killer.struck is bool(at)
        return writes


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-91")
def test_a_manager_killed_at_any_write_of_the_end_changes_nothing():
    writes = play(0, after=False)
    assert writes >= 10
    for at in range(1, writes + 1):
        for after in (False, True):
            try:
                play(at, after=after)
            except AssertionError as error:
                raise AssertionError(f"{'after' if after else 'before'} write {at}: {error}") from error
