"""Recognizes the times that were stored while the cluster's clock was ahead. See docs/design/crash-safety.md."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Any, Final

TOLERANCE: Final = timedelta(minutes=5)
"""The clocks of a cluster differ slightly, and a smaller error delays a timer only by that much."""


def is_far_ahead(at: datetime | None, now: datetime) -> bool:
    """Return whether the time of a past event lies so far in the future that it is from a wrong clock."""
    return at is not None and at > now + TOLERANCE


def times_of(obj: object) -> dict[str, datetime]:
    """Return the fields of a model or record that hold a time, by name."""
    return {name: value for name, value in vars(obj).items() if isinstance(value, datetime)}


def rewound_fields(obj: object, now: datetime) -> dict[str, Any]:
    """Return the changes that set each future time of a model or record to `now`, which restarts its timers."""
    return {name: now for name, at in times_of(obj).items() if at > now}
