"""The search is deterministic and detects every disabled safety check."""

import pytest
from slotmodel import scenarios
from slotmodel.mutations import MUTATIONS
from slotmodel.object_store import clear_caches
from slotmodel.opt_in_mutations import OPT_IN_MUTATIONS
from slotmodel.reclaim_mutations import RECLAIM_MUTATIONS
from slotmodel.search import Search
from slotmodel.system_under_test import SystemUnderTest

ALL_MUTATIONS = MUTATIONS | RECLAIM_MUTATIONS | OPT_IN_MUTATIONS


@pytest.mark.exhaustive
@pytest.mark.timeout(600)
def test_search_is_deterministic(monkeypatch):
    runs = []
    for _ in range(2):
        result = Search(SystemUnderTest(monkeypatch)).run([scenarios.start("a ready machine", intents=1, faults=0)])
        clear_caches()
        runs.append((result.states, result.transitions))
    assert runs[0] == runs[1]


@pytest.mark.exhaustive
@pytest.mark.requirement("CLAIM-27", "CLAIM-145", "CLAIM-148", "FAULT-136")
@pytest.mark.timeout(900)
@pytest.mark.parametrize("name", ALL_MUTATIONS)
def test_search_finds_counterexample_when_safety_check_is_disabled(monkeypatch, name):
    mutation = ALL_MUTATIONS[name]
    mutation.apply(monkeypatch)
    search = Search(SystemUnderTest(monkeypatch), max_seconds=120)
    result = search.run([scenarios.start(mutation.start, mutation.intents, mutation.faults, mutation.manual_changes)])
    clear_caches()
    print(f"\nwithout: {name}: {result.report()}")
    # A patch with an outdated signature breaks the operator, which could look like the expected violation.
    assert not [error for error in result.unexpected_errors if "TypeError" in error or "AttributeError" in error]
    assert mutation.expected_violation in result.rule, result.report()
    assert result.counterexample, result.report()
