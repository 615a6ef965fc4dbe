"""Renders the annotation reference from the record classes and the annotation keys."""

import ast
import dataclasses
import inspect
import re
from enum import Enum
from typing import TYPE_CHECKING, get_args, get_origin, get_type_hints

from pydantic.alias_generators import to_camel

from homelab_api import names
from homelab_api.fivespot.v1beta1 import scheduled_machine
from homelab_api.v2alpha1 import Node, NodeClaim
from homelab_autoscaler.slot.record import record_types
from reference_pages import GENERATED_NOTE
from reference_pages.api_reference import ENUM_LINKS, attribute_docstrings, member_docstrings, table_cell

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_autoscaler.slot.record import Record

ANNOTATIONS_TEXT = f"""{GENERATED_NOTE}
# Annotations

The operator keeps its state in annotations, so that it can continue after a restart. You do not need to set them unless
the description says so. An invalid plain value is reported as
[`AnnotationUnreadable`](reasons.md#annotationunreadable).
The [glossary](glossary.md) defines terms such as *slot* and *claim*.

{{keys}}
## Annotations with a JSON value

Keys whose value is empty, zero or false are left out. Times use RFC 3339. The operator keeps unknown keys.
It never overwrites an invalid value, and [freezes the machine](../design/formats.md#unreadable-data) until you
fix it.

{{records}}"""


def annotations_page() -> str:
    """Return the annotation reference."""
    source = inspect.getsource(names)
    parts = re.split(r"^# (.*)\n", source, flags=re.MULTILINE)  # Each comment in `names` starts a section.
    sections = [_keys_section(title, names, text) for title, text in zip(parts[1::2], parts[2::2], strict=True)]
    sections.append(_keys_section("Annotations for schedules", scheduled_machine, inspect.getsource(scheduled_machine)))
    return ANNOTATIONS_TEXT.format(
        keys="\n".join(filter(None, sections)), records="\n".join(map(_record_section, record_types().values()))
    )


def _keys_section(title: str, module: object, source: str) -> str:
    """Return a table of the annotation keys that the source defines, or "" if it has none."""
    rows = [
        f"| `{getattr(module, name)}` | {table_cell(text)} |"
        for name, text in attribute_docstrings(ast.parse(source).body).items()
        if name.startswith("ANNOTATION_")
    ]
    return "\n".join([f"## {title}", "", "| Key | Description |", "|---|---|", *rows, ""]) if rows else ""


def _record_section(record: type[Record]) -> str:
    noun = {Node: "slot", NodeClaim: "claim"}.get(record.kind, record.kind.resource.kind)
    facts = [f"`{record.annotation}`, on a {noun}."]
    if record.operator_only:
        facts.append("Only the operator can set or change it.")
    heading = f"### {record.annotation.partition('/')[2]}"
    table = "\n".join(["| Key | Description |", "|---|---|", *_field_rows(record, "")])
    return "\n\n".join([heading, inspect.getdoc(record) or "", " ".join(facts), table]) + "\n"


def _field_rows(cls: type, prefix: str) -> Iterator[str]:
    """Yield a table row for each JSON key, including nested ones."""
    bases, hints = filter(dataclasses.is_dataclass, reversed(cls.__mro__)), get_type_hints(cls)
    docstrings = {name: text for base in bases for name, text in member_docstrings(base).items()}
    for field in dataclasses.fields(cls):
        key, hint = prefix + to_camel(field.name), hints[field.name]
        types = [entry for entry in (hint, *get_args(hint)) if isinstance(entry, type)]
        values = [_describe_values(entry) for entry in types if issubclass(entry, Enum)]
        yield f"| `{key}` | {table_cell(' '.join([docstrings[field.name], *values]))} |"
        for nested in filter(dataclasses.is_dataclass, types):
            yield from _field_rows(nested, key + {tuple: "[].", dict: ".*."}.get(get_origin(hint), "."))


def _describe_values(enum_type: type[Enum]) -> str:
    if link := ENUM_LINKS.get(enum_type):
        return f"See [`{enum_type.__name__}`]({'api.md' if link.startswith('#') else ''}{link})."
    docstrings = member_docstrings(enum_type)
    return " ".join(f"<br>`{entry.value}`: {docstrings[entry.name]}" for entry in enum_type)
