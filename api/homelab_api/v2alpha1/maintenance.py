"""The settings of maintenance wake, which boots machines that have been off for a long time."""

from datetime import timedelta
from typing import Annotated

from pydantic import Field

from homelab_api.meta import Duration, KubeModel
from homelab_api.schema import POSITIVE_DURATION, Bounds, ListType, NoDefault, max_duration
from homelab_api.time_window import TimeWindow


class Maintenance(KubeModel):
    """Boots a machine that has been off for a long time, for upgrades and certificate renewal."""

    after_off: Annotated[Duration, POSITIVE_DURATION, max_duration("1000d")] = timedelta(days=14)
    """How long a machine may stay off before it is booted, for example `14d` or `36h`."""
    duration: Annotated[Duration, POSITIVE_DURATION, max_duration("24h")] = timedelta(hours=1)
    """How long the machine stays on once it is ready, at most 24h. The end of a window does not shorten it."""
    windows: Annotated[list[TimeWindow], ListType("atomic"), Bounds(max_items=64)] = Field(default_factory=list)
    """When a machine may be booted. Empty means at any time."""
    timezone: Annotated[str, Bounds(max_length=64), NoDefault()] = "UTC"
    """Time zone of the windows, for example `Europe/Berlin`. The default is UTC."""
