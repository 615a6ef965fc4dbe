"""Recognizes the times that were stored while the cluster's clock was ahead. See docs/design/crash-safety.md."""

from datetime import datetime, timedelta
from typing import Any, Final

TOLERANCE: Final = timedelta(minutes=5)
"""The clocks of a cluster differ slightly, and a smaller error delays a timer only by that much."""


def is_far_ahead(at: datetime | None, now: datetime) -> bool:
    """Return whether the time of a past event lies so far in the future that it is from a wrong clock."""
    return at is not None and at > now + TOLERANCE


def rewound_fields(obj: object, now: datetime) -> dict[str, Any]:
    """Return the changes that set each future time of a model to `now`, which restarts its timers."""
    return {name: now for name, at in vars(obj).items() if isinstance(at, datetime) and at > now}
