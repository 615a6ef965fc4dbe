"""The settings of maintenance wake, which boots machines that have been off for a long time."""

from __future__ import annotations

import re
from datetime import timedelta
from typing import Annotated, Final

from pydantic import BeforeValidator, Field

from homelab_api.meta import Duration, KubeModel, parse_duration
from homelab_api.schema import POSITIVE_DURATION, Bounds, CelRule, IntOrString, ListType, SchemaFrom, max_duration
from homelab_api.time_window import TimeWindow

_DAYS: Final = re.compile(r"([0-9]{1,3})d(.*)")
_IS_DAYS: Final = "type(self) == string && self.matches('^[0-9]{1,3}d(([01]?[0-9]|2[0-3])h)?$')"
_INVALID: Final = "not a duration of less than 1000 days: use whole days, hours or both, such as 14d, 36h or 1d12h"


def _parse_days(value: object) -> object:
    """Parse a duration that starts with days, which Go's format lacks. Other values are left to `Duration`."""
    match = _DAYS.fullmatch(value) if isinstance(value, str) else None
    return timedelta(days=int(match[1])) + parse_duration(match[2] or "0s") if match else value


class Maintenance(KubeModel):
    """Boots a machine that has been off for a long time, for upgrades and certificate renewal."""

    after_off: Annotated[
        Duration,
        BeforeValidator(_parse_days),
        SchemaFrom(str),
        IntOrString(),
        Bounds(max_length=32),
        CelRule(f"{_IS_DAYS} || {max_duration('23999h').rule}", _INVALID, f"'\"' + string(self) + '\" is {_INVALID}'"),
        POSITIVE_DURATION,
    ] = timedelta(days=14)
    """How long a machine may stay off before it is booted, for example `14d` or `36h`."""
    duration: Annotated[Duration, POSITIVE_DURATION, max_duration("24h")] = timedelta(hours=1)
    """How long the machine stays on once it is ready, at most 24h. The end of a window does not shorten it."""
    windows: Annotated[list[TimeWindow], ListType("atomic"), Bounds(max_items=64)] = Field(default_factory=list)
    """When a machine may be booted. Empty means at any time."""
    timezone: Annotated[str, Bounds(max_length=64)] = "UTC"
    """Time zone of the windows, for example `Europe/Berlin`."""
