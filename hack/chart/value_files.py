"""Renders the chart's values as values.yaml, values.schema.json and README.md."""

import json
import textwrap
from typing import TYPE_CHECKING, Any

import yaml

from homelab_autoscaler.addresses import DOCS_SITE, docs_link

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from chart.values import ChartValue

_JSON_TYPES = {bool: "boolean", int: "integer", str: "string", list: "array", dict: "object"}
_MAX_DEFAULT_WIDTH = 50
_INSTALL_PAGE = ("" if DOCS_SITE else "../../") + docs_link("getting-started/install.md")
_README_HEADER = f"""# Helm values

The `homelab-autoscaler` chart installs a Kubernetes operator that powers physical machines on and off. See
[Install]({_INSTALL_PAGE}) for the steps. The chart rejects values that are not in this table.

| Value | Default | Description |
|---|---|---|
"""


def values_yaml(values: Sequence[ChartValue]) -> str:
    """Return the content of values.yaml."""
    return "".join(_commented_yaml(_nest_by_path(values), ""))


def values_schema(values: Sequence[ChartValue]) -> dict[str, Any]:
    """Return the content of values.schema.json. The schema rejects unknown keys."""
    schema = _schema(_nest_by_path(values))
    schema["properties"] |= {
        "global": {"type": "object", "description": "Not used. Helm passes it to every subchart."},
        "enabled": {"type": "boolean", "description": "Not used. A parent chart can use it as a condition."},
    }
    return {"$schema": "http://json-schema.org/draft-07/schema#", **schema}


def values_readme(values: Sequence[ChartValue]) -> str:
    """Return the content of README.md."""
    rows = []
    for value in values:
        default = json.dumps(value.default)
        default_cell = f"`{default}`" if len(default) < _MAX_DEFAULT_WIDTH else "see `values.yaml`"
        rows.append(f"| `{value.path}` | {default_cell} | {value.description} |\n")
    return _README_HEADER + "".join(rows)


def _nest_by_path(values: Sequence[ChartValue]) -> dict[str, Any]:
    tree: dict[str, Any] = {}
    for value in values:
        *steps, last = value.path.split(".")
        parent = tree
        for step in steps:
            parent = parent.setdefault(step, {})
        parent[last] = value
    return tree


def _commented_yaml(tree: dict[str, Any], indent: str) -> Iterator[str]:
    for key, node in tree.items():
        if not indent:
            yield "\n"
        if isinstance(node, dict):
            yield f"{indent}{key}:\n"
            yield from _commented_yaml(node, indent + "  ")
        else:
            yield textwrap.indent(f"# {node.description}\n{yaml.safe_dump({key: node.default})}", indent)


def _schema(node: dict[str, Any] | ChartValue) -> dict[str, Any]:
    if not isinstance(node, dict):
        return {"description": node.description, "type": _JSON_TYPES[type(node.default)], **node.schema}
    # Helm removes a key that is set to null. For a map or list that means "empty", but all other values are required.
    required = [
        key
        for key, part in node.items()
        if isinstance(part, dict) or "minItems" in part.schema or not isinstance(part.default, dict | list)
    ]
    properties = {key: _schema(part) for key, part in node.items()}
    return {"type": "object", "additionalProperties": False, "required": required, "properties": properties}
