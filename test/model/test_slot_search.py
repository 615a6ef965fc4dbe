"""Every state of a slot that few changes of mind and few faults can lead to keeps the rules.

By default each start takes one of its wider bounds: `MODEL_SEED` chooses another one, `MODEL_WHOLE=1` takes all.
`MODEL_INTENTS`, `MODEL_FAULTS`, `MODEL_HANDS` and `MODEL_SECONDS` (of processor time, for each start) go further. Run
with `-s` to see how much was explored.
"""

import os
import random

import pytest
from slotmodel import scenarios
from slotmodel.product import Product
from slotmodel.search import Search
from slotmodel.stored import forget_everything

SECONDS = float(os.environ.get("MODEL_SECONDS", "300"))
BOUNDS = {
    "a claim for a machine that is off": [(1, 0, 0), (0, 1, 0), (1, 0, 1)],
    "a ready machine": [(1, 1, 0), (1, 0, 1), (0, 1, 1)],
    "an unwanted machine": [(1, 1, 0), (1, 0, 1)],
    "two claims of one second": [(1, 0, 0), (0, 1, 0), (0, 0, 1)],
    "a machine whose kubelet is not ready": [(1, 0, 0), (0, 1, 0), (1, 0, 1)],
    "a machine that never joins": [(1, 0, 0), (0, 1, 0), (0, 0, 1)],
    "a shutdown that lied": [(1, 0, 0), (0, 1, 0), (1, 0, 1)],
    "a window that opens": [(1, 0, 0), (0, 1, 0)],
    "a window that lets others ask": [(2, 0, 0), (0, 1, 0)],
    "a machine on schedule": [(2, 0, 0), (0, 1, 0)],
    "a machine on demand": [(2, 0, 0), (0, 1, 0)],
    "a machine that gets a schedule": [(1, 0, 0), (0, 1, 0)],
    "two schedules of one slot": [(1, 0, 0)],
    "a window that closed on a new claim": [(1, 0, 0), (0, 1, 0)],
    "a schedule of a machine that never joins": [(0, 0, 0)],
    "an owner's machine": [(2, 0, 0), (1, 1, 0)],
    "an owner's machine that is off": [(2, 0, 0), (1, 1, 0)],
    "an owner's machine that rests": [(2, 0, 0)],
    "an owner's machine in use": [(2, 0, 0)],
    "an owner's machine on schedule": [(2, 0, 0), (1, 1, 0)],
    "an owner's machine that they have taken": [(1, 0, 1), (1, 1, 0)],
    "an owner's machine that has just returned": [(2, 0, 0), (0, 1, 0)],
    "a machine that somebody has taken": [(1, 0, 1)],
}
"""(changes of mind, faults, hands at what is ours) that are exhausted."""


def bounds(name):
    """What is exhausted of a start: all of its bounds in one search, since they have most of their states in common."""
    further = [int(os.environ.get(f"MODEL_{budget}") or 0) for budget in ("INTENTS", "FAULTS", "HANDS")]
    if any(further):
        return [further]
    narrow, wider = ([bound for bound in BOUNDS[name] if (sum(bound) > 1) is wide] for wide in (False, True))
    if os.environ.get("MODEL_WHOLE") or not wider:
        return BOUNDS[name]
    return [*narrow, random.Random(f"{os.environ.get('MODEL_SEED', '10')} {name}").choice(wider)]


@pytest.fixture(scope="module")
def search():
    """One for all starts: much of what one leads to was explored from another."""
    with pytest.MonkeyPatch.context() as patch:
        yield Search(Product(patch), max_seconds=SECONDS)
    forget_everything()


@pytest.mark.timeout(3600)
@pytest.mark.parametrize("name", BOUNDS)
@pytest.mark.matrix
def test_every_reachable_state_keeps_the_rules_and_finds_its_rest(search, name):
    result = search.run([scenarios.start(name, *bound) for bound in bounds(name)])
    print(f"\n{name}: {result.report()}")
    assert not result.rule, result.report()
    assert not result.surprises, result.report()
    assert result.complete or os.environ.get("MODEL_SECONDS"), result.report()
