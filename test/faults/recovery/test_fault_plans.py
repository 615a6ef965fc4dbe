"""Inject a fault at one of the operator's writes and compare the result with a fault-free run.

On virtual time, half of the crashes and conflicts and a quarter of the denials are run. Status-only writes and writes
that repeat across rounds are sampled less. A smaller sample runs in real time with threads, caches and leader election.
The sample is deterministic, and FAULTS_SEED selects a different one. `make faults` runs all plans. See docs/testing.md.

Schedule and reclaim scenarios share startup and shutdown with the others, so each runs only a few plans, at writes
specific to it. Two schedule scenarios also run with threads.
"""

import math
import os
import zlib

import pytest
from harness.faults.injector import KILL_FAULTS, Fault
from harness.faults.plans import deduplicate_plans, generate_plans, record_baseline, run_plans
from harness.scenarios.lifecycle import LIFECYCLE_SCENARIOS
from harness.scenarios.power_drivers import DRIVER_SCENARIOS, SLEEP_SCENARIOS
from harness.scenarios.reclaims import RECLAIM_SCENARIOS
from harness.scenarios.schedules import SCHEDULE_SCENARIOS
from virtual.runner import VirtualRunner

pytestmark = [pytest.mark.faults, pytest.mark.timeout(900)]

SEED = os.environ.get("FAULTS_SEED", "0")
CRASH_AND_CONFLICT_FRACTION = 1 / 2
DENIAL_FRACTION = 1 / 4
THREADED_CRASH_FRACTION = 1 / 8
THREADED_ERROR_FRACTION = 1 / 32
THREADED_SCHEDULE_COUNT = 2
"""Number of schedule scenarios that also run with threads."""


def failures(world, scenario, clean, chosen, at_once):
    results = run_plans(world, scenario, clean, chosen, at_once)
    return [str(result) for result in results if result.problems]


def sample_fraction(chosen, fraction):
    return sample_count(chosen, math.ceil(len(chosen) * fraction))


def sample_count(chosen, count):
    return sorted(chosen, key=lambda plan: plan.sample_rank(SEED))[:count]


def schedule_plans(clean):
    """Choose three plans that target writes specific to schedules."""
    return sample_two_crashes_and_one_error(
        plan for plan in generate_plans(clean, Fault, reports=False) if plan.is_schedule_write
    )


def reclaim_plans(clean):
    """Choose three plans that target writes that reclaim or return a machine."""
    return sample_two_crashes_and_one_error(
        plan for plan in generate_plans(clean, Fault, reports=False) if plan.is_reclaim_write
    )


def sample_two_crashes_and_one_error(chosen):
    found = list(chosen)
    kills = sample_count([plan for plan in found if plan.fault in KILL_FAULTS], 2)
    return kills + sample_count([plan for plan in found if plan.fault not in KILL_FAULTS], 1)


def candidate_plans(clean, scenario, faults):
    # Include status-only writes for conflicts, because a conflict there takes a separate path and is not an error.
    chosen = generate_plans(clean, faults, reports=faults == [Fault.CONFLICT])
    return deduplicate_plans(chosen, SEED) if scenario.rounds > 1 else chosen


def run_three_plans(scenario, choose):
    world = VirtualRunner()
    clean = record_baseline(world, scenario, times=1)
    chosen = choose(clean)
    assert len(chosen) == 3
    return failures(world, scenario, clean, chosen, at_once=1)


@pytest.mark.requirement("STATE-11", "FAULT-1", "FIELD-79")
@pytest.mark.parametrize("fault", Fault, ids=lambda fault: fault.name.lower())
@pytest.mark.parametrize("story", LIFECYCLE_SCENARIOS, ids=str)
@pytest.mark.matrix(short=3)
def test_fault_at_any_write_gives_same_result_as_clean_run(story, fault):
    world = VirtualRunner()
    clean = record_baseline(world, story, times=1)
    found = candidate_plans(clean, story, [fault])
    assert len(found) >= 3
    fraction = CRASH_AND_CONFLICT_FRACTION if fault is Fault.CONFLICT else DENIAL_FRACTION
    chosen = sample_fraction(found, CRASH_AND_CONFLICT_FRACTION if fault in KILL_FAULTS else fraction / story.rounds)
    assert failures(world, story, clean, chosen, at_once=1) == []


