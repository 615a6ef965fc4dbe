"""The search is the same in every run, and misses each guard that is taken out of the product."""

import pytest
from slotmodel import scenarios
from slotmodel.guards import GUARDS
from slotmodel.owner_guards import OWNER_GUARDS
from slotmodel.product import Product
from slotmodel.search import Search
from slotmodel.stored import forget_everything


@pytest.mark.slow
@pytest.mark.timeout(600)
def test_the_search_is_the_same_in_every_run(monkeypatch):
    runs = []
    for _ in range(2):
        result = Search(Product(monkeypatch)).run([scenarios.start("a ready machine", 1, 0)])
        forget_everything()
        runs.append((result.states, result.transitions))
    assert runs[0] == runs[1]


@pytest.mark.requirement("CLAIM-27", "CLAIM-145", "CLAIM-148", "FAULT-136")
@pytest.mark.timeout(900)
@pytest.mark.parametrize("name", GUARDS | OWNER_GUARDS)
@pytest.mark.matrix
def test_without_a_guard_there_is_a_counterexample(monkeypatch, name):
    guard = (GUARDS | OWNER_GUARDS)[name]
    guard.remove(monkeypatch)
    search = Search(Product(monkeypatch), max_seconds=120)
    result = search.run([scenarios.start(guard.start, guard.intents, guard.faults, guard.hands)])
    forget_everything()
    print(f"\nwithout: {name}: {result.report()}")
    assert guard.breaks in result.rule, result.report()
    assert result.counterexample, result.report()
