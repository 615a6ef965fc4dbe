"""Typed decoding of built-in kinds and object metadata, emulating Go's JSON decoder.

Unknown fields are dropped and reported, nulls are treated as absent, and a value of the wrong type is an error.
Timestamps are normalized. Fields without `omitempty` are set to their zero values.
"""

import base64
import binascii
import re
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any

from kube_sandbox.apimachinery.quantity import canonical_quantity
from kube_sandbox.apiserver.schema.shape import ZERO_SCALARS

if TYPE_CHECKING:
    from kube_sandbox.apiserver.schema.shape import Shape

_TIME = re.compile(r"\d{4}-\d\d-\d\d[Tt]\d\d:\d\d:\d\d(\.\d+)?([Zz]|[+-]\d\d:\d\d)")
_MICRO_TIME = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}(Z|[+-]\d\d:\d\d)")
_QUANTITY = re.compile(r"[+-]?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?")


class DecodeError(ValueError):
    """Go's decoder would reject a value. The message imitates Go's."""


def decode(value: Any, shape: Shape, path: str, unknown: list[str], go_field: str = "") -> Any:
    """Decode a value into its stored form. Dictionaries may be modified in place.

    Args:
        value: The parsed JSON value.
        shape: The expected shape.
        path: The field path for reporting unknown fields, for example `spec.containers[0]`.
        unknown: Receives the paths of the unknown fields that were dropped.
        go_field: The field as Go's error messages name it: the innermost struct, followed by the path from the root of
            the object. For example `PodSpec.spec.containers`.

    Raises:
        DecodeError: A value has the wrong type, or a timestamp, quantity or base64 string is malformed.
    """
    kind = shape.kind
    if kind == "any":
        return value
    if kind == "object":
        return _decode_object(value, shape, path, unknown, go_field)
    if kind == "list":
        if not isinstance(value, list):
            raise _type_error(value, go_field, _go_type(shape))
        items = shape.items
        assert items is not None
        return [
            zero_value(items) if item is None else decode(item, items, f"{path}[{index}]", unknown, go_field)
            for index, item in enumerate(value)
        ]
    if kind == "map":
        if not isinstance(value, dict):
            raise _type_error(value, go_field, _go_type(shape))
        values = shape.values
        assert values is not None
        if values.kind == "string" and all(type(item) is str for item in value.values()):
            return value  # Fast path for maps such as labels.
        for key, item in value.items():
            if item is None:
                value[key] = zero_value(values)
            else:
                value[key] = decode(item, values, f"{path}.{key}" if path else key, unknown, go_field)
        return value
    return _decode_scalar(value, shape, go_field)


def zero_value(shape: Shape) -> Any:
    """Return the Go zero value of a shape, which replaces a null in a list or map."""
    if shape.kind == "object":
        return _decode_object({}, shape, path="", unknown=[], go_field="")
    zeros: dict[str, Any] = {**ZERO_SCALARS, "bytes": "", "number": 0}
    if shape.kind in {"list", "map"}:
        return [] if shape.kind == "list" else {}
    return zeros.get(shape.kind)


def _decode_object(value: Any, shape: Shape, path: str, unknown: list[str], go_field: str) -> Any:
    if not isinstance(value, dict):
        raise _type_error(value, go_field, _go_type(shape))
    fields = shape.fields
    omit_empty = shape.omit_empty
    _, dot, parent_path = go_field.partition(".")
    field_prefix = f"{shape.name}.{parent_path}{dot}"
    for key in list(value):
        child = fields.get(key)
        item = value[key]
        if child is None:
            is_type_meta = not path and key in {"apiVersion", "kind"}
            if not is_type_meta:
                unknown.append(f"{path}.{key}" if path else key)
                del value[key]
            continue
        if item is None:
            del value[key]
            continue
        if child.kind == "string" and type(item) is str:
            # Fast path: a string needs no decoding.
            if not item and key in omit_empty:
                del value[key]
            continue
        decoded = decode(item, child, f"{path}.{key}" if path else key, unknown, f"{field_prefix}{key}")
        if not decoded and (key in omit_empty or child.kind in {"list", "map"}):
            # Storage does not distinguish an empty list or map from a missing one.
            del value[key]
        else:
            value[key] = decoded
    for key, zero in shape.zero.items():
        if key not in value:
            child = fields.get(key)
            # `{}` stands for a struct, whose own fields need their zero values too.
            value[key] = (
                _decode_object({}, child, path, unknown=[], go_field="") if zero == {} and child is not None else zero
            )
    return value


