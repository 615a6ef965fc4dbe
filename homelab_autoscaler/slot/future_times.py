"""Finds and replaces the times that were stored while the cluster's clock was ahead. See docs/design/clocks.md."""

from dataclasses import is_dataclass, replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Any, Final

from pydantic import BaseModel

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping

TOLERANCE: Final = timedelta(minutes=5)
"""The clocks of a cluster differ slightly, and a smaller error delays a timer only by that much."""
NOT_EVENTS: Final = frozenset(
    {
        *("until", "deadline_at", "claim_expires_at"),  # Ends, which are in the future anyway.
        "time_added",  # A copy from the Node, which the operator would write again.
        "energy",  # It corrects itself.
        "probe",  # Its time identifies a boot.
    }
)
"""The fields whose times are never moved."""


def is_far_ahead(at: datetime | None, now: datetime) -> bool:
    """Return whether the time of a past event lies so far in the future that it is from a wrong clock."""
    return at is not None and at > now + TOLERANCE


def rewound_fields(obj: object, now: datetime) -> dict[str, Any]:
    """Return the changes that set each future time of a model to `now`, which restarts its timers."""
    return {name: now for name, at in vars(obj).items() if isinstance(at, datetime) and at > now}


def event_times(value: object) -> Iterator[datetime]:
    """Yield the times of past events in a record, a model or a collection of them, at any depth."""
    if isinstance(value, datetime):
        yield value
    elif isinstance(value, list | tuple | dict):
        for item in value.values() if isinstance(value, dict) else value:
            yield from event_times(item)
    elif isinstance(value, BaseModel) or is_dataclass(value):
        yield from event_times(_event_fields(value))


def plan_rewind(times: Iterable[datetime], now: datetime) -> dict[datetime, datetime]:
    """Map each future time to one of the last seconds, in the same order. Empty unless a time is far ahead."""
    latest_first = sorted({at for at in times if at > now}, reverse=True)
    if not latest_first or not is_far_ahead(latest_first[0], now):
        return {}
    return {at: now - timedelta(seconds=rank) for rank, at in enumerate(latest_first)}


def rewound(value: Any, plan: Mapping[datetime, datetime]) -> Any:
    """Return a copy of the value in which the result of `plan_rewind` has replaced the `event_times`."""
    if isinstance(value, datetime):
        return plan.get(value, value)
    if isinstance(value, list | tuple):
        return type(value)(rewound(item, plan) for item in value)
    if isinstance(value, dict):
        return {key: rewound(item, plan) for key, item in value.items()}
    if not any(at in plan for at in event_times(value)):
        return value
    changes = rewound(_event_fields(value), plan)
    return value.model_copy(update=changes) if isinstance(value, BaseModel) else replace(value, **changes)


def _event_fields(obj: object) -> dict[str, Any]:
    return {name: value for name, value in vars(obj).items() if name not in NOT_EVENTS}
