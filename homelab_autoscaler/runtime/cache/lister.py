"""The lister, through which reconcilers read cached objects without calling the API server."""

from __future__ import annotations

from typing import TYPE_CHECKING, Generic, TypeVar

from homelab_api.meta import KubeObject
from homelab_autoscaler.runtime.cache.store import Store, object_key

if TYPE_CHECKING:
    import builtins
    from collections.abc import Callable

T = TypeVar("T", bound=KubeObject)


class CacheNotStartedError(RuntimeError):
    """The cache was read before it was started, when an empty result would be misleading."""


class Lister(Generic[T]):
    """Reads objects of one kind from the cache. The objects are shared and must not be modified.

    Until the informer has synced, results can be incomplete, so controllers wait for the sync. A read before the
    informer has started waits a few seconds and then raises `CacheNotStartedError`.
    """

    def __init__(self, store: Store[T], started: Callable[[], bool] = lambda: True) -> None:
        self._unchecked_store = store
        self._started = started

    @property
    def _store(self) -> Store[T]:
        if not self._started():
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
        """Return the objects that have a value in an index. The empty string matches nothing.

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
