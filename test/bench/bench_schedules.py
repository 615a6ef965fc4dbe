"""The quality bars of 1,000 ScheduledMachines with their slots: quiet, windows that open at once, memory, arithmetic.

Run: python test/bench/bench_schedules.py [slots]. Starts the embedded control plane and the manager as processes; both,
and the startup Jobs, share the computer's processors. Windows open by the wall clock, all at the same minute: once
while another operation has the lock of every slot, so that claims are made and no machine boots, and once with boots.
Prints a table with bars; asserts nothing.
"""

from __future__ import annotations

import statistics
import sys
import tempfile
import time
from datetime import UTC, date, datetime, timedelta
from pathlib import Path
from typing import TYPE_CHECKING

from observed.cluster import ObservedCluster, instant, is_ours, slot_of, until
from observed.table import Bar, p95, show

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
"""Seconds that a manager gets to take in new hours, beside twice the time that it took to declare the first ones."""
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
"""One request, and as little else as a Python can do: a thousand of them start on the computer that is measured."""

BARS = {
    "writes": Bar(f"writes of the manager in {IDLE_SECONDS:g} s between two changes", 0, ""),
    "passes": Bar("passes over ScheduledMachines in the same time", 0, ""),
    "memory": Bar("resident memory for each ScheduledMachine", 12, "KiB"),
    "cpu": Bar("processor time of the manager for each claim, boots held off", None, "ms"),
    "held_all": Bar("windows open -> every claim stored, boots held off", 5, "s"),
    "booting_p95": Bar("window opens -> its claim stored, with boots, p95", 10, "s"),
    "booting_all": Bar("windows open -> every claim stored, with boots", None, "s"),
    "next_change": Bar("next change, a year's list of exceptions, median", 500, "us"),
    "never": Bar("next change that never comes, median", 500, "us"),
    "active": Bar("open or not, median", None, "us"),
    "read": Bar("reading a schedule, median", None, "us"),
}

YEAR = datetime(2026, 1, 1, tzinfo=UTC)
OFFICE = {
    "daysOfWeek": ["mon-fri"],
    "hoursOfDay": ["9-17"],
    "windows": [{"days": ["fri"], "from": "22:30", "to": "06:00"}],
    "timezone": "Europe/Berlin",
    # A year's public holidays and closing days, and two holidays of three weeks.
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
    found = arithmetic()
    with tempfile.TemporaryDirectory(prefix="bench-") as name, ChildProcesses(Path(name)) as children:
        found |= Scheduled(size, Path(name), children).measure()
    show(BARS, [f"{size:,}"], [found])
    return 0


# --- arithmetic -----------------------------------------------------------------------------------------------------


def arithmetic() -> dict[str, float]:
    """What it costs to read a schedule and to find its next change: microseconds on one processor."""
    schedule = Schedule.model_validate(OFFICE)
    office, never = parse_schedule(schedule), parse_schedule(Schedule.model_validate(NEVER))
    return {
        "next_change": median(lambda at: next_change(office, at)),
        "never": median(lambda at: next_change(never, at)),
        "active": median(lambda at: is_window_open(office, at)),
        "read": median(lambda _: parse_schedule(schedule)),
    }


def median(call: Callable[[datetime], object]) -> float:
    """Microseconds of a call, at an odd time in each quarter of a day of a year."""
    taken = []
    for number in range(4 * 365):
        at = YEAR + timedelta(hours=6 * number, minutes=7 * number % 360)
        started = time.perf_counter()
        call(at)
        taken.append(time.perf_counter() - started)
    return statistics.median(taken) * 1e6


# --- a manager ------------------------------------------------------------------------------------------------------


class Scheduled(ObservedCluster):
    """Slots whose machines are off, each with a ScheduledMachine."""

    def __init__(self, size: int, directory: Path, children: ChildProcesses) -> None:
        super().__init__(directory, children)
        self.slots = [f"w{number:04}" for number in range(size)]
        self._lead = timedelta(seconds=LEAD)
        self._cpu = 0.0

    def measure(self) -> dict[str, float]:
        """Every figure of the table that needs a manager."""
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
            body = slot_of(name)
            body["spec"]["startupPodSpec"] |= {"command": [sys.executable, "-SEc", POWER_ON], "args": [name]}
            self.client.create_json(Node, body, pool.NAMESPACE)

    def _declare_schedules(self) -> None:
        """None opens within twelve hours."""
        begun = time.monotonic()
        spec = {"schedule": hours(datetime.now(UTC) + timedelta(hours=12)), "gracefulShutdownTimeout": "0s"}
        for name in self.slots:
            body = {"metadata": {"name": name}, "spec": {**spec, "slotRef": {"name": name}}}
            self.client.create_json(ScheduledMachine, body, pool.NAMESPACE)
        self._lead += timedelta(seconds=2 * (time.monotonic() - begun))

    def _resident(self) -> float:
        """KiB of a manager that found everything as it is: one before it has written down what there was to say."""
        self.start_manager()
        self.until_quiet()
        self.start_manager()
        self.until_quiet()
        return self.status("VmRSS")

    def _idle(self) -> dict[str, float]:
        revision, passes = self.revision(), self.passes("schedule")
        time.sleep(IDLE_SECONDS)
        writes = [write for write in self.writes(revision) if is_ours(write)]
        return {"writes": len(writes), "passes": self.passes("schedule") - passes}

    def _hold_boots_off(self) -> None:
        """The lock of an operation that is not the manager's."""
        lock = {
            names.ANNOTATION_LOCK: "scale-down",
            names.ANNOTATION_LOCK_OWNER: "bench/1",
            names.ANNOTATION_LOCK_TIMESTAMP: format_time(datetime.now(UTC)),
            names.ANNOTATION_LOCK_TIMEOUT: "3600",
        }
        self._patch(Node, {"metadata": {"annotations": lock}})

    def _open(self) -> list[float]:
        """Let every window open at the same minute; seconds from then until each claim was stored."""
        opens = (datetime.now(UTC) + self._lead + timedelta(minutes=1)).replace(second=0, microsecond=0)
        self._patch(ScheduledMachine, {"spec": {"schedule": hours(opens)}})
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
        return [instant(write) - opens.timestamp() for write in found]

    def _close(self) -> None:
        """Close the windows, and give the locks back when no claim is left."""
        self._patch(ScheduledMachine, {"spec": {"schedule": hours(datetime.now(UTC) + timedelta(hours=12))}})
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


def hours(opens: datetime) -> JsonObject:
    """A schedule that is open for six hours from that minute on, every day."""
    return {"windows": [{"from": f"{opens:%H:%M}", "to": f"{opens + timedelta(hours=6):%H:%M}"}]}


if __name__ == "__main__":
    sys.exit(main())
