"""Machines on one breaker, and machines of a pool, are asked to start one after the other.

On virtual time: a machine is up about a minute after it was asked. A boot lasts from the power command until the claim
is ready; how many there were at once is read from the machines' own ledger and from the claims.
"""

import json
from datetime import datetime, timedelta
from itertools import pairwise

import pytest
from virtual.cluster import NAMESPACE
from virtual.operator import OperatorKilled

from homelab_api.core import Job
from homelab_api.v2alpha1 import ClaimCondition, Node, SlotCondition
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults

NAMES = ("a", "b", "c", "d")


def machines(cluster, limit=1, names=NAMES, **options):
    """Machines on one breaker."""
    for name in names:
        cluster.machine(name, slot={"circuit": {"name": "garage", "maxBooting": limit}}, **options)
    cluster.run(1)


def asked(cluster, name):
    """When the machine was told to start, every time."""
    return [datetime.fromisoformat(entry.time) for entry in cluster.room.ledger.entries(name) if entry.command == "on"]


def booting(cluster, names=NAMES):
    """Machines that were asked and whose claim still waits for them."""
    waiting = {claim.slot_name for claim in cluster.claims() if claim.wants_machine and claim.phase != "ready"}
    return {name for name in names if asked(cluster, name) and name in waiting}


def serve(cluster, claims, limit, within=3600):
    """Until every claim is ready; never more than so many boot at once. In which order they were asked."""

    def all_ready():
        assert len(booting(cluster)) <= limit, cluster.describe()
        return all(cluster.phase(claim) == "ready" for claim in claims)

    cluster.until("all ready", all_ready, within)
    assert all(len(asked(cluster, claim.slot_name)) == 1 for claim in claims)
    return sorted((claim.slot_name for claim in claims), key=lambda name: asked(cluster, name))


def claim_each(cluster, names=NAMES, apart=2):
    """Claims of machines, so far apart that one is older than the next."""
    claims = []
    for name in names:
        claims.append(cluster.claim(name))
        cluster.run(apart)
    return claims


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-172")
@pytest.mark.parametrize("limit", [1, 2, 4])
def test_no_more_machines_of_a_breaker_boot_at_once_than_may_and_the_oldest_claim_goes_first(cluster, limit):
    machines(cluster, limit)
    claims = claim_each(cluster, ("c", "a", "d", "b"))
    assert serve(cluster, claims, limit) == ["c", "a", "d", "b"]
    assert cluster.seconds < 70 * 4 / limit + 20  # Nobody waits for longer than for a free place.


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-172")
def test_a_breaker_is_one_for_machines_of_different_pools(cluster):
    cluster.group("other")
    machines(cluster, names=("a", "b"))
    machines(cluster, names=("c", "d"), group="other")
    serve(cluster, claim_each(cluster), 1)


@pytest.mark.requirement("CLAIM-174")
def test_who_waits_says_for_what_and_does_not_when_it_goes_on(cluster):
    machines(cluster, names=("a", "b"))
    _, second = claim_each(cluster, ("a", "b"))
    for told in (cluster.condition(cluster.refetch(second), ClaimCondition.WAITING), waits(cluster, "b")):
        assert told.reason == "CircuitBusy"
        assert 'circuit "garage"' in told.message
    assert (cluster.phase(second), cluster.commands("b")) == ("pending", [])
    cluster.until("asked", lambda: asked(cluster, "b"))
    cluster.run(2)
    assert cluster.condition(cluster.refetch(second), ClaimCondition.WAITING) is None
    assert waits(cluster, "b") is None


def waits(cluster, name):
    return cluster.condition(cluster.slot(name), SlotCondition.WAITING)


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-174")
def test_a_boot_that_waits_for_longer_than_a_boot_may_take_does_not_fail_by_its_deadline(cluster):
    machines(cluster)
    for name in NAMES:
        cluster.set_behaviour(name, boot_seconds=280.0)
    claims = claim_each(cluster)
    serve(cluster, claims, 1)
    assert cluster.seconds > cluster.settings.boot_budget + 280
    assert not cluster.reasons("ClaimFailed")


@pytest.mark.parametrize(("left", "extended"), [(669, 1030), (670, 670), (700, 700)])
def test_queued_boot_gets_a_later_deadline_when_less_than_670_seconds_remain(cluster, left, extended):
    machines(cluster, names=("a", "b"), boot_seconds=10.0)
    claim_each(cluster, ("a",))
    now = cluster.clock.now()
    claim = cluster.create_manual_claim("queued", "b", deadlineAt=(now + timedelta(seconds=left)).isoformat())
    cluster.run(0.5)
    assert cluster.refetch(claim).spec.deadline_at == now + timedelta(seconds=extended)
    assert cluster.condition(cluster.refetch(claim), "Waiting")
    cluster.until("booting", lambda: cluster.phase(claim) == "booting")
    waiting = cluster.refetch(claim).condition("Waiting")
    assert (waiting.status, waiting.reason) == ("False", "WaitOver")


