"""A read-your-writes store for the objects of one kind: the watch state plus an overlay of API responses.

A response can arrive after the watch has already reported the object, later updates or its deletion. Responses are
therefore kept in a separate overlay. An overlay entry applies only until the watch reaches its resourceVersion. From
then on, the watch is authoritative and the entry is dropped. A *tombstone* is an overlay entry for a deleted object.
The *visible* object of a key is the one that readers get, from either the overlay or the watch.

A response is visible immediately. A late response never restores an object that the watch reported as deleted, and a
late event never restores an object that a response showed to be deleted. If resourceVersions are not numeric they
cannot be compared, and the update that arrives last wins.
"""

from __future__ import annotations

import heapq
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, Generic, NamedTuple, TypeVar

from homelab_api.meta import KubeObject

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Hashable, Iterable, Iterator

T = TypeVar("T", bound=KubeObject)
_MAX_OVERLAY_SIZE: Final = 4096
"""Maximum overlay size while the watch is stalled. Beyond it, the oldest tombstones are dropped."""


class ObjectKey(NamedTuple):
    """Namespace and name of an object. The namespace is "" for cluster-scoped objects."""

    namespace: str
    name: str


def key_of(obj: KubeObject) -> ObjectKey:
    """Return the object's namespace and name."""
    return ObjectKey(obj.namespace, obj.name)


class WatchPosition(NamedTuple):
    """A watch has delivered everything up to `version`.

    `rewinds` counts how often the API server's resourceVersion went backwards, for example after an etcd restore.
    """

    version: str
    rewinds: int = 0


class StoreChange(NamedTuple, Generic[T]):
    """The visible object of one key before and after an update. Both are the same object if nothing changed."""

    before: T | None
    after: T | None


class _VersionedKey(NamedTuple):
    version: int
    key: ObjectKey


@dataclass(frozen=True, slots=True)
class _OverlayEntry(Generic[T]):
    """What the response to a read or write showed for one key.

    Attributes:
        obj: The object, or its last known state if it is deleted.
        deleted: This entry is a tombstone for the object and for all earlier objects with the same name.
    """

    obj: T
    deleted: bool


