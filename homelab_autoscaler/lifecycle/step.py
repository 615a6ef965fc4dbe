"""The result of every step of the slot controller."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.meta import Condition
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
