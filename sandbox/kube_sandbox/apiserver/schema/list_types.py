"""Validation of the list constraints that `x-kubernetes-list-type` defines.

The items of a set-type list (`shape.is_set`) must be unique. The items of a map-type list must be objects that differ
in their key fields (`shape.keys`). Lists in `metadata` are skipped, because the CRD's schema does not define them.
"""

from typing import TYPE_CHECKING, Any

from kube_sandbox.apiserver.patch.json_patch import json_equal

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from kube_sandbox.apiserver.schema.shape import Shape

Path = tuple[str | int, ...]


def find_duplicate_items(value: Any, shape: Shape, path: Path) -> Iterator[tuple[Path, Any]]:
    """Yield (path, key) for each duplicate item in the set-type and map-type lists of a value."""
    if isinstance(value, dict):
        for key, item in value.items():
            if isinstance(item, dict | list):
                child = shape.field(key)
                if child is not None and child.name != "ObjectMeta":
                    yield from find_duplicate_items(item, child, (*path, key))
    elif isinstance(value, list):
        seen: list[Any] = []
        for index, item in enumerate(value):
            if shape.keys or shape.is_set:
                identity = (
                    {key: item[key] for key in shape.keys if key in item}
                    if shape.keys and isinstance(item, dict)
                    else item
                )
                if shape.keys and not isinstance(item, dict):
                    continue  # The item has no key. See `find_non_object_items`.
                if any(json_equal(identity, other) for other in seen):
                    yield (*path, index), identity
                else:
                    seen.append(identity)
            if shape.items is not None and isinstance(item, dict | list):
                yield from find_duplicate_items(item, shape.items, (*path, index))


def find_non_object_items(value: Any, shape: Shape, path: Path) -> Iterator[tuple[Path, Any]]:
    """Yield (path, item) for items of map-type lists that are not objects and so cannot have keys."""
    children: Iterable[tuple[str | int, Any, Shape | None]] = ()
    if isinstance(value, dict):
        children = [(key, item, shape.field(key)) for key, item in value.items()]
    elif isinstance(value, list):
        if shape.keys:
            # kube-apiserver reports only the first such item.
            invalid_index = next((index for index, item in enumerate(value) if not isinstance(item, dict | None)), None)
            if invalid_index is not None:
                yield (*path, invalid_index), value[invalid_index]
        children = [(index, item, shape.items) for index, item in enumerate(value)]
    for part, item, child in children:
        if isinstance(item, dict | list) and child is not None and child.name != "ObjectMeta":
            yield from find_non_object_items(item, child, (*path, part))
