"""Parsing of JSON, YAML and protobuf request bodies, with limits on size and depth."""

import json
from typing import TYPE_CHECKING, Any

import orjson
import yaml

from kube_sandbox.apimachinery.status import ApiStatusError, bad_request, failure, unsupported_media_type
from kube_sandbox.apiserver.serializer.protobuf import ProtobufError, read_protobuf

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject

JSON = "application/json"
YAML = "application/yaml"
PROTOBUF = "application/vnd.kubernetes.protobuf"
# No real object is nested this deeply, and deeper input could overflow the stack in recursive code.
MAX_DEPTH = 200
MAX_BYTES = 3 * 1024 * 1024
_MAX_EXACT_FLOAT = 2**53
# The limit on the number of values in a YAML document after its aliases are expanded.
MAX_VALUES = 1_000_000


class _Loader(yaml.CSafeLoader):
    """A YAML loader that produces JSON values. Timestamps remain strings."""


def _construct_number(loader: yaml.CSafeLoader, node: yaml.ScalarNode) -> int | float:
    """Convert a whole YAML float such as `1.0` to an integer, as Kubernetes does."""
    value: float = loader.construct_yaml_float(node)
    return int(value) if value.is_integer() and abs(value) < _MAX_EXACT_FLOAT else value


_Loader.add_constructor("tag:yaml.org,2002:float", _construct_number)
# Stop detecting timestamps, which PyYAML would turn into datetime objects.
_Loader.yaml_implicit_resolvers = {
    first_char: [(tag, pattern) for tag, pattern in resolvers if tag != "tag:yaml.org,2002:timestamp"]
    for first_char, resolvers in yaml.CSafeLoader.yaml_implicit_resolvers.items()
}


def media_type(header: str) -> str:
    """Return a Content-Type header without its parameters, in lower case."""
    return header.partition(";")[0].strip().lower()


def too_large() -> ApiStatusError:
    """Return the 413 error for a body that exceeds the size limit."""
    return failure(413, "RequestEntityTooLarge", f"Request entity too large: limit is {MAX_BYTES}", {})


def parse_json(data: bytes, prefix: str) -> Any:
    """Parse JSON. `prefix` is prepended to the message of a syntax error.

    Raises:
        ApiStatusError: 400 if the JSON is malformed or nested too deeply.
    """
    try:
        value = orjson.loads(data)
    except orjson.JSONDecodeError as error:
        raise bad_request(f"{prefix}{go_json_error(data, error)}") from None
    _check_depth(value)
    return value


def go_json_error(data: bytes, error: orjson.JSONDecodeError) -> str:
    """Return an error message that resembles the one from Go's JSON parser."""
    if not data.strip() or error.pos >= len(data.decode(errors="replace").rstrip()) or "end of" in error.msg:
        return "unexpected end of JSON input"
    text = data.decode(errors="replace")
    char = text[error.pos] if error.pos < len(text) else ""
    return f"invalid character {char!r} looking for beginning of value"


def _check_depth(value: Any) -> None:
    """Raise a 400 error if lists and dicts are nested more than `MAX_DEPTH` levels deep."""
    level = [value]
    for _ in range(MAX_DEPTH):
        level = [
            child
            for item in level
            if isinstance(item, dict | list)
            for child in (item.values() if isinstance(item, dict) else item)
            if isinstance(child, dict | list)
        ]
        if not level:
            return
    raise bad_request(f"json: exceeded max depth of {MAX_DEPTH}")


def parse_yaml(data: bytes, prefix: str) -> Any:
    """Parse YAML or JSON into JSON values. `prefix` is prepended to the message of a syntax error.

    Raises:
        ApiStatusError: 400 if the YAML is malformed or too large.
    """
    try:
        value = yaml.load(data.decode(), Loader=_Loader)  # noqa: S506  (_Loader extends CSafeLoader)
        _check_aliases(value)
        _check_depth(value)
        # The round trip rejects values that JSON cannot represent, and gives each alias its own copy.
        return orjson.loads(orjson.dumps(value))
    except (yaml.YAMLError, UnicodeDecodeError, TypeError, ValueError, RecursionError) as error:
        first_line = str(error).partition("\n")[0]
        raise bad_request(f"{prefix}error converting YAML to JSON: yaml: {first_line}") from None


