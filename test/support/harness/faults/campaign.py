"""Run the fault campaign (`make faults`). Exits with code 1 if a plan fails. See docs/contributing/testing.md."""

import argparse
import gc
import multiprocessing
import os
import sys
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor, as_completed
from dataclasses import dataclass
from itertools import groupby
from pathlib import Path
from typing import TYPE_CHECKING

import failure_log
from virtual.forking import ForkingRunner
from virtual.runner import VirtualRunner

from harness.cluster import HarnessCluster
from harness.faults import plans
from harness.scenarios.catalog import SCENARIOS

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from harness.faults.plans import CleanRuns, Plan
    from harness.scenarios.result import ScenarioRun

PARTS = {
    "kills": plans.kills,
    "errors": plans.errors,
    "shuffled": plans.shuffled,
    "real-time": plans.real_time,
    "full-matrix": plans.matrix,
}
_DEFAULT_PARTS = [part for part in PARTS if part != "full-matrix"]


@dataclass
class PlanResult:
    """The result of a plan. It passed if `problems` is empty."""

    plan: Plan
    problems: list[str]
    missed_fault: bool

    def __str__(self) -> str:
        return "\n  ".join([f"FAILED {self.plan}", *self.problems, f"Reproduce with: {self.plan.command}"])


def run_clean(name: str) -> ScenarioRun:
    """Run a scenario on virtual time without faults."""
    return VirtualRunner().run(SCENARIOS[name])


def run_plans(selected: Sequence[Plan], clean: ScenarioRun) -> list[PlanResult]:
    """Run plans that belong to one scenario and one part, and judge them against the scenario's clean run."""
    scenario = SCENARIOS[selected[0].scenario]
    if selected[0].real_time:
        with (
            tempfile.TemporaryDirectory(prefix="faults-") as folder,
            HarnessCluster(Path(folder)) as cluster,
            ThreadPoolExecutor(len(selected)) as threads,
        ):
            runs = list(threads.map(lambda plan: cluster.run(scenario, plan.fault, plan.point), selected))
    elif selected[0].shuffle:
        runs = [VirtualRunner().run(scenario, shuffle=plan.id) for plan in selected]
    elif len(selected) == 1:
        runs = [VirtualRunner().run(scenario, selected[0].fault, selected[0].point)]
    else:
        runs = ForkingRunner(selected).run(scenario)
    return [
        PlanResult(plan, plans.find_problems(plan, run, clean), plan.fault is not None and not run.triggered)
        for plan, run in zip(selected, runs, strict=True)
    ]


def _run_part(pool: ProcessPoolExecutor, selected: Sequence[Plan], clean: CleanRuns) -> Iterator[PlanResult]:
    by_scenario = groupby(sorted(selected, key=lambda plan: plan.scenario), lambda plan: plan.scenario)
    groups = [list(group) for _, group in by_scenario]
    tasks = {pool.submit(run_plans, group, clean[group[0].scenario]): group for group in groups}
    for task in as_completed(tasks):
        if (error := task.exception()) is None:
            yield from task.result()
        else:
            yield from (
                PlanResult(plan, [f"a run of this scenario raised {error!r}"], missed_fault=False)
                for plan in tasks[task]
            )


def _tune_garbage_collector() -> None:
    # With the default settings, it repeatedly scans the imported modules and the recorded writes.
    gc.freeze()
    gc.set_threshold(50_000)


def _report(text: object) -> None:
    sys.stdout.write(f"{text}\n")
    sys.stdout.flush()


def _report_failure(text: str) -> None:
    failure_log.record("faults", text)
    _report(text)


def _run_clean_part(pool: ProcessPoolExecutor, names: Sequence[str]) -> CleanRuns:
    """Run the scenarios without faults, report the failures, and return the runs that passed."""
    passed = {}
    for name, task in [(name, pool.submit(run_clean, name)) for name in names]:
        error = task.exception()
        if problems := [f"the run raised {error!r}"] if error else task.result().problems:
            command = plans.faults_command(f"--scenario {name} --part kills")
            _report_failure("\n  ".join([f"FAILED {name} without faults", *problems, f"Reproduce with: {command}"]))
        else:
            passed[name] = task.result()
    return passed


def _run_campaign(pool: ProcessPoolExecutor, names: Sequence[str], parts: Sequence[str], plan_id: str) -> int:
    clean = _run_clean_part(pool, names)
    failed = sum(name not in clean for name in names)
    _report(f"{'clean runs':<12}{len(names):>6} runs{failed:>5} failed")
    selection = {part: PARTS[part](clean) for part in parts}
    if plan_id and not failed:
        candidates = [*plans.matrix(clean), *plans.shuffled(clean), *plans.real_time(clean)]
        selection = {plan_id: [plan for plan in candidates if plan.id == plan_id]}
        if not selection[plan_id]:
            sys.exit(
                f"--plan {plan_id} is not a plan of {', '.join(names)}. Use the commit and FAULTS_SEED that failed."
            )
    for part, selected in selection.items():
        started, failed_before, missed = time.monotonic(), failed, 0
        for result in _run_part(pool, selected, clean):
            missed += result.missed_fault
            if result.problems:
                failed += 1
                _report_failure(str(result))
        counts = f"{len(selected):>6} runs{failed - failed_before:>5} failed{missed:>5} did not reach their write"
        _report(f"{part:<12}{counts}{time.monotonic() - started:>7.0f} s")
    return 1 if failed else 0


def main() -> int:
    """Run the campaign and return the exit code."""
    parser = argparse.ArgumentParser(prog="make faults", description=__doc__)
    parser.add_argument("--scenario", action="append", choices=SCENARIOS, metavar="NAME", help="default: all")
    parser.add_argument("--part", action="append", choices=PARTS, help=f"default: {', '.join(_DEFAULT_PARTS)}")
    parser.add_argument("--plan", default="", metavar="ID", help="run only this plan, as printed after a failure")
    arguments = parser.parse_args()
    context = multiprocessing.get_context("spawn")
    with ProcessPoolExecutor(len(os.sched_getaffinity(0)), context, _tune_garbage_collector) as pool:
        return _run_campaign(
            pool, arguments.scenario or list(SCENARIOS), arguments.part or _DEFAULT_PARTS, arguments.plan
        )


if __name__ == "__main__":
    sys.exit(main())
