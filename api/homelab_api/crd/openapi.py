"""Converts a pydantic model to the structural OpenAPI schema that a CustomResourceDefinition requires.

A structural schema cannot contain references, so nested models are inlined. Field descriptions come from the docstrings
below the fields. They are parsed from the source code here, so that importing the types stays fast.
"""

import importlib
import inspect
import types
from datetime import datetime, timedelta
from enum import StrEnum
from functools import cache
from typing import TYPE_CHECKING, Annotated, Any, Final, Union, get_args, get_origin

from homelab_api.docstrings import field_descriptions
from homelab_api.meta import MAX_SCALAR_LENGTH, KubeModel, format_duration
from homelab_api.schema import (
    DURATION_RULE,
    AnyObject,
    Bounds,
    CelRule,
    ExplicitDefault,
    IntOrString,
    ListOrItem,
    ListType,
    NoDefault,
    Nullable,
    NumberOrString,
    OneOf,
    OptionalInCrd,
    Pattern,
    SchemaFrom,
)

if TYPE_CHECKING:
    from pydantic import BaseModel
    from pydantic.fields import FieldInfo

    from homelab_api.meta import JsonObject

_DEFAULT_MAX_LENGTH: Final = 1024
_SCALARS: Final[dict[type, JsonObject]] = {
    bool: {"type": "boolean"},
    int: {"type": "integer", "format": "int64"},
    float: {"type": "number"},
    str: {"type": "string", "maxLength": _DEFAULT_MAX_LENGTH},
    datetime: {"type": "string", "format": "date-time", "maxLength": MAX_SCALAR_LENGTH},
}
_WITHOUT_TYPE: Final = {"x-kubernetes-preserve-unknown-fields": True}
_NO_OTHER_TYPES: Final = {"maxItems": 0, "maxProperties": 0, "not": {"enum": [True, False, [], {}]}}
"""Leaves only strings and numbers for a field without a type."""
_MARKERS: Final = (
    AnyObject,
    Bounds,
    IntOrString,
    ListOrItem,
    ListType,
    Nullable,
    NumberOrString,
    OneOf,
    Pattern,
    CelRule,
    SchemaFrom,
    ExplicitDefault,
)
"""The kinds of `Annotated[...]` metadata that affect the schema. Other metadata is ignored."""


class SchemaError(TypeError):
    """A model cannot be expressed as a structural schema."""


@cache
def model_description(model: type[BaseModel]) -> str:
    """Return the model's class docstring."""
    return inspect.cleandoc(model.__doc__ or "")


def object_schema(model: type[KubeModel], *, defaults: bool = True, skip: frozenset[str] = frozenset()) -> JsonObject:
    """Return the OpenAPI schema of a model.

    Args:
        model: The model to convert.
        defaults: Whether to emit the Python defaults as schema defaults. Pass False for a status.
        skip: Names of fields to omit.

    Raises:
        SchemaError: A field has no description, or its type has no structural schema.
    """
    descriptions = field_descriptions(model)
    properties: JsonObject = {}
    required: list[str] = []
    for name, field in model.model_fields.items():
        if name in skip:
            continue
        if name not in descriptions:
            raise SchemaError(f"{model.__name__}.{name} has no description: write a docstring below the field")
        json_name = field.alias or name
        schema = _value_schema(f"{model.__name__}.{name}", field.annotation, field.metadata, defaults=defaults)
        properties[json_name] = {"description": descriptions[name], **schema}
        if field.is_required() and OptionalInCrd() not in field.metadata:
            required.append(json_name)
        elif defaults and NoDefault() not in field.metadata:
            properties[json_name] |= _default_keyword(field)
    schema = {"type": "object", "description": model_description(model), "properties": properties}
    if required:
        schema["required"] = required
    return schema | _validations(list(model.rules))


def nested_models(model: type[KubeModel]) -> dict[str, type[KubeModel]]:
    """Return the model of each field that holds an object or a list of objects, keyed by the field's JSON name."""
    nested = {}
    for name, field in model.model_fields.items():
        annotation, markers = _unwrap(field.annotation, field.metadata)
        if get_origin(annotation) is list:
            annotation, markers = _unwrap(get_args(annotation)[0], markers=[])
        schema_from = next((marker for marker in markers if isinstance(marker, SchemaFrom)), None)
        field_type = _resolve_model(schema_from.model) if schema_from else annotation
        if isinstance(field_type, type) and issubclass(field_type, KubeModel):
            nested[field.alias or name] = field_type
    return nested


def _without_description(field: JsonObject) -> JsonObject:
    """Drop all descriptions, and the `message` of each rule that has a `messageExpression`, to save space."""
    shortened = {key: value for key, value in field.items() if key != "description"}
    if "properties" in field:
        shortened["properties"] = {name: _without_description(inner) for name, inner in field["properties"].items()}
    for rule in shortened.get("x-kubernetes-validations", ()):
        if "messageExpression" in rule:
            rule.pop("message", None)
    return shortened


