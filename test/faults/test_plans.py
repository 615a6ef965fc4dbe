"""Fault plans of the reference workloads: a manager broken at any of its writes ends where a clean run ends.

On virtual time half of the kills and of the conflicts are run, and a quarter of the refusals, but for what repeats: at
writes of mere reports, and at equal writes of several rounds, where the faults that kill nobody are fewer still. With
threads, caches and an election, on true time, a smaller part is run. It is the same part every time; FAULTS_SEED
chooses another one. `make faults` runs the whole set. See docs/testing.md.

Stories of machines that serve by the clock, and of machines that their owners take back, share boots and shutdowns
with the others: of each a few plans are run, at writes that are made only there. Of two schedules some are run with
threads as well.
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
TOLD = 1 / 2
REFUSED = 1 / 4
KILLED = 1 / 8
BROKEN = 1 / 32
WITH_THREADS = 2
"""How many stories of schedules."""


def failures(world, story, clean, chosen, at_once):
    verdicts = run_plans(world, story, clean, chosen, at_once)
    return [str(verdict) for verdict in verdicts if verdict.problems]


def sample(chosen, part):
    return few(chosen, math.ceil(len(chosen) * part))


def few(chosen, count):
    return sorted(chosen, key=lambda plan: plan.sample_rank(SEED))[:count]


def of_schedules(clean):
    """A few at writes of the schedule itself."""
    return two_kills_and_another(plan for plan in generate_plans(clean, Fault, reports=False) if plan.is_schedule_write)


def of_reclaims(clean):
    """A few at writes by which a machine goes back to its owner, or returns."""
    return two_kills_and_another(plan for plan in generate_plans(clean, Fault, reports=False) if plan.is_reclaim_write)


def two_kills_and_another(chosen):
    found = list(chosen)
    kills = few([plan for plan in found if plan.fault in KILL_FAULTS], 2)
    return kills + few([plan for plan in found if plan.fault not in KILL_FAULTS], 1)


def possible(clean, story, faults):
    # A conflict at a report is handled in another way than at other writes: it is not an error there.
    chosen = generate_plans(clean, faults, reports=faults == [Fault.CONFLICT])
    return deduplicate_plans(chosen, SEED) if story.rounds > 1 else chosen


def failures_of_three(story, choose):
    world = VirtualRunner()
    clean = record_baseline(world, story, times=1)
    chosen = choose(clean)
    assert len(chosen) == 3
    return failures(world, story, clean, chosen, at_once=1)


@pytest.mark.requirement("STATE-11", "FAULT-1", "FIELD-79")
@pytest.mark.parametrize("fault", Fault, ids=lambda fault: fault.name.lower())
@pytest.mark.parametrize("story", LIFECYCLE_SCENARIOS, ids=str)
@pytest.mark.matrix(short=3)
def test_an_operator_broken_at_any_write_ends_where_a_clean_run_ends(story, fault):
    world = VirtualRunner()
    clean = record_baseline(world, story, times=1)
    found = possible(clean, story, [fault])
    assert len(found) >= 3
    part = TOLD if fault is Fault.CONFLICT else REFUSED
    chosen = sample(found, TOLD if fault in KILL_FAULTS else part / story.rounds)
    assert failures(world, story, clean, chosen, at_once=1) == []


@pytest.mark.slow
@pytest.mark.parametrize("fault", KILL_FAULTS, ids=lambda fault: fault.name.lower())
@pytest.mark.parametrize("story", DRIVER_SCENARIOS, ids=str)
@pytest.mark.matrix
def test_an_operator_that_dies_while_a_driver_switches_its_machine_ends_where_a_clean_run_ends(story, fault):
    world = VirtualRunner()
    clean = record_baseline(world, story, times=1)
    assert failures(world, story, clean, possible(clean, story, [fault]), at_once=1) == []


@pytest.mark.parametrize("story", SLEEP_SCENARIOS, ids=str)
@pytest.mark.matrix
def test_an_operator_that_breaks_around_a_machine_that_sleeps_ends_where_a_clean_run_ends(story):
    assert (
        failures_of_three(story, lambda clean: two_kills_and_another(generate_plans(clean, Fault, reports=False))) == []
    )


@pytest.mark.slow
@pytest.mark.requirement("FAULT-1")
@pytest.mark.any_control_plane
@pytest.mark.parametrize("story", LIFECYCLE_SCENARIOS, ids=str)
@pytest.mark.matrix
def test_a_whole_manager_broken_at_a_write_ends_where_a_clean_run_ends(world, story):
    clean = record_baseline(world, story)
    # A story of several rounds takes as many times as long, and so few of its plans are new.
    chosen = sample(possible(clean, story, KILL_FAULTS), KILLED / story.rounds)
    chosen += sample(
        possible(clean, story, [fault for fault in Fault if fault not in KILL_FAULTS]), BROKEN / story.rounds
    )
    assert failures(world, story, clean, chosen, at_once=4) == []


@pytest.mark.requirement("SCHEDULE-35")
@pytest.mark.parametrize("story", SCHEDULE_SCENARIOS, ids=str)
@pytest.mark.matrix
def test_a_schedule_whose_operator_breaks_at_a_write_ends_where_a_clean_run_ends(story):
    assert failures_of_three(story, of_schedules) == []


@pytest.mark.requirement("RECLAIM-25")
@pytest.mark.parametrize("story", RECLAIM_SCENARIOS, ids=str)
@pytest.mark.matrix
def test_an_operator_that_breaks_while_an_owner_takes_a_machine_back_ends_where_a_clean_run_ends(story):
    assert failures_of_three(story, of_reclaims) == []


@pytest.mark.slow
@pytest.mark.any_control_plane
@pytest.mark.parametrize(
    "story",
    sorted(
        (story for story in SCHEDULE_SCENARIOS if not story.virtual_only),
        key=lambda story: zlib.crc32(f"{SEED}|{story}".encode()),
    )[:WITH_THREADS],
    ids=str,
)
@pytest.mark.matrix
def test_a_schedule_whose_whole_manager_breaks_at_a_write_ends_where_a_clean_run_ends(world, story):
    clean = record_baseline(world, story)
    chosen = of_schedules(clean)
    assert len(chosen) == 3
    assert failures(world, story, clean, chosen, at_once=3) == []


@pytest.mark.parametrize(
    ("name", "fault", "write"),
    [
        ("taken_while_it_serves", Fault.KILL_AFTER, "last-reclaim"),  # Its pods were said to be leaving for ever.
        ("taken_in_the_drain", Fault.CONFLICT, "lock-owner=None"),  # The drain's lock stayed.
        ("held_by_its_owner", Fault.CONFLICT, "POST nodeclaims"),  # Only a boot that was held up was counted.
    ],
)
def test_a_plan_that_found_a_fault_once_is_in_every_sample(name, fault, write):
    world, story = (
        VirtualRunner(),
        next(story for story in (*SCHEDULE_SCENARIOS, *RECLAIM_SCENARIOS) if story.name == name),
    )
    clean = record_baseline(world, story, times=1)
    chosen = [plan for plan in generate_plans(clean, [fault], reports=False) if write in plan.point.write]
    assert chosen
    assert failures(world, story, clean, chosen, at_once=1) == []
