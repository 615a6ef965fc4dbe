import random
from dataclasses import replace
from itertools import product

import pytest
from fit_builders import HOSTNAME, machine, pending

from homelab_api import names
from homelab_autoscaler.demand.pod_fit.choice import choose_machines
from homelab_autoscaler.demand.pod_fit.fit import why_unfit
from homelab_autoscaler.demand.pod_fit.rejection import Rejection, RejectionCause

GPU = {"example.com/gpu": "1"}


def pods_of(*cpus):
    return [pending(f"p{number}", cpu=cpu) for number, cpu in enumerate(cpus)]


def woken(pods, machines, limits=None, other_nodes=()):
    return sorted(choose_machines(pods, machines, limits or {}, other_nodes).wake)


@pytest.mark.parametrize(
    ("cpus", "expected"),
    [
        ([1], ["small"]),
        ([1, 2], ["medium"]),
        ([2, 2, 2], ["large"]),  # The two smaller machines are cheaper, but they are two.
        ([8, 1], ["large", "small"]),
        ([3, 3, 2, 2, 2], ["large", "medium"]),  # First fit would need all three.
        ([9], []),
    ],
)
def test_fewest_machines_are_woken_and_then_the_cheapest(cpus, expected):
    machines = [machine("large", 8, cost=9), machine("medium", 4, cost=2), machine("small", 2, cost=1)]
    assert woken(pods_of(*cpus), machines) == expected


def test_earlier_machine_wins_at_equal_cost():
    assert woken(pods_of(1), [machine("b", 2), machine("a", 8), machine("c", 2)]) == ["b"]


def test_room_on_a_booting_machine_is_used_first():
    machines = [machine("cheap"), machine("booting", cost=9, is_requested=True)]
    choice = choose_machines(pods_of(3, 1), machines, {})
    assert (choice.wake, set(choice.placed.values())) == ({}, {"booting"})
    assert woken(pods_of(3, 2), machines) == ["cheap"]


def test_pods_with_the_same_host_port_get_separate_machines():
    containers = [{"ports": [{"hostPort": 80}]}]
    pods = [pending(name, containers=containers) for name in "ab"]
    assert woken(pods, [machine("a"), machine("b"), machine("c")]) == ["a", "b"]


def test_pool_limit_leaves_out_the_pod_with_the_lowest_priority():
    pods = [pending("low", cpu=4), pending("high", cpu=3, priority=10)]
    choice = choose_machines(pods, [machine("a"), machine("b")], {"lab": 1})
    assert choice.placed == {"apps/high": "a"}
    assert choice.unplaced == {
        "apps/low": 'a is needed for other pending pods; b is in pool "lab", which has reached its maxSize'
    }


def test_another_pool_is_used_when_the_cheapest_is_at_its_limit():
    assert woken(pods_of(1), [machine("a"), machine("b", cost=1, pool="other")], {"lab": 0}) == ["b"]


@pytest.mark.parametrize(
    ("key", "value", "expected"),
    [
        (names.ANNOTATION_WAKE_SLOT, "b", ["ns/b"]),
        (names.ANNOTATION_WAKE_SLOT, " B ", ["ns/b"]),
        (names.ANNOTATION_WAKE_POOL, "ns/other", ["ns/c"]),
    ],
)
def test_annotation_narrows_the_choice(key, value, expected):
    machines = [machine("ns/a"), machine("ns/b"), machine("ns/c", pool="ns/other")]
    assert woken([pending(metadata={"annotations": {key: value}})], machines) == expected


class TestPinnedPods:
    def test_pinned_pod_gets_the_last_place_and_shares_its_machine(self):
        pods = [pending("any", priority=10), pending("tied", nodeSelector={HOSTNAME: "b"})]
        choice = choose_machines(pods, [machine("a"), machine("b", cost=9)], {"lab": 1})
        assert {name: [pod.name for pod in pods] for name, pods in choice.wake.items()} == {"b": ["tied", "any"]}
        assert choice.pinned == {"apps/tied": "b"}

    @pytest.mark.parametrize(
        ("spec", "expected"),
        [
            ({"nodeSelector": {HOSTNAME: "a"}}, ["a"]),
            ({"nodeSelector": {"usb": "zigbee"}}, ["b"]),
            ({"resources": GPU}, ["b"]),
            ({"metadata": {"annotations": {names.ANNOTATION_WAKE_SLOT: "a"}}}, ["a"]),
            ({"nodeSelector": {"disk": "ssd"}}, []),  # A node outside the pool has this label too.
            ({"cpu": 6}, []),  # Only one machine is large enough, but that is not a tie.
            ({}, []),
        ],
    )
    def test_pinned_only_pool_wakes_only_for_a_tied_pod(self, spec, expected):
        machines = [
            machine("a", 8, labels={"disk": "ssd"}, pinned_only=True),
            machine("b", labels={"usb": "zigbee"}, resources=GPU, pinned_only=True),
        ]
        assert woken([pending(**spec)], machines, other_nodes=[machine("c", labels={"disk": "ssd"}).room]) == expected


