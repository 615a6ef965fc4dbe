"""The time window that schedules and maintenance wake share."""

from typing import Annotated

from pydantic import Field

from homelab_api.meta import KubeModel
from homelab_api.schema import ONE_OR_MORE, Bounds, IntOrText


class TimeWindow(KubeModel):
    """A time range within a day, in wall-clock minutes."""

    days: Annotated[list[Annotated[str, Bounds(max_length=316)]], *ONE_OR_MORE, Bounds(max_items=7)] = Field(
        default_factory=list
    )
    """Days on which the window starts, for example `mon-fri`. Empty means every day."""
    from_: Annotated[IntOrText, Bounds(max_length=16)] = Field(alias="from")
    """Start time (inclusive), for example `"22:30"`."""
    to: Annotated[IntOrText, Bounds(max_length=16)]
    """End time (exclusive). Use `"24:00"` for midnight. A time before `from` is on the next day."""
