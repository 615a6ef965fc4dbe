"""Pruning, defaulting and validation of custom resources with the structural schema of their CRD.

Pruning, defaulting and the evaluation of CEL rules walk a `Shape`, the sandbox's own form of a schema.

The OpenAPI constraints are validated by jsonschema-rs. The schema is translated first, because that library does not
support `nullable`, `x-kubernetes-int-or-string` or boolean exclusive bounds. The library's errors are converted to
kube-apiserver's messages. `x-kubernetes-list-type` is checked in the module `list_types`.
"""

import copy
from typing import TYPE_CHECKING, Any

import jsonschema_rs

from kube_sandbox.apimachinery.status import Cause, duplicate, go_value, invalid_value, required, unsupported_value
from kube_sandbox.apiserver.builtin.types import OBJECT_META
from kube_sandbox.apiserver.patch.json_patch import json_equal
from kube_sandbox.apiserver.schema.cel import ValidationRule
from kube_sandbox.apiserver.schema.list_types import find_duplicate_items, find_non_object_items
from kube_sandbox.apiserver.schema.shape import STRING, UNSET, Shape, ShapeKind

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from kube_sandbox.apimachinery.types import JsonObject

_SCALAR_KINDS: dict[str, ShapeKind] = {
    "string": "string",
    "integer": "integer",
    "number": "number",
    "boolean": "boolean",
}
# The formats that both kube-apiserver and jsonschema-rs validate under the same name.
_FORMATS = {"date-time", "date", "uuid", "email", "ipv4", "ipv6", "uri", "hostname"}
# The keywords that are copied to JSON Schema without translation.
_STANDARD_KEYWORDS = [
    "enum",
    "multipleOf",
    "maxLength",
    "minLength",
    "pattern",
    "maxItems",
    "minItems",
    "uniqueItems",
    "maxProperties",
    "minProperties",
    "required",
]
_REASONS_THAT_SKIP_CEL = {
    "FieldValueRequired",
    "FieldValueTypeInvalid",
    "FieldValueTooLong",
    "FieldValueTooMany",
    "FieldValueNotSupported",
}

Path = tuple[str | int, ...]


def shape_of_schema(schema: JsonObject, *, root: bool = False) -> Shape:
    """Convert the OpenAPI v3 schema of a CRD version to a `Shape`.

    `root` marks the schema of the whole object, which implicitly has `apiVersion`, `kind` and `metadata`.
    """
    kind = schema.get("type")
    shape = Shape(
        nullable=bool(schema.get("nullable")),
        preserve=bool(schema.get("x-kubernetes-preserve-unknown-fields")),
        embedded=bool(schema.get("x-kubernetes-embedded-resource")),
        atomic=schema.get("x-kubernetes-map-type") == "atomic",
        default=schema.get("default", UNSET),
        rules=tuple(ValidationRule.from_json(entry) for entry in schema.get("x-kubernetes-validations") or ()),
    )
    if schema.get("x-kubernetes-int-or-string"):
        shape.kind = "int-or-string"
    elif kind == "object":
        _fill_object_shape(shape, schema, root=root)
    elif kind == "array":
        shape.kind = "list"
        shape.items = shape_of_schema(schema.get("items") or {})
        if schema.get("x-kubernetes-list-type") == "map":
            shape.keys = tuple(schema.get("x-kubernetes-list-map-keys") or ())
        shape.is_set = schema.get("x-kubernetes-list-type") == "set"
    elif kind == "string" and schema.get("format") == "date-time":
        shape.kind = "time"
    else:
        shape.kind = _SCALAR_KINDS.get(str(kind), "any")
    children = [child for child in (*shape.fields.values(), shape.values, shape.items) if child is not None]
    shape.has_defaults = any(child.default is not UNSET or child.has_defaults for child in children)
    shape.has_rules = bool(shape.rules) or any(child.has_rules for child in children)
    return shape


def _fill_object_shape(shape: Shape, schema: JsonObject, *, root: bool) -> None:
    additional = schema.get("additionalProperties")
    if isinstance(additional, dict):
        shape.kind = "map"
        shape.values = shape_of_schema(additional)
    else:
        shape.kind = "object"
        shape.fields = {key: shape_of_schema(value) for key, value in (schema.get("properties") or {}).items()}
        if additional is True:
            shape.preserve = True
    if root or shape.embedded:
        shape.kind = "object"
        shape.fields = {**shape.fields, "apiVersion": STRING, "kind": STRING, "metadata": OBJECT_META}


