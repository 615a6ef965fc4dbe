"""Benchmark 1,000 ScheduledMachines: idle cost, simultaneous window openings, memory and window calculation.

Run: python test/bench/bench_schedules.py [slots]. The control plane, the operator and the startup Jobs share this
computer's CPUs. All windows open in the same minute, twice: first with every slot locked so that only claims are
created, then with startups. Targets are printed, not asserted.
"""

from __future__ import annotations

import statistics
import sys
import tempfile
import time
from datetime import UTC, date, datetime, timedelta
from pathlib import Path
from typing import TYPE_CHECKING

from observed.cluster import ObservedCluster, build_slot, is_counted_write, until, write_time
from observed.table import Target, p95, print_table

from homelab_api import names
from homelab_api.fivespot.v1alpha1 import Schedule, ScheduledMachine
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.schedule.parser import parse_schedule
from homelab_autoscaler.schedule.window import is_window_open, next_change
from homelab_simulation.demo import pool
from homelab_simulation.demo.processes import ChildProcesses

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.meta import JsonObject

SIZE = 1000
IDLE_SECONDS = 60.0
LEAD = 30.0
"""Seconds for the operator to process changed schedules, added to twice the time it took to create them."""
BEHAVIOUR = {"boot_seconds": 60.0, "firmware_delay": 0.05, "stop_seconds": 0.2}
POWER_ON = (
    "import os,socket,sys;"
    "bmc=os.environ['SANDBOX_BMC'].split('//')[1].split(':');"
    'body=b\'{"command":"on","sender":"bench"}\';'
    "line=socket.create_connection((bmc[0],int(bmc[1])));"
    "line.sendall(b'POST /machines/%s/power HTTP/1.1\\r\\nHost: bmc\\r\\nContent-Type: application/json\\r\\n"
    "Content-Length: %d\\r\\n\\r\\n'%(sys.argv[1].encode(),len(body))+body);"
    "sys.exit(b' 200 ' not in line.recv(99))"
)
"""A minimal power-on script, because a thousand of them run on the measured computer."""

TARGETS = {
    "writes": Target(f"writes of the manager in {IDLE_SECONDS:g} s between two changes", 0, ""),
    "passes": Target("reconciles of ScheduledMachines in the same time", 0, ""),
    "memory": Target("resident memory for each ScheduledMachine", 12, "KiB"),
    "cpu": Target("CPU time of the manager for each claim, boots held off", None, "ms"),
    "held_all": Target("windows open -> every claim stored, boots held off", 5, "s"),
    "booting_p95": Target("window opens -> its claim stored, with boots, p95", 10, "s"),
    "booting_all": Target("windows open -> every claim stored, with boots", None, "s"),
    "next_change": Target("next change, a year's list of exceptions, median", 500, "us"),
    "never": Target("next change that never comes, median", 500, "us"),
    "active": Target("open or not, median", None, "us"),
    "read": Target("reading a schedule, median", None, "us"),
}

YEAR = datetime(2026, 1, 1, tzinfo=UTC)
OFFICE = {
    "daysOfWeek": ["mon-fri"],
    "hoursOfDay": ["9-17"],
    "windows": [{"days": ["fri"], "from": "22:30", "to": "06:00"}],
    "timezone": "Europe/Berlin",
    # A year of public holidays and closing days, and two three-week vacations.
    "exceptions": [
        *({"from": str(date(2026, 1, 1) + timedelta(days=14 * number))} for number in range(26)),
        {"from": "2026-07-13", "to": "2026-08-02"},
        {"from": "2026-12-21", "to": "2027-01-10"},
    ],
}
NEVER = {"windows": [{"from": "00:00", "to": "24:00"}], "timezone": "Europe/Berlin"}


def main() -> int:
    """Measure and print."""
    size = next((int(text) for text in sys.argv[1:] if text.isdigit()), SIZE)
    found = measure_window_calculation()
    with tempfile.TemporaryDirectory(prefix="bench-") as name, ChildProcesses(Path(name)) as children:
        found |= ScheduleBenchmark(size, Path(name), children).measure()
    print_table(TARGETS, [f"{size:,}"], [found])
    return 0


def measure_window_calculation() -> dict[str, float]:
    """Return the microseconds needed to parse and evaluate a schedule."""
    schedule = Schedule.model_validate(OFFICE)
    office, never = parse_schedule(schedule), parse_schedule(Schedule.model_validate(NEVER))
    return {
        "next_change": median(lambda at: next_change(office, at)),
        "never": median(lambda at: next_change(never, at)),
        "active": median(lambda at: is_window_open(office, at)),
        "read": median(lambda _: parse_schedule(schedule)),
    }


def median(call: Callable[[datetime], object]) -> float:
    """Return the median microseconds of `call`, sampled four times a day over a year."""
    taken = []
    for number in range(4 * 365):
        at = YEAR + timedelta(hours=6 * number, minutes=7 * number % 360)
        started = time.perf_counter()
        call(at)
        taken.append(time.perf_counter() - started)
    return statistics.median(taken) * 1e6


