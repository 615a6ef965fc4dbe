"""Random scenarios that combine features keep every guarantee. See docs/contributing/testing.md for more seeds."""

import pytest
from virtual.combinations.run import run_seed

pytestmark = pytest.mark.faults


@pytest.mark.exhaustive
def test_combined_features_keep_every_guarantee():
    result = run_seed(446)
    assert not result.violations, result.timeline


@pytest.mark.slow
@pytest.mark.parametrize("seed", [2, 113, 135])
@pytest.mark.matrix
def test_ups_and_wakes_combined_with_other_features_keep_every_guarantee(seed):
    result = run_seed(seed, opt_in=True)
    assert not result.violations, result.timeline


@pytest.mark.exhaustive
def test_mode_off_combined_with_other_features_keeps_every_guarantee():
    result = run_seed(1, opt_in=True, keep_off=True)
    assert not result.violations, result.timeline
