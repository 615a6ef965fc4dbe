"""A sample of the fault campaign, which `make faults` runs completely. FAULTS_SEED selects a different sample."""

import pytest
from harness.faults import plans
from harness.faults.campaign import run_clean, run_plans
from harness.scenarios.catalog import FEATURES, SCENARIOS

pytestmark = [pytest.mark.faults, pytest.mark.timeout(300)]


def first(candidates):
    return min(candidates, key=lambda plan: plan.id)


def failures(selected, clean):
    results = [result for plan in selected for result in run_plans([plan], clean)]
    return [str(result) for result in results if result.problems]


def test_boot_with_kill_error_or_shuffle_gives_same_result_as_clean_run():
    clean = run_clean("boot")
    selected = [first(part({"boot": clean})) for part in (plans.kills, plans.errors, plans.shuffled)]

    assert clean.problems == []
    assert failures(selected, clean) == []


@pytest.mark.slow
@pytest.mark.parametrize("feature", ["schedules", "sleep", "maintenance"])
def test_kill_in_a_feature_gives_same_result_as_clean_run(feature):
    name = first(plans.Plan(scenario.name, shuffle=1) for scenario in FEATURES[feature]).scenario
    clean = run_clean(name)

    assert clean.problems == []
    assert failures([first(plans.kills({name: clean}))], clean) == []


@pytest.mark.exhaustive
@pytest.mark.any_control_plane
def test_faults_in_real_time_give_same_result_as_clean_run():
    name = "reclaimed_while_ready"
    clean = run_clean(name)
    results = run_plans(plans.real_time({name: clean}), clean)

    assert [str(result) for result in results if result.problems] == []
    assert not all(result.missed_fault for result in results)


def test_scenario_names_are_unique():
    assert len(SCENARIOS) == sum(map(len, FEATURES.values()))
