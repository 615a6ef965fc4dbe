"""The result of running a scenario, and the interface of a scenario runner."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from harness.faults.injector import Fault, WritePoint
    from harness.faults.oracle import RunOutcome
    from harness.scenarios.lifecycle import Scenario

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
        seconds: How long the run took.
    """

    outcome: RunOutcome | None
    points: list[WritePoint]
    violations: list[str] = field(default_factory=list)
    failure: str = ""
    triggered: bool = False
    seconds: float = 0.0


class ScenarioRunner(Protocol):
    """Something that can run scenarios.

    Attributes:
        supports_concurrency: Whether several scenarios can run at the same time.
    """

    supports_concurrency: bool

    def run(self, scenario: Scenario, fault: Fault | None = None, at: int | WritePoint = 0) -> ScenarioRun:
        """Run a scenario with an optional fault at one write. A killed manager is restarted."""
        ...
