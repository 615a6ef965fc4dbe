"""Runs the steps of the slot controller, and merges their results."""

from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.lifecycle.monitor import needs_monitor
from homelab_autoscaler.runtime import ApiError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from datetime import datetime

    from homelab_api.meta import Condition
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot


@dataclass(frozen=True, slots=True)
class StepResult:
    """What a step asks of the controller. Combine results with `|`.

    Attributes:
        requeue_at: When to reconcile again at the latest. The earliest time of all steps wins.
        conditions: Slot conditions to report. A later one replaces an earlier one of the same type.
        stop: Skip the remaining steps.
        monitor: Hand the slot to the Job monitor.
    """

    requeue_at: datetime | None = None
    conditions: tuple[Condition, ...] = ()
    stop: bool = False
    monitor: bool = False

    def __or__(self, other: StepResult) -> StepResult:
        conditions = {entry.type: entry for entry in (*self.conditions, *other.conditions)}
        requeue_times = [at for at in (self.requeue_at, other.requeue_at) if at is not None]
        return StepResult(
            requeue_at=min(requeue_times, default=None),
            conditions=tuple(conditions.values()),
            stop=self.stop or other.stop,
            monitor=self.monitor or other.monitor,
        )


CONTINUE: Final = StepResult()
STOP: Final = StepResult(stop=True)


def stop_and_requeue(deps: Dependencies, snapshot: SlotSnapshot) -> StepResult:
    """Skip the remaining steps and reconcile again shortly. Use this after a write has made the snapshot outdated."""
    return StepResult(requeue_at=deps.after_requeue_delay(snapshot.now), stop=True)


class Steps:
    """One reconcile of a slot. `result` has the merged results of the steps so far."""

    def __init__(self, deps: ControllerDependencies, snapshot: SlotSnapshot) -> None:
        self._deps, self.snapshot, self.result = deps, snapshot, CONTINUE

    def run(
        self, *steps: Callable[[ControllerDependencies, SlotSnapshot], StepResult | datetime | bool | None]
    ) -> bool:
        """Run the steps until one stops, and return whether one did.

        A step can return a requeue time, or True for `stop_and_requeue`.
        """
        for step in steps:
            outcome = step(self._deps, self.snapshot)
            if not isinstance(outcome, StepResult):
                outcome = (
                    stop_and_requeue(self._deps, self.snapshot) if outcome is True else StepResult(outcome or None)
                )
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
