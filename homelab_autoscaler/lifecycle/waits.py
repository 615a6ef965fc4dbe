"""What an operation waits for, and until when, as conditions.

A wait that only an event tells is forgotten within the hour, and its slot looks as if nobody cared. Each of these
stands while the wait lasts and goes with it. All are reports; an instant in a message is one that does not move from
pass to pass, so that saying it again writes nothing.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api.conditions import condition
from homelab_api.meta import format_duration, format_time
from homelab_api.v2alpha1 import ClaimCondition, SlotCondition
from homelab_autoscaler.lifecycle import events

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime, timedelta

    from homelab_api.meta import Condition
    from homelab_autoscaler.claim.standstill import Standstill
    from homelab_autoscaler.lifecycle.lock import LockRefusedError

_OF_CLAIM: Final = {
    SlotCondition.JOB_FAILED.value: ClaimCondition.JOB_FAILED.value,
    SlotCondition.LOCKED.value: ClaimCondition.LOCKED.value,
    SlotCondition.WAITING.value: ClaimCondition.WAITING.value,
}


class OperationWaitsError(Exception):
    """An operation cannot begin yet; what it had begun was taken back.

    Attributes:
        condition: of the slot: what it waits for.
        until: when to try again.
    """

    def __init__(self, said: Condition, until: datetime) -> None:
        super().__init__(said.message)
        self.condition = said
        self.until = until


def locked(refusal: LockRefusedError) -> Condition:
    """Somebody else's lock holds an operation up: whose, until when, and what cannot be read of it."""
    if not refusal.held.unreadable:
        return condition(SlotCondition.LOCKED, True, "LockHeld", str(refusal))
    text = f"{refusal}, one lock window from when it was first seen: correct its annotations, or remove them"
    return condition(SlotCondition.LOCKED, True, "LockUnreadable", text)


def pool_suspect(until: datetime) -> Condition:
    """Much of the pool went off at once, so nothing of it is given up or switched off yet."""
    text = (
        "much of the pool went off at once: what nobody wants of it stays on until "
        f"{format_time(until)}, or until half of it is back"
    )
    return condition(SlotCondition.WAITING, True, "PoolSuspect", text)


def standstill(found: Standstill) -> Condition:
    """An operation is due, and nothing of the pool is switched."""
    return condition(SlotCondition.WAITING, True, found.cause, f"{found.text}: the machine is left as it is")


def returned(until: datetime) -> Condition:
    """The machine's owner gave it back a moment ago."""
    text = f"its owner gave the machine back: it stays on until {format_time(until)}, unless a claim takes it"
    return condition(SlotCondition.WAITING, True, "ReturnGrace", text)


def never_used(until: datetime) -> Condition:
    """The machine is on and its slot was never used: its people get a moment."""
    text = f"the machine is on, no claim names its slot and none ever did: it is switched off at {format_time(until)}"
    return condition(SlotCondition.WAITING, True, "NeverUsed", text)


def lock_window(until: datetime) -> Condition:
    """The claimed machine is on already, and may be going off yet."""
    text = (
        "the machine was on before it was asked for, and a power-off may be under way that nobody sees any more: "
        f"its claim goes on at {format_time(until)}"
    )
    return condition(SlotCondition.WAITING, True, "LockWindow", text)


def predecessor(job_name: str) -> Condition:
    """The machine is being asked to start, for a claim that was superseded."""
    text = f"Job {job_name} of the claim before asks the machine to start: if it succeeds, that command serves this one"
    return condition(SlotCondition.WAITING, True, "PredecessorBoots", text)


def circuit_busy(circuit: str, limit: int) -> Condition:
    """As many machines boot on the electrical circuit as may."""
    text = f'circuit "{circuit}" has no room for another boot, at most {limit} at once: the oldest claim is next'
    return condition(SlotCondition.WAITING, True, "CircuitBusy", text)


def boots_spaced(pool: str, spacing: timedelta) -> Condition:
    """Another machine of the pool was asked to start a moment ago, or is before this one."""
    text = f"pool {pool} asks a machine to start every {format_duration(spacing)}: the oldest claim is next"
    return condition(SlotCondition.WAITING, True, "BootSpacing", text)


def job_name_taken(why: str) -> Condition:
    """A Job that is not ours has the name that ours must have."""
    return condition(SlotCondition.WAITING, True, events.JOB_NAME_TAKEN, why)


def job_cannot_start(job_name: str, why: str) -> Condition:
    """The pod of a released Job is there and does not come to run."""
    return condition(SlotCondition.WAITING, True, events.JOB_CANNOT_START, f"Job {job_name} cannot start: {why}")


def node_leaves(why: str) -> Condition:
    """The node object of an earlier boot is being deleted and still there."""
    return condition(SlotCondition.WAITING, True, events.NODE_DELETION_WAITS, why)


def for_claim(said: Iterable[Condition]) -> list[Condition]:
    """Those conditions of a slot that its claim tells, too."""
    return [entry.model_copy(update={"type": _OF_CLAIM[entry.type]}) for entry in said if entry.type in _OF_CLAIM]
