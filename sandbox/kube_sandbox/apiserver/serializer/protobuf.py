"""Conversion of protobuf request bodies, which Go clients send for built-in kinds, to JSON values.

A body is a four-byte magic prefix and an envelope message with the apiVersion, kind and encoded object. Unlike JSON,
the wire format contains every non-pointer field even if it is unset. The server later decodes the result against the
kind's schema, like a JSON body, and that step drops the empty fields that Go would omit.

The type table (`builtin/types.json`) has one entry per field, with these keys:

- `at`: the field number. For a field of an inlined Go struct, the list of numbers that leads to it.
- `scalar`, `ref`, `items` or `values`: the type of a scalar, a message, the items of a list or the values of a map.
- `zero`: "omit" if Go leaves the field out of JSON when it has its zero value.

The wire format is described at https://protobuf.dev/programming-guides/encoding/.
"""

import base64
import struct
from datetime import UTC, datetime, timedelta
from functools import cache
from typing import TYPE_CHECKING, Any

import orjson

from kube_sandbox.apiserver.builtin.types import TYPE_TABLE

if TYPE_CHECKING:
    from collections.abc import Iterator

    from kube_sandbox.apimachinery.types import JsonObject

_MAGIC = b"k8s\x00"
_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_INT64_SIGN_BIT = 1 << 63
_MAX_EXACT_FLOAT = 2**53
_SCHEMA_TYPE = "apiextensions.v1.JSONSchemaProps"
_WIRE_VARINT = 0
_WIRE_FIXED64 = 1
_WIRE_LENGTH_PREFIXED = 2
_WIRE_FIXED32 = 5

# Maps a field number to (JSON name, type table entry), or to the layout of a message that is inlined in JSON.
type _Layout = dict[int, tuple[str, JsonObject] | _Layout]


class ProtobufError(ValueError):
    """A body is not valid protobuf or does not contain a built-in kind."""


def read_protobuf(data: bytes, api_version: str, kind: str) -> JsonObject:
    """Convert a protobuf body to a JSON object.

    Args:
        data: The raw body.
        api_version: The apiVersion to assume if the envelope has none.
        kind: The kind to assume if the envelope has none.

    Raises:
        ProtobufError: The body is malformed or its kind is unknown. The message is returned to the client.
    """
    if not data.startswith(_MAGIC):
        raise ProtobufError("provided data does not appear to be a protobuf message: it lacks the expected prefix")
    raw = b""
    # The envelope is {1: TypeMeta {1: apiVersion, 2: kind}, 2: the encoded object}.
    for number, value in _iter_fields(data[len(_MAGIC) :]):
        if number == 1:
            type_meta = {inner: _as_string(text) for inner, text in _iter_fields(_as_bytes(value))}
            api_version, kind = type_meta.get(1) or api_version, type_meta.get(2) or kind
        elif number == 2:
            raw = _as_bytes(value)
    return {"apiVersion": api_version, "kind": kind, **_decode_message(raw, _type_name(api_version, kind))}


def _type_name(api_version: str, kind: str) -> str:
    """Return the name of a kind in the type table. All API groups share one DeleteOptions type."""
    group, _, version = api_version.rpartition("/")
    package = "meta.v1" if kind == "DeleteOptions" else f"{group.partition('.')[0] or 'core'}.{version}"
    name = f"{package}.{kind}"
    if name not in TYPE_TABLE:
        raise ProtobufError(f'no kind "{kind}" is registered for version "{api_version}"')
    return name


@cache
def _layout(name: str) -> _Layout:
    layout: _Layout = {}
    for key, entry in TYPE_TABLE[name].items():
        if "at" not in entry:
            continue  # apiVersion and kind are in the envelope.
        *inlined, number = entry["at"] if isinstance(entry["at"], list) else [entry["at"]]
        parent = layout
        for outer in inlined:
            inner = parent.setdefault(outer, {})
            assert isinstance(inner, dict)
            parent = inner
        parent[number] = (key, entry)
    return layout


def _decode_message(data: bytes, name: str) -> JsonObject:
    result: JsonObject = {}
    _decode_into(data, _layout(name), result)
    if name == _SCHEMA_TYPE:
        # The later decoding step does not descend into most of a CRD schema, so drop its empty fields here.
        fields = TYPE_TABLE[name]
        return {key: value for key, value in result.items() if value or fields[key].get("zero") != "omit"}
    return result


def _decode_into(data: bytes, layout: _Layout, result: JsonObject) -> None:
    for number, value in _iter_fields(data):
        field = layout.get(number)
        if isinstance(field, dict):
            _decode_into(_as_bytes(value), field, result)
        elif field is not None:
            key, entry = field
            if "items" in entry:
                result.setdefault(key, []).append(_decode_value(value, entry["items"]))
            elif "values" in entry:
                name, item = _decode_map_entry(_as_bytes(value), entry["values"])
                result.setdefault(key, {})[name] = item
            else:
                result[key] = _decode_value(value, entry)


def _decode_map_entry(data: bytes, entry: JsonObject) -> tuple[str, Any]:
    """Return the key (field 1) and the value (field 2) of one entry of a protobuf map."""
    parts = dict(_iter_fields(data))
    name = _as_string(parts.get(1, b""))
    if "items" in entry:
        # Protobuf wraps a list that is a map value in a message.
        return name, [_decode_value(value, entry["items"]) for _, value in _iter_fields(_as_bytes(parts.get(2, b"")))]
    return name, _decode_value(parts.get(2, b""), entry)


