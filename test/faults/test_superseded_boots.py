"""A boot that is superseded: the machine that is coming up serves the newer claim, and is told once to start."""

import pytest
from virtual.cluster import NAMESPACE, VirtualCluster
from virtual.operator import OperatorKilled
from virtual.queries import is_off_and_idle

from homelab_api.core import Job
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.settings import Settings

pytestmark = [pytest.mark.faults, pytest.mark.timeout(300)]


def asked(cluster):
    """A claim whose machine was told to start a moment ago, while the script that told it still runs."""
    claim = cluster.claim()
    cluster.until("asked", lambda: cluster.commands() == ["on"], step=0.1)
    cluster.run(1 - cluster.seconds % 1)
    return claim


def job_is_over(cluster):
    return all(job.finished for job in cluster.jobs())


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-99", "FIELD-59")
@pytest.mark.parametrize("seconds", [0.5, 5, 40, 90])
@pytest.mark.parametrize("later", [0, 20, 50])
@pytest.mark.matrix
def test_a_machine_that_is_coming_up_serves_the_claim_that_superseded_its_own(cluster, seconds, later):
    cluster.machine()
    cluster.script("on", "m", seconds=seconds)
    old = asked(cluster)
    cluster.run(later)
    new = cluster.create_manual_claim("newer")
    cluster.until("ready", lambda: cluster.phase(new) == "ready", within=700)
    assert cluster.reason(old) == "Superseded"
    assert cluster.commands() == ["on"]
    cluster.until("let go", lambda: not cluster.refetch(old).committed, within=60)
    cluster.delete_claim(new)
    cluster.until("gone", lambda: cluster.phase(new) == "gone")
    assert cluster.commands() == ["on", "off"]
    assert cluster.power() == "off"


@pytest.mark.requirement("CLAIM-99")
def test_of_three_claims_that_supersede_each_other_one_command_is_sent(cluster):
    cluster.machine()
    asked(cluster)
    cluster.create_manual_claim("second")
    cluster.run(5)
    last = cluster.create_manual_claim("third")
    cluster.until("ready", lambda: cluster.phase(last) == "ready")
    assert cluster.commands() == ["on"]


def test_while_the_predecessors_job_runs_the_claim_says_what_it_waits_for(cluster):
    cluster.machine(boot_seconds=200)
    cluster.script("on", "m", seconds=30)
    old = asked(cluster)
    new = cluster.create_manual_claim("newer")
    cluster.run(10)
    waiting = cluster.condition(cluster.refetch(new), "Waiting")
    assert (waiting.reason, cluster.condition(cluster.slot(), SlotCondition.WAITING).reason) == (
        "PredecessorBoots",
    ) * 2
    assert cluster.refetch(old).status.job_name in waiting.message
    cluster.until("taken over", lambda: cluster.phase(new) == "booting")
    assert not cluster.condition(cluster.refetch(new), "Waiting")
    assert old.name in cluster.refetch(new).status.message


@pytest.mark.requirement("CLAIM-100")
def test_a_command_that_was_not_acknowledged_is_sent_again_for_the_newer_claim(cluster):
    cluster.machine(boot_seconds=200)
    cluster.script("on", "m", seconds=5, code=1)
    asked(cluster)
    new = cluster.create_manual_claim("newer")
    cluster.run(1)
    cluster.script("on", "m")
    cluster.until("ready", lambda: cluster.phase(new) == "ready")
    assert cluster.commands() == ["on", "on"]


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-100")
def test_a_job_of_which_nobody_knows_the_end_is_no_evidence_of_a_command(cluster):
    cluster.machine(boot_seconds=200)
    old = asked(cluster)
    cluster.until("its Job is over", lambda: job_is_over(cluster))
    cluster.client.delete(Job, cluster.refetch(old).status.job_name, NAMESPACE, propagation="Background")
    new = cluster.create_manual_claim("newer")
    cluster.until("ready", lambda: cluster.phase(new) == "ready")
    assert cluster.commands() == ["on", "on"]