def prune_and_default(value: Any, shape: Shape, path: str, unknown: list[str]) -> Any:
    """Prune unknown fields, drop nulls in non-nullable fields and set defaults. Return the result.

    Args:
        value: The parsed JSON value. It is modified in place.
        shape: The shape of the value.
        path: The field path of the value.
        unknown: Receives the paths of the pruned fields.
    """
    if shape.kind in {"object", "map"}:
        if not isinstance(value, dict):
            return value
        for key in list(value):
            child = shape.fields.get(key) or shape.values
            item = value[key]
            if child is None:
                if not shape.preserve:
                    unknown.append(f"{path}.{key}" if path else key)
                    del value[key]
                continue
            if child.name == "ObjectMeta":
                continue  # The CRD's schema does not apply to metadata.
            if item is None:
                if not child.nullable:
                    del value[key]
                continue
            if isinstance(item, dict | list):
                value[key] = prune_and_default(item, child, f"{path}.{key}" if path else key, unknown)
        if shape.has_defaults:
            for key, child in shape.fields.items():
                if child.default is not UNSET and key not in value:
                    item = copy.deepcopy(child.default)
                    value[key] = prune_and_default(item, child, f"{path}.{key}" if path else key, unknown)
        return value
    if isinstance(value, list):
        # If the schema does not expect a list here, the items are pruned with the shape of the field itself.
        item_shape = shape.items if shape.kind == "list" and shape.items is not None else shape
        return [prune_and_default(item, item_shape, f"{path}[{index}]", unknown) for index, item in enumerate(value)]
    if isinstance(value, dict) and shape.kind != "any" and not shape.preserve:
        # The schema does not expect an object here, so all of its fields are unknown.
        unknown.extend(f"{path}.{key}" for key in value)
        value.clear()
    return value


def to_json_schema(schema: JsonObject) -> JsonObject:
    """Translate a CRD schema to standard JSON Schema."""
    translated: JsonObject = {key: schema[key] for key in _STANDARD_KEYWORDS if key in schema}
    kind = schema.get("type")
    kinds: list[str] = [kind] if kind else []
    if schema.get("x-kubernetes-int-or-string"):
        kinds = ["integer", "string"]
    if schema.get("nullable") and kinds:
        kinds.append("null")
        if "enum" in translated and None not in translated["enum"]:
            translated["enum"] = [*translated["enum"], None]
    if kinds:
        translated["type"] = kinds
    if schema.get("format") in _FORMATS:
        translated["format"] = schema["format"]
    for bound, exclusive in (("maximum", "exclusiveMaximum"), ("minimum", "exclusiveMinimum")):
        if bound in schema:
            # `maximum: 5` with `exclusiveMaximum: true` becomes `exclusiveMaximum: 5`.
            translated[exclusive if schema.get(exclusive) is True else bound] = schema[bound]
    if schema.get("properties"):
        translated["properties"] = {key: to_json_schema(value) for key, value in schema["properties"].items()}
    if isinstance(schema.get("additionalProperties"), dict):
        translated["additionalProperties"] = to_json_schema(schema["additionalProperties"])
    if isinstance(schema.get("items"), dict):
        translated["items"] = to_json_schema(schema["items"])
    for keyword in ("allOf", "anyOf", "oneOf"):
        # An int-or-string schema uses these keywords to list its two types, which `type` already covers.
        if schema.get(keyword) and not schema.get("x-kubernetes-int-or-string"):
            translated[keyword] = [to_json_schema(item) for item in schema[keyword]]
    if schema.get("not"):
        translated["not"] = to_json_schema(schema["not"])
    return translated


