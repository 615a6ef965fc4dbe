"""What `schedule --extend` and `--skip` write: an override that ends by itself."""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_autoscaler.cli.failure import CommandError
from homelab_autoscaler.schedule.window import HORIZON, Override, active, next_change
from homelab_autoscaler.zones import utc

if TYPE_CHECKING:
    from datetime import datetime, timedelta

    from homelab_autoscaler.schedule.timetable import Calendar


def extended(calendar: Calendar, now: datetime, override: Override | None, length: timedelta) -> Override:
    """The open window goes on for `length`; if none is open, one is from now on.

    Raises:
        CommandError: the open window has no end.
    """
    ends = now
    if active(calendar, now, override):
        change = next_change(calendar, now, override)
        if change is None:
            raise CommandError(f"its window does not close within {HORIZON.days} days: there is nothing to extend")
        ends = change.at
    return Override(utc(ends + length), open=True)


def skipped(calendar: Calendar, now: datetime, override: Override | None) -> Override:
    """The rest of the open window is left out; if none is open, the next one is.

    Raises:
        CommandError: there is no window to come, or it has no end.
    """
    begins = now
    if not active(calendar, now, override):
        change = next_change(calendar, now, override)
        if change is None:
            raise CommandError(f"no window opens within {HORIZON.days} days: there is nothing to skip")
        begins = change.at
    change = next_change(calendar, begins, override)
    if change is None:
        raise CommandError("its window has no end: to close it, set spec.schedule.enabled to false")
    return Override(utc(change.at), open=False)
