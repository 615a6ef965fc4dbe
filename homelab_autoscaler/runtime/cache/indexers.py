"""Secondary indexes, which map a computed value to the keys of the objects that have it."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Generic, TypeAlias, TypeVar

import structlog

from homelab_api.meta import KubeObject

T = TypeVar("T", bound=KubeObject)
Indexer: TypeAlias = Callable[[T], Iterable[str]]
NAMESPACE_INDEX = "namespace"
_log = structlog.get_logger("homelab_autoscaler.runtime.index")


class Indices(Generic[T]):
    """The named indexes of a store. Not thread-safe: the store's lock protects them."""

    def __init__(self, indexers: Mapping[str, Indexer[T]]) -> None:
        self._indexers: dict[str, Indexer[T]] = {}
        self._values: dict[str, dict[str, dict[str, None]]] = {}
        self._by_key: dict[str, dict[str, tuple[str, ...]]] = {}
        for name, function in indexers.items():
            self.add(name, function, ())

    def functions(self) -> dict[str, Indexer[T]]:
        """Return the index functions by name."""
        return dict(self._indexers)

    def add(self, name: str, function: Indexer[T], existing: Iterable[tuple[str, T]]) -> None:
        """Add an index and fill it with the existing objects.

        Raises:
            ValueError: The name is already in use.
        """
        if name in self._indexers or name == NAMESPACE_INDEX:
            raise ValueError(f'an index named "{name}" exists already')
        self._indexers[name] = function
        self._values[name] = {}
        for key, obj in existing:
            self._set(name, key, self._compute(name, obj))

    def put(self, key: str, obj: T) -> None:
        """Index a new or changed object."""
        for name in self._indexers:
            self._set(name, key, self._compute(name, obj))

    def drop(self, key: str) -> None:
        """Remove an object from all indexes."""
        for name in self._indexers:
            self._set(name, key, ())
        self._by_key.pop(key, None)

    def keys(self, name: str, value: str) -> list[str]:
        """Return the keys of the objects that have a value, in insertion order.

        Raises:
            KeyError: There is no such index.
        """
        return list(self._table(name).get(value, ()))

    def values(self, name: str) -> list[str]:
        """Return all values in an index.

        Raises:
            KeyError: There is no such index.
        """
        return list(self._table(name))

    def _table(self, name: str) -> dict[str, dict[str, None]]:
        if name not in self._values:
            known = ", ".join(sorted(self._indexers)) or "none"
            raise KeyError(f'no index is named "{name}"; there is: {known}')
        return self._values[name]

    def _compute(self, name: str, obj: T) -> tuple[str, ...]:
        try:
            values = self._indexers[name](obj)
            return tuple(dict.fromkeys(value for value in values if value))
        except Exception:  # noqa: BLE001 - one unexpected object must not stop the informer
            _log.exception("index function failed", index=name, name=obj.name, namespace=obj.namespace)
            return ()

    def _set(self, name: str, key: str, values: tuple[str, ...]) -> None:
        object_values = self._by_key.setdefault(key, {})
        before = object_values.get(name, ())
        if before == values:
            return
        table = self._values[name]
        for value in before:
            if value not in values:
                keys = table[value]
                del keys[key]
                if not keys:
                    del table[value]
        for value in values:
            if value not in before:
                table.setdefault(value, {})[key] = None
        if values:
            object_values[name] = values
        else:
            object_values.pop(name, None)
