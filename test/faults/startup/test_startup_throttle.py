"""Startup throttling: the limit per electrical circuit and the spacing between boots in a pool.

The tests run on virtual time, where a boot takes about a minute. A machine counts as booting from its power-on command
until its claim is ready.
"""

import json
from datetime import datetime, timedelta
from itertools import pairwise

import pytest
from virtual.cluster import NAMESPACE
from virtual.operator import OperatorKilled

from homelab_api.core import Job
from homelab_api.names import ANNOTATION_LOCK, ANNOTATION_LOCK_OWNER
from homelab_api.v2alpha1 import Call, ClaimCondition, Node, SlotCondition
from homelab_autoscaler.lifecycle.guards.base import GuardInput
from homelab_autoscaler.lifecycle.guards.table import all_blockers
from homelab_autoscaler.phase import Operation
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults

MACHINE_NAMES = ("a", "b", "c", "d")


def add_machines(cluster, limit=1, names=MACHINE_NAMES, **options):
    """Add machines on one circuit that allows `limit` concurrent boots."""
    for name in names:
        cluster.add_machine(name, slot={"circuit": {"name": "garage", "maxBooting": limit}}, **options)
    cluster.run(1)


def power_on_times(cluster, name):
    """Return the time of each power-on command that the machine received."""
    return [datetime.fromisoformat(entry.time) for entry in cluster.room.ledger.entries(name) if entry.command == "on"]


def booting_machines(cluster, names=MACHINE_NAMES):
    """Return the machines that received a power-on command and whose claim is not ready yet."""
    waiting = {claim.slot_name for claim in cluster.claims() if claim.wants_machine and claim.phase != "ready"}
    return {name for name in names if power_on_times(cluster, name) and name in waiting}


def wait_until_all_ready(cluster, claims, limit, within=3600):
    """Wait until all claims are ready, and check that at most `limit` machines boot concurrently.

    Returns:
        The slot names in the order in which they were powered on.
    """

    def all_ready():
        assert len(booting_machines(cluster)) <= limit, cluster.describe()
        return all(cluster.phase(claim) == "ready" for claim in claims)

    cluster.until("all ready", all_ready, within)
    assert all(len(power_on_times(cluster, claim.slot_name)) == 1 for claim in claims)
    return sorted((claim.slot_name for claim in claims), key=lambda name: power_on_times(cluster, name))


def claim_each(cluster, names=MACHINE_NAMES, interval=2):
    """Claim the machines in order, `interval` seconds apart, so that the claims differ in age."""
    claims = []
    for name in names:
        claims.append(cluster.create_claim(name))
        cluster.run(interval)
    return claims


@pytest.mark.exhaustive
def test_circuit_limits_concurrent_boots_and_starts_oldest_claim_first(cluster):
    limit = 2
    add_machines(cluster, limit)
    claims = claim_each(cluster, ("c", "a", "d", "b"))
    assert wait_until_all_ready(cluster, claims, limit) == ["c", "a", "d", "b"]
    assert cluster.seconds < 70 * 4 / limit + 20  # Each machine starts as soon as the circuit has capacity.


@pytest.mark.exhaustive
def test_circuit_limit_is_shared_across_pools(cluster):
    cluster.apply_group("other")
    add_machines(cluster, names=("a",))
    add_machines(cluster, names=("b",), group="other")
    wait_until_all_ready(cluster, claim_each(cluster, ("a", "b")), limit=1)


@pytest.mark.exhaustive
def test_waiting_condition_names_circuit_and_clears_when_boot_starts(cluster):
    add_machines(cluster, names=("a", "b"))
    _, second = claim_each(cluster, ("a", "b"))
    for condition in (
        cluster.condition(cluster.refetch(second), ClaimCondition.WAITING),
        waiting_condition(cluster, "b"),
    ):
        assert condition.reason == "CircuitBusy"
        assert 'circuit "garage"' in condition.message
    assert cluster.phase(second) == "pending"
    assert cluster.commands("b") == []
    cluster.until("power-on sent", lambda: power_on_times(cluster, "b"))
    cluster.run(2)
    assert cluster.condition(cluster.refetch(second), ClaimCondition.WAITING) is None
    assert waiting_condition(cluster, "b") is None


def waiting_condition(cluster, name):
    return cluster.condition(cluster.slot(name), SlotCondition.WAITING)


