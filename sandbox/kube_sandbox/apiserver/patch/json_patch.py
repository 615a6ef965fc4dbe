"""JSON patch (RFC 6902). As in kube-apiserver, `replace` adds a key that is missing."""

import copy
import re
from typing import Any

import orjson

_MAX_OPERATIONS = 10_000
_STRING = re.compile(rb'("(?:[^"\\]|\\.)*+")(\s*:)?')
"""A string in valid JSON. The second group matches if it is a key."""


class JsonPatchError(ValueError):
    """A JSON patch cannot be applied, for example because a test failed or a path does not exist."""


def apply_request(document: Any, operations: Any, body: bytes) -> Any:
    """Like `apply`, but a `test` also fails for an equal string that is escaped differently in the request's `body`.

    kube-apiserver decodes keys and paths, but compares values as JSON text. See `lazyNode.equal` in
    https://github.com/evanphx/json-patch/blob/v4.12.0/patch.go.
    """
    stored = orjson.dumps(document)
    patched = apply(document, operations)
    if b"\\" in escape_like_go(body):
        pairs = zip(operations, _parse_keeping_escapes(body), strict=True)
        escaped = [{**operation, "value": raw.get("value")} for operation, raw in pairs]
        apply(_parse_keeping_escapes(escape_like_go(stored)), escaped)
    return patched


def escape_like_go(data: bytes) -> bytes:
    """Escape the characters of a JSON text that Go's encoder escapes and orjson does not."""
    for char in "<>&\u2028\u2029":
        data = data.replace(char.encode(), b"\\u%04x" % ord(char))
    return data


def _parse_keeping_escapes(data: bytes) -> Any:
    """Parse JSON, but return each string value as it is written."""
    return orjson.loads(_STRING.sub(lambda match: match[0] if match[2] else orjson.dumps(match[1].decode()), data))


def apply(document: Any, operations: Any) -> Any:
    """Apply the operations in order and return the patched document.

    Args:
        document: The parsed JSON. It may be modified even if the patch fails, so pass a copy.
        operations: The list of patch operations.

    Raises:
        JsonPatchError: An operation cannot be applied.
    """
    if not isinstance(operations, list):
        raise JsonPatchError("a JSON patch is a list of operations")
    if len(operations) > _MAX_OPERATIONS:
        raise JsonPatchError(f"the allowed maximum operations in a JSON patch is {_MAX_OPERATIONS}")
    # Every parsed pointer starts with "". Under that key, the whole document can be replaced like any other value.
    root = {"": document}
    for operation in operations:
        if not isinstance(operation, dict):
            raise JsonPatchError("an operation of a JSON patch is an object")
        _apply_operation(root, operation)
    return root[""]


def _apply_operation(root: dict[str, Any], operation: dict[str, Any]) -> None:
    path = _parse_pointer(operation.get("path"))
    name = operation.get("op")
    if name == "test":
        if not json_equal(_find_or_null(root, path), operation.get("value")):
            raise JsonPatchError(f"testing value {operation.get('path')} failed")
    elif name == "add":
        _put(root, path, _operation_value(operation), insert=True)
    elif name == "replace":
        _put(root, path, _operation_value(operation), insert=False)
    elif name == "remove":
        _pop(root, path)
    elif name == "move":
        _put(root, path, _pop(root, _parse_pointer(operation.get("from"))), insert=True)
    elif name == "copy":
        _put(root, path, copy.deepcopy(_find(root, _parse_pointer(operation.get("from")))), insert=True)
    else:
        raise JsonPatchError(f"unknown operation {name!r}")


def _operation_value(operation: dict[str, Any]) -> Any:
    if "value" not in operation:
        raise JsonPatchError("the operation has no value")
    return copy.deepcopy(operation["value"])


def _parse_pointer(text: Any) -> list[str]:
    """Split a JSON pointer (RFC 6901) into unescaped tokens. For example, "/a/b" gives ["", "a", "b"]."""
    if not isinstance(text, str) or (text and not text.startswith("/")):
        raise JsonPatchError(f"{text!r} is no JSON pointer")
    return [part.replace("~1", "/").replace("~0", "~") for part in text.split("/")]


def _parse_index(token: str, size: int) -> int:
    try:
        index = int(token)
    except ValueError:
        raise JsonPatchError(f"{token!r} is no list index") from None
    if index < 0:  # Not in the RFC, but kube-apiserver counts a negative index from the end.
        index += size
    if not 0 <= index < size:
        raise JsonPatchError(f"index {token} is out of bounds")
    return index


def _find(root: Any, path: list[str]) -> Any:
    value = root
    for token in path:
        if isinstance(value, dict):
            if token not in value:
                raise JsonPatchError(f"no value at {'/'.join(path)}")
            value = value[token]
        elif isinstance(value, list):
            value = value[_parse_index(token, len(value))]
        else:
            raise JsonPatchError(f"no value at {'/'.join(path)}")
    return value


def _find_or_null(root: Any, path: list[str]) -> Any:
    """Return the value at a path. As in kube-apiserver, a missing key of an existing object is null."""
    parent = _find(root, path[:-1]) if len(path) > 1 else root
    if isinstance(parent, dict) and path[-1] not in parent:
        return None
    return _find(root, path)


def _put(root: Any, path: list[str], value: Any, *, insert: bool) -> None:
    """Set the value at a path. In a list, `insert` adds an item instead of overwriting one, and "-" means the end."""
    parent = _find(root, path[:-1]) if len(path) > 1 else root
    token = path[-1]
    if isinstance(parent, dict):
        parent[token] = value
    elif isinstance(parent, list):
        if token == "-" and insert:
            parent.append(value)
        elif insert:
            parent.insert(_parse_index(token, len(parent) + 1), value)
        else:
            parent[_parse_index(token, len(parent))] = value
    else:
        raise JsonPatchError(f"no object or list at {'/'.join(path[:-1])}")


def _pop(root: Any, path: list[str]) -> Any:
    parent = _find(root, path[:-1]) if len(path) > 1 else root
    token = path[-1]
    if isinstance(parent, dict):
        is_whole_document = not token and parent is root
        if token not in parent or is_whole_document:
            raise JsonPatchError(f"nothing to remove at {'/'.join(path)}")
        return parent.pop(token)
    if isinstance(parent, list):
        return parent.pop(_parse_index(token, len(parent)))
    raise JsonPatchError(f"nothing to remove at {'/'.join(path)}")


def json_equal(first: Any, second: Any) -> bool:
    """Return whether two JSON values are equal. Unlike `==`, this distinguishes true from 1."""
    if first != second:
        return False
    if first is second or repr(first) == repr(second):  # Fast path that avoids the recursion in most cases.
        return True
    if isinstance(first, dict):
        return all(json_equal(value, second[key]) for key, value in first.items())
    if isinstance(first, list):
        return all(map(json_equal, first, second, strict=False))
    return isinstance(first, bool) is isinstance(second, bool)
