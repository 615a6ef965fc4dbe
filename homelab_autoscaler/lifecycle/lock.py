"""The slot lock: annotations that record which operation is running on a slot, and in which process.

The lock is a second line of defense. The main protections are one active claim per slot, deterministic Job names, and
Jobs that stay suspended until an uncached check passes.

Acquiring and renewing are compare-and-set operations, so two processes cannot both acquire the lock. A new leader
immediately acquires the locks of earlier leaders of the same leader election Lease. Any other lock is respected until
it expires, even if it cannot be parsed. The lock does not stop a paused process that resumes after its lock has
expired. The uncached check does that.

See docs/design/state-machine.md.
"""

from contextlib import suppress
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.runtime import (
    ConflictError,
    JsonPatch,
    NotFoundError,
    PatchTestError,
    get_or_none,
    patch_metadata,
)
from homelab_autoscaler.slot import annotation_values
from homelab_autoscaler.slot.lock import LockKind, SlotLock, lease_annotation, read_lock

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from datetime import datetime

    from homelab_autoscaler.runtime import Client, Clock, Leadership


_LOCK_ANNOTATIONS: Final = (
    names.ANNOTATION_LOCK,
    names.ANNOTATION_LOCK_OWNER,
    names.ANNOTATION_LOCK_TIMESTAMP,
    names.ANNOTATION_LOCK_TIMEOUT,
    names.ANNOTATION_LOCK_LEASE,
)
_MAX_LOCK_SECONDS: Final = 86400.0


class LockHeldError(Exception):
    """Another operation holds the slot's lock. Nothing was written.

    Attributes:
        lock: The conflicting lock.
        until: When that lock expires, and so when to retry.
    """

    def __init__(self, slot: str, lock: SlotLock, until: datetime) -> None:
        super().__init__(
            f"slot {slot} is busy with another operation ({lock.describe()}) until {format_time(until)} at the latest"
        )
        self.lock = lock
        self.until = until


