"""Tests when a candidate acquires, keeps and loses leadership."""

import copy
import itertools
import random
import threading
from datetime import timedelta

import pytest
import structlog
from runtime_helpers import FakeClock, eventually

from homelab_api.core import Lease
from homelab_api.meta import format_micro_time
from homelab_autoscaler.runtime import LeaderElectionOptions, LeadershipLost, StopSignal, TransportError
from homelab_autoscaler.runtime.client.patch import merge
from homelab_autoscaler.runtime.errors import AlreadyExistsError, ConflictError, ForbiddenError, NotFoundError
from homelab_autoscaler.runtime.leaderelection import LeaderElector, Leadership, always_leading


class LeaseServer:
    """A fake client that stores one Lease and supports fault injection."""

    def __init__(self):
        self.lock = threading.Lock()
        self.body = None
        self.version = 1
        self.down = False
        self.denial = ""
        self.conflicts = 0
        self.requests = []

    def _enter(self, what):
        self.requests.append(what)
        if self.down:
            raise TransportError("away")
        if self.denial and what != "get":
            raise ForbiddenError(self.denial, status=403)

    def get(self, kind, name, namespace):
        with self.lock:
            self._enter("get")
            if self.body is None:
                raise NotFoundError("no lease", status=404)
            return Lease.from_json(copy.deepcopy(self.body))

    def create(self, lease):
        with self.lock:
            self._enter("create")
            if self.body is not None:
                raise AlreadyExistsError("there", status=409)
            self.body = lease.to_json()
            return self._stored()

    def patch(self, kind, name, namespace, patch):
        with self.lock:
            self._enter("patch")
            if self.body is None:
                raise NotFoundError("no lease", status=404)
            if self.conflicts or patch.body["metadata"]["resourceVersion"] != str(self.version):
                self.conflicts = max(0, self.conflicts - 1)
                raise ConflictError("changed", status=409)
            self.body = merge(self.body, patch.body)
            return self._stored()

    def _stored(self):
        self.version += 1
        self.body["metadata"]["resourceVersion"] = str(self.version)
        return Lease.from_json(copy.deepcopy(self.body))

    @property
    def spec(self):
        return self.body["spec"]


class Candidate:
    def __init__(self, server, clock, identity, **options):
        self.clock = clock
        self.slow = []
        self.elector = LeaderElector(
            server,
            clock,
            LeaderElectionOptions(name="lock", identity=identity, **options),
            "ns",
            on_slow_path=lambda: self.slow.append(1),
            rng=random.Random(3),
        )
        self.leadership = self.elector.leadership
        self.stop = StopSignal()
        self.outcome = None
        self.thread = None

    def compete(self):
        self.thread = threading.Thread(target=self._compete)
        self.thread.start()
        return self

    def _compete(self):
        try:
            if self.elector.acquire(self.stop):
                self.elector.hold(self.stop)
                self.outcome = "stopped"
        except LeadershipLost as error:
            self.outcome = error

    def end(self):
        self.stop.set()
        if self.thread:
            self.thread.join(10)
            assert not self.thread.is_alive()


@pytest.fixture
def server():
    return LeaseServer()


@pytest.fixture
def clock():
    return FakeClock()


@pytest.fixture
def candidate(server, clock):
    candidates = []

    def make(identity, own_clock=None, **options):
        candidates.append(Candidate(server, own_clock or clock, identity, **options))
        return candidates[-1]

    yield make
    for replica in candidates:
        replica.end()


def advance_time(clock, seconds, until=lambda: False, step=0.5):
    """Advance virtual time in small steps so that the candidates keep up. Return the seconds advanced."""
    passed = 0.0
    while passed < seconds and not until():
        try:
            clock.wait_for_waiters(1, 2.0)
        except TimeoutError:
            return passed
        clock.step(step)
        passed += step
        settle = threading.Event()
        settle.wait(0.003)
    return passed


def test_first_candidate_creates_the_lease_and_becomes_leader(server, candidate):
    a = candidate("a").compete()
    eventually(a.leadership.is_leader)
    assert server.spec["holderIdentity"] == "a"
    assert server.spec["leaseDurationSeconds"] == 15
    assert server.spec["leaseTransitions"] == 0
    assert server.spec["acquireTime"].endswith("Z")
    assert len(server.spec["renewTime"].split(".")[1]) == 7


