"""Judges the harm that the operator does in a household. See docs/contributing/testing.md.

The only inputs are the simulated world: the machines, the person's actions, the pods, the parts of a Node that the
scheduler reads, and what `status` and `explain` show. This package must not import the operator, or copy its records.
"""

import math
from typing import TYPE_CHECKING

from virtual.combinations.household.judges.apps import AppJudge
from virtual.combinations.household.judges.availability import AvailabilityJudge
from virtual.combinations.household.judges.connections import ConnectionJudge
from virtual.combinations.household.judges.lost_work import LostWorkJudge
from virtual.combinations.household.judges.tasks import TaskJudge
from virtual.combinations.household.judges.waste import WasteJudge

if TYPE_CHECKING:
    from virtual.combinations.household.demand import Demand
    from virtual.combinations.household.judges.rules import Rule


class Judges:
    """The judges of one machine.

    Attributes:
        violations: The time and the description of each rule's first violation.
    """

    def __init__(self, demand: Demand) -> None:
        self.violations: dict[Rule, tuple[float, str]] = {}
        self.lost_work = LostWorkJudge(demand, self._report)
        self.availability = AvailabilityJudge(demand, self._report)
        self.waste = WasteJudge(demand, self._report)
        self.connections = ConnectionJudge(demand, self._report)
        self.apps = AppJudge(demand, self._report)
        self.tasks = TaskJudge(demand, self._report)
        self._computer = demand.computer
        self._startup_at = -math.inf

    def sample(self) -> None:
        """Check the rules about states that last too long. Call it every few seconds."""
        self.lost_work.sample()
        self.availability.sample()
        self.waste.sample()
        self.connections.sample()
        self.apps.sample()
        self.tasks.sample()

    def on_action(self) -> None:
        """Note that the person has done something, which explains further evictions and power cycles."""
        self.availability.on_action()
        self.waste.on_action()
        self.connections.on_action()
        self.apps.on_action()
        self.tasks.on_action()

    def on_power_on_command(self, job_began_at: float) -> None:
        """Check a power-on command that reaches a machine that is off."""
        self.availability.on_power_on_command(job_began_at)
        self._on_startup()

    def on_startup_during_boot(self) -> None:
        """Check a startup that reaches a machine that is booting by itself. The operator cannot tell the difference."""
        if not self._computer.started_by_driver and self._startup_at < self._computer.powered_since:
            self._on_startup()

    def _on_startup(self) -> None:
        self._startup_at = self._computer.world.now
        self.connections.on_startup()

    def on_power_off_command(self) -> None:
        """Check a power-off command when it arrives, whether or not the machine obeys it."""
        self.lost_work.on_power_off_command()
        self.availability.on_power_off_command()
        self.apps.on_power_off_command()

    def _report(self, rule: Rule, text: str) -> None:
        self.violations.setdefault(rule, (self._computer.world.now, f"{rule}: {self._computer.name} {text}"))
