"""Generates fault plans from clean runs, runs them, and compares each result with the clean run.

A plan is one fault at one write. The writes are taken from clean runs, so a new write in the operator is covered
automatically. The method follows Sieve (OSDI'22), with the power ledger as an additional oracle.
"""

from __future__ import annotations

import re
import zlib
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import TYPE_CHECKING

from harness.faults.oracle import RunOutcome, find_volatile_paths

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from harness.faults.injector import Fault, WritePoint
    from harness.scenarios.lifecycle import Scenario
    from harness.scenarios.result import ScenarioRun, ScenarioRunner

_ROUND_NUMBER = re.compile(r"(?<=claim)\d+|(?<=shutdown-)\d+")
"""The number in `claim2` or `shutdown-2`, which differs between repetitions of a write."""


@dataclass(frozen=True)
class FaultPlan:
    """One fault at one write of a scenario."""

    fault: Fault
    point: WritePoint

    def __str__(self) -> str:
        return f"{self.fault} at {self.point}"

    @property
    def is_status_write(self) -> bool:
        """Whether the write is the status of a slot or Group, on which no decision depends."""
        return "/status" in self.point.write and ("nodes/lab" in self.point.write or "groups/" in self.point.write)

    @property
    def is_schedule_write(self) -> bool:
        """Whether the write concerns a ScheduledMachine or its provider, or creates or ends a claim."""
        fragments = ("scheduledmachines/", "spotschedules/", "POST nodeclaims", "DELETE nodeclaims", "end-reason")
        return any(fragment in self.point.write for fragment in fragments)

    @property
    def is_reclaim_write(self) -> bool:
        """Whether the write is part of reclaiming or returning a machine."""
        return "reclaim" in self.point.write or "return-until" in self.point.write

    @property
    def repetition_key(self) -> tuple[Fault, str]:
        """A key that is equal for repetitions of a write, for example in each of three startups."""
        return self.fault, _ROUND_NUMBER.sub("", self.point.write)

    def sample_rank(self, seed: str) -> float:
        """Return a stable pseudo-random number in [0, 1) for sampling plans."""
        return zlib.crc32(f"{seed}|{self}".encode()) / 2**32


@dataclass
class Baseline:
    """What the clean runs of a scenario have in common.

    Attributes:
        outcome: The outcome of the first run.
        volatile: End state paths that differ between the runs.
        common_points: Write points that occur in every run.
        all_points: Write points that occur in at least one run.
    """

    outcome: RunOutcome
    volatile: frozenset[str]
    common_points: list[WritePoint]
    all_points: list[WritePoint]


@dataclass
class PlanResult:
    """The result of running a plan. An empty `problems` list means that it passed."""

    plan: FaultPlan
    problems: list[str]
    triggered: bool
    seconds: float

    def __str__(self) -> str:
        return f"{self.plan}:\n  " + "\n  ".join(self.problems)


def real_time_scenarios(scenarios: Iterable[Scenario]) -> list[Scenario]:
    """Return the scenarios that do not need virtual time."""
    return [scenario for scenario in scenarios if not scenario.virtual_only]


def record_baseline(runner: ScenarioRunner, scenario: Scenario, times: int = 3) -> Baseline:
    """Run a scenario several times without faults and return the baseline.

    Raises:
        AssertionError: A run did not finish, violated a guarantee, or differed from another in counts or power
            commands.
    """
    with ThreadPoolExecutor(times if runner.supports_concurrency else 1) as pool:
        runs = list(pool.map(lambda _: runner.run(scenario), range(times)))
    outcomes = []
    for run in runs:
        assert run.outcome is not None, f"{scenario}: {run.failure}"
        assert not run.violations, f"{scenario}: {run.violations}"
        outcomes.append(run.outcome)
    volatile_paths = find_volatile_paths(outcomes)
    for other in outcomes[1:]:
        assert not other.differences(outcomes[0], volatile_paths), other.differences(outcomes[0], volatile_paths)
    points_per_run = [set(run.points) for run in runs]
    all_points = list(dict.fromkeys(point for run in runs for point in run.points))
    common_points = set.intersection(*points_per_run)
    return Baseline(outcomes[0], volatile_paths, [point for point in all_points if point in common_points], all_points)


def generate_plans(
    baseline: Baseline, faults: Iterable[Fault], *, status_writes: bool, uncertain: bool = False
) -> list[FaultPlan]:
    """Return a plan for every combination of fault and write point.

    Args:
        baseline: The clean runs.
        faults: The faults to inject.
        status_writes: Include status writes of slots and Groups.
        uncertain: Include writes that occur in only some clean runs. Such a plan may never trigger.
    """
    points = baseline.all_points if uncertain else baseline.common_points
    candidates = [FaultPlan(fault, point) for point in points for fault in faults]
    return [plan for plan in candidates if status_writes or not plan.is_status_write]


def deduplicate_plans(selected: Iterable[FaultPlan], seed: str) -> list[FaultPlan]:
    """Keep one plan for each write that repeats. The seed selects which one."""
    by_key: dict[object, FaultPlan] = {}
    for plan in sorted(selected, key=lambda plan: plan.sample_rank(seed)):
        by_key.setdefault(plan.repetition_key, plan)
    return list(by_key.values())


def run_plans(
    runner: ScenarioRunner, scenario: Scenario, baseline: Baseline, selected: Sequence[FaultPlan], concurrency: int
) -> list[PlanResult]:
    """Run plans, concurrently if the runner supports it."""
    with ThreadPoolExecutor(concurrency if runner.supports_concurrency else 1) as pool:
        return list(pool.map(lambda plan: run_plan(runner, scenario, baseline, plan), selected))


def run_plan(runner: ScenarioRunner, scenario: Scenario, baseline: Baseline, plan: FaultPlan) -> PlanResult:
    """Run one plan and compare the result with the baseline."""
    return compare_with_baseline(scenario, baseline, plan, runner.run(scenario, plan.fault, plan.point))


def compare_with_baseline(scenario: Scenario, baseline: Baseline, plan: FaultPlan, faulted: ScenarioRun) -> PlanResult:
    """Compare a finished run with the baseline."""
    problems = [f"monitor {violation}" for violation in faulted.violations]
    if faulted.outcome is None:
        problems.append(faulted.failure)
    else:
        problems.extend(faulted.outcome.differences(baseline.outcome, baseline.volatile, scenario.benign))
    return PlanResult(plan, problems, faulted.triggered, faulted.seconds)
