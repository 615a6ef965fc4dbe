"""The stored requests: those that the operator cannot derive from other objects. See docs/design/claims.md.

They are in an annotation, because GitOps tools would revert a field of the spec.
"""

from dataclasses import dataclass, field, replace
from datetime import timedelta
from enum import StrEnum
from typing import TYPE_CHECKING, Annotated, Final, override

from pydantic import Field

from homelab_api import names
from homelab_api.conditions import sanitize_message
from homelab_api.meta import KubeObject, format_time
from homelab_autoscaler.slot.record import Flag, Name, RecordWithDefaults, Text, Time
from homelab_autoscaler.util.user_names import display_name

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from homelab_api.v2alpha1 import Node

MAX_SCRIPTS: Final = 32
SCRIPT_EXPIRY: Final = timedelta(minutes=5)
"""How long a script's request lasts after a renewal. That is long enough for a restart of the API server."""
ENDED_SCRIPTS: Final = "ended"
"""The ID of the entry that all commands share after their exit. It bridges the gap to the next command."""
_MAX_NAME_LENGTH: Final = 100
"""Maximum number of characters of `by` that a message quotes."""


class Mode(StrEnum):
    """What a user has set a machine to."""

    ON = "on"
    OFF = "off"
    AUTO = "auto"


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

    def _describe(self, mode: Mode, format_end: Callable[[datetime], str]) -> str:
        name = sanitize_message(display_name(self.by), _MAX_NAME_LENGTH) or "a user"
        return f"set to {mode} by {name} until {format_end(self.until) if self.until else 'further notice'}"


@dataclass(frozen=True)
class On(UserRequest):
    """The value of `StoredRequests.on`."""

    applied: Text = ""
    """`<slot UID>/<claim UID>` of the NodeClaim with which a user has set it. It ends if a user deletes that claim."""
    for_pool: Flag = False
    """It was set with `--pool`. Otherwise, a command for the pool never ends or shortens it."""

    def describe(self, format_end: Callable[[datetime], str] = format_time) -> str:
        """Return the words after "the machine is", such as `set to on by alice until further notice`."""
        return self._describe(Mode.ON, format_end)


@dataclass(frozen=True)
class Off(UserRequest):
    """The value of `StoredRequests.off`."""

    set_at: Time | None = None
    """When a user set it. It ends the time for which an earlier outside boot keeps the machine on."""
    forced_at: Time | None = None
    """When a user ran `off --force`. The operator removes it when that boot has ended."""
    for_pool: Flag = False
    """It was set with `--pool`. Otherwise, a command for the pool never ends or shortens it."""

    def describe(self, format_end: Callable[[datetime], str] = format_time) -> str:
        """Return the words after "the machine is", such as `set to off by alice until 2026-03-04T18:00:00Z`."""
        return self._describe(Mode.OFF, format_end)


@dataclass(frozen=True)
class Auto:
    """The value of `StoredRequests.auto`."""

    for_pool: Flag = False
    """It was set with `--pool`."""
    ends_initial_requests: Flag = False
    """It also ends a saved adoption or wait for a power test."""


@dataclass(frozen=True)
class Wake:
    """The value of `StoredRequests.wake`."""

    at: Time
    """When a user ran `wake`."""
    by: Text = ""
    """Who ran it. This is not verified."""


