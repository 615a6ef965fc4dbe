"""Runs the steps of the slot controller, and merges their results."""

from contextlib import contextmanager
from typing import TYPE_CHECKING

from homelab_autoscaler.lifecycle.monitor import needs_monitor
from homelab_autoscaler.lifecycle.step import CONTINUE, StepResult
from homelab_autoscaler.runtime import ApiError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot


type Step = Callable[[ControllerDependencies, SlotSnapshot], StepResult]


class Steps:
    """One reconcile of a slot. `result` has the merged results of the steps so far."""

    def __init__(self, deps: ControllerDependencies, snapshot: SlotSnapshot) -> None:
        self._deps, self.snapshot, self.result = deps, snapshot, CONTINUE

    def run(self, *steps: Step) -> bool:
        """Run the steps until one stops, and return whether one did."""
        for step in steps:
            outcome = step(self._deps, self.snapshot)
            self.result |= outcome
            if outcome.stop:
                return True
        return False

    @contextmanager
    def ignoring_denials(self) -> Iterator[None]:
        """End the block if the API server keeps denying a request. `ErrorReporter` reports the denial."""
        try:
            yield
        except ApiError as error:
            if not error.is_persistent:
                raise
            self.result |= StepResult(monitor=needs_monitor(self.snapshot))
