"""Conversion of objects to a meta.k8s.io/v1 Table, which `kubectl get` prints."""

from typing import TYPE_CHECKING, Any

import orjson

from kube_sandbox.apiserver.presentation.durations import format_age
from kube_sandbox.apiserver.presentation.jsonpath import find
from kube_sandbox.apiserver.registry.resources import Column, Resource

if TYPE_CHECKING:
    from datetime import datetime

    from kube_sandbox.apimachinery.types import JsonObject

NAME_COLUMN: JsonObject = {
    "name": "Name",
    "type": "string",
    "format": "name",
    "description": "The object's name, unique within its namespace.",
    "priority": 0,
}


def crd_columns(version: JsonObject) -> tuple[Column, ...]:
    """Return the printer columns of a CRD version, or only Age if it defines none."""
    defined = version.get("additionalPrinterColumns") or [
        {"name": "Age", "type": "date", "jsonPath": ".metadata.creationTimestamp"}
    ]
    return tuple(_crd_column(entry) for entry in defined)


def _crd_column(entry: JsonObject) -> Column:
    path, column_type = entry["jsonPath"], entry["type"]

    def cell(body: JsonObject, now: datetime) -> Any:
        values = find(body, path)
        if not values:
            return None
        return convert_cell(values, column_type, now)

    description = entry.get("description") or f"Custom resource definition column (in JSONPath format): {path}"
    return Column(entry["name"], column_type, cell, description, entry.get("priority", 0), entry.get("format", ""))


def convert_cell(values: list[Any], column_type: str, now: datetime) -> Any:
    """Convert JSONPath results to a cell of the given column type.

    In an integer, number or boolean column, a value of another type gives None.
    """
    value = values[0]
    if column_type == "string":
        if len(values) > 1 or isinstance(value, dict | list):
            return " ".join(item if isinstance(item, str) else orjson.dumps(item).decode() for item in values)
        if isinstance(value, bool):
            return str(value).lower()
        return value if isinstance(value, str) else str(value)
    if column_type == "date":
        if isinstance(value, str) and value:
            return format_age(value, now)
        return "<unknown>" if value is None else "<invalid>"
    if column_type == "integer":
        return int(value) if isinstance(value, int | float) and not isinstance(value, bool) else None
    if column_type == "number":
        return value if isinstance(value, int | float) and not isinstance(value, bool) else None
    return value if column_type != "boolean" or isinstance(value, bool) else None


def column_definitions(resource: Resource) -> list[JsonObject]:
    """Return the `columnDefinitions` of a resource's Table."""
    return [
        *([NAME_COLUMN] if resource.name_column else []),
        *(
            {
                "name": column.name,
                "type": column.type,
                "format": column.format,
                "description": column.description,
                "priority": column.priority,
            }
            for column in resource.columns
        ),
    ]


def to_table(
    resource: Resource,
    bodies: list[JsonObject],
    metadata: JsonObject,
    now: datetime,
    include: str,
    *,
    headings: bool = True,
) -> JsonObject:
    """Return a Table with one row per object.

    Args:
        resource: The resource of the objects.
        bodies: The objects, in the served version.
        metadata: The metadata of the Table.
        now: The current time, used for ages.
        include: The `includeObject` parameter: "Metadata" (the default), "None" or "Object".
        headings: Whether to include column definitions. A watch sends them only in its first event.
    """
    return {
        "kind": "Table",
        "apiVersion": "meta.k8s.io/v1",
        "metadata": metadata,
        "columnDefinitions": column_definitions(resource) if headings else None,
        "rows": [
            {
                "cells": [
                    *([body["metadata"]["name"]] if resource.name_column else []),
                    *(column.cell(body, now) for column in resource.columns),
                ],
                "object": _row_object(body, include),
            }
            for body in bodies
        ],
    }


def _row_object(body: JsonObject, include: str) -> JsonObject | None:
    if include == "None":
        return None
    return body if include == "Object" else to_partial_metadata(body)


def to_partial_metadata(body: JsonObject) -> JsonObject:
    """Return an object as PartialObjectMetadata."""
    return {"kind": "PartialObjectMetadata", "apiVersion": "meta.k8s.io/v1", "metadata": body["metadata"]}
