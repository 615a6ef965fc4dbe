"""Inject a fault at one of the operator's writes and compare the result with a fault-free run.

A *plan* is one fault at one write of a scenario. The *baseline* is the fault-free run of that scenario.

On virtual time, half of the crashes and conflicts and a quarter of the denials are run. Status-only writes and writes
that repeat across rounds are sampled less. A smaller sample runs in real time with threads, caches and leader election.
The sample is deterministic, and FAULTS_SEED selects a different one. `make faults` runs all plans. See
docs/contributing/testing.md.

Schedule and reclaim scenarios share startup and shutdown with the others, so each runs only a few plans, at writes
specific to it. Two schedule scenarios also run with threads.
"""

import math
import os
import zlib

import pytest
from harness.faults.injector import KILL_FAULTS, Fault
from harness.faults.plans import deduplicate_plans, generate_plans, real_time_scenarios, record_baseline, run_plans
from harness.scenarios.idle import IDLE_SCENARIOS
from harness.scenarios.lifecycle import LIFECYCLE_SCENARIOS
from harness.scenarios.maintenance import MAINTENANCE_SCENARIOS
from harness.scenarios.manual_power_on import MANUAL_POWER_ON_SCENARIOS
from harness.scenarios.power_drivers import DRIVER_SCENARIOS, SLEEP_SCENARIOS
from harness.scenarios.reclaims import RECLAIM_SCENARIOS
from harness.scenarios.schedules import SCHEDULE_SCENARIOS
from harness.scenarios.takeover import TAKEOVER_SCENARIOS
from harness.scenarios.ups import UPS_SCENARIOS
from harness.scenarios.wake_on_demand import WAKE_SCENARIOS
from virtual.runner import VirtualRunner

pytestmark = [pytest.mark.faults, pytest.mark.timeout(900)]

SEED = os.environ.get("FAULTS_SEED", "0")
CRASH_AND_CONFLICT_FRACTION = 1 / 2
DENIAL_FRACTION = 1 / 4
THREADED_CRASH_FRACTION = 1 / 8
THREADED_ERROR_FRACTION = 1 / 32
THREADED_SCHEDULE_COUNT = 2
"""Number of schedule scenarios that also run with threads."""


def failures(runner, scenario, baseline, plans, concurrency):
    results = run_plans(runner, scenario, baseline, plans, concurrency)
    return [str(result) for result in results if result.problems]


def sample_fraction(plans, fraction):
    return sample_count(plans, math.ceil(len(plans) * fraction))


def sample_count(plans, count):
    return sorted(plans, key=lambda plan: plan.sample_rank(SEED))[:count]


def schedule_plans(baseline):
    """Choose three plans that target writes specific to schedules."""
    return sample_two_crashes_and_one_error(
        plan for plan in generate_plans(baseline, Fault, status_writes=False) if plan.is_schedule_write
    )


def reclaim_plans(baseline):
    """Choose three plans that target writes that reclaim or return a machine."""
    return sample_two_crashes_and_one_error(
        plan for plan in generate_plans(baseline, Fault, status_writes=False) if plan.is_reclaim_write
    )


def sample_two_crashes_and_one_error(plans):
    found = list(plans)
    kills = sample_count([plan for plan in found if plan.fault in KILL_FAULTS], 2)
    return kills + sample_count([plan for plan in found if plan.fault not in KILL_FAULTS], 1)


def candidate_plans(baseline, scenario, faults):
    # Include status-only writes for conflicts, because a conflict there takes a separate path and is not an error.
    plans = generate_plans(baseline, faults, status_writes=faults == [Fault.CONFLICT])
    return deduplicate_plans(plans, SEED) if scenario.rounds > 1 else plans


def run_three_plans(scenario, choose):
    runner = VirtualRunner()
    baseline = record_baseline(runner, scenario, times=1)
    plans = choose(baseline)
    assert len(plans) == 3
    return failures(runner, scenario, baseline, plans, concurrency=1)


@pytest.mark.requirement("STATE-11", "FAULT-1", "FIELD-79")
@pytest.mark.parametrize("fault", Fault, ids=lambda fault: fault.name.lower())
@pytest.mark.parametrize("scenario", LIFECYCLE_SCENARIOS, ids=str)
@pytest.mark.matrix(short=3)
def test_fault_at_any_write_gives_same_result_as_clean_run(scenario, fault):
    runner = VirtualRunner()
    baseline = record_baseline(runner, scenario, times=1)
    found = candidate_plans(baseline, scenario, [fault])
    assert len(found) >= 3
    if fault in KILL_FAULTS:
        fraction = CRASH_AND_CONFLICT_FRACTION
    elif fault is Fault.CONFLICT:
        fraction = CRASH_AND_CONFLICT_FRACTION / scenario.rounds
    else:
        fraction = DENIAL_FRACTION / scenario.rounds
    plans = sample_fraction(found, fraction)
    assert failures(runner, scenario, baseline, plans, concurrency=1) == []


@pytest.mark.slow
@pytest.mark.parametrize("fault", KILL_FAULTS, ids=lambda fault: fault.name.lower())
@pytest.mark.parametrize("scenario", DRIVER_SCENARIOS, ids=str)
@pytest.mark.matrix
def test_crash_during_power_driver_job_gives_same_result_as_clean_run(scenario, fault):
    runner = VirtualRunner()
    baseline = record_baseline(runner, scenario, times=1)
    assert failures(runner, scenario, baseline, candidate_plans(baseline, scenario, [fault]), concurrency=1) == []


