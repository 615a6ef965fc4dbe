"""An abstract schedule clock: the search decides when a window opens or closes.

The controllers always see the next change at the fixed future time `NEXT_CHANGE`. Past times are reduced to
`BEFORE_CHANGE` (before the last change) and `BEFORE_PREVIOUS_CHANGE` (before the change before that). Any later time is
after the last change. The real window calculation is replaced here and has its own tests.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import UTC
from enum import IntEnum
from typing import NamedTuple
from zoneinfo import ZoneInfo

from homelab_autoscaler.lifecycle.other_controllers import ControllerDetector
from homelab_autoscaler.schedule import evaluation, grace
from homelab_autoscaler.schedule.validation import Blocks, FieldError
from homelab_autoscaler.schedule.window import WindowChange
from slotmodel.object_store import BEFORE_CHANGE, BEFORE_PREVIOUS_CHANGE, NEXT_CHANGE, age_of, time_ago

VALID_TIMEZONE = "UTC"
"""The time zone of a valid schedule. Any other value stands for an invalid schedule."""


class Dismissed(IntEnum):
    """Whether a user ended the claim during this window and since the last spec change."""

    NO = 0
    PERHAPS = 1
    """The claim was ended, but the operator may have been unable to detect it."""
    SURELY = 2


class WindowState(NamedTuple):
    """Schedule state that the search tracks outside the ScheduledMachine.

    Attributes:
        open: Whether a window is open.
        late: Ticks that a claim has remained although the schedule requires it to end.
        grace_used: Ticks that a claim has remained since the schedule last allowed the machine to run.
        missed: How many of the late ticks passed without a reconcile.
        idle: Ticks that the machine has stayed on without a reason.
        dismissed: Whether the schedule must skip the rest of this window.
    """

    open: bool
    late: int = 0
    grace_used: int = 0
    missed: int = 0
    idle: int = 0
    dismissed: Dismissed = Dismissed.NO


@dataclass(frozen=True)
class _Calendar:
    open: bool
    zone: ZoneInfo
    exceptions: tuple = ()

    def changes(self):
        """Return (time, whether a window opens) pairs in chronological order."""
        return (
            (time_ago(BEFORE_PREVIOUS_CHANGE - 1), not self.open),
            (time_ago(BEFORE_CHANGE - 1), self.open),
            (time_ago(age_of(NEXT_CHANGE)), not self.open),
        )


def _is_window_open(calendar, moment, override=None):
    del override
    return next((opens for when, opens in reversed(calendar.changes()) if when <= moment), calendar.open)


def _next_change(calendar, moment, override=None):
    del override
    return next(
        (WindowChange(when.astimezone(UTC), opens) for when, opens in calendar.changes() if when > moment), None
    )


def install_clock(patch, context):
    """Replace the operator's schedule clock, and report that no other controller handles schedules.

    Args:
        patch: A pytest monkeypatch.
        context: Tells whether a window is open during the current reconcile.
    """

    zone = ZoneInfo(VALID_TIMEZONE)

    def validate_spec(spec, _name):
        if spec.schedule.timezone == VALID_TIMEZONE:
            return []
        return [FieldError("spec.schedule.timezone", spec.schedule.timezone, "correct it", Blocks.SCHEDULE)]

    patch.setattr(evaluation, "parse_schedule", lambda schedule: _Calendar(context.read_input("open"), zone))
    patch.setattr(evaluation, "validate_spec", validate_spec)
    patch.setattr(evaluation, "active_exception", lambda calendar, moment: None)
    for module in (evaluation, grace):
        patch.setattr(module, "is_window_open", _is_window_open)
        patch.setattr(module, "next_change", _next_change)
    patch.setattr(
        evaluation.ScheduleStateCache, "get", lambda self, machine, now: evaluation.evaluate_schedule(machine, now)
    )
    patch.setattr(ControllerDetector, "describe_active_controller", lambda self, now: None)