@pytest.mark.parametrize(("seconds_left", "expected_seconds_left"), [(669, 1030), (670, 670), (700, 700)])
def test_queued_boot_gets_a_later_deadline_when_less_than_670_seconds_remain(
    cluster, seconds_left, expected_seconds_left
):
    add_machines(cluster, names=("a", "b"), boot_seconds=10.0)
    claim_each(cluster, ("a",))
    now = cluster.clock.now()
    claim = cluster.create_manual_claim("queued", "b", deadlineAt=(now + timedelta(seconds=seconds_left)).isoformat())
    cluster.run(0.5)
    assert cluster.refetch(claim).spec.deadline_at == now + timedelta(seconds=expected_seconds_left)
    assert cluster.condition(cluster.refetch(claim), "Waiting")
    cluster.until("booting", lambda: cluster.phase(claim) == "booting")
    waiting = cluster.refetch(claim).condition("Waiting")
    assert (waiting.status, waiting.reason) == ("False", "WaitEnded")


@pytest.mark.exhaustive
def test_stuck_boot_blocks_circuit_only_until_its_deadline(cluster):
    add_machines(cluster, names=("a", "b"))
    cluster.set_behaviour("a", boot_seconds=100000.0)
    first, second = claim_each(cluster, ("a", "b"))
    cluster.run(360)
    assert cluster.phase(first) == "booting"
    assert power_on_times(cluster, "b") == []
    cluster.until("failed", lambda: cluster.phase(first) == "failed", within=cluster.settings.boot_budget)
    cluster.until("power-on sent", lambda: power_on_times(cluster, "b"), within=5)
    cluster.until("ready", lambda: cluster.phase(second) == "ready")


def test_older_claim_blocked_by_lock_does_not_block_circuit(cluster):
    """The blocked claim has no deadline, so it could otherwise block the circuit forever."""
    add_machines(cluster, names=("a", "b"))
    lock = {"homelab-autoscaler.dev/operation-lock": "scale-up", "homelab-autoscaler.dev/lock-owner": "somebody"}
    cluster.client.patch(Node, "a", NAMESPACE, MergePatch({"metadata": {"annotations": lock}}))
    cluster.create_manual_claim("old", "a")
    cluster.run(30)
    claim = cluster.create_claim("b")
    cluster.until("power-on sent", lambda: power_on_times(cluster, "b"), within=20)
    assert not power_on_times(cluster, "a")
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")


def test_evaluating_the_guards_does_not_queue_a_startup(cluster):
    add_machines(cluster, names=("a", "b", "c"), boot_seconds=3)
    cluster.claim_and_wait_until_ready("c")  # The first startup fills the queue with all claims that exist then.
    cluster.annotate(cluster.slot("a"), {ANNOTATION_LOCK: "scale-up", ANNOTATION_LOCK_OWNER: "another-tool"})
    older = cluster.create_claim("a")
    cluster.run(2)
    deps = cluster.operator.dependencies
    snapshot = deps.snapshots.read(NAMESPACE, "a")
    inputs = GuardInput(Operation.START_NODE, snapshot, cluster.settings, deps.operator, older.uid)
    assert [blocked.condition_type for blocked in all_blockers(inputs)] == [SlotCondition.LOCKED]
    cluster.create_claim("b")
    cluster.run(2)
    assert cluster.commands("b") == ["on"]


@pytest.mark.exhaustive
def test_deleting_queued_claim_lets_next_claim_start(cluster):
    add_machines(cluster, names=("a", "b", "c"))
    first, second, third = claim_each(cluster, ("a", "b", "c"))
    cluster.delete_claim(second)
    cluster.until("ready", lambda: cluster.phase(third) == "ready", within=200)
    assert cluster.phase(first) == "ready"
    assert cluster.commands("b") == []


@pytest.mark.exhaustive
def test_smallest_circuit_limit_applies_and_mismatch_is_reported(cluster):
    add_machines(cluster, limit=3, names=("a", "b"))
    add_machines(cluster, limit=1, names=("c",))
    wait_until_all_ready(cluster, claim_each(cluster, ("a", "b", "c")), limit=1)
    condition = cluster.condition(cluster.slot("a"), SlotCondition.CIRCUIT_LIMITS_DIFFER)
    assert "1 and 3" in condition.message
    change = MergePatch({"spec": {"circuit": {"maxBooting": 3}}})
    cluster.client.patch(Node, "c", NAMESPACE, change)
    cluster.run(1)
    assert cluster.condition(cluster.slot("a"), SlotCondition.CIRCUIT_LIMITS_DIFFER) is None