class OverlayStore(Generic[T]):
    """The objects of one kind, with secondary indexes. Not thread-safe: `PoolIndex` holds the lock.

    Args:
        indexers: For each index name, a function that returns an object's index values.
        position_source: Returns the watch position. If None, the highest resourceVersion seen in an event is used,
            which is correct only for ordered events without relists.
    """

    def __init__(
        self,
        indexers: dict[str, Callable[[T], Iterable[Hashable]]],
        position_source: Callable[[], WatchPosition] | None = None,
    ) -> None:
        self.objects: dict[ObjectKey, T] = {}
        """The visible objects. Callers must not modify it."""
        self.position_source = position_source
        self._watched: dict[ObjectKey, T] = {}  # The objects as the watch last reported them.
        self._overlay: dict[ObjectKey, _OverlayEntry[T]] = {}
        self._overlay_heap: list[_VersionedKey] = []  # The overlay's keys, oldest resourceVersion first.
        # The UIDs of the objects whose deletion the watch reported while it was at `_deleted_uids_position`.
        self._deleted_uids: set[str] = set()
        self._deleted_uids_position = ""
        self._rewinds = 0  # The last `WatchPosition.rewinds` that `prune_overlay` acted on.
        self._latest_version = ""  # The watch position if there is no `position_source`.
        self._indexers = indexers
        self._indexes = {name: _SecondaryIndex() for name in indexers}

    def apply_event(self, obj: T) -> list[StoreChange[T]]:
        """Apply a watch event that adds or updates the object."""
        key = key_of(obj)
        self._watched[key] = obj
        entry = self._overlay.get(key)
        if entry is not None:
            # A relist delivers objects before the watch position advances, so also compare with the object itself.
            event_replaces_entry = not entry.deleted and not _is_newer(entry.obj, obj)
            if event_replaces_entry or self._has_watch_caught_up(key, entry, self._position()):
                del self._overlay[key]
        return self._finish_event(obj, key)

    def apply_delete_event(self, obj: T) -> list[StoreChange[T]]:
        """Apply a watch event that deletes the object with this UID."""
        key = key_of(obj)
        watched = self._watched.get(key)
        if watched is not None and watched.uid == obj.uid:
            del self._watched[key]
        entry = self._overlay.get(key)
        if entry is not None and entry.obj.uid == obj.uid:
            del self._overlay[key]
        # A relist delivers deletions before the position advances. Until then, a stale response could look newer than
        # the watch, so remember the deleted UIDs.
        position = self._position()
        if position != self._deleted_uids_position:
            self._deleted_uids.clear()
            self._deleted_uids_position = position
        self._deleted_uids.add(obj.uid)
        return self._finish_event(obj, key)

    def prune_overlay(self) -> list[StoreChange[T]]:
        """Drop the overlay entries that the watch has caught up with."""
        # Check this even if the overlay is empty. Otherwise the next write would be dropped for an earlier rollback.
        if self.position_source is not None and self.position_source().rewinds != self._rewinds:
            # The API server's state was rolled back, so the overlay describes writes that no longer exist.
            self._rewinds = self.position_source().rewinds
            return [self._remove_from_overlay(key) for key in list(self._overlay)]
        if not self._overlay:
            self._overlay_heap.clear()
            return []
        position = self._position()
        changes: list[StoreChange[T]] = []
        while self._overlay_heap and position.isdigit() and self._overlay_heap[0].version <= int(position):
            key = heapq.heappop(self._overlay_heap).key
            entry = self._overlay.get(key)  # It may have been removed or replaced since the key was pushed.
            if entry is not None and self._has_watch_caught_up(key, entry, position):
                changes.append(self._remove_from_overlay(key))
        return changes

    def apply_response(self, obj: T) -> StoreChange[T]:
        """Apply an object from the response to a read or write. A stale response is ignored."""
        key = key_of(obj)
        if self._is_stale_response(key, obj):
            visible = self.objects.get(key)
            return StoreChange(visible, visible)
        self._add_to_overlay(key, _OverlayEntry(obj, deleted=False))
        return self._update_visible(key)

    def _is_stale_response(self, key: ObjectKey, obj: T) -> bool:
        """Return whether the store already has this version of the object, a later one, or its deletion."""
        position = self._position()
        if is_version_at_most(obj.metadata.resource_version, position):
            return True
        if obj.uid in self._deleted_uids and position == self._deleted_uids_position:
            return True
        entry = self._overlay.get(key)
        if entry is not None:
            is_deleted = entry.deleted and entry.obj.uid == obj.uid
            if is_deleted or not _is_newer(obj, entry.obj):
                return True
        watched = self._watched.get(key)
        return watched is not None and not _is_newer(obj, watched)

    def apply_delete_response(self, obj: T) -> StoreChange[T]:
        """Apply a response that showed the object with this UID to be deleted. `obj` is its last known state."""
        key = key_of(obj)
        visible = self.objects.get(key)
        entry = self._overlay.get(key)
        if entry is not None and entry.obj.uid != obj.uid and _is_newer(entry.obj, obj):
            return StoreChange(visible, visible)  # A newer object has the same name.
        tombstone = _OverlayEntry(obj, deleted=True)
        if self._has_watch_caught_up(key, tombstone, self._position()):
            return self._remove_from_overlay(key)
        self._add_to_overlay(key, tombstone)
        self._evict_oldest_tombstone()
        return self._update_visible(key)

    @property
    def unconfirmed(self) -> dict[str, T]:
        """The objects, by UID, that are known only from a response. They may have been deleted since."""
        return {entry.obj.uid: entry.obj for entry in self._overlay.values() if not entry.deleted}

    @property
    def overlay_size(self) -> int:
        """The number of overlay entries, including tombstones."""
        return len(self._overlay)

    def by_index(self, index_name: str, value: Hashable) -> Iterator[T]:
        """Yield the objects that have this value in the index, sorted by key."""
        for key in sorted(self._indexes[index_name].keys(value)):
            yield self.objects[key]

    def _position(self) -> str:
        """Return the resourceVersion that the watch has reached."""
        return self._latest_version if self.position_source is None else self.position_source().version

    def _finish_event(self, obj: T, key: ObjectKey) -> list[StoreChange[T]]:
        """Advance the store's own watch position, if it keeps one, and return all changes that the event causes."""
        version = obj.metadata.resource_version
        if self.position_source is None and version.isdigit() and not is_version_at_most(version, self._latest_version):
            self._latest_version = version
        return [self._update_visible(key), *self.prune_overlay()]

    def _add_to_overlay(self, key: ObjectKey, entry: _OverlayEntry[T]) -> None:
        self._overlay.pop(key, None)  # Reinsert it, because tombstones are evicted in insertion order.
        self._overlay[key] = entry
        version = entry.obj.metadata.resource_version
        if version.isdigit():
            heapq.heappush(self._overlay_heap, _VersionedKey(int(version), key))

    def _has_watch_caught_up(self, key: ObjectKey, entry: _OverlayEntry[T], position: str) -> bool:
        if not is_version_at_most(entry.obj.metadata.resource_version, position):
            return False
        watched = self._watched.get(key)
        # A tombstone is needed for as long as the watch still has the object with that UID.
        return not entry.deleted or watched is None or watched.uid != entry.obj.uid

    def _remove_from_overlay(self, key: ObjectKey) -> StoreChange[T]:
        self._overlay.pop(key, None)
        return self._update_visible(key)

    def _evict_oldest_tombstone(self) -> None:
        if len(self._overlay) <= _MAX_OVERLAY_SIZE:
            return
        oldest = next((key for key, entry in self._overlay.items() if entry.deleted), None)
        if oldest is not None:
            self._remove_from_overlay(oldest)

    def _update_visible(self, key: ObjectKey) -> StoreChange[T]:
        """Recompute the visible object and the secondary indexes for one key."""
        before = self.objects.get(key)
        after = self._visible(key)
        if after is before:
            return StoreChange(before, after)
        if before is not None:
            del self.objects[key]
            self._update_indexes(before, key, add=False)
        if after is not None:
            self.objects[key] = after
            self._update_indexes(after, key, add=True)
        return StoreChange(before, after)

    def _visible(self, key: ObjectKey) -> T | None:
        watched = self._watched.get(key)
        entry = self._overlay.get(key)
        if entry is None:
            return watched
        if not entry.deleted:
            return entry.obj
        if watched is None or watched.uid == entry.obj.uid:
            return None
        # The watch has another object with this name. It exists only if it is newer than the deleted one.
        return watched if _is_newer(watched, entry.obj) else None

    def _update_indexes(self, obj: T, key: ObjectKey, *, add: bool) -> None:
        for name, indexer in self._indexers.items():
            index = self._indexes[name]
            for value in indexer(obj):
                if add:
                    index.add(value, key)
                else:
                    index.discard(value, key)


