"""Conditions that call for a person are events as well, at the moment in which they begin to hold."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import SlotCondition

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import Node, NodeClaim
    from homelab_autoscaler.runtime import EventRecorder

ALARMS: Final = (SlotCondition.NEEDS_HUMAN, SlotCondition.POWER_UNKNOWN, SlotCondition.EXHAUSTED)


def raise_alarms(recorder: EventRecorder, obj: Node | NodeClaim, changes: Iterable[Condition]) -> None:
    """Call it before `changes` are written: after a write whose reply is lost, no pass would find them new."""
    for change in changes:
        if change.type not in ALARMS or change.status != "True":
            continue
        if not any(known.type == change.type and known.status == "True" for known in obj.status.conditions):
            recorder.event(obj, "Warning", change.type, change.message, dedupe=())