@pytest.mark.slow
@pytest.mark.parametrize("scenario", WAKE_SCENARIOS, ids=str)
def test_fault_during_wake_on_demand_gives_same_result_as_clean_run(scenario):
    def choose(baseline):
        return sample_two_crashes_and_one_error(generate_plans(baseline, Fault, status_writes=True))

    assert run_three_plans(scenario, choose) == []


@pytest.mark.slow
@pytest.mark.requirement("UPS-9")
@pytest.mark.parametrize("scenario", UPS_SCENARIOS, ids=str)
@pytest.mark.matrix
def test_fault_during_power_cut_gives_same_result_as_clean_run(scenario):
    def choose(baseline):
        return sample_two_crashes_and_one_error(generate_plans(baseline, Fault, status_writes=True))

    assert run_three_plans(scenario, choose) == []


@pytest.mark.parametrize(
    "scenario", [*SLEEP_SCENARIOS, *MANUAL_POWER_ON_SCENARIOS, *MAINTENANCE_SCENARIOS, *TAKEOVER_SCENARIOS], ids=str
)
@pytest.mark.matrix
def test_fault_during_suspend_power_on_maintenance_or_takeover_gives_same_result_as_clean_run(scenario):
    assert (
        run_three_plans(
            scenario,
            lambda baseline: sample_two_crashes_and_one_error(generate_plans(baseline, Fault, status_writes=False)),
        )
        == []
    )


@pytest.mark.slow
@pytest.mark.parametrize("scenario", IDLE_SCENARIOS, ids=str)
@pytest.mark.matrix
def test_fault_during_idle_release_gives_same_result_as_clean_run(scenario):
    def choose(baseline):
        return sample_two_crashes_and_one_error(generate_plans(baseline, Fault, status_writes=False))

    assert run_three_plans(scenario, choose) == []


@pytest.mark.slow
@pytest.mark.requirement("FAULT-1")
@pytest.mark.any_control_plane
@pytest.mark.parametrize("scenario", real_time_scenarios(LIFECYCLE_SCENARIOS), ids=str)
@pytest.mark.matrix
def test_fault_in_threaded_manager_gives_same_result_as_clean_run(shared_harness, scenario):
    baseline = record_baseline(shared_harness, scenario)
    # Sample multi-round scenarios less: they take longer and most of their plans repeat.
    plans = sample_fraction(candidate_plans(baseline, scenario, KILL_FAULTS), THREADED_CRASH_FRACTION / scenario.rounds)
    plans += sample_fraction(
        candidate_plans(baseline, scenario, [fault for fault in Fault if fault not in KILL_FAULTS]),
        THREADED_ERROR_FRACTION / scenario.rounds,
    )
    assert failures(shared_harness, scenario, baseline, plans, concurrency=4) == []


@pytest.mark.requirement("SCHEDULE-35")
@pytest.mark.parametrize("scenario", SCHEDULE_SCENARIOS, ids=str)
@pytest.mark.matrix
def test_fault_at_schedule_write_gives_same_result_as_clean_run(scenario):
    assert run_three_plans(scenario, schedule_plans) == []


@pytest.mark.requirement("RECLAIM-25")
@pytest.mark.parametrize("scenario", RECLAIM_SCENARIOS, ids=str)
@pytest.mark.matrix
def test_fault_at_reclaim_write_gives_same_result_as_clean_run(scenario):
    assert run_three_plans(scenario, reclaim_plans) == []


@pytest.mark.slow
@pytest.mark.any_control_plane
@pytest.mark.parametrize(
    "scenario",
    sorted(
        real_time_scenarios(SCHEDULE_SCENARIOS),
        key=lambda scenario: zlib.crc32(f"{SEED}|{scenario}".encode()),
    )[:THREADED_SCHEDULE_COUNT],
    ids=str,
)
@pytest.mark.matrix
def test_schedule_fault_in_threaded_manager_gives_same_result_as_clean_run(shared_harness, scenario):
    baseline = record_baseline(shared_harness, scenario)
    plans = schedule_plans(baseline)
    assert len(plans) == 3
    assert failures(shared_harness, scenario, baseline, plans, concurrency=3) == []


@pytest.mark.parametrize(
    ("name", "fault", "write"),
    [
        # Regression: the pods were reported as terminating forever.
        ("reclaimed_while_ready", Fault.KILL_AFTER, "last-reclaim"),
        # Regression: the lock of the drain was not released.
        ("reclaimed_during_drain", Fault.CONFLICT, "lock-owner=None"),
        (
            "window_opens_while_reclaimed",
            Fault.CONFLICT,
            "POST nodeclaims",
        ),  # Regression: only a delayed startup was counted.
    ],
)
def test_regression_plans_give_same_result_as_clean_run(name, fault, write):
    runner = VirtualRunner()
    scenario = next(entry for entry in (*SCHEDULE_SCENARIOS, *RECLAIM_SCENARIOS) if entry.name == name)
    baseline = record_baseline(runner, scenario, times=1)
    plans = [plan for plan in generate_plans(baseline, [fault], status_writes=False) if write in plan.point.write]
    assert plans
    assert failures(runner, scenario, baseline, plans, concurrency=1) == []
