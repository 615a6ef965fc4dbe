"""Turns the API server's responses into objects. Every get, list, write response and watch event passes through here.

Stored objects are untrusted, so one object must not be able to fail a list or to exhaust the memory. Ordinary objects
are parsed with orjson. All others go through `bounded_json`, which keeps only the fields of the model, up to the limits
of the kind. An object that loses something that the operator needs has `metadata.unreadable_field` set.
"""

from collections.abc import Callable
from functools import cache
from itertools import chain
from typing import TYPE_CHECKING, Any, Final, get_args, get_origin

import orjson
from pydantic import BaseModel, ValidationError

from homelab_api import bounded_json
from homelab_api.bounded_json import MAX_DEPTH, VALUE_COST, Envelope, Fields, Projection
from homelab_api.meta import KubeObject, ObjectMeta
from homelab_api.partial import from_stored_json
from homelab_autoscaler.runtime.errors import TransportError

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.meta import JsonObject

MAX_BUFFERED_BYTES: Final = 2 * 1024 * 1024
"""The most that is read of a response before it is parsed. A page of 100 ordinary pods fits."""
_MAX_BUFFERED_VALUES: Final = 150_000
"""The most values that orjson may parse at once. They take up to 15 MB."""
_SMALL_OBJECT_SIZE: Final = 64 * 1024
"""An object up to this size, as `bounded_json` counts it, is kept whole."""

UnreadableObserver = Callable[[KubeObject], None]
"""Called with each object that has `metadata.unreadable_field` set, every time that it is read."""


def parse_document(
    kind: type[KubeObject], body: bytes, rest: Iterable[bytes] | None = None, envelope: Envelope | None = None
) -> JsonObject:
    """Parse a response or watch event. Its objects have a bounded size and depth, and no `managedFields`.

    Args:
        kind: The model of the objects.
        body: The document, or its beginning.
        rest: The remainder of the document, if there is one.
        envelope: "items" for a list, "object" for a watch event, or None for a single object.

    Raises:
        TransportError: The document is not a complete JSON object.
    """
    document = _parse_buffered(body) if rest is None else None
    if document is not None:
        try:
            if envelope is None:
                return _bound(kind, document)
            content = document.get(envelope)
            if isinstance(content, list):
                document[envelope] = [_bound(kind, item) if isinstance(item, dict) else None for item in content]
            elif isinstance(content, dict):
                document[envelope] = _bound(kind, content)
        except orjson.JSONEncodeError:  # An object is nested too deeply to measure it.
            del document
        else:
            return document
    try:
        return bounded_json.read(chain([body], rest or ()), _projection(kind), envelope)
    except ValueError as error:
        raise TransportError(f"the response for {kind.resource.group_resource} is not JSON: {error}") from error


def to_model[T: KubeObject](kind: type[T], body: JsonObject, observers: Iterable[UnreadableObserver] = ()) -> T | None:
    """Validate an object from `parse_document`, dropping invalid values.

    Returns:
        The object, or None if it lacks a required field. The operator's own kinds get a placeholder instead.
    """
    obj: T | None
    reported: KubeObject
    try:
        obj = reported = from_stored_json(kind, body)
    except ValidationError as error:
        obj = None
        metadata = body["metadata"] if isinstance(body.get("metadata"), dict) else {}
        identity = {key: str(metadata.get(key) or "") for key in ("name", "namespace", "uid")}
        problem = error.errors(include_input=False)[0]
        field = ".".join(map(str, problem["loc"])), problem["msg"]
        reported = kind.model_construct(metadata=ObjectMeta.model_validate({**identity, "unreadable_field": field}))
        import structlog  # noqa: PLC0415 - slow to import

        structlog.get_logger("homelab_autoscaler.runtime.decoding").error(
            "skipping invalid object", resource=kind.resource.group_resource, field=field, **identity
        )
    if reported.metadata.unreadable_field is not None:
        for observer in observers:
            observer(reported)
    return obj


def trim_to_model(kind: type[KubeObject], obj: JsonObject) -> JsonObject:
    """Return an object without the fields that its model does not read."""
    trimmed: JsonObject = _select(obj, {**_projection(kind).fields, "apiVersion": None})
    return trimmed


def _select(value: Any, fields: Fields | None) -> Any:
    if fields is not None and isinstance(value, dict):
        return {key: _select(entry, fields[key]) for key, entry in value.items() if key in fields}
    if fields is not None and isinstance(value, list):
        return [_select(entry, fields) for entry in value]
    return value


def _parse_buffered(body: bytes) -> JsonObject | None:
    """Parse a document with orjson. Return None if it is too large, or if orjson rejects it."""
    if len(body) > MAX_BUFFERED_BYTES:
        return None
    if len(body) > _MAX_BUFFERED_VALUES and _count_containers(body) + body.count(b",") > _MAX_BUFFERED_VALUES:
        return None
    try:
        document = orjson.loads(body)
    except orjson.JSONDecodeError:
        return None
    return document if isinstance(document, dict) else None


def _bound(kind: type[KubeObject], obj: JsonObject) -> JsonObject:
    metadata = obj.get("metadata")
    if isinstance(metadata, dict):
        metadata.pop("managedFields", None)
    if kind.is_large:
        return obj
    text = orjson.dumps(obj)
    containers = _count_containers(text)
    if containers <= MAX_DEPTH and len(text) + VALUE_COST * (containers + text.count(b",")) <= _SMALL_OBJECT_SIZE:
        return obj
    return bounded_json.read([text], _projection(kind))


def _count_containers(text: bytes) -> int:
    """Return an upper bound for the number of arrays and objects, and therefore for the depth."""
    return text.count(b"{") + text.count(b"[")


@cache
def _projection(kind: type[KubeObject]) -> Projection:
    return Projection(
        {"kind": None, **(_fields_of(kind.manifest_model()) or {})}, kind.read_limit, kind.expendable_fields
    )


def _fields_of(annotation: Any) -> Fields | None:
    """Return the JSON keys of a model, also if it is optional or in a list. None for any other type."""
    if get_origin(annotation) is dict:
        return None
    if isinstance(annotation, type) and issubclass(annotation, BaseModel):
        return {field.alias or name: _fields_of(field.annotation) for name, field in annotation.model_fields.items()}
    return next(filter(None, map(_fields_of, get_args(annotation))), None)
