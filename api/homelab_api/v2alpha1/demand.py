"""The settings of wake on demand, which powers on a pool's machines for pending pods."""

from __future__ import annotations

from datetime import timedelta
from enum import StrEnum
from typing import Annotated, Final

from homelab_api.meta import Duration, KubeModel
from homelab_api.schema import POSITIVE_DURATION, Bounds, ListType, max_duration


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
    prefer_no_schedule: bool = True
    """Taints the pool's nodes with `infra.homecluster.dev/on-demand:PreferNoSchedule`, so pods prefer other nodes."""


MAX_WAKE_NAMESPACES: Final = 256


class WakeOnDemandStatus(KubeModel):
    """The installation's limits on wake on demand, and the pods that it cannot serve."""

    namespaces: Annotated[
        list[Annotated[str, Bounds(max_length=63)]] | None, ListType("atomic"), Bounds(max_items=MAX_WAKE_NAMESPACES)
    ] = None
    """The namespaces whose pods may wake machines. Absent if all may."""
    priority_cutoff: int | None = None
    """Pods with a lower priority wake no machine."""
    unserved_pods: int | None = None
    """Number of pending pods that no machine of any pool can take. Absent while pods cannot be watched."""
