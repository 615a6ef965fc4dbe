"""The values as the three files that tell of them: defaults, schema, and a page."""

from __future__ import annotations

import json
import textwrap
from typing import TYPE_CHECKING, Any

import yaml

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from chart.values import Value

_TYPES = {bool: "boolean", int: "integer", str: "string", list: "array", dict: "object"}
_PAGE = """# homelab-autoscaler

Powers physical machines on and off for Cluster Autoscaler. [Install, upgrade, uninstall](../../docs/chart.md).

| value | default | meaning |
|---|---|---|
"""


def values_yaml(values: Sequence[Value]) -> str:
    """values.yaml."""
    return "".join(_commented(_tree(values), ""))


def values_schema(values: Sequence[Value]) -> dict[str, Any]:
    """values.schema.json: a key that is not known is refused."""
    schema = _schema(_tree(values))
    schema["properties"] |= {
        "global": {"type": "object", "description": "What Helm passes to every dependency; not read."},
        "enabled": {"type": "boolean", "description": "For the condition of a chart that depends on this; not read."},
    }
    return {"$schema": "http://json-schema.org/draft-07/schema#", **schema}


def values_page(values: Sequence[Value]) -> str:
    """README.md."""
    rows = []
    for value in values:
        default = json.dumps(value.default)
        shown = f"`{default}`" if len(default) < 50 else "in `values.yaml`"
        rows.append(f"| `{value.path}` | {shown} | {value.meaning} |\n")
    return _PAGE + "".join(rows)


def _tree(values: Sequence[Value]) -> dict[str, Any]:
    tree: dict[str, Any] = {}
    for value in values:
        *steps, last = value.path.split(".")
        holder = tree
        for step in steps:
            holder = holder.setdefault(step, {})
        holder[last] = value
    return tree


def _commented(tree: dict[str, Any], indent: str) -> Iterator[str]:
    for key, node in tree.items():
        if not indent:
            yield "\n"
        if isinstance(node, dict):
            yield f"{indent}{key}:\n"
            yield from _commented(node, indent + "  ")
        else:
            yield textwrap.indent(f"# {node.meaning}\n{yaml.safe_dump({key: node.default})}", indent)


def _schema(node: dict[str, Any] | Value) -> dict[str, Any]:
    if not isinstance(node, dict):
        return {"description": node.meaning, "type": _TYPES[type(node.default)], **node.schema}
    # A null takes a key away. Of a map or list that means "none"; other values cannot be done without.
    required = [
        key
        for key, part in node.items()
        if isinstance(part, dict) or "minItems" in part.schema or not isinstance(part.default, dict | list)
    ]
    properties = {key: _schema(part) for key, part in node.items()}
    return {"type": "object", "additionalProperties": False, "required": required, "properties": properties}
