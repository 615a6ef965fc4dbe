"""Replay simulated weeks of workload, and measure which share of the possible saving wake on demand achieves.

Run: make bench BENCH=week [ARGS="seed ..."]. docs/reference/performance.md describes the method.
The results do not depend on the speed of the computer.
"""

import logging
import random
import sys
from dataclasses import replace
from itertools import combinations, pairwise
from typing import TYPE_CHECKING

import structlog
from observed.table import BRIEF, describe_saving, percentile, report
from virtual.workload import DAY, HOUR, IDLE_TIMEOUT, MINUTE, WEEK, Machine, Task, cron, replay

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from virtual.workload import Replay

RATIO_BAR = 1.15
DURATION = 2 * HOUR if BRIEF else WEEK
MACHINES = (
    Machine("mini-1", cpu=4, memory=16, boot_seconds=30),
    Machine("mini-2", cpu=4, memory=16, boot_seconds=30),
    Machine("nas", cpu=4, memory=8, boot_seconds=60),
    Machine("desktop", cpu=8, memory=32, boot_seconds=45),
    Machine("server", cpu=16, memory=64, boot_seconds=150),
)


def generate_week(seed: int) -> Iterator[Task]:
    """Yield the tasks of a week that starts on Monday at midnight."""
    rng = random.Random(seed)

    def minutes(least: float, most: float) -> int:
        return round(rng.uniform(least, most) * MINUTE)

    for at in cron(HOUR, WEEK):
        yield Task("sync", at, minutes(1, 4), cpu=0.5, memory=0.5)
    for at in cron(6 * HOUR, WEEK, 30 * MINUTE):
        yield Task("index", at, minutes(15, 40), cpu=2, memory=4)
    yield Task("scrub", 6 * DAY + 4 * HOUR, minutes(180, 300), cpu=2, memory=2, pinned_to="nas")
    for day in cron(DAY, WEEK):
        yield Task("backup", day + 2 * HOUR, minutes(30, 90), memory=2, pinned_to="nas")
        yield Task("nightly-build", day + 3 * HOUR, minutes(40, 70), cpu=12, memory=24)
        for _ in range(rng.randint(0, 3)):
            at = day + minutes(8 * 60, 22 * 60)
            yield Task("transcode", at, minutes(15, 75), cpu=4, memory=4, pinned_to="desktop")
        for _ in range(rng.randint(1, 5)):
            push = day + minutes(9 * 60, 23 * 60)
            for _ in range(rng.randint(3, 10)):
                cpu = rng.choice((1, 2))
                yield Task("ci", push + minutes(0, 0.3), minutes(3, 15), cpu=cpu, memory=2 * cpu)
        if day < 5 * DAY:
            at, seconds = day + minutes(8 * 60, 10 * 60), minutes(6 * 60, 9 * 60)
            yield from [Task("dev", at, seconds, memory=3, is_service=True)] * 3
        if rng.random() < 0.5:
            yield Task("game", day + minutes(18 * 60, 20 * 60), minutes(90, 210), cpu=2, memory=8, is_service=True)


def can_hold(machines: Sequence[Machine], tasks: Sequence[Task]) -> bool:
    """Return whether each task fits on one of the machines, and the sum of the requests fits on all of them."""
    return (
        all(
            any(t.pinned_to in {"", m.name} and t.cpu <= m.cpu and t.memory <= m.memory for m in machines)
            for t in tasks
        )
        and sum(task.cpu for task in tasks) <= sum(machine.cpu for machine in machines)
        and sum(task.memory for task in tasks) <= sum(machine.memory for machine in machines)
    )


