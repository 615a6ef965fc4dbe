"""Conversion of a request body to an object of the expected kind, including field validation."""

from typing import TYPE_CHECKING

import orjson

from kube_sandbox.apimachinery.status import ApiStatusError, bad_request, invalid, invalid_value
from kube_sandbox.apiserver.builtin.types import OBJECT_META
from kube_sandbox.apiserver.schema.structural import prune_and_default
from kube_sandbox.apiserver.serializer import body as bodies
from kube_sandbox.apiserver.serializer.decode import DecodeError, decode, json_type

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.handlers.context import ApiCall
    from kube_sandbox.apiserver.registry.resources import Resource
    from kube_sandbox.apiserver.schema.shape import Shape


class UnknownFieldsError(Exception):
    """Strict field validation found unknown or duplicate fields. Callers convert this to a Status."""


def read_object(call: ApiCall, validation: str) -> JsonObject:
    """Parse and decode the body of a create or update request. `validation` is the fieldValidation mode.

    Raises:
        ApiStatusError: The body is malformed, has the wrong kind or version, or fails strict field validation.
    """
    resource = call.resource
    request = call.request
    content_type = request.headers.get("content-type", "")
    body = bodies.parse_object(request.body, content_type, resource.api_version, resource.kind, custom=resource.custom)
    check_kind(call, body)
    duplicates: list[str] = []
    if validation != "Ignore" and bodies.media_type(content_type) in {"", bodies.JSON}:
        duplicates = bodies.duplicate_fields(request.body)
    try:
        return decode_and_check_fields(call, body, validation, duplicates)
    except UnknownFieldsError as error:
        raise bad_request(
            f'{resource.kind} in version "{resource.version}" cannot be handled as a {resource.kind}: '
            f"strict decoding error: {error}"
        ) from None
    except DecodeError as error:
        raise decode_error(resource, str(error)) from None


def check_kind(call: ApiCall, body: JsonObject) -> None:
    """Check that the kind and apiVersion of a body match the request path.

    Raises:
        ApiStatusError: 400, or 422 if a custom resource has the wrong kind.
    """
    resource = call.resource
    kind, api_version = body.get("kind"), body.get("apiVersion")
    expected_kind = resource.kind
    for field, value in (("apiVersion", api_version), ("kind", kind)):
        if value is not None and not isinstance(value, str):
            raise bad_request(
                f"the object provided is unrecognized (must be of type {expected_kind}): couldn't get version/kind; "
                f"json parse error: json: cannot unmarshal {json_type(value)} into Go struct field .{field} "
                "of type string"
            )
    if resource.custom:
        if not kind or not api_version:
            missing = "Kind" if not kind else "apiVersion"
            raw = call.request.body.decode(errors="replace")
            raise bad_request(
                f"the object provided is unrecognized (must be of type {expected_kind}): "
                f"Object '{missing}' is missing in '{raw}' ({raw[:120]})"
            )
    elif kind and kind != expected_kind:
        raise bad_request(
            f'{kind} in version "{resource.version}" cannot be handled as a {expected_kind}: converting '
            f"(v1.{kind}) to ({resource.group.partition('.')[0] or 'core'}.{expected_kind}): unknown conversion"
        )
    if api_version and api_version != resource.api_version:
        # kube-apiserver also warns about the fields of a body in the wrong version, as if all were unknown.
        for key in body:
            if key not in {"apiVersion", "kind", "metadata"}:
                call.warn(f'unknown field "{key}"')
        raise bad_request(
            f"the API version in the data ({api_version}) does not match the expected API version "
            f"({resource.api_version})"
        )
    if resource.custom and kind != expected_kind:
        metadata = body.get("metadata")
        object_name = metadata.get("name", "") if isinstance(metadata, dict) else ""
        raise invalid(str(kind), resource.group, object_name, [invalid_value("kind", kind, f"must be {expected_kind}")])


def check_name(call: ApiCall, body: JsonObject) -> None:
    """Check that the name of an object matches the request path.

    Raises:
        ApiStatusError: 400 if the name is missing or different.
    """
    name, expected = body["metadata"].get("name"), call.target.name
    if not name:
        raise bad_request(f"the name of the object ({expected} based on URL) was undeterminable: name must be provided")
    if name != expected:
        raise bad_request(f"the name of the object ({name}) does not match the name on the URL ({expected})")


def decode_and_check_fields(call: ApiCall, body: JsonObject, validation: str, duplicates: list[str]) -> JsonObject:
    """Decode, prune and default an object, and report unknown and duplicate fields.

    Args:
        call: The request, which receives the warnings.
        body: The parsed JSON. It is modified in place.
        validation: The fieldValidation mode: "Ignore", "Warn" or "Strict".
        duplicates: The paths of duplicate fields in the raw body.

    Raises:
        DecodeError: A value cannot be decoded.
        UnknownFieldsError: The mode is "Strict" and there are unknown or duplicate fields.
    """
    resource = call.resource
    unknown: list[str] = []
    decoded = decode_object(resource, body, unknown)
    problems = [f'unknown field "{path}"' for path in unknown] + [f'duplicate field "{path}"' for path in duplicates]
    if problems:
        if validation == "Strict":
            raise UnknownFieldsError(", ".join(problems))
        if validation == "Warn":
            for problem in problems:
                call.warn(problem)
    return decoded


def decode_object(resource: Resource, body: JsonObject, unknown: list[str], shape: Shape | None = None) -> JsonObject:
    """Decode, prune and default an object according to the schema of its kind.

    Args:
        resource: The resource of the object.
        body: The parsed JSON. It is modified in place.
        unknown: Receives the paths of the pruned fields.
        shape: Overrides the shape of the resource.

    Raises:
        DecodeError: A value cannot be decoded.
    """
    shape = shape or resource.shape
    body.pop("kind", None)
    body.pop("apiVersion", None)
    if resource.custom:
        # A CRD schema does not describe metadata, so it is decoded like that of a built-in kind.
        metadata = body.pop("metadata", None)
        metadata = decode(
            {} if metadata is None else metadata, OBJECT_META, path="metadata", unknown=unknown, go_field="metadata"
        )
        decoded = prune_and_default(body, shape, path="", unknown=unknown)
    else:
        decoded = decode(body, shape, path="", unknown=unknown)
        metadata = decoded.pop("metadata", {})
    return {"kind": resource.kind, "apiVersion": resource.api_version, "metadata": metadata, **decoded}


def decode_error(resource: Resource, problem: str) -> ApiStatusError:
    """Return the 400 error that kube-apiserver returns for a body it cannot decode."""
    return bad_request(
        f'{resource.kind} in version "{resource.version}" cannot be handled as a {resource.kind}: {problem}'
    )


def to_compact_json(body: JsonObject) -> str:
    """Encode an object as compact JSON."""
    return orjson.dumps(body).decode()
