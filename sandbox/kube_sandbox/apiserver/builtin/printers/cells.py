"""Helpers for defining the columns that `kubectl get` shows.

A `Cell` is a function that computes a column's value from an object and the current time. A column with a
`priority` above 0 is shown only with `-o wide`.
"""

from typing import TYPE_CHECKING, Any

from kube_sandbox.apiserver.presentation.durations import format_age
from kube_sandbox.apiserver.registry.resources import Column
from kube_sandbox.apiserver.registry.selectors import format_label_selector

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from kube_sandbox.apimachinery.types import JsonObject

type Cell = Callable[[JsonObject, datetime], Any]
NONE = "<none>"
UNSET = "<unset>"


def value_at(body: JsonObject, path: str) -> Any:
    """Return the value at a dotted path, or None if it is missing."""
    value: Any = body
    for key in path.split("."):
        value = value.get(key) if isinstance(value, dict) else None
    return value


def field_cell(path: str, default: Any = "") -> Cell:
    """Return a cell that shows the value at a dotted path, or `default` if it is missing or empty."""

    def cell(body: JsonObject, _now: datetime) -> Any:
        value = value_at(body, path)
        return default if value is None or value == "" else value

    return cell


def count_cell(path: str) -> Cell:
    """Return a cell that shows the number of items at a dotted path."""
    return lambda body, _now: len(value_at(body, path) or ())


def selector_cell(path: str) -> Cell:
    """Return a cell that shows the LabelSelector at a dotted path in kubectl syntax."""
    return lambda body, _now: format_label_selector(value_at(body, path)) or NONE


def labels_cell(path: str) -> Cell:
    """Return a cell that shows the label map at a dotted path as `key=value` pairs."""
    return lambda body, _now: format_label_selector({"matchLabels": value_at(body, path)}) or NONE


def containers_cell(key: str, path: str = "spec.template") -> Cell:
    """Return a cell that lists the field `key` of every container in the Pod template at `path`."""
    return lambda body, _now: ",".join(item.get(key, "") for item in value_at(body, f"{path}.spec.containers") or [])


def join_truncated(items: list[str], limit: int = 3, empty: str = NONE, *, total: int | None = None) -> str:
    """Join the first `limit` items and append "+ N more..." if there are others.

    `empty` is the result if there is nothing to show. Pass `total` if `items` is only a part of the full list.
    """
    omitted = (len(items) if total is None else total) - limit
    joined = ",".join(items[:limit])
    return f"{joined} + {omitted} more..." if omitted > 0 else joined or empty


def string_column(name: str, cell: Cell, description: str, priority: int = 0) -> Column:
    """Return a column of type string."""
    return Column(name, "string", cell, description, priority)


def integer_column(name: str, cell: Cell, description: str, priority: int = 0) -> Column:
    """Return a column of type integer."""
    return Column(name, "integer", cell, description, priority)


def boolean_column(name: str, path: str, description: str, *, default: bool = False) -> Column:
    """Return a column that shows the boolean at a dotted path."""
    return Column(name, "boolean", field_cell(path, default), description)


AGE = string_column(
    "Age",
    lambda body, now: format_age(body["metadata"].get("creationTimestamp"), now),
    "How long ago the object was created.",
)
DEFAULT_COLUMNS = (
    Column("Created At", "date", lambda body, _: body["metadata"].get("creationTimestamp"), "When it was created."),
)
"""The columns of a resource that defines none of its own."""


def name_column_with_default(annotation: str) -> Column:
    """Return a Name column that appends "(default)" if the object has `annotation` set to "true"."""

    def cell(body: JsonObject, _now: datetime) -> str:
        name: str = body["metadata"]["name"]
        is_default = (body["metadata"].get("annotations") or {}).get(annotation) == "true"
        return f"{name} (default)" if is_default else name

    return Column("Name", "string", cell, "The object's name.", format="name")
