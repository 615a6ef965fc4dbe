"""Selects the plans of the fault campaign, and judges each run against the clean run of its scenario.

The writes are taken from the clean run, so a new write in the operator is covered automatically. The method follows
Sieve (OSDI'22), with the power ledger as an additional oracle. See docs/contributing/testing.md.
"""

import os
import re
import zlib
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from harness.faults.injector import Fault
from harness.scenarios.catalog import SCENARIOS

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Iterable, Mapping

    from harness.faults.injector import WritePoint
    from harness.scenarios.result import ScenarioRun

    CleanRuns = Mapping[str, ScenarioRun]
    """The run without faults of each scenario, by name."""

SEED: Final = os.environ.get("FAULTS_SEED", "0")
SHUFFLES: Final = 5
# The client retries a 429 by itself, and a kill before a write leaves the same objects as one after the previous write.
_ERRORS: Final = (Fault.REPLY_LOST, Fault.CONFLICT, Fault.INTERNAL)
_REAL_TIME_FAULTS: Final = (Fault.KILL_BEFORE, Fault.KILL_AFTER, Fault.REPLY_LOST, Fault.CONFLICT)
_ROUND_NUMBER: Final = re.compile(r"(?<=claim)\d+|(?<=shutdown-)\d+")
"""The number in `claim2` or `shutdown-2`, which differs between repetitions of a write."""


@dataclass(frozen=True)
class Plan:
    """One run of a scenario, with a fault at one write or with a shuffled operator.

    Attributes:
        scenario: The name of the scenario.
        shuffle: The number of the random queue order and cache delays, or 0 for the fixed order.
        real_time: Run the whole operator with threads instead of the controllers on virtual time.
    """

    scenario: str
    fault: Fault | None = None
    point: WritePoint | None = None
    shuffle: int = 0
    real_time: bool = False

    def __str__(self) -> str:
        action = f"shuffle no. {self.shuffle}" if self.shuffle else f"{self.fault} at {self.point}"
        return f"{self.scenario}{' in real time' if self.real_time else ''}, {action}"

    @property
    def id(self) -> str:
        """A short name for `--plan`. It also serves as a stable random order, which `SEED` changes."""
        return f"{zlib.crc32(f'{SEED}|{self}'.encode()):08x}"

    @property
    def command(self) -> str:
        """The shell command that runs only this plan."""
        return faults_command(f"--scenario {self.scenario} --plan {self.id}")

    @property
    def distinct_write(self) -> str:
        """A description that is equal for repetitions of the write, for example in each of three startups."""
        return _ROUND_NUMBER.sub("", self.point.write)

    @property
    def is_status_report(self) -> bool:
        """Whether the write is the status of a slot or Group, on which no decision depends."""
        write = self.point.write
        return "/status" in write and ("nodes/lab" in write or "groups/" in write) and "status.probe" not in write


def faults_command(arguments: str) -> str:
    """Return the shell command that runs the campaign with these arguments and the current `FAULTS_` variables."""
    variables = [f"{name}={value}" for name, value in os.environ.items() if name.startswith("FAULTS_")]
    return " ".join([*variables, f'make faults ARGS="{arguments}"'])


def matrix(clean: CleanRuns, faults: Iterable[Fault] = Fault, *, real_time: bool = False) -> list[Plan]:
    """Return every fault at every write."""
    return [
        Plan(name, fault, point, real_time=real_time)
        for fault in faults
        for name, run in clean.items()
        for point in run.points
    ]


def kills(clean: CleanRuns) -> list[Plan]:
    """Return a kill after each distinct write of each scenario, except status reports."""
    plans = (plan for plan in matrix(clean, [Fault.KILL_AFTER]) if not plan.is_status_report)
    return _one_for_each(plans, lambda plan: (plan.scenario, plan.distinct_write))


def errors(clean: CleanRuns) -> list[Plan]:
    """Return each kind of error once for each distinct write, in one of the scenarios that make that write."""
    return _one_for_each(matrix(clean, _ERRORS), lambda plan: (plan.fault, plan.distinct_write))


def shuffled(clean: CleanRuns) -> list[Plan]:
    """Return several queue orders for each scenario."""
    return [Plan(name, shuffle=number + 1) for name in clean for number in range(SHUFFLES)]


def real_time(clean: CleanRuns) -> list[Plan]:
    """Return four faults for each scenario that can run in real time."""
    runnable = {name: run for name, run in clean.items() if not SCENARIOS[name].virtual_only}
    plans = matrix(runnable, _REAL_TIME_FAULTS, real_time=True)
    # How often a write repeats depends on timing, so a later occurrence might never happen.
    likely = (plan for plan in plans if plan.point.occurrence == 1 and not plan.is_status_report)
    return _one_for_each(likely, lambda plan: (plan.scenario, plan.fault))


def _one_for_each(plans: Iterable[Plan], key: Callable[[Plan], Hashable]) -> list[Plan]:
    selected: dict[Hashable, Plan] = {}
    for plan in sorted(plans, key=lambda plan: plan.id):
        selected.setdefault(key(plan), plan)
    return list(selected.values())


def find_problems(plan: Plan, run: ScenarioRun, clean: ScenarioRun) -> list[str]:
    """Return one line for each violated guarantee and each forbidden difference from the clean run."""
    if run.outcome is None:
        return run.problems
    if plan.fault and not run.triggered and not plan.real_time:
        return ["the operator did not make this write, although the clean run did"]
    if plan.shuffle or plan.real_time:
        return run.problems + run.outcome.essentials().differences(clean.outcome.essentials())
    return run.problems + run.outcome.differences(clean.outcome, SCENARIOS[plan.scenario].benign)
