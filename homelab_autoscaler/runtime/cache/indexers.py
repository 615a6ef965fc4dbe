"""Secondary indexes, which map a computed value to the keys of the objects that have it."""

from collections.abc import Callable, Iterable, Mapping

import structlog

from homelab_api.meta import KubeObject

type Indexer[T: KubeObject] = Callable[[T], Iterable[str]]
"""Returns the values under which an object is indexed."""
type _OrderedKeys = dict[str, None]
"""A set of object keys. Unlike a `set`, a dict keeps the insertion order."""
NAMESPACE_INDEX = "namespace"
"""A reserved index name. The store maintains this index itself."""
_log = structlog.get_logger("homelab_autoscaler.runtime.index")


class _Index[T: KubeObject]:
    """One index. For example, an index of pods by node maps the value "node-1" to the keys of the pods on that node."""

    def __init__(self, name: str, function: Indexer[T]) -> None:
        self.name = name
        self.function = function
        self.keys_by_value: dict[str, _OrderedKeys] = {}
        self._values_by_key: dict[str, tuple[str, ...]] = {}

    def put(self, key: str, obj: T) -> None:
        self._set_values(key, self._compute_values(obj))

    def drop(self, key: str) -> None:
        self._set_values(key, new_values=())

    def _compute_values(self, obj: T) -> tuple[str, ...]:
        """Return the object's values, without duplicates and empty strings."""
        try:
            return tuple(dict.fromkeys(value for value in self.function(obj) if value))
        except Exception:  # noqa: BLE001 - one unexpected object must not stop the informer
            _log.exception("index function failed", index=self.name, name=obj.name, namespace=obj.namespace)
            return ()

    def _set_values(self, key: str, new_values: tuple[str, ...]) -> None:
        old_values = self._values_by_key.get(key, ())
        if old_values == new_values:
            return
        for value in old_values:
            if value not in new_values:
                keys = self.keys_by_value[value]
                del keys[key]
                if not keys:
                    del self.keys_by_value[value]
        for value in new_values:
            if value not in old_values:
                self.keys_by_value.setdefault(value, {})[key] = None
        if new_values:
            self._values_by_key[key] = new_values
        else:
            del self._values_by_key[key]


class Indices[T: KubeObject]:
    """The named indexes of a store. Not thread-safe: the store's lock protects them."""

    def __init__(self, indexers: Mapping[str, Indexer[T]]) -> None:
        self._indexes: dict[str, _Index[T]] = {}
        for name, function in indexers.items():
            self.add(name, function, existing=())

    def functions(self) -> dict[str, Indexer[T]]:
        """Return the index functions by name."""
        return {name: index.function for name, index in self._indexes.items()}

    def add(self, name: str, function: Indexer[T], existing: Iterable[tuple[str, T]]) -> None:
        """Add an index and fill it with the existing objects.

        Raises:
            ValueError: The name is already in use.
        """
        if name in self._indexes or name == NAMESPACE_INDEX:
            raise ValueError(f'an index named "{name}" already exists')
        index = self._indexes[name] = _Index(name, function)
        for key, obj in existing:
            index.put(key, obj)

    def put(self, key: str, obj: T) -> None:
        """Index a new or changed object."""
        for index in self._indexes.values():
            index.put(key, obj)

    def drop(self, key: str) -> None:
        """Remove an object from all indexes."""
        for index in self._indexes.values():
            index.drop(key)

    def keys(self, name: str, value: str) -> list[str]:
        """Return the keys of the objects that have a value, in insertion order.

        Raises:
            KeyError: There is no such index.
        """
        return list(self._index(name).keys_by_value.get(value, ()))

    def values(self, name: str) -> list[str]:
        """Return all values in an index.

        Raises:
            KeyError: There is no such index.
        """
        return list(self._index(name).keys_by_value)

    def _index(self, name: str) -> _Index[T]:
        if name not in self._indexes:
            known = ", ".join(sorted(self._indexes)) or "none"
            raise KeyError(f'unknown index "{name}" (available indexes: {known})')
        return self._indexes[name]