@pytest.mark.slow
@pytest.mark.parametrize("fault", KILL_FAULTS, ids=lambda fault: fault.name.lower())
@pytest.mark.parametrize("story", DRIVER_SCENARIOS, ids=str)
@pytest.mark.matrix
def test_crash_during_power_driver_job_gives_same_result_as_clean_run(story, fault):
    world = VirtualRunner()
    clean = record_baseline(world, story, times=1)
    assert failures(world, story, clean, candidate_plans(clean, story, [fault]), at_once=1) == []


@pytest.mark.parametrize("story", SLEEP_SCENARIOS, ids=str)
@pytest.mark.matrix
def test_fault_during_suspend_or_resume_gives_same_result_as_clean_run(story):
    assert (
        run_three_plans(
            story, lambda clean: sample_two_crashes_and_one_error(generate_plans(clean, Fault, reports=False))
        )
        == []
    )


@pytest.mark.slow
@pytest.mark.requirement("FAULT-1")
@pytest.mark.any_control_plane
@pytest.mark.parametrize("story", LIFECYCLE_SCENARIOS, ids=str)
@pytest.mark.matrix
def test_fault_in_threaded_manager_gives_same_result_as_clean_run(shared_harness, story):
    clean = record_baseline(shared_harness, story)
    # Sample multi-round scenarios less: they take longer and most of their plans repeat.
    chosen = sample_fraction(candidate_plans(clean, story, KILL_FAULTS), THREADED_CRASH_FRACTION / story.rounds)
    chosen += sample_fraction(
        candidate_plans(clean, story, [fault for fault in Fault if fault not in KILL_FAULTS]),
        THREADED_ERROR_FRACTION / story.rounds,
    )
    assert failures(shared_harness, story, clean, chosen, at_once=4) == []


@pytest.mark.requirement("SCHEDULE-35")
@pytest.mark.parametrize("story", SCHEDULE_SCENARIOS, ids=str)
@pytest.mark.matrix
def test_fault_at_schedule_write_gives_same_result_as_clean_run(story):
    assert run_three_plans(story, schedule_plans) == []


@pytest.mark.requirement("RECLAIM-25")
@pytest.mark.parametrize("story", RECLAIM_SCENARIOS, ids=str)
@pytest.mark.matrix
def test_fault_at_reclaim_write_gives_same_result_as_clean_run(story):
    assert run_three_plans(story, reclaim_plans) == []


@pytest.mark.slow
@pytest.mark.any_control_plane
@pytest.mark.parametrize(
    "story",
    sorted(
        (story for story in SCHEDULE_SCENARIOS if not story.virtual_only),
        key=lambda story: zlib.crc32(f"{SEED}|{story}".encode()),
    )[:THREADED_SCHEDULE_COUNT],
    ids=str,
)
@pytest.mark.matrix
def test_schedule_fault_in_threaded_manager_gives_same_result_as_clean_run(shared_harness, story):
    clean = record_baseline(shared_harness, story)
    chosen = schedule_plans(clean)
    assert len(chosen) == 3
    assert failures(shared_harness, story, clean, chosen, at_once=3) == []


@pytest.mark.parametrize(
    ("name", "fault", "write"),
    [
        # Regression: the pods were reported as terminating forever.
        ("taken_while_it_serves", Fault.KILL_AFTER, "last-reclaim"),
        # Regression: the lock of the drain was not released.
        ("taken_in_the_drain", Fault.CONFLICT, "lock-owner=None"),
        ("held_by_its_owner", Fault.CONFLICT, "POST nodeclaims"),  # Regression: only a delayed startup was counted.
    ],
)
def test_regression_plans_give_same_result_as_clean_run(name, fault, write):
    world, story = (
        VirtualRunner(),
        next(story for story in (*SCHEDULE_SCENARIOS, *RECLAIM_SCENARIOS) if story.name == name),
    )
    clean = record_baseline(world, story, times=1)
    chosen = [plan for plan in generate_plans(clean, [fault], reports=False) if write in plan.point.write]
    assert chosen
    assert failures(world, story, clean, chosen, at_once=1) == []
