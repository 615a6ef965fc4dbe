"""The object store, with one global revision and a bounded change log.

Each commit gets the next revision. Watchers receive a change only after the object is readable. Older revisions can be
read as long as the change log covers them.

A watcher receives the changes of one collection for a watch request. A listener is a callback
that is called for every commit in any collection.

The store is not thread-safe. It is used from one asyncio event loop and never awaits, so every call is atomic.
"""

import bisect
from collections import deque
from typing import TYPE_CHECKING

from kube_sandbox.apiserver.store.objects import Change, Key, StoredObject

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.store.watchers import Watcher


class ExpiredRevisionError(Exception):
    """The requested revision is no longer covered by the change log.

    Attributes:
        requested: The requested revision.
        current: The store's current revision, which the 410 error reports as available.
    """

    def __init__(self, requested: int, current: int) -> None:
        super().__init__(f"revision {requested} is no longer in the change log (current revision: {current})")
        self.requested = requested
        self.current = current


class Collection:
    """All objects of one resource, shared by its API versions."""

    def __init__(self, name: str) -> None:
        self.name = name
        self._objects: dict[Key, StoredObject] = {}
        self._sorted_keys: list[Key] = []
        self.log: deque[Change] = deque()
        self.watchers: set[Watcher] = set()

    def __len__(self) -> int:
        return len(self._objects)

    def get(self, key: Key) -> StoredObject | None:
        """Return the current state of an object, or None if it does not exist."""
        return self._objects.get(key)

    def items(self, namespace: str | None = None) -> list[StoredObject]:
        """Return the objects of a namespace, or of all namespaces if None, sorted by key."""
        if namespace is None:
            return [self._objects[key] for key in self._sorted_keys]
        start = bisect.bisect_left(self._sorted_keys, Key(namespace, ""))
        objects = []
        for index in range(start, len(self._sorted_keys)):
            key = self._sorted_keys[index]
            if key.namespace != namespace:
                break
            objects.append(self._objects[key])
        return objects

    def upsert(self, stored: StoredObject) -> None:
        """Insert or replace an object without logging a change or notifying watchers. `Store.put` does both."""
        if stored.key not in self._objects:
            bisect.insort(self._sorted_keys, stored.key)
        self._objects[stored.key] = stored

    def remove(self, key: Key) -> None:
        """Remove an object without logging a change or notifying watchers. `Store.delete` does both."""
        if self._objects.pop(key, None) is not None:
            del self._sorted_keys[bisect.bisect_left(self._sorted_keys, key)]


class Store:
    """All collections, with their shared revision counter and change log.

    The `name` argument of the methods is a collection name (`group/plural`), not an object name.
    """

    def __init__(self, log_size: int = 10_000) -> None:
        self.revision = 1
        self._log_size = log_size
        self._collections: dict[str, Collection] = {}
        # The changes of all collections in commit order. It determines which collection's log is trimmed next.
        self._log: deque[Change] = deque()
        # The oldest revision that watches and snapshots can start from.
        self.oldest_revision = 1
        self.listeners: list[Callable[[Change], None]] = []

    def collection(self, name: str) -> Collection:
        """Return a collection by name (`group/plural`), creating it on first use."""
        collection = self._collections.get(name)
        if collection is None:
            collection = self._collections[name] = Collection(name)
        return collection

    def collections(self) -> Iterable[Collection]:
        """Return all collections."""
        return self._collections.values()

    def put(self, name: str, key: Key, body: JsonObject) -> Change:
        """Commit a new state of an object to the collection `name`, and set the new resourceVersion in `body`."""
        collection = self.collection(name)
        revision = self.revision + 1
        body["metadata"]["resourceVersion"] = str(revision)
        stored = StoredObject.from_body(key, revision, body)
        previous = collection.get(key)
        collection.upsert(stored)
        return self._commit(Change(revision, "MODIFIED" if previous else "ADDED", name, stored, previous))

    def delete(self, name: str, key: Key, last: JsonObject | None = None) -> Change:
        """Commit the deletion of an object.

        Args:
            name: The collection name.
            key: The key of an existing object.
            last: The final state if it differs from the stored one, as when an update removes the last finalizer.
        """
        collection = self.collection(name)
        previous = collection.get(key)
        if previous is None:
            raise KeyError(key)
        revision = self.revision + 1
        body = previous.load() if last is None else last
        body["metadata"]["resourceVersion"] = str(revision)
        collection.remove(key)
        return self._commit(Change(revision, "DELETED", name, StoredObject.from_body(key, revision, body), previous))

    def changes_since(self, name: str, revision: int) -> list[Change]:
        """Return the changes to a collection after a revision, oldest first.

        Raises:
            ExpiredRevisionError: The change log no longer covers the revision.
        """
        if revision < self.oldest_revision:
            raise ExpiredRevisionError(revision, self.revision)
        log = self.collection(name).log
        changes = []
        for change in reversed(log):
            if change.revision <= revision:
                break
            changes.append(change)
        changes.reverse()
        return changes

    def snapshot(self, name: str, revision: int, namespace: str | None = None) -> list[StoredObject]:
        """Return the objects of a collection as they were at a revision, sorted by key.

        Raises:
            ExpiredRevisionError: The change log no longer covers the revision.
        """
        collection = self.collection(name)
        changes = self.changes_since(name, revision)
        if not changes:
            return collection.items(namespace)
        states: dict[Key, StoredObject] = {stored.key: stored for stored in collection.items(namespace)}
        # Start from the current state and undo the later changes, newest first.
        for change in reversed(changes):
            key = change.stored.key
            if namespace is not None and key.namespace != namespace:
                continue
            if change.previous is None:
                states.pop(key, None)
            else:
                states[key] = change.previous
        return [states[key] for key in sorted(states)]

    def watch(self, name: str, watcher: Watcher) -> None:
        """Send future changes of a collection to a watcher."""
        self.collection(name).watchers.add(watcher)

    def unwatch(self, name: str, watcher: Watcher) -> None:
        """Unregister a watcher. Do nothing if it is not registered."""
        self.collection(name).watchers.discard(watcher)

    def forget_history(self) -> None:
        """Empty the change log, like an etcd compaction. Older revisions can no longer be read or watched."""
        for collection in self._collections.values():
            collection.log.clear()
        self._log.clear()
        self.oldest_revision = self.revision

    def _commit(self, change: Change) -> Change:
        collection = self.collection(change.collection)
        self.revision = change.revision
        collection.log.append(change)
        self._log.append(change)
        self._trim_log()
        # Notify watchers first. A listener may commit another change, and watchers must see both in order.
        for watcher in collection.watchers:
            watcher.push(change)
        for listener in self.listeners:
            listener(change)
        return change

    def _trim_log(self) -> None:
        while len(self._log) > self._log_size:
            oldest = self._log.popleft()
            self.collection(oldest.collection).log.popleft()
            self.oldest_revision = oldest.revision

    def all_objects(self) -> Iterator[tuple[str, StoredObject]]:
        """Yield (collection name, object) for every stored object."""
        for name, collection in self._collections.items():
            for stored in collection.items():
                yield name, stored
