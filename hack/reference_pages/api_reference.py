"""Renders the API reference from the API types, the enums and the label and taint keys."""

import ast
import inspect
from collections import Counter
from itertools import pairwise
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.crd import DEFINITIONS, model_description, nested_models, object_schema
from homelab_api.fivespot.v1beta1 import MachinePhase, Mode, scheduled_machine
from homelab_api.schema import DURATION_PATTERN
from homelab_api.spotschedules.v1alpha1 import Direction
from homelab_api.v2alpha1 import (
    Call,
    ClaimPhase,
    DisplayStatus,
    GroupHealth,
    Reason,
    ReclaimPhase,
    ReclaimSource,
    SlotPhase,
)
from reference_pages import GENERATED_NOTE

if TYPE_CHECKING:
    from collections.abc import Iterator
    from enum import StrEnum

    from homelab_api.crd import Definition
    from homelab_api.meta import JsonObject, KubeModel

ENUMS = (ClaimPhase, SlotPhase, Call, GroupHealth, ReclaimPhase, ReclaimSource, MachinePhase, Mode, Direction)
"""The enums whose values this page explains."""
ENUM_LINKS: dict[type, str] = {
    **{enum_type: f"#{enum_type.__name__.lower()}" for enum_type in ENUMS},
    DisplayStatus: "../concepts/machine-status.md",
    Reason: "reasons.md",
}
KEY_MODULES = (names, scheduled_machine)
"""The modules that define the keys of labels, taints and finalizers."""
USER_KEYS = frozenset(
    {
        "LABEL_GROUP",
        "LABEL_SHORT_GROUP",
        "LABEL_NODE",
        "LABEL_NODECLAIM",
        "LABEL_LAN",
        "TAINT_DRAINING",
        "TAINT_RECLAIMED",
        "TAINT_RETURNING",
        "TAINT_STARTUP",
        "TAINT_ON_DEMAND",
    }
)
"""The constants whose keys users set or select on. The page describes these and only lists the others."""

API_TEXT = f"""{GENERATED_NOTE}
# API reference

This page lists every field of the custom resources. You can also use `kubectl explain`, for example
`kubectl explain slots.spec.power`.

A slot must be in the same namespace as its Group, claims, reclaim and schedule. The operator writes every `status`.
Durations need a unit (`90s`, `1h30m`, `14d`). Write quantities and decimal numbers as strings (`"32Gi"`, `"0.5"`).
Timestamps use RFC 3339.

{{kinds}}
## Shared types

{{shared_types}}
## Enum values

{{enums}}
## Labels, taints and finalizers

Annotations have [their own page](annotations.md).

{{keys}}"""


def api_page() -> str:
    """Return the API reference."""
    shared = _shared_models()
    return API_TEXT.format(
        kinds="\n".join(_kind_section(definition, shared) for definition in DEFINITIONS),
        shared_types="\n".join(_fields_section(f"`{model.__name__}`", model, shared) for model in shared),
        enums="\n".join(_enum_section(entry) for entry in ENUMS),
        keys=_keys_section(),
    )


def _parts(definition: Definition) -> dict[str, type[KubeModel]]:
    """Return the models of a kind's spec and, if it has one, of its status."""
    return {part: model for part, model in nested_models(definition.model).items() if part in {"spec", "status"}}


def _shared_models() -> list[type[KubeModel]]:
    """Return the models that more than one field uses, sorted by name. Each gets its own section."""
    uses: Counter[type[KubeModel]] = Counter()
    pending: list[type[KubeModel]] = [model for definition in DEFINITIONS for model in _parts(definition).values()]
    while pending:
        model = pending.pop()
        uses[model] += 1
        if uses[model] == 1:
            pending += nested_models(model).values()
    return sorted((model for model, count in uses.items() if count > 1), key=lambda model: model.__name__)


def _kind_section(definition: Definition, shared: list[type[KubeModel]]) -> str:
    resource = definition.model.resource
    return "\n".join(
        [
            f"## {resource.kind}\n",
            f"{model_description(definition.model)}\n",
            f"API version: `{resource.api_version}`. List with `kubectl get {definition.short_names[-1]}`.\n",
            *(
                _fields_section(f"{resource.kind} {part}", model, shared, is_status=part == "status")
                for part, model in _parts(definition).items()
            ),
        ]
    )


def _fields_section(
    title: str, model: type[KubeModel], shared: list[type[KubeModel]], *, is_status: bool = False
) -> str:
    rows = _field_rows(model, "", shared, is_status=is_status)
    return "\n".join([f"### {title}", "", "| Field | Type | Description |", "|---|---|---|", *rows, ""])


