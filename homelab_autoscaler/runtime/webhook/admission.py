"""The request and response types of admission webhooks, and their AdmissionReview encoding."""

import base64
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from typing import Literal

import orjson
from pydantic import ValidationError

from homelab_api.meta import JsonObject, KubeObject, abbreviate

Operation = Literal["CREATE", "UPDATE", "DELETE", "CONNECT"]
API_VERSION = "admission.k8s.io/v1"
_MAX_CAUSES = 100
"""The most field errors, and the most warnings, in one response.

If an object has more invalid fields, only their number is reported. Otherwise a small request with many invalid fields
could use a lot of memory for error messages.
"""
_MAX_TEXT_LENGTH = 1024
"""The most characters in one field path, message or warning. Each may quote a long value from the request."""
_REASON_BY_CODE = {403: "Forbidden", 422: "Invalid", 500: "InternalError"}


@dataclass(frozen=True, slots=True)
class FieldCause:
    """A problem with one field.

    Attributes:
        path: The field, such as `spec.group` or `spec.volumes[0].name`.
        message: What is wrong and how to fix it.
        reason: A Kubernetes cause type, such as FieldValueInvalid, FieldValueRequired or FieldValueForbidden.
    """

    path: str
    message: str
    reason: str = "FieldValueInvalid"


@dataclass(frozen=True, slots=True)
class Decision:
    """The result of an admission handler.

    Attributes:
        allowed: Whether the request is admitted.
        message: The reason for a denial.
        causes: The invalid fields. They are appended to the message that the user sees.
        warnings: Short messages that kubectl prints, even if the request is admitted.
        patch: RFC 6902 operations of a mutating handler.
        code: HTTP status of a denial. The default is 422 with causes and 403 without.
        reason: Machine-readable reason of a denial, such as Forbidden. None derives it from `code`. With "", the
            response has no reason, so kubectl prints the message unchanged even if there are causes.
    """

    allowed: bool
    message: str = ""
    causes: Sequence[FieldCause] = ()
    warnings: Sequence[str] = ()
    patch: Sequence[JsonObject] = ()
    code: int | None = None
    reason: str | None = None

    @property
    def text(self) -> str:
        """The denial as the user sees it: the message followed by the causes."""
        causes = "; ".join(f"{cause.path}: {cause.message}" for cause in self.causes)
        return ": ".join(part for part in (self.message, causes) if part)


def allow(*warnings: str) -> Decision:
    """Admit the request, with optional warnings."""
    return Decision(allowed=True, warnings=warnings)


def deny(message: str, *causes: FieldCause, warnings: Sequence[str] = ()) -> Decision:
    """Deny the request as Invalid (422) if there are causes, and as Forbidden (403) otherwise."""
    return Decision(allowed=False, message=message, causes=causes, warnings=warnings)


def mutate(patch: Sequence[JsonObject], *warnings: str) -> Decision:
    """Admit the request and apply a JSON patch to its object."""
    return Decision(allowed=True, patch=patch, warnings=warnings)


class NotReadyError(Exception):
    """The handler cannot decide yet. The server returns 503, so that the webhook's failurePolicy applies."""


class MalformedReviewError(ValueError):
    """The request body is not a valid AdmissionReview."""


@dataclass(frozen=True, slots=True)
class AdmissionRequest:
    """The request of an AdmissionReview.

    Attributes:
        uid: Identifies the request. The response must repeat it.
        operation: CREATE, UPDATE, DELETE or CONNECT.
        kind: The object's kind, without group and version.
        resource: The plural resource name.
        subresource: For example `status`, or "" for the object itself.
        name: The object's name, or "" on a create with generateName.
        namespace: "" for cluster-scoped objects.
        user: The name of the requesting user.
        groups: The groups of the requesting user.
        dry_run: If True, nothing is stored and the handler must have no side effects.
        object: The new object, or None on DELETE.
        old_object: The existing object, or None on CREATE.
        options: The options of the operation.
    """

    uid: str
    operation: str
    kind: str = ""
    resource: str = ""
    subresource: str = ""
    name: str = ""
    namespace: str = ""
    user: str = ""
    groups: tuple[str, ...] = ()
    dry_run: bool = False
    object: JsonObject | None = None
    old_object: JsonObject | None = None
    options: JsonObject = field(default_factory=dict)

    def decode[T: KubeObject](self, kind: type[T]) -> T:
        """Parse the new object as `kind`.

        Raises:
            UnreadableObjectError: The object is missing or has invalid fields, which are listed in `causes`.
        """
        return _decode(self.object, kind, "object")

    def decode_old[T: KubeObject](self, kind: type[T]) -> T:
        """Parse the existing object as `kind`. Raises the same error as `decode`."""
        return _decode(self.old_object, kind, "oldObject")