@pytest.mark.requirement("CLAIM-176")
def test_a_boot_that_never_ends_holds_the_others_up_until_its_own_deadline(cluster):
    machines(cluster, names=("a", "b"))
    cluster.set_behaviour("a", boot_seconds=100000.0)
    first, second = claim_each(cluster, ("a", "b"))
    cluster.run(360)
    assert (cluster.phase(first), asked(cluster, "b")) == ("booting", [])
    cluster.until("failed", lambda: cluster.phase(first) == "failed", within=cluster.settings.boot_budget)
    cluster.until("asked", lambda: asked(cluster, "b"), within=5)
    cluster.until("ready", lambda: cluster.phase(second) == "ready")


@pytest.mark.requirement("CLAIM-176")
def test_an_old_claim_that_something_else_holds_up_holds_nobody_up(cluster):
    """Without a deadline it would be for ever."""
    machines(cluster, names=("a", "b"))
    lock = {"homelab-autoscaler.dev/operation-lock": "scale-up", "homelab-autoscaler.dev/lock-owner": "somebody"}
    cluster.client.patch(Node, "a", NAMESPACE, MergePatch({"metadata": {"annotations": lock}}))
    cluster.create_manual_claim("old", "a")
    cluster.run(30)
    claim = cluster.claim("b")
    cluster.until("asked", lambda: asked(cluster, "b"), within=20)
    assert not asked(cluster, "a")
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-176")
def test_a_claim_that_is_withdrawn_while_it_waits_leaves_its_turn_to_the_next(cluster):
    machines(cluster, names=("a", "b", "c"))
    first, second, third = claim_each(cluster, ("a", "b", "c"))
    cluster.delete_claim(second)
    cluster.until("ready", lambda: cluster.phase(third) == "ready", within=200)
    assert cluster.phase(first) == "ready"
    assert cluster.commands("b") == []


@pytest.mark.requirement("CLAIM-178")
def test_of_different_limits_the_smallest_counts_and_each_slot_says_so(cluster):
    machines(cluster, 3, names=("a", "b"))
    machines(cluster, 1, names=("c",))
    serve(cluster, claim_each(cluster, ("a", "b", "c")), 1)
    told = cluster.condition(cluster.slot("a"), SlotCondition.CIRCUIT_LIMITS_DIFFER)
    assert "1 and 3" in told.message
    change = MergePatch({"spec": {"circuit": {"maxBooting": 3}}})
    cluster.client.patch(Node, "c", NAMESPACE, change)
    cluster.run(cluster.settings.idle_resync + 5)
    assert cluster.condition(cluster.slot("a"), SlotCondition.CIRCUIT_LIMITS_DIFFER) is None


class OtherManager:
    """Between the creation of b's startup Job and its release it makes one for a, as a leader of before would.

    Attributes:
        died: ours died at its write number `dies_at` from then on.
    """

    def __init__(self, cluster, dies_at=0):
        self.died = False
        self._cluster = cluster
        self._dies_at = dies_at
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
            if self._writes == self._dies_at:
                self.died = True
                raise OperatorKilled


@pytest.mark.requirement("CLAIM-175")
@pytest.mark.parametrize("dies_at", range(7))
def test_a_boot_that_another_manager_began_unseen_is_found_before_the_command_leaves(cluster, dies_at):
    machines(cluster, names=("a", "b"))
    other = OtherManager(cluster, dies_at)
    claim = cluster.claim("b")
    cluster.run(2)
    assert other.died is bool(dies_at)
    if other.died:
        cluster.restart()
    else:
        told = [entry.message for entry in cluster.reported if entry.reason == "ScaleUpDeferred"]
        assert any('was not released: circuit "garage"' in message for message in told)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=200)
    assert (cluster.commands("a"), cluster.commands("b")) == ([], ["on"])


@pytest.mark.requirement("CLAIM-173")
def test_machines_of_a_pool_are_asked_as_far_apart_as_was_set(cluster):
    cluster.group(bootSpacing="45s")
    for name in NAMES:
        cluster.machine(name)
    cluster.run(1)
    claims = claim_each(cluster, apart=1)
    cluster.run(3)
    assert cluster.condition(cluster.refetch(claims[1]), ClaimCondition.WAITING).reason == "BootSpacing"
    assert serve(cluster, claims, 4) == list(NAMES)
    begun = [asked(cluster, name)[0] for name in NAMES]
    assert all(45 <= (later - sooner).total_seconds() <= 50 for sooner, later in pairwise(begun))


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-177")
@pytest.mark.parametrize("seconds", [10, 70])
def test_a_restart_changes_neither_order_nor_number(cluster, seconds):
    machines(cluster)
    claims = claim_each(cluster, ("d", "c", "b", "a"))
    cluster.run(seconds - 8)
    cluster.restart()
    assert serve(cluster, claims, 1) == ["d", "c", "b", "a"]


def test_waiting_claims_boot_oldest_first_as_soon_as_the_circuit_is_free_after_a_restart(cluster):
    machines(cluster, names=("a", "b", "c"), boot_seconds=8)
    claims = claim_each(cluster, ("a", "c", "b"), apart=1)
    cluster.kill()
    cluster.run(10)
    cluster.start()
    assert serve(cluster, claims, 1, within=40) == ["a", "c", "b"]
    statuses = [cluster.refetch(claim).status for claim in claims]
    assert all((later.started_at - sooner.ready_at).total_seconds() <= 1 for sooner, later in pairwise(statuses))
    assert cluster.condition(cluster.slot("a"), SlotCondition.CIRCUIT_LIMITS_DIFFER) is None
    assert "ScaleUpDeferred" not in cluster.reasons()