def _field_rows(
    model: type[KubeModel], prefix: str, shared: list[type[KubeModel]], *, is_status: bool
) -> Iterator[str]:
    """Yield a table row for each field, including nested ones. A field of a shared type links to that type."""
    schema, nested = object_schema(model), nested_models(model)
    for name, field in schema["properties"].items():
        child, list_suffix = nested.get(name), "[]" if "items" in field else ""
        is_shared = child is not None and child in shared
        type_name = f"[`{child.__name__}`](#{child.__name__.lower()})" if child and is_shared else _type_name(field)
        # Users do not write a status, so its defaults and limits are of no use to them.
        constraints = [] if is_status else _constraints(field, required=name in schema.get("required", []))
        description = " ".join([table_cell(field["description"]), *constraints])
        yield f"| `{prefix}{name}` | {type_name}{' list' if list_suffix else ''} | {description} |"
        if child is not None and not is_shared:
            yield from _field_rows(child, f"{prefix}{name}{list_suffix}.", shared, is_status=is_status)


def _type_name(schema: JsonObject) -> str:
    """Return the name of a field's type. For a list, return that of its items."""
    schema = schema.get("items", schema)
    if schema.get("x-kubernetes-int-or-string"):
        return "duration" if DURATION_PATTERN in str(schema.get("x-kubernetes-validations")) else "string"
    if "enum" in schema:
        for enum_type, link in ENUM_LINKS.items():
            if [value for value in schema["enum"] if value] == list(enum_type):
                return f"[`{enum_type.__name__}`]({link})"
        return ", ".join(f"`{value}`" for value in schema["enum"] if value)
    if "additionalProperties" in schema:
        return "map"
    return "timestamp" if schema.get("format") == "date-time" else str(schema.get("type", "number"))


def _constraints(schema: JsonObject, *, required: bool) -> list[str]:
    parts = ["**Required.**"] if required else []
    if schema.get("default") not in (None, {}):
        parts.append(f"Default: `{_format_default(schema['default'])}`.")
    if {"type", "minimum", "maximum"} <= schema.keys():
        parts.append(f"Range: {schema['minimum']}-{schema['maximum']}.")
    return parts


def _format_default(value: object) -> str:
    if isinstance(value, list):
        return ", ".join(_format_default(entry) for entry in value)
    if isinstance(value, dict):
        return ":".join(str(entry) for entry in value.values())
    return str(value).lower() if isinstance(value, bool) else str(value)


def table_cell(text: str) -> str:
    """Return the text as one line that is safe in a Markdown table."""
    return " ".join(text.split()).replace("|", "\\|")


def attribute_docstrings(body: list[ast.stmt]) -> dict[str, str]:
    """Return the attribute docstrings in a class or module body, by attribute name."""
    docstrings = {}
    for statement, following in pairwise(body):
        match statement, following:
            case (
                ast.Assign(targets=[ast.Name(id=name)]) | ast.AnnAssign(target=ast.Name(id=name)),
                ast.Expr(value=ast.Constant(value=str(text))),
            ):
                docstrings[name] = text
    return docstrings


def member_docstrings(cls: type) -> dict[str, str]:
    """Return the docstrings of a class's fields or enum members, by name."""
    (tree,) = ast.parse(inspect.getsource(cls)).body
    assert isinstance(tree, ast.ClassDef)
    return attribute_docstrings(tree.body)


def _enum_section(enum_type: type[StrEnum]) -> str:
    docstrings = member_docstrings(enum_type)
    values = (f"- `{entry.value}`: {docstrings[entry.name]}" for entry in enum_type)
    return "\n".join([f"### `{enum_type.__name__}`", "", *values, ""])


def _keys_section() -> str:
    rows = ["| Key | Type | Description |", "|---|---|---|"]
    other_keys = set()
    for module in KEY_MODULES:
        for name, text in attribute_docstrings(ast.parse(inspect.getsource(module)).body).items():
            value = getattr(module, name)
            if name in USER_KEYS:
                rows.append(f"| `{value}` | {name.split('_')[0].lower()} | {table_cell(text)} |")
            elif isinstance(value, str) and "/" in value and not name.startswith("ANNOTATION_"):
                other_keys.add(value)
    introduction = "The operator also writes or reads these keys. You do not need to set them."
    return "\n".join([*rows, "", introduction, "", "```text", *sorted(other_keys), "```", ""])