class _SecondaryIndex:
    """Maps an index value to object keys.

    Most values have one key. A single key is stored without a set, because a set takes about 200 bytes.
    """

    def __init__(self) -> None:
        self._keys: dict[Hashable, ObjectKey | set[ObjectKey]] = {}

    def keys(self, value: Hashable) -> Collection[ObjectKey]:
        found = self._keys.get(value, ())
        return (found,) if isinstance(found, ObjectKey) else found

    def add(self, value: Hashable, key: ObjectKey) -> None:
        found = self._keys.setdefault(value, key)
        if isinstance(found, set):
            found.add(key)
        elif found != key:
            self._keys[value] = {found, key}

    def discard(self, value: Hashable, key: ObjectKey) -> None:
        found = self._keys.get(value)
        if isinstance(found, set):
            found.discard(key)
        if not found or found == key:
            self._keys.pop(value, None)


def is_version_at_most(version: str, limit: str) -> bool:
    """Return whether a resourceVersion is not newer than `limit`. Return False if either is not numeric."""
    return version.isdigit() and limit.isdigit() and int(version) <= int(limit)


def _is_newer(obj: KubeObject, than: KubeObject) -> bool:
    """Return whether `obj` is newer than `than`. Return True if their versions cannot be compared."""
    return not is_version_at_most(obj.metadata.resource_version, than.metadata.resource_version)
