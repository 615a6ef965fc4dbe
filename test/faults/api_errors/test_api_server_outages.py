"""API server outages, repeated conflicts, reordered watch events and repeated operator crashes.

The tests use virtual time with the default timeouts.
"""

import random

import pytest
from virtual.operator import WATCHED_KINDS
from virtual.queries import is_off_and_idle

from homelab_autoscaler.runtime import ConflictError
from homelab_autoscaler.runtime.errors import InternalServerError, TransportError

pytestmark = pytest.mark.faults

RECOVERY_SECONDS = 15 * 60
"""Seconds after any outage within which a machine must reach its requested state."""


JOB_TTL = 600


def unreachable(_method, target, _body):
    raise TransportError(f"{target}: nobody answers", sent=False)


def read_only(method, target, _body):
    if method != "GET":
        raise InternalServerError(f"{method} {target}: etcdserver: mvcc: database space exceeded", status=500)


class Outage:
    """Makes the operator's API requests fail for a period of time."""

    def __init__(self, cluster, fail_request):
        self.cluster = cluster
        self.fail_request = fail_request

    def run_for(self, seconds):
        operator = self.cluster.operator
        operator.client.transport.before = self.fail_request
        if self.fail_request is unreachable:
            operator.paused_kinds.update(WATCHED_KINDS)
        # Resync several times so that the controllers send requests during the outage.
        for _ in range(6):
            operator.resync()
            self.cluster.run(seconds / 6)
        operator.client.transport.before = lambda *_: None
        operator.paused_kinds.clear()


@pytest.mark.parametrize(("how", "minutes"), [(unreachable, 1), (read_only, 10), (unreachable, 60)])
class TestApiServerOutage:
    """The API server is unreachable, or rejects writes because etcd is full or has no quorum."""

    @pytest.mark.slow
    @pytest.mark.requirement("FAULT-23")
    def test_startup_is_neither_repeated_nor_lost(self, cluster, how, minutes):
        cluster.machine()
        claim = cluster.claim()
        cluster.until("asked to start", lambda: cluster.commands() == ["on"])
        Outage(cluster, how).run_for(minutes * 60)
        cluster.run(RECOVERY_SECONDS)
        if minutes * 60 < cluster.settings.boot_budget:
            assert (cluster.phase(claim), cluster.slot().status.phase) == ("ready", "ready")
            assert cluster.commands() == ["on"]
        else:
            assert cluster.reason(claim) in {"DeadlineExceeded", "StuckTransition"}, (
                "the reason depends on which controller reconciles first"
            )
            assert is_off_and_idle(cluster)
            assert cluster.commands() == ["on", "off"]

    @pytest.mark.slow
    @pytest.mark.requirement("FAULT-24")
    def test_ready_machine_stays_ready(self, cluster, how, minutes):
        cluster.machine()
        claim = cluster.ready()
        Outage(cluster, how).run_for(minutes * 60)
        cluster.run(RECOVERY_SECONDS)
        assert (cluster.phase(claim), cluster.slot().status.phase) == ("ready", "ready")
        assert cluster.commands() == ["on"]

    @pytest.mark.slow
    @pytest.mark.requirement("FAULT-25")
    def test_shutdown_finishes_afterwards_with_one_command(self, cluster, how, minutes):
        cluster.machine(stop_seconds=30)
        claim = cluster.ready()
        cluster.delete_claim(claim)
        cluster.until("asked to stop", lambda: cluster.commands() == ["on", "off"])
        Outage(cluster, how).run_for(minutes * 60)
        # The TTL may have removed the Job that proved the power-off. The Node object then stays until the next startup.
        cluster.until("free", lambda: is_off_and_idle(cluster, by_us=minutes * 60 < JOB_TTL), within=RECOVERY_SECONDS)
        assert cluster.commands() == ["on", "off"]

    @pytest.mark.requirement("FAULT-26")
    def test_claim_created_during_outage_starts_afterwards(self, cluster, how, minutes):
        cluster.machine()
        cluster.run(1)
        cluster.operator.client.transport.before = how
        claim = cluster.create_manual_claim("meanwhile")
        Outage(cluster, how).run_for(minutes * 60)
        assert cluster.commands() == []
        cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=RECOVERY_SECONDS)
        assert cluster.commands() == ["on"]