class UnreadableObjectError(Exception):
    """An object does not match its model. The server returns a denial that lists the invalid fields."""

    def __init__(self, message: str, causes: Sequence[FieldCause] = ()) -> None:
        super().__init__(message)
        self.causes = tuple(causes)


type AdmissionHandler = Callable[[AdmissionRequest], Decision]


def _decode[T: KubeObject](body: JsonObject | None, kind: type[T], field_name: str) -> T:
    if body is None:
        raise UnreadableObjectError(f"the review has no {field_name}")
    try:
        return kind.from_json(body)
    except ValidationError as error:
        if error.error_count() > _MAX_CAUSES:
            raise UnreadableObjectError(f"{kind.resource.kind} has {error.error_count()} unreadable fields") from error
        causes = [FieldCause(field_path(entry["loc"]), entry["msg"]) for entry in error.errors()]
        raise UnreadableObjectError(f"{kind.resource.kind} cannot be read", causes) from error


def field_path(location: Sequence[str | int]) -> str:
    """Format a location such as ("spec", "volumes", 0, "name") as `spec.volumes[0].name`."""
    path = ""
    for part in location:
        if isinstance(part, int):
            path += f"[{part}]"
        elif path:
            path += f".{part}"
        else:
            path = part
    return path


def read_review(body: bytes) -> AdmissionRequest:
    """Decode an AdmissionReview v1.

    Raises:
        MalformedReviewError: The body is not a valid AdmissionReview v1.
    """
    try:
        review = orjson.loads(body)
    except orjson.JSONDecodeError as error:
        raise MalformedReviewError(f"the body is not JSON: {error}") from error
    if not isinstance(review, dict) or review.get("kind") != "AdmissionReview":
        raise MalformedReviewError("the body is not an AdmissionReview")
    if review.get("apiVersion") != API_VERSION:
        version = review.get("apiVersion")
        short_version = abbreviate(version) if isinstance(version, str) else ""
        raise MalformedReviewError(f'apiVersion "{short_version}" is not supported: use {API_VERSION}')
    request = review.get("request")
    if not isinstance(request, dict) or not 0 < len(_field(request, "uid", str)) <= _MAX_TEXT_LENGTH:
        raise MalformedReviewError("the review has no request with a uid")
    kind, resource, user = (_field(request, key, dict) for key in ("kind", "resource", "userInfo"))
    return AdmissionRequest(
        uid=request["uid"],
        operation=_field(request, "operation", str),
        kind=_field(kind, "kind", str),
        resource=_field(resource, "resource", str),
        subresource=_field(request, "subResource", str),
        name=_field(request, "name", str),
        namespace=_field(request, "namespace", str),
        user=_field(user, "username", str),
        groups=tuple(_field(user, "groups", list)),
        dry_run=bool(request.get("dryRun")),
        object=_field(request, "object", dict) or None,
        old_object=_field(request, "oldObject", dict) or None,
        options=_field(request, "options", dict),
    )


def _field[V](parent: JsonObject, key: str, expected: type[V]) -> V:
    """Return a field of a review, or an empty value if it is missing."""
    value = parent.get(key) or expected()
    if not isinstance(value, expected):
        raise MalformedReviewError(f"the field {key} has the wrong type")
    return value


def write_review(uid: str, decision: Decision) -> bytes:
    """Encode a decision as an AdmissionReview response."""
    decision = _truncate(decision)
    response: JsonObject = {"uid": uid, "allowed": decision.allowed}
    if decision.warnings:
        response["warnings"] = list(decision.warnings)
    if decision.patch:
        response["patchType"] = "JSONPatch"
        response["patch"] = base64.b64encode(orjson.dumps(list(decision.patch))).decode()
    if not decision.allowed:
        response["status"] = _status(decision)
    return orjson.dumps({"apiVersion": API_VERSION, "kind": "AdmissionReview", "response": response})


def _truncate(decision: Decision) -> Decision:
    """Limit the number and length of causes and warnings."""
    causes = [
        FieldCause(abbreviate(cause.path, _MAX_TEXT_LENGTH), abbreviate(cause.message, _MAX_TEXT_LENGTH), cause.reason)
        for cause in decision.causes[:_MAX_CAUSES]
    ]
    warnings = [abbreviate(warning, _MAX_TEXT_LENGTH) for warning in decision.warnings[:_MAX_CAUSES]]
    return replace(decision, message=abbreviate(decision.message, _MAX_TEXT_LENGTH), causes=causes, warnings=warnings)


def _status(decision: Decision) -> JsonObject:
    code = decision.code or (422 if decision.causes else 403)
    status: JsonObject = {
        "status": "Failure",
        "code": code,
        "message": decision.text,
    }
    reason = decision.reason if decision.reason is not None else _REASON_BY_CODE.get(code, "BadRequest")
    if reason:
        status["reason"] = reason
    if decision.causes:
        causes = [{"reason": cause.reason, "field": cause.path, "message": cause.message} for cause in decision.causes]
        status["details"] = {"causes": causes}
    return status
