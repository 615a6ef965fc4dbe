"""API errors as Kubernetes `Status` objects, with the same reasons, details and messages as a real server."""

from typing import TYPE_CHECKING, Any, NamedTuple

import orjson

if TYPE_CHECKING:
    from collections.abc import Iterable

    from kube_sandbox.apimachinery.types import JsonObject


class Cause(NamedTuple):
    """A validation error for one field, like metav1.StatusCause.

    Attributes:
        reason: The error type, such as FieldValueRequired or FieldValueInvalid.
        message: What is wrong, without the field path.
        field: The field path, for example `spec.parts[0].name`.
    """

    reason: str
    message: str
    field: str

    def text(self) -> str:
        """Return `field: message`, as it appears in the Status message."""
        return f"{self.field}: {self.message}"

    def to_json(self) -> JsonObject:
        """Return the cause as an item of `details.causes`."""
        return {"reason": self.reason, "message": self.message, "field": self.field}


class ApiStatusError(Exception):
    """An API request failed with a Status.

    Attributes:
        status: The complete Status object.
        code: The HTTP status code.
        warnings: The texts of the Warning headers that accompany the error.
    """

    def __init__(self, status: JsonObject) -> None:
        super().__init__(status.get("message", ""))
        self.status = status
        self.code: int = status["code"]
        self.warnings: list[str] = []

    @property
    def reason(self) -> str:
        """The machine-readable reason, or an empty string."""
        return str(self.status.get("reason", ""))


def failure(
    code: int, reason: str, message: str, details: JsonObject | None = None, metadata: JsonObject | None = None
) -> ApiStatusError:
    """Build an API error. Like a real server, omit an empty reason and missing details."""
    status: JsonObject = {
        "kind": "Status",
        "apiVersion": "v1",
        "metadata": metadata or {},
        "status": "Failure",
        "message": message,
    }
    if reason:
        status["reason"] = reason
    if details is not None:
        status["details"] = details
    status["code"] = code
    return ApiStatusError(status)


def success(code: int | None = None, details: JsonObject | None = None) -> JsonObject:
    """Build a Success Status. Only some operations include a code."""
    status: JsonObject = {"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success"}
    if details is not None:
        status["details"] = details
    if code is not None:
        status["code"] = code
    return status


def qualified(plural: str, group: str) -> str:
    """Qualify a resource or kind with its group, as in `widgets.example.com`. Core names are unchanged."""
    return f"{plural}.{group}" if group else plural


def details_of(kind: str, group: str, name: str = "") -> JsonObject:
    """Build the `details` of a Status, omitting an empty name or group.

    As on a real server, `kind` is a kind in some errors and a plural resource name in others.
    """
    details: JsonObject = {}
    if name:
        details["name"] = name
    if group:
        details["group"] = group
    details["kind"] = kind
    return details


def not_found(plural: str, group: str, name: str) -> ApiStatusError:
    """Build the 404 error for a missing object."""
    return failure(404, "NotFound", f'{qualified(plural, group)} "{name}" not found', details_of(plural, group, name))


def already_exists(plural: str, group: str, name: str, *, deleting: bool = False) -> ApiStatusError:
    """Build the 409 error for a name that is in use, possibly by an object that is being deleted."""
    prefix = "object is being deleted: " if deleting else ""
    message = f'{prefix}{qualified(plural, group)} "{name}" already exists'
    return failure(409, "AlreadyExists", message, details_of(plural, group, name))


def conflict(kind: str, group: str, name: str, explanation: str) -> ApiStatusError:
    """Build the 409 error for a write that conflicts with the object's current state."""
    message = f'Operation cannot be fulfilled on {qualified(kind, group)} "{name}": {explanation}'
    return failure(409, "Conflict", message, details_of(kind, group, name))


def stale(plural: str, group: str, name: str) -> ApiStatusError:
    """Build the 409 error for an outdated resourceVersion."""
    return conflict(
        plural,
        group,
        name,
        "the object has been modified; please apply your changes to the latest version and try again",
    )


def bad_request(message: str) -> ApiStatusError:
    """Build the 400 error for a malformed request."""
    return failure(400, "BadRequest", message)


def forbidden(plural: str, group: str, name: str, explanation: str, causes: Iterable[Cause] = ()) -> ApiStatusError:
    """Build the 403 error for a resource."""
    subject = qualified(plural, group) + (f' "{name}"' if name else "")
    details = details_of(plural, group, name)
    listed = [cause.to_json() for cause in causes]
    if listed:
        details["causes"] = listed
    return failure(403, "Forbidden", f"{subject} is forbidden: {explanation}", details)


def method_not_allowed() -> ApiStatusError:
    """Build the 405 error for a method that the path does not support."""
    return failure(
        405, "MethodNotAllowed", "the server does not allow this method on the requested resource", details={}
    )


def unsupported_media_type(accepted: Iterable[str]) -> ApiStatusError:
    """Build the 415 error for an unsupported Content-Type."""
    message = "the body of the request was in an unknown format - accepted media types include: " + ", ".join(accepted)
    return failure(415, "UnsupportedMediaType", message)


def not_acceptable() -> ApiStatusError:
    """Build the 406 error for an Accept header that cannot be satisfied."""
    types = "application/json, application/yaml, application/vnd.kubernetes.protobuf"
    return failure(406, "NotAcceptable", f"only the following media types are accepted: {types}")


def invalid(kind: str, group: str, name: str, causes: Iterable[Cause]) -> ApiStatusError:
    """Build the 422 error for failed validation. Duplicate causes appear only once in the message."""
    listed = list(causes)
    unique_texts = list(dict.fromkeys(cause.text() for cause in listed))
    text = unique_texts[0] if len(unique_texts) == 1 else "[" + ", ".join(unique_texts) + "]"
    details = details_of(kind, group, name)
    details["causes"] = [cause.to_json() for cause in listed]
    return failure(422, "Invalid", f'{qualified(kind, group)} "{name}" is invalid: {text}', details)


def go_value(value: Any) -> str:
    """Format a value for a field error, like kube-apiserver. Strings are quoted and other values are JSON."""
    return orjson.dumps(value, default=str).decode()


def required(field: str, message: str = "") -> Cause:
    """Build the cause for a missing required field."""
    return Cause("FieldValueRequired", "Required value" + (f": {message}" if message else ""), field)


def invalid_value(field: str, value: Any, message: str) -> Cause:
    """Build the cause for a field with an invalid value."""
    return Cause("FieldValueInvalid", f"Invalid value: {go_value(value)}: {message}", field)


def forbidden_field(field: str, message: str) -> Cause:
    """Build the cause for a field that must not be set or changed."""
    return Cause("FieldValueForbidden", f"Forbidden: {message}", field)


def unsupported_value(field: str, value: Any, supported: Iterable[Any]) -> Cause:
    """Build the cause for a field whose value is not among the supported ones."""
    allowed = ", ".join(go_value(item) for item in supported)
    return Cause("FieldValueNotSupported", f"Unsupported value: {go_value(value)}: supported values: {allowed}", field)


def duplicate(field: str, value: Any) -> Cause:
    """Build the cause for a duplicate list item."""
    return Cause("FieldValueDuplicate", f"Duplicate value: {go_value(value)}", field)