@pytest.mark.slow
@pytest.mark.requirement("FAULT-8")
@pytest.mark.parametrize("times", [1, 10])
@pytest.mark.parametrize("resource", ["nodeclaims", "nodes"])
def test_status_write_is_retried_after_repeated_conflicts(cluster, resource, times):
    """Every status patch gets a conflict `times` times, and must still be applied in the end."""
    cluster.machine()
    cluster.run(1)
    attempts = {}

    def conflict(method, target, body):
        path = target.partition("?")[0]
        key = (path, body.split(b'"phase":"')[1].split(b'"')[0] if b'"phase":"' in body else b"")
        if method == "PATCH" and f"/{resource}/" in path and path.endswith("/status"):
            attempts[key] = attempts.get(key, 0) + 1
            if attempts[key] <= times:
                raise ConflictError("the object has been modified", status=409)

    cluster.operator.client.transport.before = conflict
    claim = cluster.claim()
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    cluster.delete_claim(claim)
    cluster.until("free", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["on", "off"]
    assert max(attempts.values()) > times
    assert cluster.slot().status.last_claim.phase == "completed"
    assert cluster.slot().status.activations_total == 1


@pytest.mark.slow
@pytest.mark.requirement("FAULT-20")
@pytest.mark.parametrize("seed", range(5))
def test_duplicate_and_reordered_watch_events_do_not_change_result(cluster, seed):
    rng = random.Random(seed)
    cluster.machine(boot_seconds=20)
    claim = cluster.claim()

    def shuffle():
        operator = cluster.operator
        operator.paused_kinds.clear()
        operator.paused_kinds.update(kind for kind in WATCHED_KINDS if rng.random() < 0.5)
        operator.resync()

    def reached(predicate):
        def shuffle_and_check():
            shuffle()
            return predicate()

        return shuffle_and_check

    cluster.until("ready", reached(lambda: cluster.phase(claim) == "ready"))
    cluster.delete_claim(claim)
    cluster.until("gone", reached(lambda: cluster.phase(claim) == "gone"))
    cluster.operator.paused_kinds.clear()
    cluster.until("free", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["on", "off"]
    assert cluster.slot().status.activations_total == 1


@pytest.mark.slow
@pytest.mark.requirement("FAULT-4")
def test_timeouts_are_kept_when_operator_restarts_every_twenty_seconds(cluster):
    cluster.group(drain={"timeout": "10m"})
    cluster.machine("serves")
    cluster.machine("never-joins", join_refused=True)
    cluster.machine("drains")
    serving, failing, draining = cluster.claim("serves"), cluster.claim("never-joins"), cluster.claim("drains")
    began = cluster.seconds
    ended = {}
    for tick in range(60):
        cluster.run(20)
        cluster.restart()
        if tick == 10:
            assert cluster.phase(serving) == cluster.phase(draining) == "ready"
            cluster.pod("stays", "node-drains")
            cluster.create_pdb("never", {"app": "stays"})
            released_at = cluster.seconds
            cluster.delete_claim(draining)
        if cluster.phase(failing) == "failed":
            ended.setdefault("boot", cluster.seconds - began)
        if tick > 10 and "off" in cluster.commands("drains"):
            ended.setdefault("drain", cluster.seconds - released_at)
    assert cluster.phase(serving) == "ready"
    assert cluster.commands("serves") == ["on"]
    assert cluster.settings.registration_wait <= ended["boot"] <= cluster.settings.boot_budget
    assert 600 <= ended["drain"] <= 680
    for name in ("never-joins", "drains"):
        assert cluster.commands(name) == ["on", "off"]
        cluster.until("free", lambda name=name: is_off_and_idle(cluster, name))