class TestMessages:
    def test_closest_machines_are_named_first_and_the_rest_is_counted(self):
        machines = [
            *(machine(f"other-{number}") for number in range(50)),
            machine("small", 1, labels={"disk": "ssd"}),
            machine("away", labels={"disk": "ssd"}, obstacle=Rejection(RejectionCause.UNAVAILABLE, "is reclaimed")),
            machine("failed", labels={"disk": "ssd"}),
        ]
        entry = pending(
            cpu=2,
            nodeSelector={"disk": "ssd"},
            excluded={"failed": Rejection(RejectionCause.BACKOFF, "is backing off")},
        )
        choice = choose_machines([entry], machines, {}, explain="apps/app")
        assert choice.unplaced["apps/app"] == (
            "away is reclaimed; failed is backing off; small has too little free cpu; "
            "other-0 does not match the pod's node selector; 49 more cannot take the pod either"
        )
        assert len(choice.rejected) == len(machines)

    def test_annotation_with_an_unknown_slot_is_named(self):
        entry = pending(metadata={"annotations": {names.ANNOTATION_WAKE_SLOT: "typo"}})
        assert 'wake-slot="typo"' in choose_machines([entry], [machine("a")], {}).unplaced["apps/app"]


def random_problem(seed, pod_count, machine_count):
    rng = random.Random(seed)
    machines = [
        machine(f"m{i}", rng.choice([2, 4, 8]), rng.choice(["8Gi", "16Gi"]), rng.randrange(4), labels={"z": str(i % 2)})
        for i in range(machine_count)
    ]
    selectors = [{}, {}, {}, {"z": "0"}, {HOSTNAME: "m1"}]
    pods = [
        pending(
            f"p{i}", cpu=rng.choice([0.5, 1, 2]), memory=rng.choice(["1Gi", "3Gi"]), nodeSelector=rng.choice(selectors)
        )
        for i in range(pod_count)
    ]
    return pods, machines


def is_valid(pods, targets):
    rooms = {target.name: target.room for target in targets}
    for entry, target in zip(pods, targets, strict=True):
        if why_unfit(entry.needs, rooms[target.name]):
            return False
        rooms[target.name] = rooms[target.name].with_pods([entry.needs])
    return True


def test_choice_is_as_good_as_trying_every_assignment():
    def score(targets):
        costs = {target.name: target.cost for target in targets}
        return len(costs), sum(costs.values())

    for seed in range(25):
        pods, machines = random_problem(seed, 5, 4)
        assignments = sorted(product(machines, repeat=len(pods)), key=score)
        best = next((targets for targets in assignments if is_valid(pods, targets)), None)
        choice = choose_machines(pods, machines, {})
        assert bool(choice.unplaced) == (best is None), seed
        if best:
            targets = [machines[int(choice.placed[entry.pod.key][1:])] for entry in pods]
            assert is_valid(pods, targets), seed
            assert score(targets) == score(best), seed


@pytest.mark.slow
def test_choice_ignores_pod_order_and_adds_nothing_while_its_machines_boot():
    for seed, size in product(range(6), [(15, 8), (100, 12)]):
        pods, machines = random_problem(seed, *size)
        choice = choose_machines(pods, machines, {})
        assert choose_machines(pods[::-1], machines, {}) == choice, seed
        booting = [replace(entry, is_requested=entry.name in choice.wake) for entry in reversed(machines)]
        assert woken(pods, booting) == [], seed


@pytest.mark.slow
def test_pods_with_thousands_of_host_ports_do_not_stall_the_choice():
    ports = [[{"hostPort": 100 * number + offset} for offset in range(1, 101)] for number in range(110)]
    pods = [pending(f"p{number}", containers=[{"ports": entries}]) for number, entries in enumerate(ports)]
    assert woken(pods, [machine("a"), machine("b")]) == ["a"]
