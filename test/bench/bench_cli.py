"""Measure the time from process start to exit for `--help`, `--version` and `status` with 10 machines.

Run: make bench BENCH=cli [ARGS="runs"]
"""

import statistics
import subprocess
import sys
import time
import timeit
from pathlib import Path

from bench_fleet import FleetBenchmark
from observed.cluster import POOL_NAMESPACE, child_processes
from observed.table import BRIEF, report

RUNS = 1 if BRIEF else 11
MACHINES = 10
STATUS_BAR = 1.2
"""Seconds, on a computer where `LOOP` takes `LOOP_SECONDS`."""
LOOP = "sum(i*i for i in range(10**6))"
LOOP_SECONDS = 0.22


def main() -> None:
    """Measure each command and report its bar."""
    runs = int(sys.argv[1]) if sys.argv[1:] else RUNS
    for flag in ("--help", "--version"):
        report(f"{flag}, median", median_seconds(runs, flag), 0.3, "s")
    with child_processes() as (directory, children):
        FleetBenchmark(MACHINES, directory, children).start()
        seconds = median_seconds(
            runs, "status", f"--kubeconfig={directory}/kubeconfig", f"--namespace={POOL_NAMESPACE}"
        )
        loop = statistics.median(timeit.repeat(LOOP, number=1, repeat=runs))
    bar = round(STATUS_BAR * loop / LOOP_SECONDS, 2)
    report(f"status, {MACHINES} machines, median (the reference loop takes {loop * 1000:.0f} ms)", seconds, bar, "s")


def median_seconds(runs: int, *arguments: str) -> float:
    """Return the median duration of a command."""
    command = [Path(sys.executable).with_name("homelab-autoscaler"), *arguments]
    durations = []
    for _ in range(runs):
        started = time.perf_counter()
        # With a pipe, the end of the process is noticed at once. Without one, `timeout` makes `run` poll.
        subprocess.run(command, check=True, stdout=subprocess.PIPE, timeout=60)
        durations.append(time.perf_counter() - started)
    return statistics.median(durations)
