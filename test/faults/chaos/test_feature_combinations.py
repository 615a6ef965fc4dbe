"""Random scenarios that combine features keep every guarantee. See docs/contributing/testing.md for more seeds."""

import pytest
from virtual.combinations.run import run_seed

pytestmark = pytest.mark.faults


@pytest.mark.requirement("FAULT-144")
@pytest.mark.parametrize("seed", [0, 1, 2])
@pytest.mark.matrix(short=3)
def test_combined_features_keep_every_guarantee(seed):
    result = run_seed(seed)
    assert not result.violations, result.timeline