def _check_aliases(root: Any) -> None:
    """Limit the expansion of YAML aliases, to prevent a "billion laughs" attack.

    Raises:
        ValueError: A value contains itself or expands to more than `MAX_VALUES` values.
    """
    # By id() of the list or dict. The size is 0 while its children are being visited, so meeting a 0 means a cycle.
    expanded_sizes: dict[int, int] = {}
    stack: list[tuple[Any, bool]] = [(root, False)]
    while stack:
        value, children_visited = stack.pop()
        children = value if isinstance(value, list) else []
        if isinstance(value, dict):
            children = list(value.values())
        if children_visited:
            expanded_sizes[id(value)] = size = 1 + sum(expanded_sizes.get(id(child), 1) for child in children)
            if size > MAX_VALUES:
                raise ValueError("document contains excessive aliasing")
        elif children and id(value) not in expanded_sizes:
            expanded_sizes[id(value)] = 0
            stack.append((value, True))
            stack.extend((child, False) for child in children)
        elif children and expanded_sizes[id(value)] == 0:
            raise ValueError("an anchor's value contains itself")


def parse_object(data: bytes, content_type: str, api_version: str, kind: str, *, custom: bool = False) -> JsonObject:
    """Parse a request body into a JSON object.

    Args:
        data: The raw body.
        content_type: The Content-Type header.
        api_version: The apiVersion that the request path expects.
        kind: The kind that the request path expects.
        custom: Whether the kind is a custom resource. Custom resources do not support protobuf.

    Raises:
        ApiStatusError: 400 if the body is malformed, 413 if it is too large, 415 for an unsupported media type.
    """
    if len(data) > MAX_BYTES:
        raise too_large()
    body_type = media_type(content_type) or JSON
    unrecognized = f"the object provided is unrecognized (must be of type {kind}): "
    if body_type == PROTOBUF and not custom:
        try:
            decoded = read_protobuf(data, api_version, kind)
        except ProtobufError as error:
            raise bad_request(f"{unrecognized}{error}") from None
        _check_depth(decoded)
        return decoded
    if body_type == YAML:
        value = parse_yaml(data, unrecognized)
    elif body_type == JSON:
        try:
            value = orjson.loads(data)
        except orjson.JSONDecodeError as error:
            problem = go_json_error(data, error)
            excerpt = data.decode(errors="replace")[:120] or "<empty>"
            raise bad_request(
                f"{unrecognized}couldn't get version/kind; json parse error: {problem} ({excerpt})"
            ) from None
        _check_depth(value)
    else:
        raise unsupported_media_type([JSON, YAML] if custom else [JSON, YAML, PROTOBUF])
    if value is None:
        # Go decodes null as an empty struct.
        return {}
    if not isinstance(value, dict):
        raise bad_request(
            f"{unrecognized}couldn't get version/kind; json parse error: json: cannot unmarshal "
            f"{'array' if isinstance(value, list) else type(value).__name__} into Go value of type "
            "struct { APIVersion string; Kind string }"
        )
    return value


def duplicate_fields(data: bytes) -> list[str]:
    """Return the paths of keys that occur more than once in a JSON object."""
    if data.count(b"{") < 1:
        return []
    paths: list[str] = []
    repeated_keys_by_id: dict[int, list[str]] = {}
    # Keep every parsed object alive so that its id() is not reused.
    alive: list[Any] = []

    def build_object(items: list[tuple[str, Any]]) -> JsonObject:
        value = dict(items)
        if len(value) != len(items):
            seen: set[str] = set()
            # `add` returns None, so a key is listed only from its second occurrence on.
            names = [key for key, _ in items if key in seen or seen.add(key)]  # type: ignore[func-returns-value]
            repeated_keys_by_id[id(value)] = names
        alive.append(value)
        return value

    try:
        root = json.loads(data, object_pairs_hook=build_object)
    except ValueError, RecursionError:
        return []
    if not repeated_keys_by_id:
        return []

    def visit(value: Any, path: str) -> None:
        if isinstance(value, dict):
            names = dict.fromkeys(repeated_keys_by_id.get(id(value), ()))
            paths.extend(f"{path}.{key}" if path else key for key in names)
            for key, item in value.items():
                visit(item, f"{path}.{key}" if path else key)
        elif isinstance(value, list):
            for index, item in enumerate(value):
                visit(item, f"{path}[{index}]")

    visit(root, "")
    return paths
