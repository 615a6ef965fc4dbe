"""Template nodes that can be embedded in a manifest, and a renderer that writes the Helm template.

Strings in the manifest are not escaped, so they may contain template syntax.
"""

import json
import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

_UNQUOTED_SCALAR = re.compile(r"(?!(?i:y|n|yes|no|on|off|true|false|null)$)(--|/)?[A-Za-z][\w./=-]*")
"""Words, flags and paths that need no quotes in YAML. Words that YAML reads as a boolean or null are excluded."""


@dataclass(frozen=True)
class InAction:
    """A map or list entry inside an action such as `if` or `range`. `otherwise` is the `else` branch."""

    action: str
    value: Any
    otherwise: Any = None


@dataclass(frozen=True)
class Inline:
    """A scalar produced by a template pipeline."""

    pipeline: str


@dataclass(frozen=True)
class Block:
    """A map or list produced by a template pipeline. Its key is omitted if the result is empty."""

    pipeline: str


@dataclass(frozen=True)
class ExtraEntries:
    """Extra entries for the enclosing map or list, produced by a template pipeline. Its own key is ignored."""

    pipeline: str


def render_document(body: dict[str, Any], actions: Sequence[str]) -> str:
    """Render one YAML document, enclosed in the given actions (outermost first)."""
    lines = [*map(_action, actions), "---", *_render_entries(body, ""), *[_action("end")] * len(actions)]
    return "\n".join(lines) + "\n"


def _action(text: str, indent: str = "") -> str:
    return indent + "{{- " + text + " }}"


def _render_entries(container: dict[str, Any] | list[Any], indent: str) -> Iterator[str]:
    if isinstance(container, dict):
        for key, value in container.items():
            yield from _render_entry(f"{_render_scalar(key)}:", value, indent)
    else:
        for value in container:
            yield from _render_entry("-", value, indent)


def _render_entry(head: str, value: Any, indent: str) -> list[str]:
    child_indent, end = indent + "  ", _action("end", indent)
    match value:
        case InAction(action, inner, otherwise):
            else_lines = [] if otherwise is None else [_action("else", indent), *_render_entry(head, otherwise, indent)]
            return [_action(action, indent), *_render_entry(head, inner, indent), *else_lines, end]
        case Block(pipeline):
            return [_action(f"with {pipeline}", indent), indent + head, _as_yaml(child_indent), end]
        case ExtraEntries(pipeline):
            return [_action(f"with {pipeline}", indent), _as_yaml(indent), end]
        case dict() | list() if value:
            first, *rest = _render_entries(value, child_indent)
            same_line = head == "-" and not first.lstrip().startswith("{{")
            return [f"{indent}- {first.lstrip()}", *rest] if same_line else [indent + head, first, *rest]
        case str() if "\n" in value:
            style = "|" if value.endswith("\n") else "|-"
            return [f"{indent}{head} {style}", *(child_indent + line if line else "" for line in value.splitlines())]
        case _:
            return [f"{indent}{head} {_render_scalar(value)}"]


def _as_yaml(indent: str) -> str:
    return _action(f"toYaml . | nindent {len(indent)}", indent)


def _render_scalar(value: Any) -> str:
    if isinstance(value, Inline):
        return "{{ " + value.pipeline + " }}"
    if isinstance(value, str):
        return value if _UNQUOTED_SCALAR.fullmatch(value) else "'" + value.replace("'", "''") + "'"
    return json.dumps(value)
