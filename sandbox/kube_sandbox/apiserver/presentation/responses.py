"""Encoding of objects and lists in the representation that the client requested."""

from typing import TYPE_CHECKING, Any

import orjson
import yaml

from kube_sandbox.apiserver.presentation.negotiation import PLAIN_JSON, Representation
from kube_sandbox.apiserver.presentation.tables import to_partial_metadata, to_table
from kube_sandbox.apiserver.request import ApiResponse

if TYPE_CHECKING:
    from datetime import datetime

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.registry.resources import Resource
    from kube_sandbox.apiserver.store import StoredObject


def encode(value: Any, representation: Representation = PLAIN_JSON) -> bytes:
    """Encode a value as JSON or YAML."""
    if representation.format == "yaml":
        return yaml.dump(value, Dumper=yaml.CSafeDumper, sort_keys=True, allow_unicode=True).encode()
    return orjson.dumps(value)


def make_response(value: JsonObject, status: int, representation: Representation = PLAIN_JSON) -> ApiResponse:
    """Return a response with `value` as its body."""
    return ApiResponse(status, encode(value, representation), representation.content_type)


def object_response(
    resource: Resource,
    body: JsonObject,
    status: int,
    representation: Representation,
    now: datetime,
    include: str,
) -> ApiResponse:
    """Return a response for one object, as the object itself, a Table or a PartialObjectMetadata.

    A Status, such as the result of a delete, is never converted. `include` is the request's `includeObject` parameter,
    which selects how much of the object a Table row contains.
    """
    if representation.form and body.get("kind") == resource.kind:
        if representation.form == "Table":
            metadata = {"resourceVersion": body["metadata"].get("resourceVersion", "")}
            return make_response(to_table(resource, [body], metadata, now, include), status, representation)
        return make_response(to_partial_metadata(body), status, representation)
    return make_response(body, status, representation)


def encode_stored_list(resource: Resource, items: list[StoredObject], metadata: JsonObject) -> bytes:
    """Encode a JSON list from stored bytes without parsing them. Built-in items omit kind and apiVersion."""
    head = orjson.dumps({"kind": resource.list_kind, "apiVersion": resource.api_version, "metadata": metadata})
    if resource.custom:
        parts = [item.raw for item in items]
    else:
        # A stored built-in object begins with `{"kind":...,"apiVersion":...,`, which is `resource.json_prefix`.
        start = len(resource.json_prefix)
        parts = [b"{" + item.raw[start:] for item in items]
    # Drop the closing brace of `head` to append the items.
    return head[:-1] + b',"items":[' + b",".join(parts) + b"]}"


def list_body(resource: Resource, bodies: list[JsonObject], metadata: JsonObject) -> JsonObject:
    """Return a List of parsed objects. Built-in items omit kind and apiVersion."""
    items = bodies
    if not resource.custom:
        items = [{key: value for key, value in body.items() if key not in {"kind", "apiVersion"}} for body in bodies]
    return {"kind": resource.list_kind, "apiVersion": resource.api_version, "metadata": metadata, "items": items}


def list_response(
    resource: Resource,
    bodies: list[JsonObject],
    metadata: JsonObject,
    representation: Representation,
    now: datetime,
    include: str,
) -> ApiResponse:
    """Return a response for a list, as a List, a Table or a PartialObjectMetadataList."""
    if representation.form == "Table":
        return make_response(to_table(resource, bodies, metadata, now, include), 200, representation)
    if representation.form:
        metadata_list = {
            "kind": "PartialObjectMetadataList",
            "apiVersion": "meta.k8s.io/v1",
            "metadata": metadata,
            "items": [to_partial_metadata(body) for body in bodies],
        }
        return make_response(metadata_list, 200, representation)
    return make_response(list_body(resource, bodies, metadata), 200, representation)