def _decode_scalar(value: Any, shape: Shape, go_field: str) -> Any:
    kind = shape.kind
    if kind == "string":
        if not isinstance(value, str):
            raise _type_error(value, go_field, "string")
        return value
    if kind in {"integer", "long"}:
        return _decode_integer(value, go_field, "int64" if kind == "long" else "int32")
    if kind == "boolean":
        if not isinstance(value, bool):
            raise _type_error(value, go_field, "bool")
        return value
    if kind == "number":
        if isinstance(value, bool) or not isinstance(value, int | float):
            raise _type_error(value, go_field, "float64")
        return value
    if kind == "time":
        return _decode_time(value, go_field)
    if kind == "microtime":
        return _decode_micro_time(value, go_field)
    if kind == "quantity":
        if isinstance(value, bool) or not isinstance(value, int | float | str):
            raise _type_error(value, go_field, "string")
        text = f"{value:g}" if isinstance(value, float) else str(value)
        if not _QUANTITY.fullmatch(text):
            raise DecodeError(
                "quantities must match the regular expression '^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'"
            )
        try:
            return canonical_quantity(text)
        except ValueError as error:
            raise DecodeError(str(error)) from None
    if kind == "int-or-string":
        return value if isinstance(value, str) else _decode_integer(value, go_field, "int32")
    return _decode_bytes(value, go_field)


def _decode_integer(value: Any, go_field: str, go_type: str) -> int:
    if isinstance(value, bool) or not isinstance(value, int | float):
        raise _type_error(value, go_field, go_type)
    limit = 2 ** (63 if go_type == "int64" else 31)
    if isinstance(value, float) or not -limit <= value < limit:
        raise DecodeError(f"json: cannot unmarshal number {value} into Go struct field {go_field} of type {go_type}")
    return value


def _decode_time(value: Any, go_field: str) -> str:
    if not isinstance(value, str):
        raise _type_error(value, go_field, "string")
    if not value:
        raise DecodeError('parsing time "" as "2006-01-02T15:04:05Z07:00": cannot parse "" as "2006"')
    timestamp = _parse_timestamp(value, _TIME, "2006-01-02T15:04:05Z07:00")
    return timestamp.replace(microsecond=0, tzinfo=None).isoformat() + "Z"


def _decode_micro_time(value: Any, go_field: str) -> str:
    if not isinstance(value, str):
        raise _type_error(value, go_field, "string")
    timestamp = _parse_timestamp(value, _MICRO_TIME, "2006-01-02T15:04:05.000000Z07:00")
    return timestamp.replace(tzinfo=None).isoformat(timespec="microseconds") + "Z"


def _parse_timestamp(value: str, pattern: re.Pattern[str], layout: str) -> datetime:
    """Parse a timestamp into UTC. `layout` is the format in Go's notation, and only appears in the error."""
    try:
        if pattern.fullmatch(value):
            return datetime.fromisoformat(value.upper()).astimezone(UTC)
    except ValueError, OverflowError:
        pass
    raise DecodeError(f'parsing time "{value}" as "{layout}": cannot parse "{value}" as "{layout}"')


def _decode_bytes(value: Any, go_field: str) -> str:
    if isinstance(value, list):
        numbers = [0 if item is None else item for item in value]
        if all(type(item) is int and 0 <= item < 256 for item in numbers):
            # Go also accepts a list of numbers for []byte.
            return base64.b64encode(bytes(numbers)).decode()
    if not isinstance(value, str):
        raise _type_error(value, go_field, "[]uint8")
    try:
        base64.b64decode(value, validate=True)
    except binascii.Error, ValueError:
        bad_index = next(
            (index for index, char in enumerate(value) if not (char.isalnum() or char in "+/=")), len(value)
        )
        raise DecodeError(f"illegal base64 data at input byte {bad_index}") from None
    return value


def json_type(value: Any) -> str:
    """Return the name that Go's decoder uses for the JSON type of a value."""
    if isinstance(value, bool):
        return "bool"
    if isinstance(value, int | float):
        return "number"
    if isinstance(value, str):
        return "string"
    return "array" if isinstance(value, list) else "object"


def _go_type(shape: Shape) -> str:
    if shape.kind == "list":
        assert shape.items is not None
        return f"[]{_go_type(shape.items)}"
    if shape.kind == "map":
        assert shape.values is not None
        return f"map[string]{_go_type(shape.values)}"
    return f"v1.{shape.name}" if shape.name else shape.kind


def _type_error(value: Any, go_field: str, go_type: str) -> DecodeError:
    return DecodeError(f"json: cannot unmarshal {json_type(value)} into Go struct field {go_field} of type {go_type}")
