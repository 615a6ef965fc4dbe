"""The choice of machines stays good while its work is bounded."""

import random
from dataclasses import replace

import pytest
from fit_builders import HOSTNAME, anti_affinity, machine, pending, spread
from unbounded_packer import UnboundedPacker

from homelab_autoscaler.demand.pod_fit import choice, packing
from homelab_autoscaler.demand.pod_fit.choice import MAX_PAIRS, MAX_PODS, choose_machines
from homelab_autoscaler.demand.pod_fit.rejection import Rejection, RejectionCause

FROZEN = Rejection(RejectionCause.FROZEN, "is in a frozen pool")


def random_home(seed, pod_count, machine_count):
    """Return pods, machines and the limits of their pools."""
    rng = random.Random(seed)
    oddities = [{"is_requested": True}, {"pinned_only": True}, {"obstacle": FROZEN}, *[{}] * 12]
    machines = [
        machine(
            f"m{number}",
            rng.choice([4, 8, 16]),
            rng.choice(["16Gi", "32Gi", "64Gi"]),
            cost=rng.randrange(1, 9),
            pool=f"pool-{number % 3}",
            labels={"zone": str(number % 2)},
            **rng.choice(oddities),
        )
        for number in range(machine_count)
    ]
    pods = []
    while len(pods) < pod_count:
        app, tie = f"app-{len(pods)}", {"nodeSelector": {HOSTNAME: rng.choice(machines).name}}
        rules = [anti_affinity(app=app), spread(app=app), spread("zone", app=app), tie, {"nodeSelector": {"zone": "0"}}]
        spec = {"cpu": rng.choice([0.5, 1, 2, 3]), "memory": f"{rng.randrange(500, 9000)}Mi"}
        spec |= rng.choice([*rules, {"priority": 10}, *[{}] * 6]) | {"metadata": {"labels": {"app": app}}}
        pods += [pending(f"{app}-{replica}", **spec) for replica in range(rng.choice([1, 1, 2, 5]))]
    limits = {f"pool-{number}": rng.randrange(machine_count // 3 + 1) for number in range(3) if rng.random() < 0.4}
    return pods[:pod_count], machines, limits


def cost_of(result, machines):
    return len(result.wake), sum(entry.cost for entry in machines if entry.name in result.wake)


@pytest.mark.matrix(short=2)
@pytest.mark.parametrize("first_seed", range(0, 2000, 40))
def test_plan_serves_every_pod_that_the_unbounded_search_serves(first_seed, monkeypatch):
    for seed in range(first_seed, first_seed + 40):
        pods, machines, limits = random_home(seed, 1 + seed % 36, 1 + seed % 13)
        bounded = choose_machines(pods, machines, limits)
        with monkeypatch.context() as patch:
            patch.setattr(choice, "Packer", UnboundedPacker)
            unbounded = choose_machines(pods, machines, limits)
        assert bounded.placed.keys() >= unbounded.placed.keys(), seed
        assert cost_of(bounded, machines) <= cost_of(unbounded, machines), seed


@pytest.mark.matrix
@pytest.mark.parametrize("seed", range(8))
def test_large_plan_checks_each_pair_only_a_few_times_and_adds_nothing_while_its_machines_boot(seed, monkeypatch):
    pods, machines, limits = random_home(seed, 300, 100)
    checks, why_full = [], packing.why_full
    monkeypatch.setattr(packing, "why_full", lambda *arguments: checks.append(None) or why_full(*arguments))
    result = choose_machines(pods, machines, limits)
    assert 0 < len(checks) <= 20 * len(pods) * len(machines)
    booting = [replace(entry, is_requested=True) if entry.name in result.wake else entry for entry in machines]
    woken_pools = [entry.pool for entry in machines if entry.name in result.wake]
    left = {pool: limit - woken_pools.count(pool) for pool, limit in limits.items()}
    assert min(left.values(), default=0) >= 0
    assert choose_machines(pods, booting, left).wake == {}


def test_large_plan_wakes_the_cheapest_machines_that_are_large_enough():
    machines = [machine(f"{kind}-{n}", cpu, cost=cpu) for kind, cpu in (("large", 7), ("small", 6)) for n in range(50)]
    result = choose_machines([pending(f"p{number}", cpu=2) for number in range(120)], machines, {})
    assert sorted(result.wake) == sorted(f"small-{number}" for number in range(40))


def test_spread_that_needs_many_passes_gets_them_only_in_a_small_plan(monkeypatch):
    def choose(count):
        machines = [machine(f"m{n}", 64, labels={"zone": "ab"[n % 2]}) for n in range(count // 10)]
        spec = {"cpu": "10m", "memory": "1Mi", "metadata": {"labels": {"app": "web"}}}
        spec |= spread("zone", nodeAffinityPolicy="Ignore", minDomains=2)
        pods = [pending(f"{z}{n}", nodeSelector={"zone": z}, **spec) for z in "ab" for n in range(count // 2)]
        return choose_machines(pods, machines, {})

    assert len(choose(60).placed) == 60
    attempts, place = [], packing.Packer._place
    monkeypatch.setattr(packing.Packer, "_place", lambda *arguments: attempts.append(None) or place(*arguments))
    assert len(choose(600).wake) == 2
    assert len(attempts) < 30 * 600


def aged(count, first_minute=0, **spec):
    """Return pods from the oldest to the newest. Their names have the opposite order."""
    minutes = range(first_minute, first_minute + count)
    times = (f"2026-01-{1 + minute // 1440:02}T{minute // 60 % 24:02}:{minute % 60:02}:00Z" for minute in minutes)
    return [
        pending(f"p{9999 - minute}", metadata={"creationTimestamp": time}, **spec)
        for minute, time in zip(minutes, times, strict=True)
    ]


@pytest.mark.parametrize(("machine_count", "limit"), [(20, MAX_PODS), (2500, MAX_PAIRS // 2500)])
def test_oldest_pods_are_served_above_the_limit_and_the_others_get_the_reason(machine_count, limit):
    pods, machines = aged(limit + 2, cpu="10m", memory="1Mi"), [machine(f"m{n}") for n in range(machine_count)]
    result = choose_machines(pods[::-1], machines, {})
    assert result.placed.keys() == {entry.pod.key for entry in pods[:limit]}
    message = f"more than {limit:,} pods are pending, so the oldest are served first"
    assert result.unplaced == {entry.pod.key: message for entry in pods[limit:]}
    assert result.limit_message == message
    assert choose_machines(pods[:limit], machines, {}).limit_message == ""


@pytest.mark.parametrize(
    ("spec", "fields", "limits"),
    [
        ({"cpu": 64}, {}, {}),
        ({}, {"obstacle": FROZEN}, {}),
        ({}, {"pinned_only": True}, {}),
        ({}, {}, {"lab": 0}),
        (spread("missing-label"), {}, {}),
    ],
)
def test_old_pods_that_can_use_no_machine_do_not_keep_a_new_pod_waiting(spec, fields, limits, monkeypatch):
    monkeypatch.setattr(choice, "MAX_PODS", 5)
    machines = [machine(name, labels={"for": "old"}, **fields) for name in "ab"] + [machine("c", pool="other")]
    pods = [*aged(8, nodeSelector={"for": "old"}, **spec), *aged(1, first_minute=8)]
    assert list(choose_machines(pods, machines, limits).placed) == [pods[-1].pod.key]
