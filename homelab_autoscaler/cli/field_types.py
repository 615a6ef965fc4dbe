"""Gives each value of a manifest the type of its field, and explains the values that do not fit.

The YAML loader returns text. The CRD's schema decides whether `on` is a boolean or the argument of a script.
"""

import re
from functools import cache
from typing import TYPE_CHECKING, Any, Final

from homelab_api import names
from homelab_api.conditions import sanitize_message
from homelab_api.crd.openapi import object_schema
from homelab_api.meta import abbreviate
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.runtime.webhook.admission import field_path
from homelab_autoscaler.util.yaml_text import Unquoted, as_kubectl_reads, kubectl_value

if TYPE_CHECKING:
    from collections.abc import Mapping

    from pydantic import ValidationError

    from homelab_api.meta import JsonObject

type _Path = tuple[str | int, ...]

_MODELS: Final = {model.resource.kind: model for model in (Group, Node, NodeClaim)}
_TEXT: Final = {"type": "string"}
_TEXT_MAP: Final = {"type": "object", "additionalProperties": _TEXT | {"nullable": True}}
_METADATA: Final = {
    "type": "object",
    "properties": {"name": _TEXT, "namespace": _TEXT, "labels": _TEXT_MAP, "annotations": _TEXT_MAP},
}
_EXPECTED: Final = {
    "string": "text. Put it in quotes",
    "boolean": "true or false",
    "integer": "a whole number, without a unit",
    "number": "a number, with a decimal point and without a unit",
    "object": "a mapping. Indent its fields below the key, or write {} for none",
    "array": "a list",
}


class FieldTypeError(ValueError):
    """A value cannot have the type of its field. The message has the field, the value and the fix."""


def with_field_types(manifest: JsonObject, notes: list[str]) -> JsonObject:
    """Return a loaded manifest with typed values. A field without a schema gets the type that kubectl would send.

    Args:
        manifest: A document from `yaml_text`.
        notes: Receives a sentence for each value that is clear, but that the API server rejects from kubectl.

    Raises:
        FieldTypeError: A value does not fit its field.
    """
    schema = _manifest_schema(str(manifest.get("apiVersion")).partition("/")[0], str(manifest.get("kind")))
    body: JsonObject = _convert(manifest, schema, (), notes)
    return body


def describe_invalid(error: ValidationError) -> str:
    """Return the field, the value and the fix of the first problem that a model has found in a manifest."""
    detail = error.errors()[0]
    return sanitize_message(f"{field_path(detail['loc'])}{_describe_problem(detail)}")


def _describe_problem(detail: Mapping[str, Any]) -> str:
    context = detail.get("ctx", {})
    match detail["type"]:
        case "missing":
            return " is missing. Add it"
        case "enum":
            return f" is {_show(detail['input'])}. Use {context['expected']}"
        case "value_error":
            return f": {context['error']}"
        case _:
            return f" is {_show(detail['input'])}, which is not allowed. Correct or remove it"


@cache
def _manifest_schema(group: str, kind: str) -> JsonObject:
    properties: JsonObject = {"apiVersion": _TEXT, "kind": _TEXT, "metadata": _METADATA}
    if group == names.GROUP and kind in _MODELS:
        properties |= object_schema(_MODELS[kind], skip=frozenset({"metadata", "status"}))["properties"]
    elif kind in {"Secret", "ConfigMap"}:
        properties |= dict.fromkeys(("data", "stringData", "binaryData"), _TEXT_MAP)
    return {"type": "object", "properties": properties}


def _types(schema: JsonObject) -> tuple[str, ...]:
    """Return the types that the API server accepts. The first one is preferred."""
    if "type" in schema:
        return (schema["type"],)
    if "items" in schema:
        return ("array", "string", "number")
    return ("string", "integer" if schema.get("x-kubernetes-int-or-string") else "number")


def _convert(value: Any, schema: JsonObject | None, path: _Path, notes: list[str]) -> Any:
    if schema is None or (value is None and schema.get("nullable")):
        return as_kubectl_reads(value)
    types = _types(schema)
    if isinstance(value, dict) and "object" in types:
        fields = {key: schema.get("properties", {}).get(key, schema.get("additionalProperties")) for key in value}
        return {
            str(key): _convert(value[key], field, (*path, str(key)), notes)
            for key, field in fields.items()
            if value[key] is not None or field is None or field.get("nullable")  # The API server drops it too.
        }
    if isinstance(value, list) and "array" in types:
        return [_convert(item, schema["items"], (*path, index), notes) for index, item in enumerate(value)]
    if isinstance(value, str) and (scalar := _convert_scalar(value, types, path, notes)) is not None:
        return scalar
    expected = _EXPECTED[types[0]]
    if types == ("array",):
        is_text = isinstance(value, str)
        expected += f". Write [{abbreviate(value)}]" if is_text else '. Start each entry with "- "'
    raise FieldTypeError(sanitize_message(f"{field_path(path)} is {_show(value)}, but must be {expected}"))


def _convert_scalar(text: str, types: tuple[str, ...], path: _Path, notes: list[str]) -> str | float | None:
    """Return the value of a scalar, or None if it has none of the types."""
    subject, value = sanitize_message(f"{field_path(path)} is {_show(text)}"), kubectl_value(text)
    if isinstance(value, float) and value.is_integer():
        value = int(value)  # As in the JSON that kubectl sends.
    value_types = {bool: ["boolean"], int: ["integer", "number"], float: ["number"]}.get(type(value), [])
    fits = any(name in types for name in value_types)
    if "string" in types and not (fits and isinstance(text, Unquoted)):
        if isinstance(text, Unquoted):
            kind = "boolean" if isinstance(value, bool) else "number"
            notes.append(f'{subject}, which kubectl reads as a {kind}. It is used as text. Write "{text}"')
        return str(text)
    if not fits:
        return None if text else ""  # homecluster-dev/homelab-autoscaler used "" for an unset field.
    if re.fullmatch(r"0[0-9]+", text) and value != int(text):
        raise FieldTypeError(f"{subject}, which kubectl reads as {value}. Remove the leading zero")
    if not isinstance(text, Unquoted):
        notes.append(f"{subject}, which kubectl reads as text. Remove the quotes")
    return value


def _show(value: object) -> str:
    """Return a value for a message. The content of a list or mapping is left out, because it may be secret."""
    if value is None or isinstance(value, dict | list):
        return "empty" if value is None else "a list" if isinstance(value, list) else "a mapping"
    return abbreviate(value) if isinstance(value, Unquoted) else f'"{abbreviate(str(value))}"'
