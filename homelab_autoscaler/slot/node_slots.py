"""Separates the slots of nodes from standalone machines, for the features that scale a pool."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from homelab_api.v2alpha1 import Node


def node_slots(slots: Iterable[Node]) -> list[Node]:
    """Return the slots whose machines are Kubernetes nodes."""
    return [slot for slot in slots if slot.spec.probe is None]


def is_standalone_pool(slots: Sequence[Node]) -> bool:
    """Return whether a pool has slots, and none of them is a node."""
    return bool(slots) and not node_slots(slots)
