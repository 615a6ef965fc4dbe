"""A family uses the NAS example for days, and nothing breaks. `bench_family.py` measures the result.

All times in a `Week` are seconds since its start, and come from the simulated world.
"""

import math
import random
from dataclasses import dataclass, field
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from virtual.combinations.household.apps import App, Role
from virtual.combinations.household.clients import Client, Kind, Visit
from virtual.combinations.household.connected import PAUSES
from virtual.combinations.household.nas import TIME_ZONE, NasHousehold
from virtual.combinations.household.network import Network
from virtual.combinations.household.person import Setup
from virtual.combinations.household.tasks import DAY, WEEK
from virtual.combinations.household.world import BOOT_WINDOW
from virtual.combinations.run import seeded_cluster
from virtual.workload import ALWAYS_ON_TIMINGS, HOUR, MINUTE

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.meta import JsonObject
    from homelab_simulation.machines.machine import Machine
    from virtual.combinations.household.computer import Computer
    from virtual.combinations.household.tasks import Task
    from virtual.runner import FaultyCluster

type Span = tuple[float, float]

BOOT_SECONDS: Final = 90
STOP_SECONDS: Final = 30
_APP_STOP_SECONDS: Final = 10
MAX_DAILY_USES: Final = 6
_MAX_DAILY_IMPORTS: Final = 3
_TASK_MINUTES: Final = {"backup": (10, 60), "scrub": (180, 300)}
_SUNDAY: Final = 6
_SMB: Final = 445
_JELLYFIN: Final = 8096


@dataclass
class Boot:
    """A time in which the NAS had power. It is false if it began while no person waited and no task was near."""

    on: float
    off: float
    is_false: bool = False


@dataclass
class Week:
    """What happened.

    Attributes:
        uses: Each use that got a connection.
        tasks: Each task that started.
        waits: For each of the uses, the seconds from its first attempt until its connection.
        unserved: A line for each use and task that did not start, or did not last until its end.
        problems: What the household's judges have found.
    """

    boots: list[Boot] = field(default_factory=list)
    uses: list[Span] = field(default_factory=list)
    tasks: list[Span] = field(default_factory=list)
    waits: list[float] = field(default_factory=list)
    imports: int = 0
    unserved: list[str] = field(default_factory=list)
    problems: list[str] = field(default_factory=list)


def _at(seconds: float, text: str) -> str:
    return f"hour {seconds / HOUR:.2f}: {text}"


def play_days(seed: int, days: int, min_daily_uses: int) -> Week:
    """Play the days. The same seed and code give the same result."""
    with seeded_cluster(seed, ALWAYS_ON_TIMINGS) as cluster:
        family = Family(cluster, random.Random(f"family {seed}"))
        with Network(family).installed():
            family.apply_example("nas")
            return family.play(days, min_daily_uses)