@pytest.mark.requirement("CLAIM-100")
def test_a_job_whose_container_does_not_come_to_run_keeps_the_newer_claim_no_longer_than_that_takes_to_see(cluster):
    cluster.machine()
    cluster.script("on", "m", image_missing=True)
    old = cluster.claim()
    cluster.until("released", lambda: any(not job.suspended for job in cluster.jobs()))
    cluster.run(2)
    new = cluster.create_manual_claim("newer")
    cluster.until("superseded", lambda: cluster.phase(old) == "failed")
    cluster.script("on", "m")
    assert cluster.until("ready", lambda: cluster.phase(new) == "ready") < 120
    assert cluster.commands() == ["on"]


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-100")
def test_a_machine_that_came_up_and_fell_silent_is_asked_by_the_newer_claim(cluster):
    cluster.machine(boot_seconds=20, taints=({"key": "node.cilium.io/agent-not-ready", "effect": "NoExecute"},))
    asked(cluster)
    cluster.until("up", lambda: cluster.slot().status.power_state == "on")
    cluster.call_in_loop(cluster.at("m").cut_power)
    cluster.until("silent", lambda: cluster.slot().status.power_state == "off")
    new = cluster.create_manual_claim("newer")
    cluster.until("asked again", lambda: cluster.commands() == ["on", "on"], within=30)
    cluster.until("up", lambda: cluster.slot().status.power_state == "on")
    cluster.taint()
    cluster.until("ready", lambda: cluster.phase(new) == "ready")


@pytest.mark.requirement("CLAIM-100")
def test_a_machine_that_was_ready_and_is_off_is_asked_by_the_newer_claim(cluster):
    cluster.machine()
    old = cluster.ready()
    cluster.call_in_loop(cluster.at("m").cut_power)
    cluster.until("silent", lambda: cluster.slot().status.power_state == "off")
    new = cluster.create_manual_claim("newer")
    cluster.until("ready", lambda: cluster.phase(new) == "ready")
    assert (cluster.reason(old), cluster.commands()) == ("Superseded", ["on", "on"])


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-100")
def test_a_boot_that_was_withdrawn_and_is_being_undone_is_begun_anew(cluster):
    cluster.machine()
    old = asked(cluster)
    cluster.until("its Job is over", lambda: job_is_over(cluster))
    cluster.delete_claim(old)
    cluster.until("undone", lambda: cluster.commands() == ["on", "off"])
    new = cluster.create_manual_claim("newer")
    cluster.until("ready", lambda: cluster.phase(new) == "ready", within=900)
    assert cluster.commands() == ["on", "off", "on"]


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-99")
def test_a_boot_that_was_taken_over_and_does_not_come_fails_the_newer_claim_and_ends_off(cluster):
    cluster.machine(dead=True)
    asked(cluster)
    cluster.run(200)
    new = cluster.create_manual_claim("newer")
    taken = cluster.seconds
    cluster.until("given up", lambda: cluster.phase(new) == "failed")
    assert cluster.reason(new) == "ReadinessGateTimeout"
    assert cluster.seconds - taken >= 390, "as long as any other claim, from when it began to wait"
    cluster.until("let go", lambda: not [claim for claim in cluster.claims() if claim.committed])
    assert cluster.commands() == ["on", "off"]
    cluster.set_behaviour("m", dead=False)
    cluster.ready()
    assert cluster.commands() == ["on", "off", "on"]


class Killer:
    """Ends the manager at one of its writes, before or after the server has carried it out."""

    def __init__(self, cluster, at, *, after):
        self.writes = 0
        self.struck = False
        self.replaced = False
        self._at = at
        wire = cluster.operator.client.transport
        wire.before = lambda method, *_: self._count(method, strikes=not after)
        wire.after = lambda method, *_: self._strike(method, strikes=after)

    def _count(self, method, *, strikes):
        self.writes += method != "GET"
        self._strike(method, strikes=strikes)

    def _strike(self, method, *, strikes):
        if strikes and method != "GET" and self.writes == self._at and not self.struck:
            self.struck = True
            raise OperatorKilled


