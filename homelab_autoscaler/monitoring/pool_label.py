"""The label `group`."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import Group, Node


@dataclass(frozen=True, slots=True)
class PoolLabel:
    """What a pool is called in series.

    Attributes:
        qualified: `<namespace>/<name>`, for a manager of every namespace: two of them may use the same names, and
            Prometheus drops a series that one scrape tells twice.
    """

    qualified: bool = False

    def of_group(self, group: Group) -> str:
        """Of this pool."""
        return self._named(group.namespace, group.name)

    def of_slot(self, slot: Node) -> str:
        """Of the pool that the slot names, whether it exists or not."""
        return self._named(slot.namespace, slot.group)

    def _named(self, namespace: str, name: str) -> str:
        return f"{namespace}/{name}" if self.qualified else name