def test_second_candidate_waits_while_the_leader_renews(server, clock, candidate):
    a = candidate("a").compete()
    eventually(a.leadership.is_leader)
    b = candidate("b").compete()
    advance_time(clock, 60)
    assert a.leadership.is_leader()
    assert not b.leadership.is_leader()


def test_new_leader_records_when_the_lease_became_vacant(clock, candidate):
    a, b = candidate("a"), candidate("b")
    a.elector.acquire(a.stop)
    a.elector.release()
    left = clock.now()
    clock.step(3600)
    b.elector.acquire(b.stop)
    assert (a.leadership.vacant_since, b.leadership.vacant_since) == (None, left)


def test_standby_becomes_leader_when_the_lease_expires(server, clock, candidate):
    a = candidate("a")
    a.elector.acquire(a.stop)
    b = candidate("b").compete()
    eventually(lambda: "get" in server.requests)
    passed = advance_time(clock, 60, b.leadership.is_leader)
    assert b.leadership.is_leader()
    assert 15 <= passed <= 15 + 5
    assert server.spec["leaseTransitions"] == 1
    assert b.leadership.transitions == 1
    assert not a.leadership.is_leader()


def test_standby_becomes_leader_at_its_next_attempt_after_a_release(server, clock, candidate):
    a = candidate("a").compete()
    eventually(a.leadership.is_leader)
    b = candidate("b").compete()
    a.end()
    assert a.elector.release()
    assert server.spec["holderIdentity"] == ""
    assert server.spec["leaseDurationSeconds"] == 1
    assert not a.leadership.is_leader()
    passed = advance_time(clock, 30, b.leadership.is_leader)
    assert passed <= 5
    assert server.spec["leaseTransitions"] == 1


def test_release_is_retried_on_conflict(server, candidate):
    a = candidate("a")
    a.elector.acquire(a.stop)
    server.conflicts = 2
    assert a.elector.release()
    assert server.spec["holderIdentity"] == ""


def test_forbidden_release_is_not_retried(server, candidate):
    a = candidate("a")
    a.elector.acquire(a.stop)
    server.denial = "the role is gone"
    assert not a.elector.release()
    assert server.requests.count("patch") == 1


def test_release_does_not_change_a_lease_held_by_another(server, candidate):
    a = candidate("a")
    a.elector.acquire(a.stop)
    server.body["spec"]["holderIdentity"] = "b"
    assert not a.elector.release()
    assert server.spec["holderIdentity"] == "b"


def test_leader_survives_an_outage_shorter_than_the_renew_deadline(server, clock, candidate):
    a = candidate("a").compete()
    eventually(a.leadership.is_leader)
    server.down = True
    with structlog.testing.capture_logs():
        advance_time(clock, 8)
        server.down = False
        advance_time(clock, 20)
    assert a.leadership.is_leader()
    assert a.outcome is None


def test_leader_loses_the_lease_in_an_outage_longer_than_the_renew_deadline(server, clock, candidate):
    a = candidate("a").compete()
    eventually(a.leadership.is_leader)
    server.down = True
    with structlog.testing.capture_logs():
        passed = advance_time(clock, 60, lambda: a.outcome is not None)
    assert isinstance(a.outcome, LeadershipLost)
    assert passed <= 10 + 2 + 1
    assert not a.leadership.is_leader()


def test_leadership_lost_includes_the_servers_denial_message(server, clock, candidate):
    a = candidate("a").compete()
    eventually(a.leadership.is_leader)
    server.denial = "a policy on leases"
    with structlog.testing.capture_logs() as logs:
        advance_time(clock, 60, lambda: a.outcome is not None)
    assert isinstance(a.outcome, LeadershipLost)
    assert "a policy on leases" in str(a.outcome)
    assert "ns/lock" in str(a.outcome)
    assert "a policy on leases" in next(entry["error"] for entry in logs if entry["event"] == "election request failed")


def test_leadership_is_lost_immediately_when_another_holds_the_lease(server, clock, candidate):
    a = candidate("a").compete()
    eventually(a.leadership.is_leader)
    with server.lock:
        server.body["spec"]["holderIdentity"] = "usurper"
        server._stored()
    passed = advance_time(clock, 30, lambda: a.outcome is not None)
    assert isinstance(a.outcome, LeadershipLost)
    assert "usurper" in str(a.outcome)
    assert passed <= 3