def play(at, *, after, script):
    """The story of a superseded boot, its manager killed at a write; how many writes it took."""
    with VirtualCluster() as cluster:
        cluster.machine()
        cluster.start()
        cluster.until("seen", lambda: cluster.slot().status.phase == "off")
        cluster.script("on", "m", seconds=script)
        killer = Killer(cluster, at, after=after)
        old = cluster.claim()
        while not cluster.commands():
            revive(cluster, killer)
        revive(cluster, killer, 2)
        new = cluster.create_manual_claim("newer")
        while cluster.phase(new) != "ready" and cluster.seconds < 3600:
            revive(cluster, killer)
        assert (cluster.phase(new), cluster.reason(old)) == ("ready", "Superseded")
        cluster.until("let go", lambda: not cluster.refetch(old).committed)
        assert cluster.commands() == ["on"]
        assert killer.struck is bool(at)
        writes = killer.writes
        cluster.delete_claim(new)
        cluster.until("over", lambda: is_off_and_idle(cluster))
        assert cluster.commands() == ["on", "off"]
        return writes


def revive(cluster, killer, seconds=0.5):
    cluster.run(seconds)
    if killer.struck and not killer.replaced:
        killer.replaced = True
        cluster.run(10)
        cluster.restart()


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-99")
@pytest.mark.parametrize(("script", "first"), [(0.5, False), (20, True)])
@pytest.mark.matrix
def test_a_manager_killed_at_any_write_of_it_sends_no_second_command(script, first):
    """Before one write and after the next; what one length of the script leaves out, the other one has."""
    writes = play(0, after=False, script=script)
    assert writes >= 15
    for at in range(1, writes + 1):
        after = first == bool(at % 2)
        try:
            play(at, after=after, script=script)
        except AssertionError as error:
            raise AssertionError(f"{'after' if after else 'before'} write {at}: {error}") from error


def test_taking_over_a_boot_ignores_boot_spacing_and_restarts_the_registration_timeout(cluster):
    cluster.settings = Settings(job_timeout=20, registration_wait=9)
    cluster.restart()
    cluster.group(bootSpacing="10m")
    cluster.machine(dead=True)
    old = asked(cluster)
    cluster.run(10)
    new = cluster.create_manual_claim("newer")
    cluster.run(2)
    before, after = cluster.refetch(old).status, cluster.refetch(new).status
    assert (after.phase, after.job_name, after.power_requested_at) == ("booting", before.job_name, before.started_at)
    assert cluster.condition(cluster.refetch(new), "MachineCommitted").message.endswith("which this one superseded")
    cluster.until("failed", lambda: cluster.phase(new) == "failed", within=40)
    assert (cluster.refetch(new).status.finished_at - after.started_at).total_seconds() == 29
    assert cluster.commands().count("on") == 1


def test_a_hanging_job_of_the_superseded_claim_is_deleted_after_its_timeout(cluster):
    cluster.settings = Settings(job_timeout=20, monitor_poll=7)
    cluster.restart()
    cluster.machine(dead=True)
    cluster.script("on", "m", seconds=100)
    asked(cluster)
    (job,) = cluster.jobs()
    cluster.create_manual_claim("newer")
    cluster.until("deleted", lambda: cluster.get(Job, job.name) is None, within=40)
    assert (cluster.clock.now() - job.status.start_time).total_seconds() == 27
    cluster.until("powered on again", lambda: cluster.commands() == ["on", "on"], within=10)


def test_a_job_of_the_superseded_claim_that_the_cache_lacks_is_not_repeated(cluster):
    cluster.machine(boot_seconds=15)
    cluster.script("on", "m", seconds=14)
    cluster.operator.paused_kinds.add(Job)
    asked(cluster)
    new = cluster.create_manual_claim("newer")
    cluster.until("ready", lambda: cluster.phase(new) == "ready", within=30)
    assert cluster.commands() == ["on"]
