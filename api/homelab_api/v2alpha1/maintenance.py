"""The settings of maintenance wake, which boots machines that have been off for a long time."""

from __future__ import annotations

from datetime import timedelta
from typing import Annotated

from homelab_api.meta import Duration, KubeModel
from homelab_api.schema import POSITIVE_DURATION, max_duration


class Maintenance(KubeModel):
    """Boots a machine that has been off for a long time, for upgrades and certificate renewal."""

    after_off: Annotated[Duration, POSITIVE_DURATION, max_duration()] = timedelta(days=14)
    """How long a machine may stay off before it is booted."""
    duration: Annotated[Duration, POSITIVE_DURATION, max_duration("24h")] = timedelta(hours=1)
    """How long the machine stays on."""