class SlotLocks:
    """Acquires, renews and releases slot locks under this process's leader election identity.

    Args:
        client: The API client.
        clock: A clock that follows the API server's time.
        leadership: This process's leader election state.
        timeout: Seconds until a lock expires unless it is renewed. An unparsable lock is respected for this long.
        max_timeout: Maximum number of seconds for which any lock is respected.
    """

    def __init__(
        self,
        client: Client,
        clock: Clock,
        leadership: Leadership,
        timeout: float,
        max_timeout: float = _MAX_LOCK_SECONDS,
    ) -> None:
        self._client = client
        self._clock = clock
        self._leadership = leadership
        self._timeout = timeout
        self._max_timeout = max_timeout
        self._first_seen: dict[tuple[str, str, str, datetime | None], datetime] = {}

    @property
    def owner(self) -> str:
        """The value that marks a lock as this process's: `<identity>/<leaseTransitions>`.

        `leaseTransitions` is the field of the leader election Lease that increases with each new leader.
        """
        return f"{self._leadership.identity}/{self._leadership.transitions}"

    def unsuspend_token(self, requester_uid: str) -> str:
        """Return the token to write into a Job when unsuspending it.

        The token is not part of the lock. It records which leader unsuspended the Job, and for which claim or slot.
        The format is `<Lease UID>/<leaseTransitions>/<UID of the claim or slot>`.
        """
        return f"{self._leadership.lease_uid}/{self._leadership.transitions}/{requester_uid}"

    def holds(self, slot: Node, kind: LockKind) -> bool:
        """Return whether the given copy of the slot has this process's lock for this operation."""
        lock = read_lock(slot)
        return lock is not None and lock.kind == kind and lock.owner == self.owner

    def conflict(self, slot: Node) -> LockHeldError | None:
        """Return the error that `acquire` would raise now, or None if the lock can be taken."""
        lock = read_lock(slot)
        if lock is None or self.can_take(lock):
            return None
        return LockHeldError(slot.name, lock, self._expires_at(lock))

    def can_take(self, lock: SlotLock) -> bool:
        """Return whether the lock is this process's, has expired, or was left by an earlier leader.

        `leaseTransitions` orders leaders only within one Lease. Every other lock must expire first: one from another
        tool or installation, from a Lease that was deleted and recreated, or any lock when leader election is off.
        Another process's lock with the same `leaseTransitions` must expire too, because that process may be a second
        operator that runs by mistake.
        """
        if lock.owner == self.owner or self._clock.now() >= self._expires_at(lock):
            return True
        same_lease = lock.lease_uid != "" and lock.lease_uid == self._leadership.lease_uid
        transitions = annotation_values.read_count(lock.owner.rpartition("/")[2])
        return same_lease and transitions is not None and transitions < self._leadership.transitions

    def _expires_at(self, lock: SlotLock) -> datetime:
        """Return when the lock expires. One without a usable time counts from when this process first saw it."""
        seen_at, key = self._clock.now(), (lock.slot_uid, lock.kind, lock.owner, lock.taken_at)
        if lock.needs_first_seen(seen_at) or key in self._first_seen:
            seen_at = min(self._first_seen.setdefault(key, seen_at), seen_at)
        return lock.expires_at(seen_at, self._timeout, self._max_timeout)

    def acquire(
        self,
        slot: Node,
        kind: LockKind,
        extra_annotations: Mapping[str, str | None] | None = None,
        *,
        finalizers: Sequence[str] | None = None,
    ) -> Node:
        """Acquire the lock, on the condition that the slot has not changed since it was read.

        Args:
            slot: The slot as it was read.
            kind: The operation.
            extra_annotations: Annotations to write in the same patch. A value of None removes the key.
            finalizers: The slot's new finalizers, or None to leave them unchanged.

        Returns:
            The locked slot. It is the given slot if the lock is already held and fresh and there is nothing else to
            write.

        Raises:
            LockHeldError: Another operation holds the lock. Nothing was written.
            ConflictError: The slot changed since it was read. Nothing was written.
        """
        if error := self.conflict(slot):
            raise error
        lock = read_lock(slot)
        is_held_and_fresh = lock is not None and self.holds(slot, kind) and not self._needs_renewal(lock)
        if is_held_and_fresh and not extra_annotations and finalizers is None:
            return slot
        metadata: dict[str, object] = {
            "annotations": {
                names.ANNOTATION_LOCK: kind.value,
                **self._owner_annotations(),
                **(extra_annotations or {}),
            },
        }
        if finalizers is not None:
            metadata["finalizers"] = list(finalizers)
        return patch_metadata(self._client, slot, metadata)

    def latest_slot(self, slot: Node) -> Node:
        """Read the slot uncached, so that a write undoes no change that the cache lacks. If it is gone, return it."""
        return get_or_none(self._client, Node, slot.name, slot.namespace) or slot

    def renew(self, slot: Node, kind: LockKind) -> None:
        """Renew the lock of a running operation after half its timeout, or acquire it if allowed.

        A new leader continues its predecessor's operation and acquires the lock here. Nothing is written if there is
        no lock, if the lock is for another operation, or if another process may still be using it.
        """
        lock = read_lock(slot)
        if (
            lock
            and lock.kind == kind
            and self.can_take(lock)
            and (lock.owner != self.owner or self._needs_renewal(lock))
        ):
            self._annotate_if_owner(slot, lock.owner, self._owner_annotations())

    def release(self, slot: Node, extra_annotations: Mapping[str, str | None] | None = None) -> Node:
        """Release the lock if this process holds it. Otherwise write nothing.

        The API server checks the ownership, because a cached slot may not show this process's lock yet.

        Args:
            slot: The slot to unlock. It may be stale.
            extra_annotations: Annotations to write in the same patch, and so only if the lock is released. A value of
                None removes the key.

        Returns:
            The updated slot, or the same object that was passed in if nothing was written.
        """
        removals = dict.fromkeys(_LOCK_ANNOTATIONS)
        return self._annotate_if_owner(slot, self.owner, {**removals, **(extra_annotations or {})})

    def release_and_annotate(self, slot: Node, annotations: Mapping[str, str | None]) -> None:
        """Write the annotations in any case, and release the lock in the same patch if this process holds it.

        Raises:
            ConflictError: This process did not hold the lock and the slot changed since it was read. Nothing was
                written.
        """
        if self.release(slot, annotations) is slot and annotations:
            with suppress(NotFoundError):
                self._annotate(slot, annotations)

    def clear_stale(self, slot: Node) -> bool:
        """Try to remove a leftover lock that this process may take.

        The caller must have checked that no operation is running. If the slot changed since it was read, the lock stays
        and the reconcile triggered by that change decides again.

        Returns:
            True if the slot had such a lock, even if the lock stays because the slot changed.
        """
        lock = read_lock(slot)
        if lock is None or not self.can_take(lock):
            return False
        removals = {key: None for key in _LOCK_ANNOTATIONS if key in slot.metadata.annotations}
        with suppress(ConflictError, NotFoundError):
            self._annotate(slot, removals)
        return True

    def _owner_annotations(self) -> dict[str, str | None]:
        """Return the annotations that assign the lock to this process, starting now."""
        return {
            names.ANNOTATION_LOCK_OWNER: self.owner,
            names.ANNOTATION_LOCK_TIMESTAMP: format_time(self._clock.now()),
            names.ANNOTATION_LOCK_TIMEOUT: f"{self._timeout:g}",
            names.ANNOTATION_LOCK_LEASE: lease_annotation(self._leadership.lease_uid, self.owner),
        }

    def _needs_renewal(self, lock: SlotLock) -> bool:
        """Return whether half of the lock's timeout has passed or its times cannot be parsed."""
        if lock.taken_at is None or lock.timeout is None:
            return True
        return self._clock.now() >= lock.taken_at + timedelta(seconds=min(lock.timeout, self._timeout) / 2)

    def _annotate(self, slot: Node, annotations: Mapping[str, str | None]) -> Node:
        return patch_metadata(self._client, slot, {"annotations": dict(annotations)})

    def _annotate_if_owner(self, slot: Node, owner: str, annotations: Mapping[str, str | None]) -> Node:
        """Write annotations if `owner` holds the lock, and no record that they replace has changed.

        Return the updated slot, or the given object if nothing was written.
        """
        operations = [{"op": "test", "path": _json_pointer(names.ANNOTATION_LOCK_OWNER), "value": owner}]
        for key, value in annotations.items():
            if key not in _LOCK_ANNOTATIONS and key in slot.metadata.annotations:
                operations.append({"op": "test", "path": _json_pointer(key), "value": slot.metadata.annotations[key]})
            operations.append({"op": "add", "path": _json_pointer(key), "value": value or ""})
            if value is None:
                # A JSON Patch `remove` fails on a missing key, and a user may have removed it. So add it first.
                operations.append({"op": "remove", "path": _json_pointer(key)})
        try:
            return self._client.patch(Node, slot.name, slot.namespace, JsonPatch(operations))
        except PatchTestError, NotFoundError:
            return slot


def _json_pointer(annotation: str) -> str:
    """Return the JSON Pointer (RFC 6901) to an annotation."""
    return "/metadata/annotations/" + annotation.replace("~", "~0").replace("/", "~1")
