"""Set operations on fields in the FieldsV1 format of managedFields.

A set is a tree of dictionaries. A key is `f:NAME` for a field, `k:{...}` for an item of a map-type list, or `v:VALUE`
for an item of a set-type list. A node is a member of the set if it is empty or has the key `.`. Other nodes are only
ancestors of members. Because `{}` is a member, `difference` and `intersection` return None for "no fields".
No public function modifies its arguments.
"""

from typing import TYPE_CHECKING, Any

import orjson

from kube_sandbox.apiserver.patch.json_patch import json_equal

if TYPE_CHECKING:
    from collections.abc import Iterator

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.schema.shape import Shape

FieldSet = dict[str, Any]


def _is_granular(value: Any, shape: Shape | None) -> bool:
    """Return whether a value is a map whose fields are owned individually."""
    return isinstance(value, dict) and (shape is None or not shape.atomic)


def _is_associative(value: Any, shape: Shape | None) -> bool:
    """Return whether a value is a list whose items are owned individually."""
    return isinstance(value, list) and shape is not None and bool(shape.keys or shape.is_set)


def item_key(item: Any, shape: Shape) -> str:
    """Return the `k:` or `v:` key of a list item."""
    if shape.keys:
        identity = {}
        for key in sorted(shape.keys):
            if isinstance(item, dict) and key in item:
                identity[key] = item[key]
            elif key == "protocol":  # The protocol of a port defaults to TCP.
                identity[key] = "TCP"
        return "k:" + orjson.dumps(identity).decode()
    return "v:" + orjson.dumps(item).decode()


def fields_of(value: Any, shape: Shape | None, *, with_parents: bool = False) -> FieldSet:
    """Return the set of all fields in a value.

    Args:
        value: The parsed JSON value.
        shape: The shape of the value, or None if it is unknown.
        with_parents: Whether a non-empty map or list is itself a member, in addition to its contents. This is the
            case for Update operations, but not for Apply.
    """
    if _is_granular(value, shape):
        result: FieldSet = {}
        for key, item in value.items():
            # Skip the recursive call for scalars, which are the common case.
            result["f:" + key] = (
                fields_of(item, shape.field(key) if shape else None, with_parents=with_parents)
                if isinstance(item, dict | list)
                else {}
            )
        if with_parents and result:
            result["."] = {}
        return result
    if _is_associative(value, shape):
        assert shape is not None
        result = {}
        for item in value:
            if shape.keys:
                result[item_key(item, shape)] = {**fields_of(item, shape.items, with_parents=False), ".": {}}
            else:
                result[item_key(item, shape)] = {}
        if with_parents and result:
            result["."] = {}
        return result
    return {}


def compare(old: Any, new: Any, shape: Shape | None) -> tuple[FieldSet, FieldSet]:
    """Return the fields that were added or modified, and the fields that were removed."""
    changed: FieldSet = {}
    removed: FieldSet = {}
    if _is_granular(old, shape) and _is_granular(new, shape):
        for key, item in new.items():
            child = shape.field(key) if shape else None
            if key not in old:
                changed["f:" + key] = fields_of(item, child, with_parents=True)
            elif item is not old[key]:
                _compare_into(old[key], item, child, "f:" + key, changed, removed)
        for key, item in old.items():
            if key not in new:
                removed["f:" + key] = fields_of(item, shape.field(key) if shape else None, with_parents=True)
    elif _is_associative(old, shape) and _is_associative(new, shape):
        assert shape is not None
        before = {item_key(item, shape): item for item in old}
        after = {item_key(item, shape): item for item in new}
        for key, item in after.items():
            if key not in before:
                changed[key] = {**fields_of(item, shape.items), ".": {}} if shape.keys else {}
            elif shape.keys:
                _compare_into(before[key], item, shape.items, key, changed, removed)
        for key, item in before.items():
            if key not in after:
                removed[key] = {**fields_of(item, shape.items), ".": {}} if shape.keys else {}
    return changed, removed


def _compare_into(old: Any, new: Any, shape: Shape | None, key: str, changed: FieldSet, removed: FieldSet) -> None:
    """Compare the old and new value of one child, and add the differences to `changed` and `removed` under `key`."""
    if json_equal(old, new):
        return
    if (_is_granular(old, shape) and _is_granular(new, shape)) or (
        _is_associative(old, shape) and _is_associative(new, shape)
    ):
        child_changed, child_removed = compare(old, new, shape)
        if child_changed:
            changed[key] = child_changed
        if child_removed:
            removed[key] = child_removed
    else:
        changed[key] = fields_of(new, shape, with_parents=True)


def is_member(node: FieldSet) -> bool:
    """Return whether a node is itself a member of the set."""
    return not node or "." in node


def union(first: FieldSet, second: FieldSet) -> FieldSet:
    """Return the union of two sets."""
    if not first and not second:
        return {}
    # An empty node is a member. It needs the explicit "." to remain one when it gains children.
    result = dict(first) if first else {".": {}}
    for key, node in (second or {".": {}}).items():
        result[key] = union(result[key], node) if key in result and key != "." else node
    return result


def difference(first: FieldSet, second: FieldSet) -> FieldSet | None:
    """Return the fields in `first` that are not in `second`, or None if there are none."""
    if not first:
        return None if is_member(second) else first
    result: FieldSet = {}
    for key, node in first.items():
        if key == ".":
            if not is_member(second):
                result[key] = node
        elif key in second:
            remaining = difference(node, second[key])
            if remaining is not None:
                result[key] = remaining
        else:
            result[key] = node
    return result or None


def intersection(first: FieldSet, second: FieldSet) -> FieldSet | None:
    """Return the fields that are in both sets, or None if there are none."""
    if not first or not second:
        return {} if is_member(first) and is_member(second) else None
    result: FieldSet = {}
    if "." in first and "." in second:
        result["."] = {}
    for key, node in first.items():
        if key != "." and key in second:
            common = intersection(node, second[key])
            if common is not None:
                result[key] = common
    return result or None


def without(fields: FieldSet, *paths: tuple[str, ...]) -> FieldSet:
    """Return a set without the subtrees at `paths`, for example `("f:status",)`."""
    result = dict(fields)
    for path in paths:
        if len(path) == 1:
            result.pop(path[0], None)
        elif path[0] in result:
            remaining = without(result[path[0]], path[1:])
            if remaining:
                result[path[0]] = remaining
            else:
                del result[path[0]]
    return result


def member_paths(fields: FieldSet, path: tuple[str, ...] = ()) -> Iterator[tuple[str, ...]]:
    """Yield the paths of all members, sorted by key."""
    for key in sorted(fields):
        if key == ".":
            if path:
                yield path
        elif not fields[key]:
            yield (*path, key)
        else:
            yield from member_paths(fields[key], (*path, key))


def format_path(path: tuple[str, ...]) -> str:
    """Format a path for a conflict message, for example `.spec.parts[name="a"].value`."""
    text = ""
    for key in path:
        kind, _, payload = key.partition(":")
        if kind == "f":
            text += f".{payload}"
        elif kind == "k":
            identity: JsonObject = orjson.loads(payload)
            text += "[" + ",".join(f"{name}={orjson.dumps(value).decode()}" for name, value in identity.items()) + "]"
        else:
            text += f"[={payload}]"
    return text
