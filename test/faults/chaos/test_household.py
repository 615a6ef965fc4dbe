"""A simulated person uses the pools of the examples. See docs/contributing/testing.md for more seeds."""

import pytest
from virtual.combinations.run import run_household

pytestmark = pytest.mark.faults


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize(
    ("example", "seed"), [("backup", 104), ("gaming-pc", 106), ("hypervisor", 107), ("nas", 1000), ("power-cut", 119)]
)
def test_household_keeps_every_rule(example, seed):
    result = run_household(seed, [example])
    assert not result.violations, result.timeline


@pytest.mark.exhaustive
def test_same_seed_gives_same_timeline():
    assert run_household(120).timeline == run_household(120).timeline