class Family(NasHousehold):
    """The NAS example as it is shipped, with one app that follows it, two tasks, a mount and a monitor."""

    def __init__(self, cluster: FaultyCluster, rng: random.Random) -> None:
        super().__init__(cluster, rng)
        self._week = Week()
        self._start = 0.0
        self._asked_at = 0.0
        self._task_seed = rng.random()
        self._app = App("sonarr", Role.FOLLOWING)
        self._tv = Client("192.0.2.20", _JELLYFIN, "tv.lan", label="the TV", kind=Kind.PERSON)
        self._laptop = Client("192.0.2.21", _SMB, "laptop.lan", patience=75, label="the laptop", kind=Kind.PERSON)
        self._programs = [
            Client("192.0.2.22", _SMB, "desktop.lan", every=3, label="the desktop's mount", kind=Kind.ENDLESS),
            Client("192.0.2.30", _JELLYFIN, every=60, label="the monitor", kind=Kind.ENDLESS),
        ]
        self._planned_visits: list[tuple[float, Visit]] = []
        self._planned_imports: list[tuple[float, float]] = []

    # The setup

    def _vary_example(self, bodies: list[JsonObject]) -> None:
        for body in bodies:
            if body["kind"] == "Group":
                body["spec"].setdefault("manualPowerOn", None)  # Otherwise `apply_group` would set it.

    def _choose_setup(self) -> Setup:
        return Setup({"boot_seconds": BOOT_SECONDS, "stop_seconds": STOP_SECONDS})

    def _create_clients(self, _: JsonObject) -> list[Client]:
        return [self._tv, self._laptop, *self._programs]

    def _plan_uses(self) -> list[float]:
        return []

    def _task_seconds(self, task: Task) -> float:
        return random.Random(f"{task.name} {task.due_at} {self._task_seed}").uniform(*_TASK_MINUTES[task.name]) * MINUTE

    def _plan(self, nas: Computer, days: int, min_daily_uses: int) -> None:
        """Choose everything in advance, so that the operator's behaviour cannot change the week."""
        rng = self._rng
        self.schedule_task(nas, "backup", self._next_local_time(3), DAY, has_load=True)
        scrub = self._next_local_time(0.4)
        self.schedule_task(nas, "scrub", scrub + timedelta(days=(_SUNDAY - scrub.weekday()) % 7), WEEK, has_load=True)
        for day in range(days):
            for _ in range(rng.randint(min_daily_uses, MAX_DAILY_USES)):
                client, hours, minutes = rng.choice(((self._tv, (15, 22), (45, 150)), (self._laptop, (8, 23), (2, 45))))
                visit = Visit(client, list(PAUSES[0]), rng.uniform(*minutes) * MINUTE)
                self._planned_visits.append((self._time_on(day, rng.uniform(*hours)), visit))
            for _ in range(rng.randint(0, _MAX_DAILY_IMPORTS)):
                self._planned_imports.append((self._time_on(day, rng.uniform(0, 24)), rng.uniform(1, 10) * MINUTE))
        self._planned_visits.sort(key=lambda entry: entry[0])
        self._planned_imports.sort()

    def _next_local_time(self, hours: float) -> datetime:
        now = self.cluster.time.now().astimezone(TIME_ZONE)
        time = now.replace(hour=0, minute=0, second=0, microsecond=0) + timedelta(hours=hours)
        return time if time > now else time + timedelta(days=1)

    def _time_on(self, day: int, hours: float) -> float:
        return day * DAY + (self._next_local_time(hours) - self.cluster.time.now()).total_seconds()

    # The week

    @property
    def _now(self) -> float:
        return self.world.now - self._start

    def play(self, days: int, min_daily_uses: int) -> Week:
        (nas,), week, end = self.machines, self._week, days * DAY
        self._start = self.world.now
        self._plan(nas, days, min_daily_uses)
        self.create_app(nas, self._app, _APP_STOP_SECONDS)
        for client in self._programs:
            self._watcher.retry(client)
        week.boots.append(Boot(0, math.inf))
        nas.machine.on_change(self._record_power)
        self.run(end)
        while nas.visit or self._planned_visits or nas.has_work():
            self.run(MINUTE)
        week.boots = [Boot(boot.on, min(boot.off, end), boot.is_false) for boot in week.boots if boot.on < end]
        runs = [run for task in nas.tasks for run in task.runs]
        week.tasks = [(run.at - self._start, run.at - self._start + run.seconds) for run in runs if run.seconds]
        week.unserved += [_at(run.at - self._start, "a task is missed") for run in runs if not run.seconds]
        week.unserved += [_at(start, "a use or task is cut short") for start in self._cut_short(nas)]
        violations = sorted(self.judges[nas.name].violations.values())
        week.problems = [_at(at - self._start, text) for at, text in violations]
        return week

    def _cut_short(self, nas: Computer) -> list[float]:
        """Return the start of each use and task during which the power state changed."""
        now = self.cluster.time.now()
        changes = [self._now - (now - time).total_seconds() for time, _ in nas.machine.history]
        return [start for start, end in self._week.uses + self._week.tasks if any(start < at < end for at in changes)]

    def _record_power(self, machine: Machine) -> None:
        boots, nas = self._week.boots, self.machines[0]
        if not machine.is_on:
            boots[-1].off = min(boots[-1].off, self._now)
        elif boots[-1].off <= self._now:
            is_task_near = any(task.due_at - self.world.now <= BOOT_WINDOW + MINUTE for task in nas.tasks)
            boots.append(Boot(self._now, math.inf, is_false=not (nas.visit or is_task_near)))

    def _step(self, computer: Computer) -> None:
        super()._step(computer)
        visits, imports = self._planned_visits, self._planned_imports
        if visits and visits[0][0] <= self._now and not computer.visit:
            self._asked_at = self._now
            self._begin_visit(computer, visits.pop(0)[1])
            self.judges[computer.name].on_action()
        # A download that has finished while the app was stopped is imported once the app runs.
        if imports and imports[0][0] <= self._now and self.import_files(computer, self._app, imports[0][1]):
            del imports[0]
            self._week.imports += 1

    def _end_visit(self, computer: Computer, outcome: str) -> None:
        if outcome.startswith("served"):
            self._week.uses.append((self._now, self._now + computer.visit.seconds))
            self._week.waits.append(self._now - self._asked_at)
        else:
            self._week.unserved.append(_at(self._asked_at, f"the use with {computer.visit.client.label} is {outcome}"))
        super()._end_visit(computer, outcome)
