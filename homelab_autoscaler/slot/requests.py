"""The stored requests: those that the operator cannot derive from other objects. See docs/design/claims.md.

They are in an annotation, because GitOps tools would revert a field of the spec.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Annotated, Final

from pydantic import ConfigDict, Field
from pydantic.alias_generators import to_camel

from homelab_api import names
from homelab_api.conditions import sanitize_message
from homelab_api.meta import format_time
from homelab_autoscaler.slot.record import Flag, Name, RecordWithDefaults, Text, Time

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from homelab_api.v2alpha1 import Node

MAX_SCRIPTS: Final = 32
ENDED_SCRIPTS: Final = "ended"
"""The ID of the entry that all commands share after their exit. It bridges the gap to the next command."""
_MAX_NAME_LENGTH: Final = 100
"""Maximum number of characters of `by` that a message quotes."""


@dataclass(frozen=True)
class UserRequest:
    """What a user has asked for."""

    until: Time | None = None
    """The end. Without it, the request lasts until a user changes it."""
    by: Text = ""
    """Who requested it. This is not verified."""

    def is_over(self, now: datetime) -> bool:
        """Return whether the end has passed."""
        return self.until is not None and now >= self.until

    def _describe(self, verb: str, format_end: Callable[[datetime], str]) -> str:
        name = sanitize_message(self.by, _MAX_NAME_LENGTH) or "a user"
        return f"{verb} by {name} until {format_end(self.until) if self.until else 'further notice'}"


@dataclass(frozen=True)
class On(UserRequest):
    """The value of `StoredRequests.on`."""

    applied: Text = ""
    """`<slot UID>/<claim UID>` of the NodeClaim with which a user has set it. It ends if a user deletes that claim."""

    def describe(self, format_end: Callable[[datetime], str] = format_time) -> str:
        """Return the words after "the machine is", such as `claimed by alice until further notice`."""
        return self._describe("claimed", format_end)


@dataclass(frozen=True)
class Off(UserRequest):
    """The value of `StoredRequests.off`."""

    set_at: Time | None = None
    """When a user set it. It ends the time for which an earlier boot without a claim keeps the machine on."""
    forced_at: Time | None = None
    """When a user ran `unclaim --force`. The operator removes it when that boot has ended."""

    def describe(self, format_end: Callable[[datetime], str] = format_time) -> str:
        """Return the words after "the machine is", such as `kept off by alice until 2026-03-04T18:00:00Z`."""
        return self._describe("kept off", format_end)


@dataclass(frozen=True)
class StoredRequests(RecordWithDefaults):
    """The requests that cannot be derived. `claim`, `unclaim` and `keep-off` change them."""

    # Otherwise a misspelled `until` would mean "without an end".
    __pydantic_config__ = ConfigDict(alias_generator=to_camel, extra="forbid")

    annotation = f"{names.GROUP}/requests"
    strict = True
    max_length = 32 * 1024

    on: On | None = None
    """A user keeps the machine on."""
    off: Off | None = None
    """A user keeps the machine off. This overrules all requests."""
    scripts: Annotated[dict[Name, UserRequest], Field(max_length=MAX_SCRIPTS)] = field(default_factory=dict)
    """The commands that run with `claim MACHINE -- COMMAND`, by a random ID. Each renews its `until`."""
    adopted: Flag = False
    """The machine was running when its slot was first used."""
    untested: Flag = False
    """The machine stays on until its first power test has passed."""
    claim: Text = ""
    """`<slot UID>/<claim UID>` of the claim that serves these requests. They end if a user deletes it."""
    claim_expires_at: Time | None = None
    """The last known `spec.expiresAt` of that claim. A user who changes it sets *on* again."""
    retry_after_claim: Text = ""
    """The UID of the latest claim when a user made a request. The claim after it has no backoff, and is attempt 1."""

    @classmethod
    def if_unreadable(cls) -> None:
        """The webhook rejects an unreadable value. If one is stored anyway, it blocks boots and powers nothing off."""

    @property
    def claim_uid(self) -> str:
        """The claim's UID in `claim`, or ""."""
        return self.claim.partition("/")[2]

    @property
    def has_requests(self) -> bool:
        """Whether anything in the record asks for the machine to be on."""
        return bool(self.on or self.scripts or self.adopted or self.untested)

    @property
    def is_releasable(self) -> bool:
        """Whether the record has a request that `unclaim` ends."""
        return bool(self.on or self.adopted or self.untested)

    def changes_to(self, slot: Node) -> dict[str, str | None]:
        """Return the annotation change that stores this record, or {} if the slot has an equal one."""
        is_stored = self == StoredRequests.read(slot) and not why_unreadable(slot)
        return {} if is_stored else self.changes(slot, None if self == StoredRequests() else self)


def find_keep_off(slot: Node, now: datetime) -> Off | None:
    """Return the user's *off* if it is in effect now, otherwise None."""
    off = StoredRequests.read(slot).off
    return None if off is None or off.is_over(now) else off


def why_unreadable(slot: Node) -> str:
    """Return the problem and its fix if the annotation is unreadable, or "". It could mean either on or off."""
    text = slot.metadata.annotations.get(StoredRequests.annotation)
    if text is None or StoredRequests.parse(text) is not None:
        return ""
    return (
        f"its annotation {StoredRequests.annotation} is invalid. To replace it, run `homelab-autoscaler claim "
        f"{slot.name}` or `homelab-autoscaler unclaim {slot.name}`"
    )


def why_kept_off(slot: Node, now: datetime) -> str:
    """Return the error for a new claim while the machine is kept off, or "" if it is not."""
    if (off := find_keep_off(slot, now)) is None:
        return ""
    return (
        f'slot "{slot.name}" cannot be claimed: it is {off.describe()}. To end that, run '
        f"`homelab-autoscaler keep-off {slot.name} --undo`"
    )