def _decode_value(value: int | bytes, entry: JsonObject) -> Any:
    if "ref" in entry:
        return _decode_message(_as_bytes(value), entry["ref"])
    kind = entry["scalar"]
    if kind == "string":
        return _as_string(value)
    if kind in {"integer", "long", "boolean"}:
        if not isinstance(value, int):
            raise _wrong_wire_type()
        if kind == "boolean":
            return bool(value)
        return value - 2 * _INT64_SIGN_BIT if value >= _INT64_SIGN_BIT else value  # Two's complement.
    data = _as_bytes(value)
    if kind == "bytes":
        return base64.b64encode(data).decode()
    if kind == "number":
        if len(data) != 8:
            raise _wrong_wire_type()
        number: float = struct.unpack("<d", data)[0]
        return int(number) if number.is_integer() and abs(number) < _MAX_EXACT_FLOAT else number
    if kind in {"time", "microtime"}:
        return _decode_time(data, "microseconds" if kind == "microtime" else "seconds")
    if kind.startswith("schema-or-"):
        return _decode_schema_union(kind, data)
    parts = dict(_iter_fields(data))
    if kind == "quantity":
        return _as_string(parts.get(1, b"0"))
    if kind == "int-or-string":
        # IntOrString is {1: type (0 for integer, 1 for string), 2: the integer, 3: the string}.
        is_text = parts.get(1) == 1
        return _as_string(parts.get(3, b"")) if is_text else _decode_value(parts.get(2, 0), {"scalar": "integer"})
    # The remaining kind is "any", a message with raw JSON in field 1.
    return _decode_json(_as_bytes(parts.get(1, b"")))


def _decode_time(data: bytes, precision: str) -> str | None:
    """Convert a timestamp message (seconds and nanoseconds since 1970) to RFC 3339. An empty one gives None."""
    if not data:
        return None
    parts = {number: _decode_value(value, {"scalar": "long"}) for number, value in _iter_fields(data)}
    try:
        timestamp = _EPOCH + timedelta(seconds=parts.get(1, 0), microseconds=parts.get(2, 0) // 1000)
    except OverflowError:
        raise ProtobufError("proto: a time is out of range") from None
    return f"{timestamp.replace(tzinfo=None).isoformat(timespec=precision)}Z"


def _decode_schema_union(kind: str, data: bytes) -> Any:
    """Decode a JSONSchemaPropsOrBool, JSONSchemaPropsOrArray or JSONSchemaPropsOrStringArray.

    In the first, field 1 is the boolean and field 2 the schema. In the others, field 1 is the schema and field 2 the
    list. Field 2 wins if it is present.
    """
    fields = list(_iter_fields(data))
    if kind == "schema-or-bool":
        schemas = [value for number, value in fields if number == 2]
        return _decode_message(_as_bytes(schemas[0]), _SCHEMA_TYPE) if schemas else any(value for _, value in fields)
    items = [value for number, value in fields if number == 2]
    if items:
        return [
            _decode_message(_as_bytes(value), _SCHEMA_TYPE) if kind == "schema-or-list" else _as_string(value)
            for value in items
        ]
    return _decode_message(_as_bytes(fields[0][1]), _SCHEMA_TYPE) if fields else None


def _decode_json(data: bytes) -> Any:
    try:
        return orjson.loads(data) if data else None
    except orjson.JSONDecodeError:
        raise ProtobufError("proto: a field that holds JSON does not") from None


def _wrong_wire_type() -> ProtobufError:
    return ProtobufError("proto: wrong wireType for a field")


def _as_bytes(value: int | bytes) -> bytes:
    if not isinstance(value, bytes):
        raise _wrong_wire_type()
    return value


def _as_string(value: int | bytes) -> str:
    try:
        return _as_bytes(value).decode()
    except UnicodeDecodeError:
        raise ProtobufError("proto: a text is not UTF-8") from None


def _iter_fields(data: bytes) -> Iterator[tuple[int, int | bytes]]:
    """Yield (field number, value) for a message. Varints are integers and all other values are bytes."""
    offset = 0
    while offset < len(data):
        tag, offset = _read_varint(data, offset)
        number, wire_type = tag >> 3, tag & 7
        if wire_type == _WIRE_VARINT:
            value, offset = _read_varint(data, offset)
            yield number, value
            continue
        if wire_type == _WIRE_LENGTH_PREFIXED:
            size, offset = _read_varint(data, offset)
        elif wire_type in {_WIRE_FIXED64, _WIRE_FIXED32}:
            size = 8 if wire_type == _WIRE_FIXED64 else 4
        else:
            raise ProtobufError(f"proto: illegal wireType {wire_type}")
        if offset + size > len(data):
            raise ProtobufError("unexpected EOF")
        yield number, data[offset : offset + size]
        offset += size


def _read_varint(data: bytes, offset: int) -> tuple[int, int]:
    """Return the variable-length integer at `offset`, and the offset after it."""
    value = shift = 0
    while True:
        if offset >= len(data):
            raise ProtobufError("unexpected EOF")
        if shift > 63:
            raise ProtobufError("proto: integer overflow")
        byte = data[offset]
        value |= (byte & 0x7F) << shift
        offset += 1
        shift += 7
        if not byte & 0x80:
            return value, offset
