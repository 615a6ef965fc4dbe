"""API server outages, repeated conflicts, reordered watch events and repeated operator crashes.

The tests use virtual time with the default timeouts.
"""

import random

import pytest
from virtual.operator import WATCHED_KINDS
from virtual.queries import is_off_and_idle

from homelab_autoscaler.runtime import ConflictError
from homelab_autoscaler.runtime.errors import InternalServerError, TransportError

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]

RECOVERY_SECONDS = 15 * 60
"""Seconds after any outage within which a machine must reach its requested state."""


JOB_TTL_SECONDS = 600


def unreachable(_method, target, _body):
    raise TransportError(f"{target}: no response", sent=False)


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


class TestApiServerOutage:
    """The API server is unreachable, or rejects writes because etcd is full or has no quorum."""

    @pytest.mark.parametrize(("fail_request", "minutes"), [(read_only, 10), (unreachable, 60)])
    def test_startup_is_neither_repeated_nor_lost(self, cluster, fail_request, minutes):
        cluster.add_machine()
        claim = cluster.create_claim()
        cluster.until("power-on sent", lambda: cluster.commands() == ["on"])
        Outage(cluster, fail_request).run_for(minutes * 60)
        cluster.run(RECOVERY_SECONDS)
        assert cluster.phase(claim) == "ready"
        assert cluster.slot().status.phase == "ready"
        assert cluster.commands() == ["on"]

    @pytest.mark.parametrize(("fail_request", "minutes"), [(read_only, 10), (unreachable, 60)])
    def test_ready_machine_stays_ready(self, cluster, fail_request, minutes):
        cluster.add_machine()
        claim = cluster.claim_and_wait_until_ready()
        Outage(cluster, fail_request).run_for(minutes * 60)
        cluster.run(RECOVERY_SECONDS)
        assert cluster.phase(claim) == "ready"
        assert cluster.slot().status.phase == "ready"
        assert cluster.commands() == ["on"]

    @pytest.mark.parametrize(("fail_request", "minutes"), [(unreachable, 1), (read_only, 10)])
    def test_shutdown_finishes_afterwards_with_one_command(self, cluster, fail_request, minutes):
        cluster.add_machine(stop_seconds=30)
        claim = cluster.claim_and_wait_until_ready()
        cluster.delete_claim(claim)
        cluster.until("power-off sent", lambda: cluster.commands() == ["on", "off"])
        Outage(cluster, fail_request).run_for(minutes * 60)
        # The TTL may have removed the Job that proved the power-off. The Node object then stays until the next startup.
        cluster.until(
            "off and idle",
            lambda: is_off_and_idle(cluster, expect_node_deleted=minutes * 60 < JOB_TTL_SECONDS),
            within=RECOVERY_SECONDS,
        )
        assert cluster.commands() == ["on", "off"]

    @pytest.mark.parametrize(("fail_request", "minutes"), [(read_only, 10), (unreachable, 60)])
    def test_claim_created_during_outage_starts_afterwards(self, cluster, fail_request, minutes):
        cluster.add_machine()
        cluster.run(1)
        cluster.operator.client.transport.before = fail_request
        claim = cluster.create_manual_claim("meanwhile")
        Outage(cluster, fail_request).run_for(minutes * 60)
        assert cluster.commands() == []
        cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=RECOVERY_SECONDS)
        assert cluster.commands() == ["on"]


@pytest.mark.parametrize("resource", ["nodeclaims", "nodes"])
def test_status_write_is_retried_after_repeated_conflicts(cluster, resource):
    """Every status patch gets a conflict ten times, and must still be applied in the end."""
    cluster.add_machine()
    cluster.run(1)
    attempts = {}

    def conflict(method, target, body):
        path = target.partition("?")[0]
        new_phase = body.partition(b'"phase":"')[2].partition(b'"')[0]
        key = (path, new_phase)
        if method == "PATCH" and f"/{resource}/" in path and path.endswith("/status"):
            attempts[key] = attempts.get(key, 0) + 1
            if attempts[key] <= 10:
                raise ConflictError("the object has been modified", status=409)

    cluster.operator.client.transport.before = conflict
    claim = cluster.create_claim()
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    cluster.delete_claim(claim)
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["on", "off"]
    assert max(attempts.values()) > 10
    assert cluster.slot().status.last_claim.phase == "completed"
    assert cluster.slot().status.activations_total == 1


def test_duplicate_and_reordered_watch_events_do_not_change_result(cluster):
    rng = random.Random(0)
    cluster.add_machine(boot_seconds=20)
    claim = cluster.create_claim()

    def pause_random_watches():
        operator = cluster.operator
        operator.paused_kinds.clear()
        operator.paused_kinds.update(kind for kind in WATCHED_KINDS if rng.random() < 0.5)
        operator.resync()

    def shuffling_until(predicate):
        def shuffle_and_check():
            pause_random_watches()
            return predicate()

        return shuffle_and_check

    cluster.until("ready", shuffling_until(lambda: cluster.phase(claim) == "ready"))
    cluster.delete_claim(claim)
    cluster.until("gone", shuffling_until(lambda: cluster.phase(claim) == "gone"))
    cluster.operator.paused_kinds.clear()
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["on", "off"]
    assert cluster.slot().status.activations_total == 1


def test_timeouts_are_kept_when_operator_restarts_every_twenty_seconds(cluster):
    cluster.apply_group(drain={"timeout": "10m"})
    cluster.add_machine("serving")
    cluster.add_machine("never-joins", join_refused=True)
    cluster.add_machine("draining")
    serving, failing, draining = (
        cluster.create_claim("serving"),
        cluster.create_claim("never-joins"),
        cluster.create_claim("draining"),
    )
    began = cluster.seconds
    seconds_until_timeout = {}
    for tick in range(60):
        cluster.run(20)
        cluster.restart()
        if tick == 10:  # Both working machines have booted by now.
            assert cluster.phase(serving) == cluster.phase(draining) == "ready"
            cluster.create_pod("stays", "node-draining")
            cluster.apply_group(drain={"onTimeout": "Force"})
            cluster.create_pdb("never", {"app": "stays"})
            released_at = cluster.seconds
            cluster.delete_claim(draining)
        if cluster.phase(failing) == "failed":
            seconds_until_timeout.setdefault("boot", cluster.seconds - began)
        if tick > 10 and "off" in cluster.commands("draining"):
            seconds_until_timeout.setdefault("drain", cluster.seconds - released_at)
    assert cluster.phase(serving) == "ready"
    assert cluster.commands("serving") == ["on"]
    assert cluster.settings.registration_wait <= seconds_until_timeout["boot"] <= cluster.settings.boot_budget
    assert 600 <= seconds_until_timeout["drain"] <= 680, "the drain timeout is ten minutes"
    for name in ("never-joins", "draining"):
        assert cluster.commands(name) == ["on", "off"]
        cluster.until("off and idle", lambda name=name: is_off_and_idle(cluster, name))
