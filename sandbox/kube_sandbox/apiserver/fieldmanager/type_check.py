"""The type check that server-side apply runs on a configuration before merging it."""

from typing import TYPE_CHECKING, Any

from kube_sandbox.apiserver.patch.json_patch import json_equal

if TYPE_CHECKING:
    from collections.abc import Iterator

    from kube_sandbox.apiserver.schema.shape import Shape

# For each scalar kind, the accepted Python types and the type name in errors. The kinds that are not listed (times,
# quantities and int-or-string) accept any scalar.
_SCALARS: dict[str, tuple[type | tuple[type, ...], str]] = {
    "string": (str, "string"),
    "bytes": (str, "string"),
    "integer": ((int, float), "numeric (int or float)"),
    "long": ((int, float), "numeric (int or float)"),
    "number": ((int, float), "numeric (int or float)"),
    "boolean": (bool, "boolean"),
}


def find_type_errors(value: Any, shape: Shape, path: str) -> Iterator[str]:
    """Yield an error message for each unknown field, wrong type and duplicate list key.

    Args:
        value: The parsed JSON value.
        shape: The expected shape.
        path: The field path of the value, for example `.spec.ports[0]`. Empty for the whole object.
    """
    kind = shape.kind
    if value is None or kind == "any":
        return
    if kind in {"object", "map"}:
        if not isinstance(value, dict):
            yield f"{path}: expected map"
            return
        for key, item in value.items():
            child = shape.field(key)
            if child is not None:
                yield from find_type_errors(item, child, f"{path}.{key}")
            elif not shape.preserve and (path or key not in {"apiVersion", "kind"}):
                # Unknown fields are errors unless the schema preserves them. Top-level apiVersion and kind are exempt.
                yield f"{path}.{key}: field not declared in schema"
    elif kind == "list":
        if not isinstance(value, list):
            yield f"{path}: expected list"
            return
        if shape.keys or shape.is_set:
            yield from _find_duplicate_keys(value, shape, path)
        if shape.items is not None:
            for index, item in enumerate(value):
                yield from find_type_errors(item, shape.items, f"{path}[{index}]")
    elif kind in _SCALARS:
        python_types, type_name = _SCALARS[kind]
        # In Python, a bool is also an int.
        if not isinstance(value, python_types) or (isinstance(value, bool) and kind != "boolean"):
            yield f"{path}: expected {type_name}"
    elif isinstance(value, dict | list):
        yield f"{path}: expected scalar"


def _find_duplicate_keys(items: list[Any], shape: Shape, path: str) -> Iterator[str]:
    """Yield an error message for each list item whose key is a duplicate."""
    seen: list[Any] = []
    for item in items:
        identity = {key: item.get(key) for key in shape.keys} if shape.keys and isinstance(item, dict) else item
        if any(json_equal(identity, other) for other in seen):
            yield f"{path}: duplicate entries for key {identity}"
        seen.append(identity)
