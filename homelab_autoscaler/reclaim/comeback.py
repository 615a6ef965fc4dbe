"""When a machine returns by itself: its schedule was enabled again, or its window opens over a mere press of a button.

A hand that took a machine gives it back by hand: Git, which writes `enabled: true` every minute, must not. And where
the program that took it still runs, each return ends in the next reclaim; so they are spaced, longer each time.
Pure. Source: finos/5-spot, emergency reclaim, "User-facing re-enable flow".
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import condition
from homelab_api.fivespot.v1alpha1 import (
    ANNOTATION_RECLAIM_DISABLED,
    ANNOTATION_RETURN_NOW,
    MachineCondition,
    MachineReason,
    ReclaimStatus,
)
from homelab_api.meta import Condition, format_time
from homelab_api.v2alpha1 import NodeReclaim, ReclaimSource
from homelab_autoscaler.reclaim.flip import enabled_since

if TYPE_CHECKING:
    from homelab_api.fivespot.v1alpha1 import ScheduledMachine
    from homelab_autoscaler.claim.owner_request import HandledRequest, OwnerRequest

_PAUSES: Final = tuple(timedelta(minutes=minutes) for minutes in (0, 1, 2, 4, 8, 16, 30))
_FORGOTTEN_AFTER: Final = timedelta(hours=1)
"""A machine that served for so long has really returned: the next return waits for nothing."""


def recorded(machine: ScheduledMachine, reclaim: NodeReclaim, handled: HandledRequest, now: datetime) -> ReclaimStatus:
    """What the ScheduledMachine says of the reclaim that holds its slot; made once, when it was carried out."""
    before = machine.status.reclaim
    if before is not None and (before.node_uid, before.requested_at) == (handled.node_uid, handled.requested_at):
        return before
    soon = before is not None and before.handled_at is not None and now < before.handled_at + _FORGOTTEN_AFTER
    return ReclaimStatus(
        node_name=reclaim.status.node_name,
        node_uid=handled.node_uid,
        reason=reclaim.spec.reason,
        requested_at=handled.requested_at,
        handled_at=now,
        returns=before.returns if before is not None and soon else 0,
    )


def with_flip(machine: ScheduledMachine, taken: ReclaimStatus, reclaim_uid: str = "") -> ReclaimStatus:
    """The record with `disabledGeneration`, from the first read that shows the mark of its request or NodeReclaim."""
    mark = machine.metadata.annotations.get(ANNOTATION_RECLAIM_DISABLED)
    if taken.disabled_generation is not None or mark not in {f"{taken.node_uid}/{taken.requested_at}", reclaim_uid}:
        return taken
    return taken.model_copy(update={"disabled_generation": machine.metadata.generation})


def with_owner(machine: ScheduledMachine) -> bool:
    """Whether a machine without a slot is on its way to its owner, or has not returned from there."""
    taken = machine.status.reclaim
    return taken is not None and (
        taken.handled_at is None or ANNOTATION_RECLAIM_DISABLED in machine.metadata.annotations
    )


def held_by_hand(machine: ScheduledMachine) -> bool:
    """Whether a person took a machine without a slot, and none has given it back."""
    taken = machine.status.reclaim
    by_hand = taken is not None and bool(taken.by_hand)
    return by_hand and with_owner(machine) and ANNOTATION_RETURN_NOW not in machine.metadata.annotations


def pause_told(until: datetime) -> Condition:
    """`Scheduled` of a machine whose return waits."""
    text = f"returns at {format_time(until)}: its owner had the machine a moment ago"
    return condition(MachineCondition.SCHEDULED, False, MachineReason.RETURN_SPACED, text)


def given_back(machine: ScheduledMachine) -> ReclaimStatus | None:
    """What is recorded once a person gave the machine of a slot back: its next return waits for nothing.

    Whoever does that takes the mark off the schedule; a return by itself leaves it. None if nothing changes.
    """
    taken = machine.status.reclaim
    if taken is None or not taken.returns or ANNOTATION_RECLAIM_DISABLED in machine.metadata.annotations:
        return None
    return taken.model_copy(update={"returns": 0})


def spaced(machine: ScheduledMachine) -> datetime | None:
    """Until when a machine without a slot waits though its schedule was enabled again; None if it need not."""
    taken = machine.status.reclaim
    if taken is None or taken.handled_at is None or not enabled_since(machine):
        return None
    return taken.handled_at + _pause(taken)


def counted(taken: ReclaimStatus, now: datetime) -> ReclaimStatus | None:
    """What is recorded of a return by the schedule before anything is done for it; None if it is recorded.

    A manager that dies in the middle of a return is followed by one that goes on with it, and counts it no second time.
    """
    if taken.returned_at is not None:
        return None
    return taken.model_copy(update={"returned_at": now, "returns": taken.returns + 1})


def _pause(taken: ReclaimStatus) -> timedelta:
    """How long the machine stays with its owner at least, by the returns before this one."""
    before = taken.returns - (taken.returned_at is not None)
    return _PAUSES[max(0, min(before, len(_PAUSES) - 1))]


def begun(machine: ScheduledMachine, request: OwnerRequest, now: datetime) -> ReclaimStatus:
    """What is recorded of a request before anything is done for it."""
    before = machine.status.reclaim
    soon = before is not None and before.handled_at is not None and now < before.handled_at + _FORGOTTEN_AFTER
    return ReclaimStatus(
        node_name=request.node,
        node_uid=request.node_uid,
        reason=request.reason,
        by_hand=request.by_hand or None,
        requested_at=request.requested_at,
        returns=before.returns if before is not None and soon else 0,
    )


def due_at(machine: ScheduledMachine, reclaim: NodeReclaim, status: ReclaimStatus, *, window: bool) -> datetime | None:
    """When the machine returns by itself; None if only a person gives it back.

    Args:
        machine: the schedule of its slot.
        reclaim: by which it is held.
        status: what `recorded` says.
        window: a window is open in which the schedule wants the machine.
    """
    handled = status.handled_at
    if handled is None:
        return None
    if reclaim.spec.source is ReclaimSource.POWER_BUTTON:
        return handled if window else None
    if reclaim.spec.source is not ReclaimSource.AGENT or not enabled_since(machine):
        return None
    request = machine.metadata.annotations[ANNOTATION_RECLAIM_DISABLED]
    if request not in {f"{status.node_uid}/{status.requested_at}", reclaim.uid}:
        return None
    return handled + _pause(status)
