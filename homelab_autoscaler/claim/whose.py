"""Which slot an object is about."""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from homelab_api.v2alpha1 import Node, NodeClaim, NodeReclaim

if TYPE_CHECKING:
    from homelab_api.meta import KubeObject


def slot_of(obj: KubeObject) -> str | None:
    """Name of the slot that this is, or that this claim, reclaim or schedule names; None for anything else."""
    if isinstance(obj, NodeClaim | NodeReclaim):
        return obj.slot_name
    if isinstance(obj, ScheduledMachine) and obj.spec.slot_ref is not None:
        return obj.spec.slot_ref.name
    return obj.name if isinstance(obj, Node) else None
