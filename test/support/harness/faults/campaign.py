"""Run all fault plans on several control planes in parallel (`make faults`).

Scenarios run in real time with threads, or on virtual time with `--virtual`. The output is a table of plans, failures
and seconds per scenario and fault, followed by the details of every failed plan. A failed plan is run a second time to
show whether the failure repeats. Exits with code 1 if any plan failed.
"""

from __future__ import annotations

import argparse
import contextlib
import gc
import multiprocessing
import sys
import tempfile
import time
from collections import Counter
from concurrent.futures import ProcessPoolExecutor, as_completed
from dataclasses import dataclass
from multiprocessing.util import Finalize
from pathlib import Path
from typing import TYPE_CHECKING

from capi.scenarios import CAPI_SCENARIOS
from virtual.forking import ForkingRunner
from virtual.runner import VirtualRunner

from harness.cluster import HarnessCluster
from harness.faults.injector import Fault
from harness.faults.plans import (
    Baseline,
    PlanResult,
    compare_with_baseline,
    deduplicate_plans,
    generate_plans,
    real_time_scenarios,
    record_baseline,
    run_plans,
)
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

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from harness.faults.plans import FaultPlan
    from harness.scenarios.result import ScenarioRunner

PLANS_PER_TASK = 48
ALL_SCENARIOS = (
    *LIFECYCLE_SCENARIOS,
    *DRIVER_SCENARIOS,
    *SLEEP_SCENARIOS,
    *SCHEDULE_SCENARIOS,
    *IDLE_SCENARIOS,
    *RECLAIM_SCENARIOS,
    *MANUAL_POWER_ON_SCENARIOS,
    *UPS_SCENARIOS,
    *MAINTENANCE_SCENARIOS,
    *WAKE_SCENARIOS,
    *TAKEOVER_SCENARIOS,
    *CAPI_SCENARIOS,
)
_runner: ScenarioRunner | None = None


@dataclass
class CampaignResult:
    """The result of a plan, and of its retry if the first run failed."""

    scenario: str
    result: PlanResult
    retry: PlanResult | None

    @property
    def failed(self) -> bool:
        return bool(self.result.problems)


def _init_worker(virtual: bool) -> None:  # noqa: FBT001 - the pool passes arguments by position
    global _runner  # noqa: PLW0603 - one control plane for each process of the pool
    # With the default settings, the garbage collector repeatedly scans the imported modules and the recorded writes.
    gc.freeze()
    gc.set_threshold(50_000)
    stack = contextlib.ExitStack()
    Finalize(None, stack.close, exitpriority=1)
    if virtual:
        _runner = VirtualRunner()
        return
    _runner = stack.enter_context(
        HarnessCluster(Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="faults-"))))
    )


def _record_baseline(scenario: str) -> Baseline:
    assert _runner is not None
    return record_baseline(_runner, _scenario_by_name(scenario))


def _run_chunk(name: str, baseline: Baseline, selected: Sequence[FaultPlan], concurrency: int) -> list[CampaignResult]:
    assert _runner is not None
    scenario = _scenario_by_name(name)
    if isinstance(_runner, VirtualRunner):
        runs = ForkingRunner(selected).run(_runner, scenario)
        results = [compare_with_baseline(scenario, baseline, plan, faulted) for plan, faulted in runs.items()]
    else:
        results = run_plans(_runner, scenario, baseline, selected, concurrency)
    failing = [result.plan for result in results if result.problems]
    retries = {result.plan: result for result in run_plans(_runner, scenario, baseline, failing, concurrency=1)}
    return [CampaignResult(name, result, retries.get(result.plan)) for result in results]


def _scenario_by_name(name: str):
    return next(scenario for scenario in ALL_SCENARIOS if scenario.name == name)


