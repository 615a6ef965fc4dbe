"""A manifest with choices in it, and its text as a template of Helm. Texts in it are templates already."""

from __future__ import annotations

import json
import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

_PLAIN = re.compile(r"(?!(?i:y|n|yes|no|on|off|true|false|null)$)(--|/)?[A-Za-z][\w./=-]*")


@dataclass(frozen=True)
class Within:
    """An entry of a map or list inside an action, like `if …` or `range …`; `otherwise` stands in its `else`."""

    action: str
    value: Any
    otherwise: Any = None


@dataclass(frozen=True)
class Inline:
    """A number or text that a pipeline gives."""

    pipeline: str


@dataclass(frozen=True)
class Block:
    """A map or list that a pipeline gives; if it is empty, its key is left out."""

    pipeline: str


@dataclass(frozen=True)
class More:
    """Further entries that a pipeline gives for the map or list in which this stands; its key means nothing."""

    pipeline: str


def document(body: dict[str, Any], within: Sequence[str]) -> str:
    """One YAML document inside actions, the outermost first."""
    lines = [*map(_action, within), "---", *_entries(body, ""), *[_action("end")] * len(within)]
    return "\n".join(lines) + "\n"


def _action(text: str, indent: str = "") -> str:
    return indent + "{{- " + text + " }}"


def _entries(holder: dict[str, Any] | list[Any], indent: str) -> Iterator[str]:
    if isinstance(holder, dict):
        for key, value in holder.items():
            yield from _entry(f"{_scalar(key)}:", value, indent)
    else:
        for value in holder:
            yield from _entry("-", value, indent)


def _entry(head: str, value: Any, indent: str) -> list[str]:
    deeper, end = indent + "  ", _action("end", indent)
    match value:
        case Within(action, inner, otherwise):
            other = [] if otherwise is None else [_action("else", indent), *_entry(head, otherwise, indent)]
            return [_action(action, indent), *_entry(head, inner, indent), *other, end]
        case Block(pipeline):
            return [_action(f"with {pipeline}", indent), indent + head, _as_yaml(deeper), end]
        case More(pipeline):
            return [_action(f"with {pipeline}", indent), _as_yaml(indent), end]
        case dict() | list() if value:
            first, *rest = _entries(value, deeper)
            joins = head == "-" and not first.lstrip().startswith("{{")
            return [f"{indent}- {first.lstrip()}", *rest] if joins else [indent + head, first, *rest]
        case str() if "\n" in value:
            style = "|" if value.endswith("\n") else "|-"
            return [f"{indent}{head} {style}", *(line and deeper + line for line in value.splitlines())]
        case _:
            return [f"{indent}{head} {_scalar(value)}"]


def _as_yaml(indent: str) -> str:
    return _action(f"toYaml . | nindent {len(indent)}", indent)


def _scalar(value: Any) -> str:
    if isinstance(value, Inline):
        return "{{ " + value.pipeline + " }}"
    if isinstance(value, str):
        return value if _PLAIN.fullmatch(value) else "'" + value.replace("'", "''") + "'"
    return json.dumps(value)
