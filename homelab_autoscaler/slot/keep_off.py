"""Keep off: a user's request that nothing powers a machine on, for a time or until the user ends it.

It is an annotation, because GitOps tools would revert a field of the spec. See docs/design/claims.md.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final

from pydantic import ConfigDict

from homelab_api import names
from homelab_api.conditions import sanitize_message
from homelab_api.meta import format_time
from homelab_autoscaler.slot import annotation_values
from homelab_autoscaler.slot.record import Record, Text, Time

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from homelab_api.v2alpha1 import Node

_MAX_NAME_LENGTH: Final = 100
"""Maximum number of characters of `by` that a message quotes."""


@dataclass(frozen=True)
class KeepOff(Record):
    """Set by users to release a machine's claim and allow no new one. The value can also be a time, or `true`."""

    # Otherwise `{"enabled": false}` would keep the machine off.
    __pydantic_config__ = ConfigDict(extra="forbid")

    annotation = f"{names.GROUP}/keep-off"
    strict = True

    until: Time | None = None
    """The end. Without it, the machine is kept off until the annotation is removed."""
    by: Text = ""
    """Who requested it. This is not verified."""

    @classmethod
    def if_unreadable(cls) -> None:
        """The webhook rejects an unreadable value. If one is stored anyway, it blocks boots and powers nothing off."""

    @classmethod
    def decode(cls, text: str) -> Any:
        """Also accept the short forms."""
        if text == "true":
            return {}
        return {"until": text} if annotation_values.read_time(text) else super().decode(text)

    def describe(self, format_end: Callable[[datetime], str] = format_time) -> str:
        """Return the words after "the machine is", such as `kept off by alice until 2026-03-04T18:00:00Z`."""
        name = sanitize_message(self.by, _MAX_NAME_LENGTH) or "a user"
        return f"kept off by {name} until {format_end(self.until) if self.until else 'further notice'}"


def find_keep_off(slot: Node, now: datetime) -> KeepOff | None:
    """Return the slot's record if it is in effect now, otherwise None."""
    record = KeepOff.read(slot)
    return record if record is not None and (record.until is None or now < record.until) else None


def unreadable_keep_off(slot: Node) -> str:
    """Return why an unreadable annotation blocks boots, or "". It could mean either "keep off" or the opposite."""
    if KeepOff.annotation not in slot.metadata.annotations or KeepOff.read(slot) is not None:
        return ""
    return f"its keep-off annotation is invalid. To remove it, run `homelab-autoscaler keep-off {slot.name} --undo`"


def why_kept_off(slot: Node, now: datetime) -> str:
    """Return the error for a new claim while the machine is kept off, or "" if it is not."""
    if (record := find_keep_off(slot, now)) is None:
        return ""
    return (
        f'slot "{slot.name}" cannot be claimed: it is {record.describe()}. To end that, run '
        f"`homelab-autoscaler keep-off {slot.name} --undo`"
    )
