"""Parse the operation lock in a slot's annotations and compute when it expires.

Other tools also read and write the kind, owner, timestamp and timeout annotations, so their format is fixed. "Owner"
here means the process that holds the lock, not the machine's owner. The operator adds the leader election Lease
under which the lock was taken, so that a later leader need not wait for the lock to expire. That value includes the
lock's owner, so it no longer applies after another tool acquires the lock.

An unreadable lock is still respected, because its writer meant to keep others out. See docs/design/state-machine.md.
"""

from dataclasses import dataclass
from datetime import timedelta
from enum import StrEnum
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import sanitize_message
from homelab_autoscaler.slot import annotation_values

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.v2alpha1 import Node

_MAX_QUOTED_LENGTH: Final = 40
"""Maximum number of characters of an annotation value that a message quotes."""
_CLOCK_TOLERANCE: Final = timedelta(seconds=2)
"""How far ahead a timestamp may be and still count as now. The API server reports whole seconds."""


class LockKind(StrEnum):
    """The operation that holds a slot's lock."""

    SCALE_UP = "scale-up"
    SCALE_DOWN = "scale-down"


@dataclass(frozen=True, slots=True)
class SlotLock:
    """The operation lock on a slot.

    Attributes:
        kind: `scale-up` or `scale-down`. Another tool may write any value.
        owner: The lock's holder as `<identity>/<leaseTransitions>`, or "" if none is named.
        taken_at: When the lock was taken or renewed, by the holder's clock. None if unreadable.
        timeout: Seconds from `taken_at` until the lock expires. None if unreadable.
        lease_uid: The UID of the holder's leader election Lease, or "" if none is named.
        slot_uid: The UID of the locked slot.
        unreadable: The invalid annotations, each formatted as `annotation "value"`.
    """

    kind: str
    owner: str
    taken_at: datetime | None
    timeout: float | None
    lease_uid: str = ""
    slot_uid: str = ""
    unreadable: tuple[str, ...] = ()

    def needs_first_seen(self, now: datetime) -> bool:
        """Return whether the lock is unreadable or dated in the future, so that it counts from when it was seen."""
        return bool(self.unreadable) or self.taken_at is None or self.taken_at > now + _CLOCK_TOLERANCE

    def expires_at(self, first_seen: datetime, default_timeout: float, max_timeout: float) -> datetime:
        """Return when the lock expires, which may be in the past.

        Args:
            first_seen: When the caller first saw the lock, or the current time.
            default_timeout: Seconds for which an unreadable lock is respected after it was first seen.
            max_timeout: The upper limit in seconds for the lock's own timeout.
        """
        default_expiry = first_seen + timedelta(seconds=default_timeout)
        if self.taken_at is None or self.timeout is None:
            return default_expiry
        # A lock dated in the future counts from when it was first seen, so that a wrong clock cannot block a machine.
        in_future = self.taken_at > first_seen + _CLOCK_TOLERANCE
        start = first_seen if in_future else self.taken_at
        expiry = start + timedelta(seconds=min(self.timeout, max_timeout))
        # At this point only the kind or the owner can be unreadable.
        return max(expiry, default_expiry) if self.unreadable else expiry

    def describe(self) -> str:
        """Return a description of the lock's holder and any unreadable annotations, for messages."""
        kind = sanitize_message(self.kind, _MAX_QUOTED_LENGTH) or "unknown operation"
        owner = sanitize_message(self.owner, 2 * _MAX_QUOTED_LENGTH) or "an unknown process"
        summary = f"{kind} by {owner}"
        return f"{summary}; invalid annotations: {', '.join(self.unreadable)}" if self.unreadable else summary


def read_lock(slot: Node) -> SlotLock | None:
    """Return the slot's lock, or None if the annotation that names the operation is absent."""
    slot_annotations = slot.metadata.annotations
    kind = slot_annotations.get(names.ANNOTATION_LOCK)
    if kind is None:
        return None
    owner = slot_annotations.get(names.ANNOTATION_LOCK_OWNER, "").strip()
    taken_at = annotation_values.read_time(slot_annotations.get(names.ANNOTATION_LOCK_TIMESTAMP))
    timeout = annotation_values.read_seconds(slot_annotations.get(names.ANNOTATION_LOCK_TIMEOUT))
    is_invalid = {
        names.ANNOTATION_LOCK: not kind.strip(),
        names.ANNOTATION_LOCK_OWNER: not owner,
        names.ANNOTATION_LOCK_TIMESTAMP: taken_at is None,
        names.ANNOTATION_LOCK_TIMEOUT: timeout is None,
    }
    invalid_keys = [key for key, invalid in is_invalid.items() if invalid]
    lease_uid, _, lease_owner = slot_annotations.get(names.ANNOTATION_LOCK_LEASE, "").partition("/")
    return SlotLock(
        kind=kind,
        owner=owner,
        taken_at=taken_at,
        timeout=timeout,
        lease_uid=lease_uid if owner and lease_owner == owner else "",
        slot_uid=slot.uid,
        unreadable=tuple(_describe_annotation(key, slot_annotations.get(key)) for key in invalid_keys),
    )


def lease_annotation(lease_uid: str, owner: str) -> str | None:
    """Return the annotation value that ties a lock to its holder's Lease, or None without a Lease."""
    return f"{lease_uid}/{owner}" if lease_uid else None


def _describe_annotation(key: str, value: str | None) -> str:
    if value is None:
        return f"{key} is missing"
    return f'{key} "{sanitize_message(value, _MAX_QUOTED_LENGTH)}"'