class PreviousLeader:
    """Simulate a previous leader that creates a startup Job for machine a.

    It does so after the operator creates the Job for machine b and before that Job is unsuspended.

    Attributes:
        crashed: True once the operator crashed at write number `crash_at`, counted from that point.
    """

    def __init__(self, cluster, crash_at=0):
        self.crashed = False
        self._cluster = cluster
        self._crash_at = crash_at
        self._writes = None
        cluster.operator.client.transport.after = self._after

    def _after(self, method, target, body):
        if self._writes is None and method == "POST" and target.partition("?")[0].endswith("/jobs"):
            self._writes = 0
            other = json.loads(body.replace(b'"b"', b'"a"'))
            other["metadata"] = {"name": "a-startup", "labels": {"type": "startup"}}
            self._cluster.client.create_json(Job, other, NAMESPACE)
        elif self._writes is not None and method != "GET":
            self._writes += 1
            if self._writes == self._crash_at:
                self.crashed = True
                raise OperatorKilled


@pytest.mark.slow
@pytest.mark.parametrize("crash_at", [0, 2, 4, 6])
@pytest.mark.matrix
def test_startup_job_of_previous_leader_is_detected_before_power_on(cluster, crash_at):
    add_machines(cluster, names=("a", "b"))
    other = PreviousLeader(cluster, crash_at)
    claim = cluster.create_claim("b")
    cluster.run(2)
    assert other.crashed is bool(crash_at)
    if other.crashed:
        cluster.restart()
    else:
        messages = [entry.message for entry in cluster.reported if entry.reason == "ScaleUpDeferred"]
        assert any(
            'was not started: waiting for another machine on circuit "garage"' in message for message in messages
        )
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=200)
    assert cluster.commands("a") == []
    assert cluster.commands("b") == ["on"]


@pytest.mark.exhaustive
def test_boot_spacing_separates_power_on_commands_in_pool(cluster):
    cluster.apply_group(bootSpacing="45s")
    for name in MACHINE_NAMES:
        cluster.add_machine(name)
    cluster.run(1)
    claims = claim_each(cluster, interval=1)
    cluster.run(3)
    assert cluster.condition(cluster.refetch(claims[1]), ClaimCondition.WAITING).reason == "BootSpacing"
    assert wait_until_all_ready(cluster, claims, limit=4) == list(MACHINE_NAMES)
    start_times = [power_on_times(cluster, name)[0] for name in MACHINE_NAMES]
    assert all(45 <= (later - earlier).total_seconds() <= 50 for earlier, later in pairwise(start_times))


@pytest.mark.slow
def test_finished_claim_does_not_cost_its_slot_the_place_in_the_queue_after_restart(cluster):
    add_machines(cluster, names=("a", "b"), boot_seconds=3)
    cluster.kill_operator()
    claims = claim_each(cluster, ("b", "a"), interval=1)
    for claim in claims:
        cluster.client.patch_status(claim, {"attempt": 1})
    finished = cluster.create_manual_claim("z-finished", "b")
    cluster.client.patch_status(finished, {"phase": "failed", "reason": "Superseded"})
    cluster.start()
    assert wait_until_all_ready(cluster, claims, limit=1) == ["b", "a"]


def test_claim_of_running_machine_does_not_delay_the_next_boot_after_restart(cluster):
    add_machines(cluster, names=("a",), boot_seconds=3)
    cluster.kill_operator()
    add_machines(cluster, names=("b",), boot_seconds=3, on=True)
    cluster.run(10)
    cluster.create_claim("b", Call.ADOPT)
    cluster.run(1)
    cluster.create_claim("a")
    cluster.start()
    cluster.run(2)
    assert cluster.commands("a") == ["on"]


@pytest.mark.exhaustive
def test_queued_claims_boot_oldest_first_without_delay_after_restart(cluster):
    add_machines(cluster, names=("a", "b", "c"), boot_seconds=8)
    claims = claim_each(cluster, ("a", "c", "b"), interval=1)
    cluster.kill_operator()
    cluster.run(10)
    cluster.start()
    assert wait_until_all_ready(cluster, claims, limit=1, within=40) == ["a", "c", "b"]
    statuses = [cluster.refetch(claim).status for claim in claims]
    assert all((later.started_at - earlier.ready_at).total_seconds() <= 1 for earlier, later in pairwise(statuses))
    assert cluster.condition(cluster.slot("a"), SlotCondition.CIRCUIT_LIMITS_DIFFER) is None
    assert "ScaleUpDeferred" not in cluster.reasons()
