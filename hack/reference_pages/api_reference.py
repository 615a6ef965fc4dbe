"""Renders the API reference from the CRD schemas, the enums and the label and annotation keys."""

from __future__ import annotations

import ast
import inspect
from itertools import pairwise
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.crd import DEFINITIONS, definitions
from homelab_api.fivespot.v1alpha1 import MachinePhase, Mode, scheduled_machine
from homelab_api.v2alpha1 import Call, ClaimPhase, GroupHealth, PowerState, ReclaimPhase, ReclaimSource, SlotPhase
from reference_pages import GENERATED_NOTE

if TYPE_CHECKING:
    from collections.abc import Iterator
    from enum import StrEnum

    from homelab_api.meta import JsonObject

ENUMS = (ClaimPhase, SlotPhase, PowerState, Call, GroupHealth, ReclaimPhase, ReclaimSource, MachinePhase, Mode)
KEY_MODULES = (names, scheduled_machine)
"""The modules that define the keys of labels, annotations, taints and finalizers."""
KEY_TYPES = ("label", "finalizer", "annotation", "taint")

API_TEXT = f"""{GENERATED_NOTE}
# API reference

`{{groups}}`. Every object lives in a namespace; a slot, its pool, its claims, its reclaim and its schedule share one.
Fields marked *required* have no default. Everything under `status` is written by the operator, and but for a few
instants and names that must outlast it read by nobody to decide.

Durations are text with a unit (`90s`, `12m10s`), quantities and decimal numbers are text too (`"16"`, `"32Gi"`,
`"0.5"`), instants are RFC 3339.

{{kinds}}
## Words

{{words}}
## Marks

Every mark of ours begins with one of three prefixes, so that only our own are ever removed. Marks of others that the
operator reads are listed too.

{{marks}}"""


def api_page() -> str:
    """Return the API reference."""
    kinds = "\n".join(_crd_section(crd) for crd in definitions())
    enum_sections = "\n".join(_enum_section(entry) for entry in ENUMS)
    groups = "` and `".join(dict.fromkeys(definition.model.resource.api_version for definition in DEFINITIONS))
    return API_TEXT.format(groups=groups, kinds=kinds, words=enum_sections, marks=_keys_table())


def _attribute_docstrings(body: list[ast.stmt]) -> dict[str, str]:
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


def _enum_section(enum_type: type[StrEnum]) -> str:
    (tree,) = ast.parse(inspect.getsource(enum_type)).body
    assert isinstance(tree, ast.ClassDef)
    docstrings = _attribute_docstrings(tree.body)
    lines = [f"**{enum_type.__name__}**: {enum_type.__doc__}", ""]
    return "\n".join([*lines, *(f"- `{entry.value}`: {docstrings[entry.name]}" for entry in enum_type), ""])


def _keys_table() -> str:
    lines = ["| Mark | Kind | Meaning |", "|---|---|---|"]
    for module in KEY_MODULES:
        for name, text in _attribute_docstrings(ast.parse(inspect.getsource(module)).body).items():
            value = getattr(module, name)
            if not _is_key_constant(name, value):
                continue
            keys = value if isinstance(value, tuple) else (value,)
            keys_cell = ", ".join(f"`{key}`" for key in keys)
            prefix = name.split("_")[0].lower()
            key_type = prefix if prefix in KEY_TYPES else "other"
            meaning = text.replace("|", "\\|")
            lines.append(f"| {keys_cell} | {key_type} | {meaning} |")
    return "\n".join([*lines, ""])


def _is_key_constant(name: str, value: object) -> bool:
    """Return whether a module constant holds keys. All keys contain a slash, except those of some taints."""
    return isinstance(value, str | tuple) and ("/" in str(value) or name.startswith("TAINT"))


def _crd_section(crd: JsonObject) -> str:
    crd_names = crd["spec"]["names"]
    version = crd["spec"]["versions"][0]
    schema = version["schema"]["openAPIV3Schema"]
    columns = ", ".join(
        column["name"] + (" (wide)" if column.get("priority") else "") for column in version["additionalPrinterColumns"]
    )
    lines = [
        f"## {crd_names['kind']}",
        "",
        schema["description"],
        "",
        f"`kubectl get {crd['metadata']['name']}`, in short `{crd_names['shortNames'][0]}`. Columns: {columns}.",
        "",
        *_validation_messages(schema),
    ]
    for part in ("spec", "status"):
        lines += [f"### {crd_names['kind']} {part}", "", *_validation_messages(schema["properties"][part])]
        lines += ["| Field | Type | Meaning |", "|---|---|---|"]
        lines += [
            f"| `{path}` | {_type_name(field)} | {_field_description(field, required=required)} |"
            for path, field, required in _walk_fields(schema["properties"][part], prefix="", seen={})
        ]
        lines.append("")
    return "\n".join(lines)


def _validation_messages(schema: JsonObject) -> list[str]:
    messages = [f"- {rule['message']}" for rule in schema.get("x-kubernetes-validations", [])]
    return [*messages, ""] if messages else []


def _walk_fields(schema: JsonObject, prefix: str, seen: dict[str, str]) -> Iterator[tuple[str, JsonObject, bool]]:
    """Yield `(path, schema, required)` for each nested field. A repeated object type refers to its first use.

    `seen` maps the properties of each object type to the path at which the type first appeared.
    """
    for name, child in schema.get("properties", {}).items():
        path = f"{prefix}{name}"
        inner = child.get("items", child)
        fields = repr(inner.get("properties"))
        first_path = seen.setdefault(fields, path) if inner.get("properties") else path
        required = name in schema.get("required", [])
        if first_path == path:
            yield path, child, required
            list_suffix = "[]" if "items" in child else ""
            yield from _walk_fields(inner, f"{path}{list_suffix}.", seen)
        else:
            yield path, {**child, "description": f"{child['description']} Fields as `{first_path}`."}, required


def _type_name(schema: JsonObject) -> str:
    if schema.get("x-kubernetes-int-or-string"):
        return "duration"
    if "enum" in schema:
        return " or ".join(f"`{value}`" for value in schema["enum"])
    if "items" in schema:
        inner = schema["items"]
        return f"list of {'objects' if inner.get('type') == 'object' else _type_name(inner)}"
    if "additionalProperties" in schema:
        return f"map to {_type_name(schema['additionalProperties'])}"
    return {"date-time": "instant"}.get(schema.get("format", ""), str(schema["type"]))


def _field_description(schema: JsonObject, *, required: bool) -> str:
    parts = [schema.get("description", "As above.").replace("\n", " ").replace("|", "\\|")]
    if required:
        parts.append("*Required.*")
    if schema.get("default") not in (None, {}):
        parts.append(f"Default `{_format_default(schema['default'])}`.")
    bounds = [
        f"{word} {schema[key]}" for key, word in (("minimum", "at least"), ("maximum", "at most")) if key in schema
    ]
    if bounds:
        parts.append(f"{', '.join(bounds).capitalize()}.")
    values = schema.get("additionalProperties", schema.get("items", {})).get("x-kubernetes-validations", [])
    messages = [
        rule["message"]
        for rule in [*schema.get("x-kubernetes-validations", []), *values]
        if "message" in rule and "immutable" not in rule["message"] and not schema.get("x-kubernetes-int-or-string")
    ]
    parts += [f"Refused: {text}." for text in messages]
    return " ".join(parts)


def _format_default(value: object) -> str:
    if isinstance(value, list):
        return ", ".join(_format_default(entry) for entry in value)
    if isinstance(value, dict):
        return ":".join(str(entry) for entry in value.values())
    return str(value).lower() if isinstance(value, bool) else str(value)