def run_campaign(arguments: argparse.Namespace) -> list[CampaignResult]:
    """Record a baseline for each scenario and run its plans. Progress goes to stderr."""
    runnable = ALL_SCENARIOS if arguments.virtual else real_time_scenarios(ALL_SCENARIOS)
    names = [scenario.name for scenario in runnable if not arguments.scenario or scenario.name in arguments.scenario]
    faults = [fault for fault in Fault if not arguments.fault or fault.name in arguments.fault]
    concurrency = 1 if arguments.virtual else arguments.concurrency
    results: list[CampaignResult] = []
    context = multiprocessing.get_context("spawn")
    # Objects left by earlier scenarios slow a control plane down, so every chunk gets a new process.
    tasks_per_process = None if arguments.virtual else 1
    with ProcessPoolExecutor(
        arguments.processes, context, _init_worker, (arguments.virtual,), max_tasks_per_child=tasks_per_process
    ) as pool:
        baselines = dict(zip(names, pool.map(_record_baseline, names), strict=True))
        tasks = []
        for name, baseline in baselines.items():
            selected = generate_plans(
                baseline, faults, status_writes=arguments.status_writes, uncertain=arguments.status_writes
            )
            if arguments.deduplicate:
                selected = deduplicate_plans(selected, arguments.seed)
            selected = [plan for plan in selected if plan.sample_rank(arguments.seed) < arguments.sample]
            tasks += [
                pool.submit(_run_chunk, name, baseline, selected[start : start + PLANS_PER_TASK], concurrency)
                for start in range(0, len(selected), PLANS_PER_TASK)
            ]
        for number, task in enumerate(as_completed(tasks), start=1):
            chunk = task.result()
            results += chunk
            sys.stderr.writelines(f"\r{entry.scenario}: {entry.result}\n" for entry in chunk if entry.failed)
            failed = sum(item.failed for item in results)
            sys.stderr.write(f"\r{number}/{len(tasks)} chunks, {len(results)} plans, {failed} failed")
    sys.stderr.write("\n")
    return results


def format_table(results: Sequence[CampaignResult]) -> Iterator[str]:
    """Yield a table of plans, failures and total seconds for each scenario and fault."""
    yield (
        f"{'scenario':<38}"
        + "".join(f"{fault.name.lower():>22}" for fault in Fault)
        + f"{'plans':>8}{'failed':>8}{'s':>8}"
    )
    for scenario in dict.fromkeys(item.scenario for item in results):
        matching = [item for item in results if item.scenario == scenario]
        yield f"{scenario:<38}" + "".join(_format_cell(matching, fault) for fault in Fault) + _format_totals(matching)
    yield f"{'all':<38}" + "".join(_format_cell(results, fault) for fault in Fault) + _format_totals(results)


def _format_cell(results: Sequence[CampaignResult], fault: Fault) -> str:
    matching = [item for item in results if item.result.plan.fault is fault]
    seconds = sum(item.result.seconds for item in matching)
    return f"{f'{len(matching)} / {sum(item.failed for item in matching)} / {seconds:.0f}':>22}"


def _format_totals(results: Sequence[CampaignResult]) -> str:
    seconds = sum(item.result.seconds for item in results)
    return f"{len(results):>8}{sum(item.failed for item in results):>8}{seconds:>8.0f}"


def _count_by_detector(results: Sequence[CampaignResult]) -> Counter[str]:
    """Count the failed plans by the check that detected the failure."""
    detectors = {"state": "end state", "counts": "counts", "ledger": "ledger", "monitor": "monitor"}
    return Counter(
        detector
        for item in results
        for detector in {detectors.get(line.split()[0], "did not finish") for line in item.result.problems}
    )


def _write_line(text: str) -> None:
    sys.stdout.write(f"{text}\n")


def main() -> int:
    """Run the campaign and return the exit code."""
    parser = argparse.ArgumentParser(prog="harness.faults.campaign", description=__doc__.splitlines()[0])
    parser.add_argument("--scenario", action="append", choices=[scenario.name for scenario in ALL_SCENARIOS])
    parser.add_argument("--fault", action="append", choices=[fault.name for fault in Fault])
    parser.add_argument("--virtual", action="store_true", help="on virtual time, without threads")
    parser.add_argument("--processes", type=int, default=2, help="number of parallel control planes (default: 2)")
    parser.add_argument(
        "--concurrency", type=int, default=4, help="concurrent scenarios per control plane (default: 4)"
    )
    parser.add_argument(
        "--no-status-writes", dest="status_writes", action="store_false", help="skip status writes of slots and Groups"
    )
    parser.add_argument("--deduplicate", action="store_true", help="inject only once into a write that repeats")
    parser.add_argument("--sample", type=float, default=1.0, help="fraction of the plans to run, 0 to 1 (default: 1)")
    parser.add_argument("--seed", default="0", help="seed that selects the sample")
    started = time.monotonic()
    results = run_campaign(parser.parse_args())
    _write_line("plans / failed / seconds\n" + "\n".join(format_table(results)))
    failing = [item for item in results if item.failed]
    untriggered = [item for item in results if not item.result.triggered]
    _write_line(
        f"\n{len(results)} plans, {len(failing)} failed, {len(untriggered)} did not trigger, "
        f"{time.monotonic() - started:.0f} s; detected by: {dict(_count_by_detector(failing)) or 'nothing'}"
    )
    for item in failing:
        repeats = item.retry is not None and bool(item.retry.problems)
        _write_line(f"\n{item.scenario}, {'repeats' if repeats else 'does not repeat'}: {item.result}")
    return 1 if failing else 0


if __name__ == "__main__":
    sys.exit(main())
