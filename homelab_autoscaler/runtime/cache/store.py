"""The store that holds the cached objects of one kind, and the lister through which reconcilers read them."""

import threading
from collections.abc import Callable, Iterable, Mapping
from typing import TYPE_CHECKING

from homelab_api.meta import JsonObject, KubeObject
from homelab_autoscaler.runtime.cache.indexers import NAMESPACE_INDEX, Indexer, Indices
from homelab_autoscaler.runtime.client.objects import is_older

if TYPE_CHECKING:
    import builtins  # Inside a class with a `list` method, annotations need `builtins.list` for the type.

Transform = Callable[[JsonObject], JsonObject]
"""A function that an informer applies to each object before it decodes and stores the object."""


def object_key(namespace: str | None, name: str) -> str:
    """Return `namespace/name`, or `name` for a cluster-scoped object. A re-created object has the same key."""
    return f"{namespace}/{name}" if namespace else name


class Store[T: KubeObject]:
    """The objects of one kind, by key and by index. Every method is atomic and thread-safe.

    Reads return a consistent snapshot, which can lag behind the API server. See `version`.
    """

    def __init__(self, kind: type[T], indexers: Mapping[str, Indexer[T]] | None = None) -> None:
        self.kind = kind
        self._lock = threading.RLock()
        self._objects: dict[str, T] = {}
        self._keys_by_namespace: dict[str, dict[str, None]] = {}  # The inner dict is an ordered set.
        self._indices: Indices[T] = Indices(indexers or {})
        self._version = ""
        self._rewinds = 0

    def get(self, key: str) -> T | None:
        """Return the object with this key, or None."""
        with self._lock:
            return self._objects.get(key)

    def list(self, namespace: str | None = None) -> list[T]:
        """Return all objects, or those in one namespace, in insertion order."""
        with self._lock:
            keys: Iterable[str] = self._keys_by_namespace.get(namespace, ()) if namespace else self._objects
            return [self._objects[key] for key in keys]

    def by_index(self, name: str, value: str) -> builtins.list[T]:
        """Return the objects that are indexed under `value`. An empty `value` matches nothing.

        Raises:
            KeyError: There is no such index.
        """
        with self._lock:
            if name == NAMESPACE_INDEX:
                return self.list(value) if value else []
            keys = self._indices.keys(name, value)
            return [self._objects[key] for key in keys]

    def index_values(self, name: str) -> builtins.list[str]:
        """Return all values in an index.

        Raises:
            KeyError: There is no such index.
        """
        with self._lock:
            return self._indices.values(name)

    def keys(self) -> builtins.list[str]:
        """Return the keys of all objects."""
        with self._lock:
            return list(self._objects)

    def version_of(self, key: str) -> str | None:
        """Return the resourceVersion of an object, or None if it is not stored."""
        obj = self.get(key)
        return None if obj is None else obj.metadata.resource_version

    def uid_of(self, key: str) -> str | None:
        """Return the UID of an object, or None if it is not stored."""
        obj = self.get(key)
        return None if obj is None else obj.uid

    def __len__(self) -> int:
        return len(self._objects)

    def __contains__(self, key: str) -> bool:
        return key in self._objects

    @property
    def version(self) -> str:
        """The resourceVersion up to which the store contains all changes."""
        return self._version

    @property
    def rewinds(self) -> int:
        """How often a list request moved `version` backwards, as happens after an etcd restore."""
        return self._rewinds

    # Only the informer calls the following methods.

    def put(self, key: str, model: T) -> T | None:
        """Add or replace an object, and return the previous one."""
        with self._lock:
            old = self._objects.get(key)
            self._objects[key] = model
            self._keys_by_namespace.setdefault(model.namespace, {})[key] = None
            self._indices.put(key, model)
            return old

    def drop(self, key: str) -> T | None:
        """Remove an object and return it, or return None if it is not stored."""
        with self._lock:
            old = self._objects.pop(key, None)
            if old is None:
                return None
            keys = self._keys_by_namespace[old.namespace]
            del keys[key]
            if not keys:
                del self._keys_by_namespace[old.namespace]
            self._indices.drop(key)
            return old

    def set_version(self, version: str, *, authoritative: bool = False) -> None:
        """Set the store's resourceVersion. An older one is ignored unless it comes from a list (`authoritative`)."""
        if not version:
            return
        with self._lock:
            if is_older(version, self._version):
                if not authoritative:
                    return
                self._rewinds += 1
            self._version = version

    def add_indexers(self, indexers: Mapping[str, Indexer[T]]) -> None:
        """Add indexes and fill them with the stored objects.

        Raises:
            ValueError: A name is already in use.
        """
        with self._lock:
            for name, function in indexers.items():
                self._indices.add(name, function, self._objects.items())

    def indexers(self) -> dict[str, Indexer[T]]:
        """Return the index functions by name, without the built-in namespace index."""
        with self._lock:
            return self._indices.functions()


class CacheNotStartedError(RuntimeError):
    """The cache was read before it was started, when an empty result would be misleading."""


class Lister[T: KubeObject]:
    """Reads objects of one kind from the cache. The objects are shared and must not be modified.

    Until the informer has synced, results can be incomplete, so controllers wait for the sync. A read before the
    informer has started waits a few seconds and then raises `CacheNotStartedError`.

    Args:
        store: The store to read from.
        wait_for_start: Waits a few seconds for the informer to start, and returns whether it has.
    """

    def __init__(self, store: Store[T], wait_for_start: Callable[[], bool] = lambda: True) -> None:
        self._unchecked_store = store
        self._wait_for_start = wait_for_start

    @property
    def _store(self) -> Store[T]:
        if not self._wait_for_start():
            name = self._unchecked_store.kind.resource.group_resource
            raise CacheNotStartedError(f"{name} was read before the cache was started")
        return self._unchecked_store

    def get(self, name: str, namespace: str | None = None) -> T | None:
        """Return the object with this name, or None."""
        return self._store.get(object_key(namespace, name))

    def list(self, namespace: str | None = None) -> list[T]:
        """Return all objects, or those in one namespace."""
        return self._store.list(namespace)

    def by_index(self, index: str, value: str) -> builtins.list[T]:
        """Return the objects that are indexed under `value`. An empty `value` matches nothing.

        Raises:
            KeyError: There is no such index.
        """
        return self._store.by_index(index, value)

    def index_values(self, index: str) -> builtins.list[str]:
        """Return all values in an index.

        Raises:
            KeyError: There is no such index.
        """
        return self._store.index_values(index)
