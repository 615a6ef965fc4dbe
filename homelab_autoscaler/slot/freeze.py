"""Freezes: periods in which the operator does not power any machine of a pool on or off.

A user freezes a pool with an annotation on its Group. The annotation includes the end time. An unreadable annotation
freezes the pool until it is fixed or removed, because the user may be about to cut the power or open a machine. A pool
is also frozen while its Group has a setting that only a newer version of the operator supports.

`lifecycle/rules/pause.py` pauses the timers of claims during a freeze. See docs/design/state-machine.md.
"""

from dataclasses import dataclass
from datetime import datetime, timedelta
from enum import StrEnum
from typing import TYPE_CHECKING, Any, Final, Self, override

from homelab_api import names
from homelab_api.conditions import sanitize_message
from homelab_api.meta import KubeObject, format_time
from homelab_api.partial import UNREADABLE_FIX
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.slot import annotation_values
from homelab_autoscaler.slot.record import Record, Time
from homelab_autoscaler.slot.requests import why_paused
from homelab_autoscaler.slot.serial_boots import SerialBoots
from homelab_autoscaler.slot.unreadable import why_unreadable

if TYPE_CHECKING:
    from collections.abc import Iterable

MAX_FREEZE_DURATION: Final = timedelta(days=7)
"""The longest freeze that a user can request."""
_MAX_QUOTED_LENGTH: Final = 200
"""Maximum number of characters of a user's reason or an unreadable value that a message quotes."""


class FreezeCause(StrEnum):
    """The reason why a pool is frozen."""

    FROZEN = "Frozen"
    GROUP_NOT_FOUND = "GroupNotFound"
    UNREADABLE = "FreezeUnreadable"
    NEWER_SCHEMA = "NewerSchema"
    RECORD_UNREADABLE = "RecordUnreadable"
    """Can also apply to one machine."""
    PAUSED = "Paused"
    """Applies to one machine, not to its pool."""
    TIME_IN_FUTURE = "TimeInFuture"
    """Applies to one machine, not to its pool."""
    CLOCK_CHANGED = "ClockChanged"
    """Applies to every machine, and only the running operator knows about it."""
    RESTORING = "Restoring"
    SAVED_SETTINGS_UNREADABLE = "SavedSettingsUnreadable"


@dataclass(frozen=True)
class Freeze(Record):
    """Set by users to pause the power operations, drains and cordons of a pool. The value can also be only a time."""

    annotation = f"{names.GROUP}/freeze"
    kind = Group

    until: Time | None = None
    """The end of the freeze."""
    since: Time | None = None
    """The start of the freeze."""
    reason: str = ""
    """The user's explanation."""

    @classmethod
    @override
    def read(cls, obj: KubeObject | None) -> Self | None:
        """A value without a valid end time freezes the pool until it is corrected or removed."""
        return cls() if obj is not None and cls.is_damaged(obj) else super().read(obj)

    @classmethod
    @override
    def decode(cls, text: str) -> Any:
        """Also accept the short form, which is only the end time."""
        return {"until": text} if annotation_values.read_time(text) else super().decode(text)

    def is_active(self, now: datetime) -> bool:
        """Return whether the freeze is still in effect."""
        return self.until is None or now < self.until


@dataclass(frozen=True, slots=True)
class ActiveFreeze:
    """A freeze that is currently in effect, whatever its cause.

    Attributes:
        cause: The machine-readable reason.
        message: The explanation for users.
        until: When the freeze ends, or None if a user has to end it.
        since: When the freeze began, or None if unknown.
        fix: A sentence on how to end the freeze, or "" if the message already includes it.
    """

    cause: FreezeCause
    message: str
    until: datetime | None = None
    since: datetime | None = None
    fix: str = ""

    def describe(self, effect: str) -> str:
        """Return a condition message with the cause, the sentence `effect` and the fix."""
        return ". ".join(part for part in (self.message, effect, self.fix) if part)


GROUP_MISSING: Final = ActiveFreeze(FreezeCause.GROUP_NOT_FOUND, "the slot has no Group")
"""A slot is frozen while it has no Group, so that deleting a Group leaves its machines as they are."""


def find_active_freeze(group: Group | None, now: datetime) -> ActiveFreeze | None:
    """Return the freeze that applies to the pool now, or None."""
    if group is not None and group.spec.unsupported_reason:
        message = f"pool {group.name} is frozen: {group.spec.unsupported_reason}. {UNREADABLE_FIX}"
        return ActiveFreeze(FreezeCause.NEWER_SCHEMA, message)
    if group is not None and (problem := why_unreadable(group, SerialBoots)):
        return ActiveFreeze(FreezeCause.RECORD_UNREADABLE, f"pool {group.name} is frozen: {problem}")
    annotation = Freeze.read(group)
    if group is None or annotation is None or not annotation.is_active(now):
        return None
    if annotation.until is None:
        value = sanitize_message(group.metadata.annotations[Freeze.annotation], _MAX_QUOTED_LENGTH)
        message = (
            f'pool {group.name} is frozen: annotation {Freeze.annotation} has no valid end time ("{value}"). '
            f"Correct it, or run `homelab-autoscaler unfreeze {group.name}`"
        )
        return ActiveFreeze(FreezeCause.UNREADABLE, message)
    reason_suffix = f": {sanitize_message(annotation.reason, _MAX_QUOTED_LENGTH)}" if annotation.reason else ""
    message = f"pool {group.name} is frozen until {format_time(annotation.until)}{reason_suffix}"
    fix = f"To end the freeze now, run `homelab-autoscaler unfreeze {group.name}`"
    return ActiveFreeze(FreezeCause.FROZEN, message, annotation.until, annotation.since, fix)


def find_machine_freeze(slot: Node, claims: Iterable[NodeClaim]) -> ActiveFreeze | None:
    """Return the freeze that applies only to this machine, because it is paused or has an unreadable record."""
    if problem := next(filter(None, map(why_unreadable, (slot, *claims))), ""):
        return ActiveFreeze(FreezeCause.RECORD_UNREADABLE, f"machine {slot.name} is frozen: {problem}")
    return ActiveFreeze(FreezeCause.PAUSED, pause) if (pause := why_paused(slot)) else None