class ScheduleBenchmark(ObservedCluster):
    """Measures an operator with powered-off slots that each have a ScheduledMachine."""

    def __init__(self, size: int, directory: Path, children: ChildProcesses) -> None:
        super().__init__(directory, children)
        self.slots = [f"w{number:04}" for number in range(size)]
        self._lead = timedelta(seconds=LEAD)
        self._cpu = 0.0

    def measure(self) -> dict[str, float]:
        """Return the measurements that need a running operator."""
        self._declare_slots()
        without = self._resident()
        self._declare_schedules()
        found = {"memory": (self._resident() - without) / len(self.slots)}
        found |= self._idle()
        self._hold_boots_off()
        found["held_all"] = max(self._open())
        found["cpu"] = self._cpu / len(self.slots) * 1000
        self._close()
        booting = self._open()
        return found | {"booting_p95": p95(booting), "booting_all": max(booting)}

    def _declare_slots(self) -> None:
        self.start_control_plane(
            [{"name": name, "capacity": pool.MACHINE_CAPACITY, "behaviour": BEHAVIOUR} for name in self.slots]
        )
        self.client.create_json(Group, pool.group(len(self.slots), 1.0), pool.NAMESPACE)
        for name in self.slots:
            body = build_slot(name)
            body["spec"]["startupPodSpec"] |= {"command": [sys.executable, "-SEc", POWER_ON], "args": [name]}
            self.client.create_json(Node, body, pool.NAMESPACE)

    def _declare_schedules(self) -> None:
        """Create schedules that open in twelve hours."""
        begun = time.monotonic()
        spec = {"schedule": daily_window(datetime.now(UTC) + timedelta(hours=12)), "gracefulShutdownTimeout": "0s"}
        for name in self.slots:
            body = {"metadata": {"name": name}, "spec": {**spec, "slotRef": {"name": name}}}
            self.client.create_json(ScheduledMachine, body, pool.NAMESPACE)
        self._lead += timedelta(seconds=2 * (time.monotonic() - begun))

    def _resident(self) -> float:
        """Return the operator's resident KiB after a restart, when all statuses are already written."""
        self.start_manager()
        self.until_quiet()
        self.start_manager()
        self.until_quiet()
        return self.status("VmRSS")

    def _idle(self) -> dict[str, float]:
        revision, passes = self.revision(), self.passes("schedule")
        time.sleep(IDLE_SECONDS)
        writes = [write for write in self.writes(revision) if is_counted_write(write)]
        return {"writes": len(writes), "passes": self.passes("schedule") - passes}

    def _hold_boots_off(self) -> None:
        """Lock every slot on behalf of another process so that no machine boots."""
        lock = {
            names.ANNOTATION_LOCK: "scale-down",
            names.ANNOTATION_LOCK_OWNER: "bench/1",
            names.ANNOTATION_LOCK_TIMESTAMP: format_time(datetime.now(UTC)),
            names.ANNOTATION_LOCK_TIMEOUT: "3600",
        }
        self._patch(Node, {"metadata": {"annotations": lock}})

    def _open(self) -> list[float]:
        """Open all windows in the same minute and return the seconds until each claim was stored."""
        opens = (datetime.now(UTC) + self._lead + timedelta(minutes=1)).replace(second=0, microsecond=0)
        self._patch(ScheduledMachine, {"spec": {"schedule": daily_window(opens)}})
        self.until_quiet()
        if datetime.now(UTC) > opens:
            sys.exit("the windows opened before the manager had read all of them; is the computer busy?")
        revision, cpu, found = self.revision(), self.cpu_seconds(), []

        def claimed() -> bool:
            found[:] = [write for write in self.writes(revision, "nodeclaims") if write["verb"] == "create"]
            return len(found) >= len(self.slots)

        time.sleep((opens - datetime.now(UTC)).total_seconds())
        until(claimed, 300, every=0.5)
        self._cpu = self.cpu_seconds() - cpu
        return [write_time(write) - opens.timestamp() for write in found]

    def _close(self) -> None:
        """Close the windows, wait until no claim is left and unlock the slots."""
        self._patch(ScheduledMachine, {"spec": {"schedule": daily_window(datetime.now(UTC) + timedelta(hours=12))}})
        until(lambda: not self.client.list(NodeClaim, pool.NAMESPACE).items, 300, every=1.0)
        lock = (
            names.ANNOTATION_LOCK,
            names.ANNOTATION_LOCK_OWNER,
            names.ANNOTATION_LOCK_TIMESTAMP,
            names.ANNOTATION_LOCK_TIMEOUT,
        )
        self._patch(Node, {"metadata": {"annotations": dict.fromkeys(lock)}})

    def _patch(self, kind: type[Node | ScheduledMachine], body: JsonObject) -> None:
        for name in self.slots:
            self.client.patch(kind, name, pool.NAMESPACE, MergePatch(body))


def daily_window(opens: datetime) -> JsonObject:
    """Return a schedule that opens daily at the time of `opens` for six hours."""
    return {"windows": [{"from": f"{opens:%H:%M}", "to": f"{opens + timedelta(hours=6):%H:%M}"}]}


if __name__ == "__main__":
    sys.exit(main())
