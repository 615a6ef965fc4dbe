"""Partial model of policy/v1 PodDisruptionBudget."""

from typing import TYPE_CHECKING, ClassVar

from homelab_api.conditions import find_condition
from homelab_api.core.scheduling import LabelSelector
from homelab_api.meta import Condition, KubeModel, KubeObject, ResourceInfo

if TYPE_CHECKING:
    from datetime import datetime


class PodDisruptionBudgetSpec(KubeModel):
    """The pods that a PodDisruptionBudget covers: none without a selector, and all with an empty one."""

    selector: LabelSelector | None = None


class PodDisruptionBudgetStatus(KubeModel):
    """The status of a PodDisruptionBudget."""

    disruptions_allowed: int = 0
    observed_generation: int = 0
    conditions: tuple[Condition, ...] = ()


class PodDisruptionBudget(KubeObject):
    """A policy/v1 PodDisruptionBudget."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("policy", "v1", "PodDisruptionBudget", "poddisruptionbudgets")
    read_limit: ClassVar[int] = 64 * 1024
    expendable_fields: ClassVar[tuple[str, ...]] = ("metadata.annotations", "metadata.ownerReferences")

    spec: PodDisruptionBudgetSpec = PodDisruptionBudgetSpec()
    status: PodDisruptionBudgetStatus = PodDisruptionBudgetStatus()

    @property
    def evictions_allowed(self) -> int:
        """How many of its pods may be evicted now. The API server allows none while the status is out of date."""
        is_current = self.status.observed_generation >= (self.metadata.generation or 0)
        return self.status.disruptions_allowed if is_current else 0

    @property
    def exhausted_at(self) -> datetime | None:
        """Since when it allows no eviction, or None. The API server records this together with the last eviction."""
        allowed = find_condition(self.status.conditions, "DisruptionAllowed")
        return allowed.last_transition_time if allowed is not None and allowed.status == "False" else None