def ideal_hours(tasks: Sequence[Task], result: Replay | None = None, *, idle_timeout: int = IDLE_TIMEOUT) -> float:
    """Return the machine hours if machines boot instantly, and pods move between them freely and can be split.

    At each moment, this counts the fewest machines that could have held the tasks throughout the last idle timeout.
    With `result`, only the machines that were ready at that moment can be chosen.
    """
    boots = result.boots if result else ()
    times = {at for task in tasks for at in (task.at, task.at + task.seconds, task.at + task.seconds + idle_timeout)}
    times |= {at for boot in boots for at in (boot.ready, boot.released)}
    total = 0.0
    for now, end in pairwise([*sorted(at for at in times if at < DURATION), DURATION]):
        recent = [task for task in tasks if task.at <= now < task.at + task.seconds + idle_timeout]
        peaks = [[other for other in recent if other.at <= task.at < other.at + other.seconds] for task in recent]
        ready = {boot.machine for boot in boots if boot.ready <= now < boot.released}
        allowed = [machine for machine in MACHINES if result is None or machine.name in ready]
        choices = (choice for size in range(len(allowed)) for choice in combinations(allowed, size))
        fewest = next((choice for choice in choices if all(can_hold(choice, peak) for peak in peaks)), allowed)
        total += len(fewest) * (end - now)
    return total / HOUR


def explain_gap(result: Replay) -> dict[str, float]:
    """Return machine hours that start at the assumptions of `ideal_hours` and drop one after another."""
    ran = [
        (pod, replace(pod.task, at=pod.started, seconds=(pod.ended or DURATION) - pod.started))
        for pod in result.pods
        if pod.started is not None
    ]
    as_run = [task for _, task in ran]
    fixed_jobs = [task if task.is_service else replace(task, pinned_to=pod.machine) for pod, task in ran]
    return {
        "pods start late": ideal_hours(as_run),
        "fewer, larger machines would have been enough": ideal_hours(as_run, result),
        "Jobs stay where the scheduler put them": ideal_hours(fixed_jobs, result),
        "Deployments are moved late, releases wait": sum(boot.released - boot.ready for boot in result.boots) / HOUR,
        "booting and shutting down": machine_hours(result),
    }


def machine_hours(result: Replay) -> float:
    """Return the hours for which the machines drew power."""
    return sum(boot.off - boot.on for boot in result.boots) / HOUR


def print_row(title: str, hours: float, boots: int, waits: Sequence[float]) -> None:
    """Print the figures of one policy."""
    median, p95, longest = (percentile(waits, percent) for percent in (50, 95, 100))
    waiting = f"median {median:.0f} s, p95 {p95:.0f} s, max {longest:.0f} s"
    print(f"  {title:16}{hours:7.1f} machine hours {boots:>4} boots   pods wait: {waiting}")


def measure(seed: int) -> None:
    """Replay one week with each policy and report the results."""
    tasks = [task for task in generate_week(seed) if task.at < DURATION]
    always_on, on_demand = (replay(MACHINES, tasks, DURATION, always_on=flag) for flag in (True, False))
    print(f"week {seed}: {len(tasks)} pods on {len(MACHINES)} machines")
    bound, ideal = ideal_hours(tasks, idle_timeout=0), ideal_hours(tasks)
    print(describe_saving(machine_hours(on_demand), always_on=machine_hours(always_on), bound=bound, ideal=ideal))
    for title, result in (("always on", always_on), ("wake on demand", on_demand)):
        waits = [(pod.started or pod.ended or DURATION) - pod.created for pod in result.pods]
        print_row(title, machine_hours(result), sum(boot.on > 0 for boot in result.boots), waits)
    print("  hours above the ideal with idle timeout:")
    previous = ideal
    for cause, hours in explain_gap(on_demand).items():
        print(f"    {hours - previous:+6.1f} h {(hours - previous) / ideal:+7.1%}  {cause}")
        previous = hours
    report(f"machine hours / ideal with idle timeout, week {seed}", machine_hours(on_demand) / ideal, RATIO_BAR)


def main() -> None:
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.WARNING))
    for argument in sys.argv[1:] or ["1"]:
        measure(int(argument))
