"""The clock of a schedule: windows open and close when the search says so, not at times of a day.

So the instant of the next change is not known before it comes. To the product it is one fixed instant ahead, `AHEAD`,
and when the change happens, that instant has come. Of instants that lie behind it only matters whether they were before
the last change, or before the one before it: they are written as `BEFORE` and `LONG_BEFORE`. Whatever is younger came
after the last change. With that, the functions below answer for the product's own, which tests of their own judge.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import UTC
from enum import IntEnum
from typing import NamedTuple
from zoneinfo import ZoneInfo

from homelab_autoscaler.schedule import evaluation, grace
from homelab_autoscaler.schedule.five_spot import FiveSpotDetector
from homelab_autoscaler.schedule.window import WindowChange
from slotmodel.stored import AHEAD, BEFORE, LONG_BEFORE, age_of, at

READABLE = "UTC"
"""The time zone of a schedule that can be understood; every other one stands for a schedule that cannot."""


class Dismissed(IntEnum):
    """Whether somebody sent the machine off, in this window and by this spec."""

    NO = 0
    PERHAPS = 1
    """They did, and the manager may not have known enough to tell."""
    SURELY = 2


class Hours(NamedTuple):
    """What the search knows of a schedule beside its object.

    Attributes:
        open: whether a window is open.
        late: ticks that a claim has served on since the machine may not serve any more, or nobody knew.
        served: ticks since the machine might serve.
        missed: how many of them the manager let pass.
        idle: ticks that the machine has run on since nobody may use it.
        dismissed: whether its schedule has to leave the machine alone until the next one.
    """

    open: bool
    late: int = 0
    served: int = 0
    missed: int = 0
    idle: int = 0
    dismissed: Dismissed = Dismissed.NO


@dataclass(frozen=True)
class _Calendar:
    open: bool
    zone: ZoneInfo
    exceptions: tuple = ()

    def changes(self):
        """(instant, whether a window opens), in their order."""
        return (
            (at(LONG_BEFORE - 1), not self.open),
            (at(BEFORE - 1), self.open),
            (at(age_of(AHEAD)), not self.open),
        )


def _active(calendar, moment, override=None):
    del override
    return next((opens for when, opens in reversed(calendar.changes()) if when <= moment), calendar.open)


def _next_change(calendar, moment, override=None):
    del override
    return next(
        (WindowChange(when.astimezone(UTC), opens) for when, opens in calendar.changes() if when > moment), None
    )


def play(patch, stage):
    """Put this clock in place of the product's; nobody else serves its schedules.

    Args:
        patch: pytest's monkeypatch or the like.
        stage: says whether a window is open in the present pass.
    """

    zone = ZoneInfo(READABLE)

    def calendar(schedule):
        if schedule.timezone != READABLE:
            raise ValueError(schedule.timezone)
        return _Calendar(stage.fact("open"), zone)

    patch.setattr(evaluation, "parse_schedule", calendar)
    patch.setattr(evaluation, "validate_spec", lambda spec, name: ())
    patch.setattr(evaluation, "active_exception", lambda calendar, moment: None)
    for module in (evaluation, grace):
        patch.setattr(module, "active", _active)
        patch.setattr(module, "next_change", _next_change)
    patch.setattr(
        evaluation.ScheduleStateCache, "get", lambda this, machine, now: evaluation.evaluate_schedule(machine, now)
    )
    patch.setattr(FiveSpotDetector, "active_controller", lambda this, now: None)
