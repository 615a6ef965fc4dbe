"""All states of a slot that are reachable within small budgets satisfy the invariants.

By default, about one in four initial states uses one of its wider bounds, and the others allow a single deviation.
`MODEL_SEED` selects another sample, and `MODEL_WHOLE=1` uses all bounds.
`MODEL_INTENTS`, `MODEL_FAULTS` and `MODEL_CHANGES` set custom budgets. `MODEL_SECONDS` limits the CPU time per initial
state. Run with `-s` to see statistics.
"""

import os
import random

import pytest
from slotmodel import scenarios
from slotmodel.object_store import clear_caches
from slotmodel.search import Search
from slotmodel.system_under_test import SystemUnderTest

SECONDS = float(os.environ.get("MODEL_SECONDS", "300"))
WIDER_SHARE = 1 / 4
BOUNDS = {
    "a claim for a machine that is off": [(1, 1, 0), (1, 0, 1)],
    "a ready machine": [(1, 1, 0), (1, 0, 1), (0, 1, 1)],
    "an unwanted machine": [(1, 1, 0), (1, 0, 1)],
    "an unwanted machine with a pod": [(1, 0, 1), (0, 1, 0)],
    "a ready machine with a pod that has a budget": [(2, 0, 0), (1, 1, 0)],
    "a claim for a running machine that is cordoned": [(1, 0, 0), (0, 1, 0), (0, 0, 1)],
    "two claims created in the same second": [(1, 0, 0), (0, 1, 0), (0, 0, 1)],
    "a machine whose kubelet is not ready": [(1, 0, 0), (0, 1, 0), (1, 0, 1)],
    "a machine that never joins": [(1, 0, 0), (0, 1, 0), (0, 0, 1)],
    "a shutdown that falsely reported success": [(1, 0, 0), (0, 1, 0), (1, 0, 1)],
    "a window that opens": [(1, 0, 0), (0, 1, 0)],
    "an on-demand window without a claim": [(2, 0, 0), (0, 1, 0)],
    "a machine on schedule": [(2, 0, 0), (0, 1, 0)],
    "a machine on schedule with a pod": [(2, 0, 0), (1, 1, 0)],
    "a machine on demand": [(2, 0, 0), (0, 1, 0)],
    "a machine that gets a schedule": [(1, 0, 0), (0, 1, 0)],
    "two schedules of one slot": [(1, 0, 0)],
    "a window that closed on a new claim": [(1, 0, 0), (0, 1, 0)],
    "a schedule of a machine that never joins": [(0, 0, 0)],
    "an owner's machine": [(2, 0, 0), (1, 1, 0)],
    "an owner's machine that is off": [(2, 0, 0), (1, 1, 0)],
    "an owner's machine outside its window": [(2, 0, 0)],
    "an owner's machine in use": [(2, 0, 0)],
    "an owner's machine on schedule": [(2, 0, 0), (1, 1, 0)],
    "an owner's machine on schedule with a pod": [(2, 0, 0)],
    "an owner's machine that is reclaimed": [(1, 0, 1), (1, 1, 0)],
    "an owner's machine that has just returned": [(2, 0, 0), (0, 1, 0)],
    "a manually reclaimed machine": [(1, 0, 1)],
}
"""Budgets to explore for each initial state: (user actions, faults, manual changes)."""
OPT_IN_BOUNDS = {
    "a new manual claim with a UPS": [(2, 0, 0), (0, 1, 0)],
    "a manual claim with a pod on a low battery": [(2, 0, 0), (0, 1, 0)],
    "a machine on schedule on a low battery": [(2, 0, 0), (0, 1, 0)],
    "an owner's machine in use with a UPS": [(2, 0, 0)],
    "a woken machine with a pod": [(2, 0, 0), (0, 1, 0)],
    "a woken machine that is idle": [(2, 0, 0), (0, 1, 0)],
    "an overdue machine with a UPS": [(2, 0, 0), (0, 1, 0)],
    "an overdue machine with wake on demand": [(2, 0, 0), (0, 1, 0)],
}
"""The same for pools with a UPS, wake on demand or maintenance wake."""


def bounds(table, name):
    """Return the budgets for an initial state. They are searched together because they share most states."""
    custom = [int(os.environ.get(f"MODEL_{budget}") or 0) for budget in ("INTENTS", "FAULTS", "CHANGES")]
    if any(custom):
        return [custom]
    narrow = [bound for bound in table[name] if sum(bound) <= 1]
    wider = [bound for bound in table[name] if sum(bound) > 1]
    if os.environ.get("MODEL_WHOLE") or not wider:
        return table[name]
    sample = random.Random(f"{os.environ.get('MODEL_SEED', '10')} {name}")
    chosen = sample.choice(wider)
    return [*narrow, chosen if sample.random() < WIDER_SHARE else (1, 0, 0)]


@pytest.fixture(scope="module")
def search():
    """One search for all initial states, so that shared states are explored once."""
    with pytest.MonkeyPatch.context() as patch:
        yield Search(SystemUnderTest(patch), max_seconds=SECONDS)
    clear_caches()


@pytest.mark.exhaustive
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("name", BOUNDS)
def test_reachable_states_satisfy_invariants_and_converge(search, name):
    check(search, name, bounds(BOUNDS, name))


@pytest.mark.exhaustive
@pytest.mark.requirement("FAULT-146")
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("name", OPT_IN_BOUNDS)
def test_reachable_states_with_ups_and_wakes_satisfy_invariants_and_converge(search, name):
    check(search, name, bounds(OPT_IN_BOUNDS, name))


@pytest.mark.requirement("FAULT-146")
@pytest.mark.parametrize("name", ["a manual claim with a pod on a low battery", "a woken machine that is idle"])
@pytest.mark.matrix
def test_one_action_during_shedding_or_idle_release_satisfies_invariants(search, name):
    check(search, name, [(1, 0, 0)])


def check(search, name, budgets):
    result = search.run([scenarios.start(name, *budget) for budget in budgets])
    print(f"\n{name}: {result.report()}")
    assert not result.rule, result.report()
    assert not result.unexpected_errors, result.report()
    assert result.complete or os.environ.get("MODEL_SECONDS"), result.report()
