"""Strategic merge patch for built-in kinds, which merges lists by their declared merge keys.

Supported directives: `$patch` (delete, replace, merge), `$deleteFromPrimitiveList/NAME`, `$setElementOrder/NAME` and
`$retainKeys`.

`Shape.merge` gives the strategy of a list: the name of its merge key, "" to merge a list of scalars, or None to replace
the list.
"""

from typing import TYPE_CHECKING, Any

from kube_sandbox.apiserver.patch.merge_patch import merge as merge_untyped

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.schema.shape import Shape

_DELETE_PREFIX = "$deleteFromPrimitiveList/"
_ORDER_PREFIX = "$setElementOrder/"


class StrategicPatchError(ValueError):
    """A strategic merge patch is invalid."""


class MissingMergeKeyError(StrategicPatchError):
    """A list item has no merge key. kube-apiserver reports this as a 500 error."""


def apply(target: Any, patch: Any, shape: Shape | None) -> Any:
    """Apply a strategic merge patch and return the result. `target` may be modified."""
    if not isinstance(patch, dict):
        return patch
    if shape is None or shape.kind not in {"object", "map"}:
        return merge_untyped(target, patch)
    directive = patch.get("$patch")
    if directive == "replace":
        return {key: value for key, value in patch.items() if key != "$patch"}
    if directive == "delete":
        return {}
    if directive is not None and directive != "merge":
        raise StrategicPatchError(f"Unknown patch type found: {directive}")
    result: JsonObject = target if isinstance(target, dict) else {}
    retain = patch.get("$retainKeys")
    if isinstance(retain, list):
        for key in [key for key in result if key not in retain]:
            del result[key]
    for key, value in patch.items():
        if key in {"$patch", "$retainKeys"}:
            continue
        if key.startswith(_ORDER_PREFIX):
            name = key.removeprefix(_ORDER_PREFIX)
            child = shape.field(name)
            # If the patch also contains the list, `_merge_list` applies the order instead.
            if name not in patch and isinstance(result.get(name), list) and child is not None:
                result[name] = _apply_order(result[name], original=result[name], order=value, merge_key=child.merge)
            continue
        if key.startswith(_DELETE_PREFIX):
            name = key.removeprefix(_DELETE_PREFIX)
            if isinstance(result.get(name), list) and isinstance(value, list):
                result[name] = [item for item in result[name] if item not in value]
            continue
        if value is None:
            result.pop(key, None)
            continue
        child = shape.field(key)
        if isinstance(value, dict):
            result[key] = apply(result.get(key), value, child)
        elif isinstance(value, list) and child is not None and child.merge is not None:
            result[key] = _merge_list(result.get(key), value, child, order=patch.get(_ORDER_PREFIX + key, value))
        else:
            result[key] = value
    return result


def _merge_list(target: Any, patch: list[Any], shape: Shape, order: Any) -> list[Any]:
    original: list[Any] = list(target) if isinstance(target, list) else []
    merge_key = shape.merge
    if not merge_key:
        return _apply_order(original + [item for item in patch if item not in original], original, order, merge_key)
    if any(isinstance(item, dict) and item.get("$patch") == "replace" for item in patch):
        return [item for item in patch if not (isinstance(item, dict) and item.get("$patch") == "replace")]
    merged = list(original)
    for item in patch:
        if not isinstance(item, dict) or merge_key not in item:
            raise MissingMergeKeyError(f"map: {item} does not contain declared merge key: {merge_key}")
        index = next(
            (
                position
                for position, existing in enumerate(merged)
                if isinstance(existing, dict) and existing.get(merge_key) == item[merge_key]
            ),
            None,
        )
        if item.get("$patch") == "delete":
            if index is not None:
                del merged[index]
        elif index is None:
            merged.append(apply({}, item, shape.items))
        else:
            merged[index] = apply(merged[index], item, shape.items)
    return _apply_order(merged, original, order, merge_key)


def _apply_order(items: list[Any], original: list[Any], order: Any, merge_key: str | None) -> list[Any]:
    """Sort a merged list into the order that the patch specifies.

    Items in `order` keep that order. Any other item is placed before the next ordered item if it preceded that item in
    the old list. New items therefore come before items that the patch does not mention.
    """
    patch_positions = _positions(order if isinstance(order, list) else [], merge_key)
    old_positions = _positions(original, merge_key)
    ordered = sorted(
        (item for item in items if _merge_identity(item, merge_key) in patch_positions),
        key=lambda item: patch_positions[_merge_identity(item, merge_key)],
    )
    others = [item for item in items if _merge_identity(item, merge_key) not in patch_positions]
    result = []
    while ordered and others:
        # The defaults make the ordered item go first if either item is new.
        ordered_position = old_positions.get(_merge_identity(ordered[0], merge_key), -1)
        other_position = old_positions.get(_merge_identity(others[0], merge_key), ordered_position)
        result.append((others if other_position < ordered_position else ordered).pop(0))
    return result + ordered + others


def _positions(items: list[Any], merge_key: str | None) -> dict[Any, int]:
    """Return the index of each item by its identity. For duplicates, the first index counts."""
    return {_merge_identity(item, merge_key): index for index, item in reversed(list(enumerate(items)))}


def _merge_identity(item: Any, merge_key: str | None) -> Any:
    """Return a hashable identity of a list item: the value of its merge key, or else the item itself."""
    value = item.get(merge_key) if merge_key and isinstance(item, dict) else item
    return value if isinstance(value, str | int | float | bool) or value is None else repr(value)
