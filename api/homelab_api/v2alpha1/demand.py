"""The settings of wake on demand, which powers on a pool's machines for pending pods."""

from __future__ import annotations

from datetime import timedelta
from enum import StrEnum
from typing import Annotated

from homelab_api.meta import Duration, KubeModel
from homelab_api.schema import POSITIVE_DURATION, max_duration


class WakeFor(StrEnum):
    """Which pending pods wake a machine."""

    ALL = "All"
    """Every pod that fits. The pool is not offered to Cluster Autoscaler."""
    PINNED = "Pinned"
    """Only pods that are tied to one machine. Cluster Autoscaler scales the pool for the other pods."""


class WakeOnDemand(KubeModel):
    """Powers on machines for pending pods, and powers off idle machines."""

    pods: WakeFor = WakeFor.ALL
    """`All` replaces Cluster Autoscaler for this pool. `Pinned` wakes only for pods that are tied to one machine."""
    idle_timeout: Annotated[Duration, POSITIVE_DURATION, max_duration("720h")] = timedelta(minutes=10)
    """How long no pod must need a machine before it is powered off."""