def test_renewal_reads_the_lease_only_after_a_conflict(server, clock, candidate):
    a = candidate("a").compete()
    eventually(a.leadership.is_leader)
    server.requests.clear()
    advance_time(clock, 10)
    assert set(server.requests) == {"patch"}
    assert a.slow == []
    with server.lock:
        server.body["metadata"]["labels"] = {"by": "a person"}
        server._stored()
    advance_time(clock, 6)
    assert a.leadership.is_leader()
    assert len(a.slow) == 1


def test_clock_skew_does_not_affect_the_election(server, clock, candidate):
    skewed = FakeClock(clock.now() + timedelta(days=1))
    a = candidate("a").compete()
    eventually(a.leadership.is_leader)
    b = candidate("b", skewed).compete()
    for _ in range(60):
        advance_time(clock, 0.5)
        advance_time(skewed, 0.5)
    assert a.leadership.is_leader()
    assert not b.leadership.is_leader()


def test_lease_with_a_future_renew_time_expires_by_the_local_clock(server, clock, candidate):
    future = format_micro_time(clock.now() + timedelta(days=365))
    server.body = {
        "metadata": {"name": "lock", "namespace": "ns", "resourceVersion": "1"},
        "spec": {"holderIdentity": "dead", "leaseDurationSeconds": 15, "renewTime": future, "leaseTransitions": 4},
    }
    b = candidate("b").compete()
    passed = advance_time(clock, 60, b.leadership.is_leader)
    assert 15 <= passed <= 20
    assert b.leadership.transitions == 5


def test_paused_process_is_not_leader_after_the_renew_deadline(server, clock, candidate):
    a = candidate("a")
    a.elector.acquire(a.stop)
    assert a.leadership.is_leader()
    clock.step(12)
    assert not a.leadership.is_leader()
    with pytest.raises(LeadershipLost):
        a.leadership.check()


def test_process_that_was_never_leader_may_write(clock):
    Leadership(clock, "me", 10.0).check()


def test_leadership_never_expires_without_an_election(clock):
    leadership = always_leading(clock, "me")
    clock.step(1e6)
    assert leadership.is_leader()
    leadership.check()


def test_renewal_keeps_the_acquire_time(server, clock, candidate):
    a = candidate("a").compete()
    eventually(a.leadership.is_leader)
    acquired, renewed = server.spec["acquireTime"], server.spec["renewTime"]
    advance_time(clock, 6)
    assert server.spec["acquireTime"] == acquired
    assert server.spec["renewTime"] != renewed


def test_same_identity_reacquires_without_a_transition(server, clock, candidate):
    a = candidate("a")
    a.elector.acquire(a.stop)
    again = candidate("a")
    assert again.elector.acquire(again.stop)
    assert server.spec["leaseTransitions"] == 0


def test_retry_period_has_up_to_120_percent_jitter(server, clock, candidate):
    a = candidate("a")
    a.elector.acquire(a.stop)
    candidate("b").compete()
    clock.wait_for_waiters()
    assert 2.0 <= clock.next_deadline() <= 4.4


def test_stop_ends_a_waiting_candidate(server, clock, candidate):
    a = candidate("a")
    a.elector.acquire(a.stop)
    b = candidate("b").compete()
    clock.wait_for_waiters()
    b.end()
    assert b.outcome is None


def test_default_identities_are_unique():
    assert LeaderElectionOptions(name="x").identity != LeaderElectionOptions(name="x").identity


@pytest.mark.exhaustive
def test_occasional_renewal_timeout_does_not_lose_leadership(server, clock, candidate):
    """The renewal is committed, but the client times out after half of the renew deadline."""
    leader = candidate("a")
    inner, count = server.patch, itertools.count(1)

    def patch(*args):
        renewed = inner(*args)
        if next(count) % 4 == 0:
            clock.sleep(5.0)
            raise TransportError("no answer within 5 s")
        return renewed

    server.patch = patch
    leader.compete()
    advance_time(clock, 600)
    assert leader.leadership.is_leader()
    assert leader.outcome is None
    assert server.spec["leaseTransitions"] == 0


@pytest.mark.parametrize("leads", [True, False])
def test_decreased_lease_version_stops_leader_and_standby(server, clock, candidate, leads):
    a = candidate("a")
    a.elector.acquire(a.stop)
    replica = candidate("a" if leads else "b").compete()
    clock.wait_for_waiters(1, 60)
    server.version, server.body["metadata"]["resourceVersion"] = 1, "1"
    clock.step(5)
    replica.thread.join(60)
    assert "restored from a backup" in str(replica.outcome)
    assert not replica.leadership.is_leader()