class StructuralSchema:
    """The compiled schema of one version of a custom resource."""

    def __init__(self, openapi: JsonObject, *, replicas_path: str | None = None) -> None:
        """Compile a schema. `replicas_path` is the `specReplicasPath` of the scale subresource, if there is one."""
        self.openapi = openapi
        self.shape = shape_of_schema(openapi, root=True)
        translated = to_json_schema(openapi)
        # apiVersion, kind and metadata are validated separately.
        for key in ("apiVersion", "kind", "metadata"):
            translated.get("properties", {}).pop(key, None)
        self._validator = jsonschema_rs.Draft202012Validator(translated, validate_formats=True)
        self._replicas_path = replicas_path.strip(".").split(".") if replicas_path else None

    def validate(self, body: JsonObject, old: JsonObject | None, earlier: Iterable[Cause] = ()) -> list[Cause]:
        """Validate an object against the schema and its CEL rules.

        Invalid values that an update does not change are accepted (validation ratcheting).

        Args:
            body: The object as it would be stored.
            old: The stored object, or None on create.
            earlier: Errors found so far. Some kinds of errors prevent the CEL rules from being evaluated.
        """
        causes_with_paths = [] if self._validator.is_valid(body) else _convert_errors(self._validator.iter_errors(body))
        causes_with_paths += [
            (duplicate(format_path(path), value), path)
            for path, value in find_duplicate_items(body, self.shape, path=())
        ]
        causes_with_paths += [
            (invalid_value(format_path(path), value, "must be an object for an array of list-type map"), path)
            for path, value in find_non_object_items(body, self.shape, path=())
        ]
        if old is not None:
            causes_with_paths = [
                (cause, path) for cause, path in causes_with_paths if not _is_unchanged(body, old, path)
            ]
        causes = [cause for cause, _ in causes_with_paths]
        causes += self._validate_scale_replicas(body)
        if self.shape.has_rules:
            if any(cause.reason in _REASONS_THAT_SKIP_CEL for cause in (*earlier, *causes)):
                causes.append(
                    Cause(
                        "FieldValueInvalid",
                        "Invalid value: null: some validation rules were not checked because the object was invalid; "
                        "correct the existing errors to complete validation",
                        "<nil>",
                    )
                )
            else:
                causes += validate_cel_rules(body, old, self.shape)
        return causes

    def _validate_scale_replicas(self, body: JsonObject) -> list[Cause]:
        """Check that the replicas field of the scale subresource is an integer, with kube-apiserver's message."""
        if self._replicas_path is None:
            return []
        value: Any = body
        for key in self._replicas_path:
            value = value.get(key) if isinstance(value, dict) else None
        if value is None or (isinstance(value, int) and not isinstance(value, bool)):
            return []
        path = "." + ".".join(self._replicas_path)
        display_value = int(value) if isinstance(value, float) and value.is_integer() else value
        go_type = "float64" if isinstance(value, float) else {"boolean": "bool"}.get(type_name(value), type_name(value))
        text = display_value if isinstance(display_value, str) else go_value(display_value)
        return [invalid_value(path, 0, f"{path} accessor error: {text} is of the type {go_type}, expected int64")]


def validate_cel_rules(body: JsonObject, old: JsonObject | None, shape: Shape) -> list[Cause]:
    """Evaluate all CEL rules of an object and return the violations."""
    causes: list[Cause] = []
    _walk_rules(body, UNSET if old is None else old, shape, path="", causes=causes)
    return causes


def _walk_rules(value: Any, old: Any, shape: Shape, path: str, causes: list[Cause]) -> None:
    """Append the violations in `value` and its children to `causes`. `old` is UNSET if there is no previous value."""
    if not shape.has_rules:
        return
    if value is None and shape.nullable:
        return
    for rule in shape.rules:
        causes += rule.validate(value, old, shape, path, updating=old is not UNSET)
    if isinstance(value, dict):
        for key, item in value.items():
            child = shape.field(key)
            if child is not None and child.has_rules:
                old_value = old.get(key, UNSET) if isinstance(old, dict) else UNSET
                _walk_rules(item, old_value, child, f"{path}.{key}" if path else key, causes)
    elif isinstance(value, list) and shape.items is not None and shape.items.has_rules:
        for index, item in enumerate(value):
            old_value = UNSET
            if shape.keys and isinstance(old, list) and isinstance(item, dict):
                # Old and new items can only be correlated in map-type lists.
                old_value = next(
                    (old_item for old_item in old if all(old_item.get(key) == item.get(key) for key in shape.keys)),
                    UNSET,
                )
            _walk_rules(item, old_value, shape.items, f"{path}[{index}]", causes)


def format_path(path: Path) -> str:
    """Format a path for error messages, for example `spec.parts[0].name`."""
    text = ""
    for part in path:
        if isinstance(part, int):
            text += f"[{part}]"
        else:
            text += f".{part}" if text else str(part)
    return text


