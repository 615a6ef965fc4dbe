"""The rules about the tasks in a machine's own timetable."""

import math
from typing import TYPE_CHECKING, Final

from virtual.combinations.household.judges.rules import Rule
from virtual.combinations.household.world import BOOT_WINDOW, Period

if TYPE_CHECKING:
    from virtual.combinations.household.demand import Demand
    from virtual.combinations.household.judges.rules import Report
    from virtual.combinations.household.tasks import Task

_REPORT_SECONDS: Final = 120


class TaskJudge:
    """Checks that one machine runs at the time of each task, or that the person is told."""

    def __init__(self, demand: Demand, report: Report) -> None:
        self._demand = demand
        self._computer = demand.computer
        self._world = demand.computer.world
        self._report = report
        self._unhindered = Period()
        self._kept_off = Period()
        self._unreported: dict[Task, float] = {}

    def sample(self) -> None:
        computer, demand, world = self._computer, self._demand, self._world
        if not computer.tasks:
            return
        is_overruled = demand.is_forbidden() or demand.is_window_closed()
        may_fail = demand.has_fault() or demand.may_back_off() or computer.sleeps_after < math.inf
        self._unhindered.update(world.now, is_true=world.is_operator_running and not (is_overruled or may_fail))
        is_kept_off = world.now < computer.off_until or demand.is_window_closed()
        self._kept_off.update(world.now, is_true=is_kept_off and not computer.machine.is_on)
        for task, missed_at in list(self._unreported.items()):
            if task.name in computer.display.missed_tasks:
                del self._unreported[task]
            elif world.now > max(missed_at, world.operator_since) + _REPORT_SECONDS:
                self._report(Rule.UNREPORTED_TASK, f"was kept off at the time of {task.name}, and does not show that")

    def on_action(self) -> None:
        """The person may have shut the machine down or rebooted it."""
        self._unhindered = Period()

    def on_missed(self, task: Task) -> None:
        """Check a task that was due just now, while the machine was not running."""
        if not task.must_wake:
            return
        now = self._world.now
        if max(self._unhindered.since, task.known_since) < now - BOOT_WINDOW:
            self._report(Rule.MISSED_TASK, f"was not running at the time of {task.name}")
        if max(self._kept_off.since, task.known_since) < now - _REPORT_SECONDS:
            self._unreported[task] = now