def _value_schema(path: str, annotation: Any, markers: list[Any], *, defaults: bool) -> JsonObject:
    """Return the schema of a type with its markers applied. `path` names the field in error messages."""
    annotation, markers = _unwrap(annotation, markers)
    schema_from = next((marker for marker in markers if isinstance(marker, SchemaFrom)), None)
    if any(isinstance(marker, AnyObject) for marker in markers):
        return {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    schema_type = _resolve_model(schema_from.model) if schema_from else annotation
    schema = _type_schema(path, schema_type, defaults=defaults)
    if schema_from and not schema_from.described:
        schema["properties"] = {name: _without_description(field) for name, field in schema["properties"].items()}
    rules_of_type = schema.pop("x-kubernetes-validations", [])
    for marker in markers:
        _apply_marker(schema, marker)
    return schema | _validations([marker for marker in markers if isinstance(marker, CelRule)], rules_of_type)


def _apply_marker(schema: JsonObject, marker: object) -> None:
    match marker:
        case Bounds() | Pattern():
            schema |= marker.to_json()
        case OneOf():
            schema["enum"] = [str(value) for value in marker.values]
            schema.pop("maxLength", None)
        case IntOrString():
            del schema["type"]
            schema["x-kubernetes-int-or-string"] = True
        case NumberOrString():
            del schema["type"]
            schema |= _WITHOUT_TYPE | _NO_OTHER_TYPES
        case ListOrItem():
            del schema["type"]
            schema |= _WITHOUT_TYPE | {"maxLength": schema["items"]["maxLength"]}
        case Nullable():
            schema["nullable"] = True
        case ListType():
            schema["x-kubernetes-list-type"] = marker.kind
            if marker.keys:
                schema["x-kubernetes-list-map-keys"] = list(marker.keys)


def _resolve_model(model: type | str) -> type:
    """Return the model class, importing it if it is given as `module:Class`."""
    if isinstance(model, type):
        return model
    module, _, name = model.partition(":")
    resolved = getattr(importlib.import_module(module), name)
    assert isinstance(resolved, type)
    return resolved


def _unwrap(annotation: Any, markers: list[Any]) -> tuple[Any, list[Any]]:
    """Strip `Annotated[...]` and `| None` from a type. Return the bare type and its markers, innermost first."""
    outer = [marker for marker in markers if isinstance(marker, _MARKERS)]
    origin = get_origin(annotation)
    if origin is Annotated:
        inner, *own = get_args(annotation)
        return _unwrap(inner, [*own, *outer])
    if origin in (Union, types.UnionType):
        (inner,) = [entry for entry in get_args(annotation) if entry is not type(None)]
        return _unwrap(inner, outer)
    return annotation, outer


def _type_schema(path: str, annotation: Any, *, defaults: bool) -> JsonObject:
    """Return the schema of a bare type, which is not wrapped in `Annotated[...]` or `| None`."""
    origin = get_origin(annotation)
    arguments = get_args(annotation)
    if origin is list:
        return {"type": "array", "items": _value_schema(f"{path}[]", arguments[0], markers=[], defaults=defaults)}
    if origin is dict and arguments[1] is not Any:
        values = _value_schema(f"{path}[]", arguments[1], markers=[], defaults=defaults)
        return {"type": "object", "additionalProperties": values}
    if annotation in _SCALARS:
        return dict(_SCALARS[annotation])
    if annotation is timedelta:
        # Users often forget the unit. With int-or-string, a bare number reaches the CEL rule, which explains the fix.
        return {"x-kubernetes-int-or-string": True, "maxLength": 32} | _validations([DURATION_RULE])
    if isinstance(annotation, type) and issubclass(annotation, StrEnum):
        return {"type": "string", "enum": [entry.value for entry in annotation]}
    if isinstance(annotation, type) and issubclass(annotation, KubeModel):
        schema = object_schema(annotation, defaults=defaults)
        schema.pop("description")  # The description of the field applies, not that of its class.
        return schema
    raise SchemaError(f"{path}: {annotation} has no structural schema: use a model, or mark it with SchemaFrom")


def _validations(rules: list[CelRule], existing: list[JsonObject] | None = None) -> JsonObject:
    """Return the `x-kubernetes-validations` keyword for `existing` followed by `rules`, or {} if both are empty."""
    validations = list(existing or [])
    for rule in rules:
        # A rule that extends an earlier one replaces it.
        validations = [earlier for earlier in validations if not rule.rule.startswith(f"{earlier['rule']} && ")]
        entry = {"rule": rule.rule, "message": rule.message}
        if rule.expression:
            entry["messageExpression"] = rule.expression
        if rule.field_path:
            entry["fieldPath"] = rule.field_path
        if rule.reason:
            entry["reason"] = rule.reason
        validations.append(entry)
    return {"x-kubernetes-validations": validations} if validations else {}


def _default_keyword(field: FieldInfo) -> JsonObject:
    """Return the `default` keyword for a field, or {} if the default is equivalent to omitting the field."""
    value = field.get_default(call_default_factory=True)
    if field.is_required() or value is None:
        return {}
    is_zero_value = value in ("", 0, False, [], {})
    if is_zero_value and not any(isinstance(marker, ExplicitDefault) for marker in field.metadata):
        return {}
    return {"default": _to_json_value(value)}


def _to_json_value(value: object) -> object:
    match value:
        case KubeModel():
            # Omit nested fields that have their own default. The API server fills those in.
            defaulted = {
                name
                for name, field in type(value).model_fields.items()
                if not field.is_required() and getattr(value, name) == field.get_default(call_default_factory=True)
            }
            return value.model_dump(mode="json", by_alias=True, exclude_none=True, exclude=defaulted)
        case list():
            return [_to_json_value(entry) for entry in value]
        case timedelta():
            return format_duration(value)
        case StrEnum():
            return value.value
        case _:
            return value