def type_name(value: Any) -> str:
    """Return the JSON Schema type of a value."""
    if value is None:
        return "null"
    if isinstance(value, bool):
        return "boolean"
    if isinstance(value, int):
        return "integer"
    if isinstance(value, float):
        return "number"
    if isinstance(value, str):
        return "string"
    return "array" if isinstance(value, list) else "object"


def _convert_errors(errors: Iterable[Any]) -> list[tuple[Cause, Path]]:
    """Convert jsonschema-rs errors to causes, each with the path of the invalid or missing field."""
    causes: list[tuple[Cause, Path]] = []
    wrong_type: set[Path] = set()
    for error in errors:
        path: Path = tuple(error.instance_path)
        cause = _convert_error(error, path)
        if error.kind.name == "type":
            wrong_type.add(path)
        # The library reports a missing field at the path of its parent.
        field_path = path if error.kind.name != "required" else (*path, error.kind.property)
        causes.append((cause, field_path))
    # If a value has the wrong type, report only that error.
    return [
        (cause, path) for cause, path in causes if path not in wrong_type or cause.reason == "FieldValueTypeInvalid"
    ]


def _convert_error(error: Any, path: Path) -> Cause:
    kind = error.kind
    name = kind.name
    field = format_path(path)
    value = error.instance
    location = field or "<root>"
    if name == "type":
        expected = ",".join(item for item in kind.types if item != "null")
        actual = go_value(type_name(value))
        return Cause(
            "FieldValueTypeInvalid",
            f"Invalid value: {actual}: {location} in body must be of type {expected}: {actual}",
            field,
        )
    if name == "required":
        return required(format_path((*path, kind.property)))
    if name == "enum":
        options = [item for item in kind.options if item is not None]
        return unsupported_value(field, value, options)
    if name == "format":
        display_value = go_value(value)
        return Cause(
            "FieldValueTypeInvalid",
            f"Invalid value: {display_value}: {location} in body must be of type {kind.format}: {display_value}",
            field,
        )
    if name == "maxLength":
        return Cause("FieldValueTooLong", f"Too long: may not be more than {kind.limit} bytes", field)
    if name in {"maxItems", "maxProperties"}:
        return Cause("FieldValueTooMany", f"Too many: {len(value)}: must have at most {kind.limit} items", field)
    # The messages are built lazily, because each kind of error has only its own attributes.
    messages: dict[str, Callable[[], str]] = {
        "maximum": lambda: f"should be less than or equal to {_format_number(kind.limit)}",
        "exclusiveMaximum": lambda: f"should be less than {_format_number(kind.limit)}",
        "minimum": lambda: f"should be greater than or equal to {_format_number(kind.limit)}",
        "exclusiveMinimum": lambda: f"should be greater than {_format_number(kind.limit)}",
        "minLength": lambda: f"should be at least {kind.limit} chars long",
        "pattern": lambda: f"should match '{kind.pattern}'",
        "minItems": lambda: f"should have at least {kind.limit} items",
        "minProperties": lambda: f"should have at least {kind.limit} properties",
        "multipleOf": lambda: f"should be a multiple of {_format_number(kind.multiple_of)}",
        "uniqueItems": lambda: "shouldn't contain duplicates",
        "anyOf": lambda: "must validate at least one schema (anyOf)",
        "oneOfNotValid": lambda: "must validate one and only one schema (oneOf). Found none valid",
        "oneOfMultipleValid": lambda: "must validate one and only one schema (oneOf). Found 2 valid alternatives",
        "not": lambda: "must not validate the schema (not)",
    }
    message = messages.get(name)
    return invalid_value(field, value, f"{location} in body {message() if message else error.message}")


def _format_number(value: Any) -> str:
    return f"{value:g}" if isinstance(value, float) else str(value)


def _is_unchanged(body: Any, old: Any, path: Path) -> bool:
    """Return whether the value at a path is equal in both objects or missing from both."""
    for part in path:
        if isinstance(part, int):
            if not (isinstance(body, list) and isinstance(old, list) and part < len(body) and part < len(old)):
                return False
            body, old = body[part], old[part]
            continue
        if not isinstance(body, dict) or not isinstance(old, dict):
            return False
        if part not in body:
            return part not in old
        if part not in old:
            return False
        body, old = body[part], old[part]
    return json_equal(body, old)