@dataclass(frozen=True)
class StoredRequests(RecordWithDefaults):
    """The requests that cannot be derived. `on`, `off`, `auto`, `run` and `wake` change them."""

    annotation = f"{names.GROUP}/requests"
    max_length = 32 * 1024

    on: On | None = None
    """A user keeps the machine on."""
    off: Off | None = None
    """A user keeps the machine off. This overrules all requests."""
    auto: Auto | None = None
    """A user set *auto* on a new or replaced slot, so its saved mode is not restored. The operator removes this."""
    scripts: Annotated[dict[Name, UserRequest], Field(max_length=MAX_SCRIPTS)] = field(default_factory=dict)
    """The commands that run with `run MACHINE -- COMMAND`, by a random ID. Each renews its `until`."""
    wake: Wake | None = None
    """A user wakes the machine. The operator removes this when the machine responds, or after one boot window."""
    adopted: Flag = False
    """The machine was running when its slot was first used."""
    untested: Flag = False
    """The machine stays on until its first power test has passed."""
    paused: Flag = False
    """The machine gets no power command until a user sets its mode. Only the upgrade of a paused slot sets this."""
    claim: Text = ""
    """`<slot UID>/<claim UID>` of the claim that serves these requests. They end if a user deletes it."""
    claim_expires_at: Time | None = None
    """The last known `spec.expiresAt` of that claim. A user who changes it sets *on* again."""
    retry_after_claim: Text = ""
    """The UID of the latest claim when a user made a request. The claim after it has no backoff, and is attempt 1."""

    @classmethod
    @override
    def fix(cls, obj: KubeObject) -> str:
        """Advise against a removal, which would end the mode *off*."""
        return f"To replace it, set the mode again: {_mode_commands(obj.name)}"

    @property
    def claim_uid(self) -> str:
        """The claim's UID in `claim`, or ""."""
        return self.claim.partition("/")[2]

    @property
    def is_requested_by_user(self) -> bool:
        """Whether *on*, a running command or `wake` asks for the machine to be on."""
        return bool(self.on or self.scripts or self.wake)

    @property
    def has_requests(self) -> bool:
        """Whether anything in the record asks for the machine to be on."""
        return self.is_requested_by_user or self.adopted or self.untested

    def without_ended(self, now: datetime) -> StoredRequests:
        """Return the record without the entries whose end has passed."""
        on = None if self.on is None or self.on.is_over(now) else self.on
        off = None if self.off is None or self.off.is_over(now) else self.off
        scripts = {key: script for key, script in self.scripts.items() if not script.is_over(now)}
        return replace(self, on=on, off=off, scripts=scripts)

    def with_ended(self, stored: StoredRequests, now: datetime) -> StoredRequests:
        """Return the record to store. It keeps the ended entries of `stored`, because the clock may be ahead."""
        on = replace(stored.on, applied="") if stored.on and stored.on.is_over(now) and not self.off else None
        off = stored.off if stored.off and stored.off.is_over(now) else None
        ended = [item for item in stored.scripts.items() if item[1].is_over(now) and item[0] not in self.scripts]
        scripts = dict(ended[: max(0, MAX_SCRIPTS - len(self.scripts))]) | self.scripts
        return replace(self, on=self.on or on, off=self.off or off, scripts=scripts)

    @override
    def changes_to(self, obj: KubeObject) -> dict[str, str | None]:
        """Return the annotation change that stores this record. An equal one is left as a user has formatted it."""
        is_stored = self == self.read(obj) and not self.unknown_keys(obj)
        return {} if is_stored else self.changes_or_removal(obj)


def current_mode(slot: Node, now: datetime) -> tuple[Mode, datetime | None]:
    """Return the machine's mode, and when it returns to auto. *On* counts even while something overrules it."""
    record = StoredRequests.read(slot)
    settings = ((Mode.OFF, record.off), (Mode.ON, record.on))
    return next(((mode, it.until) for mode, it in settings if it and not it.is_over(now)), (Mode.AUTO, None))


def find_keep_off(slot: Node, now: datetime) -> Off | None:
    """Return the user's *off* if it is in effect now, otherwise None."""
    off = StoredRequests.read(slot).off
    return None if off is None or off.is_over(now) else off


def why_paused(slot: Node) -> str:
    """Return the explanation and the fix if the machine is paused, or ""."""
    if not StoredRequests.read(slot).paused:
        return ""
    return f"machine {slot.name} is paused, and stays as it is until you set its mode: {_mode_commands(slot.name)}"


def _mode_commands(name: str) -> str:
    return f"`homelab-autoscaler on {name}`, `homelab-autoscaler off {name}` or `homelab-autoscaler auto {name}`"


def why_kept_off(slot: Node, now: datetime) -> str:
    """Return the error for a new request while the mode is *off* or the machine is paused, or ""."""
    if (off := find_keep_off(slot, now)) is None:
        return why_paused(slot)
    return f"{slot.name} is {off.describe()}. To end that, run `homelab-autoscaler auto {slot.name}`"
