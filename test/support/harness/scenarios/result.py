"""The result of running a scenario."""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from harness.faults.injector import WritePoint
    from harness.faults.oracle import RunOutcome

CANARY_PASSWORD = "canary-b1d7a0c4"
"""The BMC password of every machine. It must not appear in any object, request or log."""


@dataclass
class ScenarioRun:
    """The result of one run of a scenario.

    Attributes:
        outcome: What is compared with the clean run, or None if the scenario did not finish.
        points: The writes of the first manager, in order.
        violations: The violations that the monitors found.
        failure: Why the scenario did not finish, or "".
        triggered: Whether the fault was injected.
    """

    outcome: RunOutcome | None
    points: list[WritePoint]
    violations: list[str] = field(default_factory=list)
    failure: str = ""
    triggered: bool = False

    @property
    def problems(self) -> list[str]:
        """The violations and the failure, one line each."""
        return [*(f"monitor {line}" for line in self.violations), *filter(None, [self.failure])]
