"""The result of one step of the slot controller."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot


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
        return StepResult(
            min((at for at in (self.requeue_at, other.requeue_at) if at is not None), default=None),
            tuple(conditions.values()),
            self.stop or other.stop,
            self.monitor or other.monitor,
        )


CONTINUE: Final = StepResult()
STOP: Final = StepResult(stop=True)


def restart_if(changed: bool, deps: Dependencies, snapshot: SlotSnapshot) -> StepResult:  # noqa: FBT001
    """Stop and reconcile again shortly if a step has changed something, because the snapshot is now outdated."""
    return StepResult(deps.soon(snapshot.now), stop=True) if changed else CONTINUE
