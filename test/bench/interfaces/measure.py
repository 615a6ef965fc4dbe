"""Measures the CPU time and peak memory of a command, or of a server while it answers a request."""

import re
import statistics
import subprocess
import sys
import time
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from observed.table import BRIEF

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping

MIN_RUNS, MAX_RUNS = (1, 1) if BRIEF else (3, 25)
_ENOUGH_SECONDS = 0.1
"""After the minimum of runs, a call is repeated until it has used this much CPU time."""
_TOO_MANY_SECONDS = 1.5
"""A call is not repeated after this much CPU time, even if it has had fewer runs than the minimum."""
_LAUNCHER = """
import os, sys
_, status, usage = os.wait4(os.posix_spawn(sys.argv[1], sys.argv[1:], os.environ), 0)
print("", os.waitstatus_to_exitcode(status), usage.ru_utime + usage.ru_stime, usage.ru_maxrss, file=sys.stderr)
"""
"""A process inherits the peak memory of its parent, so commands are started by this small program."""


class Cost(NamedTuple):
    seconds: float
    """CPU time of all threads, in user space and in the kernel."""
    mebibytes: float
    """Peak resident memory of the whole process."""


class Results(dict[str, Cost]):
    """The costs in one home, by interface. Only the interfaces that match `pattern` are measured."""

    def __init__(self, pattern: str) -> None:
        super().__init__()
        self._pattern = re.compile(pattern)

    def wants(self, name: str) -> bool:
        return bool(self._pattern.search(name))

    def measure(self, name: str, run: Callable[[], Cost], *, is_busy: bool = False) -> None:
        """Store the median CPU time and the highest memory of several runs.

        If the process `is_busy` with other work, which can only add time, store the lowest CPU time instead.
        """
        if not self.wants(name):
            return
        pick = min if is_busy else statistics.median
        costs: list[Cost] = []
        while len(costs) < MAX_RUNS:
            costs.append(run())
            seconds = pick(cost.seconds for cost in costs)
            self[name] = Cost(seconds, max(cost.mebibytes for cost in costs))
            if seconds * len(costs) > (
                _ENOUGH_SECONDS if len(costs) >= MIN_RUNS and not is_busy else _TOO_MANY_SECONDS
            ):
                break


def process_cost(pid: int) -> Cost:
    """Return the cost of a running process so far. Unlike that in /proc, this CPU time counts nanoseconds."""
    clock = ~pid << 3 | 2  # The result of clock_getcpuclockid(3), which Python does not offer.
    peak = re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())
    return Cost(time.clock_gettime(clock), int(peak[1]) / 1024)


def request_cost(pid: int, send: Callable[[], object]) -> Cost:
    """Return what a server uses while `send` runs."""
    Path(f"/proc/{pid}/clear_refs").write_text("5")  # Resets the peak memory to the current memory.
    before = process_cost(pid)
    send()
    after = process_cost(pid)
    return Cost(after.seconds - before.seconds, after.mebibytes)


def command_cost(arguments: Iterable[str], environment: Mapping[str, str], *, may_fail: bool = False) -> Cost:
    """Run the CLI. With `may_fail`, accept the exit code 1, with which a check reports its findings."""
    program = Path(sys.executable).with_name("homelab-autoscaler")
    command = [sys.executable, "-S", "-c", _LAUNCHER, program, *arguments]
    done = subprocess.run(
        command, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=300, check=True
    )
    errors, code, seconds, kibibytes = done.stderr.rsplit(" ", 3)
    if code != "0" and not (may_fail and code == "1" and "Traceback" not in errors):
        raise RuntimeError(f"{command[5:]} exited with code {code}:\n{done.stdout[-2000:]}{errors}")
    return Cost(float(seconds), int(kibibytes) / 1024)


def check_coverage(kind: str, existing: Iterable[str], timed: Iterable[str], left_out: Iterable[str] = ()) -> None:
    """Fail unless the benchmark lists exactly the interfaces that the product has."""
    existing, listed = set(existing), {*timed, *left_out}
    if missing := sorted(existing - listed):
        raise LookupError(f"these {kind} are not timed: {missing}. Time them, or add them to LEFT_OUT with a reason")
    if removed := sorted(listed - existing):
        raise LookupError(f"these {kind} no longer exist: {removed}. Remove them from the benchmark")
