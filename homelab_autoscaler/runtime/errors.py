"""Exceptions for the errors of the API server.

The class is chosen by the `reason` of the Status, or else by the HTTP code. Three misleading responses have their own
classes: admission denials, which can have any code, failed JSON patch tests, and kinds that are not served.

`ApiError.refused` is True if the failure is permanent, so that a retry cannot help:

| Response | Permanent |
|---|---|
| 400, 405, 406, 413, 414, 415, 431: the request is not understood | yes |
| 403: RBAC, a quota, an admission plugin or a terminating namespace | yes |
| 404 for a kind that is not served | yes |
| 422: validation failed | yes |
| 500 from etcd: the object would exceed its size limit | yes |
| A webhook or policy denies the request, with any code | yes |
| 422 for a failed JSON patch test: the object has changed | no |
| 401: the credentials are the problem, not the request | no |
| 404 for an object, 409, 410 | no |
| 429, any other 5xx (including an unreachable webhook), no response | no |
"""

import re
from typing import TYPE_CHECKING, Any, ClassVar, Final, NamedTuple, override

import orjson

from homelab_api.meta import abbreviate
from homelab_autoscaler.runtime.server_clock import parse_http_date

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from datetime import datetime

    from homelab_api.meta import JsonObject

_ADMISSION_DENIAL: Final = re.compile(
    r'admission webhook "[^"]*" denied the request|'
    r"ValidatingAdmissionPolicy '[^']*' with binding '[^']*' denied request"
)
_TOO_LARGE: Final = re.compile("etcdserver: request is too large|message larger than max")
_NOT_UNDERSTOOD_CODES: Final = frozenset({405, 406, 413, 414, 415, 431})
_MAX_BODY_IN_MESSAGE: Final = 300
_MAX_MESSAGE_LENGTH: Final = 8192
"""A validation error can quote a whole field of the object."""
_MAX_RETRY_AFTER_SECONDS: Final = 3600.0
_NO_DRY_RUN: Final = "does not support dry run"


class StatusCause(NamedTuple):
    """One entry of `details.causes` in a Status."""

    reason: str
    field: str
    message: str


class ApiError(Exception):
    """A failed API request.

    Attributes:
        status: The HTTP code, or 0 if there was no response.
        reason: The machine-readable reason of the Status, or the default of the class.
        message: The human-readable message.
        details: The details of the Status, or an empty dict.
        retry_after: The seconds that the server asked the client to wait, or None.
    """

    default_reason: ClassVar[str] = "Unknown"

    def __init__(
        self,
        message: str,
        *,
        status: int = 0,
        reason: str = "",
        details: JsonObject | None = None,
        retry_after: float | None = None,
    ) -> None:
        super().__init__(message)
        self.status = status
        self.reason = reason or self.default_reason
        self.message = message
        self.details: JsonObject = details or {}
        self.retry_after = retry_after

    @override
    def __str__(self) -> str:
        return f"{self.message} ({self.reason}, {self.status})" if self.status else self.message

    @property
    def refused(self) -> bool:
        """Whether the denial is permanent, so that the request keeps failing until a user changes something."""
        return self.status in _NOT_UNDERSTOOD_CODES

    @property
    def is_persistent(self) -> bool:
        """Whether an immediate retry is pointless: the request was denied, or an admission webhook is unreachable."""
        return self.refused or (self.status >= 500 and "failed calling webhook" in self.message)

    @property
    def namespace_terminating(self) -> bool:
        """Whether a create failed because the namespace is being deleted."""
        return any(cause.reason == "NamespaceTerminating" for cause in self.causes())

    @property
    def dry_run_unsupported(self) -> bool:
        """Whether a dry run failed only because a webhook does not support it. The real request may still succeed."""
        return self.status == 400 and _NO_DRY_RUN in self.message

    def causes(self) -> list[StatusCause]:
        """Return the causes in the details."""
        causes = self.details.get("causes")
        return [
            StatusCause(cause.get("reason", ""), cause.get("field", ""), cause.get("message", ""))
            for cause in (causes if isinstance(causes, list) else ())
            if isinstance(cause, dict)
        ]


class BadRequestError(ApiError):
    """400: the request is malformed."""

    default_reason = "BadRequest"

    @property
    @override
    def refused(self) -> bool:
        """Always True."""
        return True


class UnauthorizedError(ApiError):
    """401: the credentials are missing or invalid."""

    default_reason = "Unauthorized"


class ForbiddenError(ApiError):
    """403: RBAC, a quota or an admission plugin denied the request."""

    default_reason = "Forbidden"

    @property
    @override
    def refused(self) -> bool:
        """Always True."""
        return True


class DeniedError(ForbiddenError):
    """An admission webhook or a ValidatingAdmissionPolicy denied the request.

    A webhook or policy can respond with any HTTP code. This class keeps its denial from being mistaken for a missing
    object, a conflict or an overload.
    """


class NotFoundError(ApiError):
    """404: the object does not exist."""

    default_reason = "NotFound"


class KindNotServedError(ApiError):
    """404: the API server does not serve the kind or subresource. The object may still exist."""

    default_reason = "NotFound"

    @property
    @override
    def refused(self) -> bool:
        """Always True."""
        return True


class AlreadyExistsError(ApiError):
    """409: an object with this name already exists."""

    default_reason = "AlreadyExists"


class ConflictError(ApiError):
    """409: the object changed after it was read, or a UID or resourceVersion precondition failed."""

    default_reason = "Conflict"


class GoneError(ApiError):
    """410: the resourceVersion or continue token has expired."""

    default_reason = "Expired"


class InvalidError(ApiError):
    """422: the object failed validation. `causes` lists the fields."""

    default_reason = "Invalid"

    @property
    @override
    def refused(self) -> bool:
        """Always True."""
        return True


class PatchTestError(InvalidError):
    """422: a JSON patch could not be applied, because the object changed after it was read.

    A `test` operation failed, or a field to remove is missing. Nothing was written, so read the object again.
    """

    @property
    @override
    def refused(self) -> bool:
        """Always False."""
        return False


class TooManyRequestsError(ApiError):
    """429: the server is overloaded, or a PodDisruptionBudget blocks an eviction."""

    default_reason = "TooManyRequests"

    @property
    def disruption_budget(self) -> bool:
        """Whether the cause is a PodDisruptionBudget."""
        return any(cause.reason == "DisruptionBudget" for cause in self.causes())


class InternalServerError(ApiError):
    """500, or another 5xx code without its own class. A write may have been committed."""

    default_reason = "InternalError"


class TooLargeError(ApiError):
    """500: the write would make the object larger than etcd allows. Nothing was written."""

    default_reason = "ObjectTooLarge"

    @property
    @override
    def refused(self) -> bool:
        """Always True."""
        return True


class UnavailableError(ApiError):
    """502 or 503: the API server is unavailable."""

    default_reason = "ServiceUnavailable"


class ServerTimeoutError(ApiError):
    """504, or the reason ServerTimeout or Timeout. A write may have been committed."""

    default_reason = "Timeout"


class TransportError(ApiError):
    """The connection failed or timed out without a response. A write may have been committed.

    Attributes:
        sent: False if the server cannot have received the request.
    """

    default_reason = "Transport"

    def __init__(self, message: str, *, sent: bool = True) -> None:
        super().__init__(message)
        self.sent = sent


class StallError(TransportError):
    """A stream received no data within its inactivity timeout."""


class DeadlineExceededError(ApiError):
    """The request was not sent because the deadline of the reconcile has passed."""

    default_reason = "DeadlineExceeded"


class UnreadableError(ApiError):
    """The object exists, but a field that is needed cannot be read."""

    default_reason = "Unreadable"


class IncompleteListError(ApiError):
    """The objects are too large or too many to list at once. `items` are those that were read."""

    default_reason = "IncompleteList"

    def __init__(self, message: str, items: Sequence[Any]) -> None:
        super().__init__(message)
        self.items = items


_BY_REASON: Mapping[str, type[ApiError]] = {
    "BadRequest": BadRequestError,
    "Unauthorized": UnauthorizedError,
    "Forbidden": ForbiddenError,
    "NotFound": NotFoundError,
    "AlreadyExists": AlreadyExistsError,
    "Conflict": ConflictError,
    "Gone": GoneError,
    "Expired": GoneError,
    "Invalid": InvalidError,
    "TooManyRequests": TooManyRequestsError,
    "InternalError": InternalServerError,
    "ServiceUnavailable": UnavailableError,
    "ServerTimeout": ServerTimeoutError,
    "Timeout": ServerTimeoutError,
}
_BY_CODE: Mapping[int, type[ApiError]] = {
    400: BadRequestError,
    401: UnauthorizedError,
    403: ForbiddenError,
    404: NotFoundError,
    409: ConflictError,
    410: GoneError,
    422: InvalidError,
    429: TooManyRequestsError,
    500: InternalServerError,
    502: UnavailableError,
    503: UnavailableError,
    504: ServerTimeoutError,
}


def from_status(status: JsonObject, code: int | None = None, retry_after: float | None = None) -> ApiError:
    """Return the exception for a Status object from a response body or a watch ERROR event.

    `code` and `retry_after` come from the HTTP response. If given, they override the values in the Status.
    """
    status_code = code if code is not None else int(status.get("code") or 0)
    reason = str(status.get("reason") or "")
    details = status.get("details")
    details = details if isinstance(details, dict) else {}
    if retry_after is None and isinstance(seconds := details.get("retryAfterSeconds"), int | float) and seconds > 0:
        retry_after = float(seconds)
    if retry_after is not None:
        retry_after = min(retry_after, _MAX_RETRY_AFTER_SECONDS)
    message = str(status.get("message") or "") or f"the server returned HTTP {status_code}"
    error_class = _error_class(status_code, reason, details, message)
    message = abbreviate(message, _MAX_MESSAGE_LENGTH)
    return error_class(message, status=status_code, reason=reason, details=details, retry_after=retry_after)


def _error_class(status_code: int, reason: str, details: JsonObject, message: str) -> type[ApiError]:
    """Return the exception class for a Status."""
    if _ADMISSION_DENIAL.search(message):
        return DeniedError
    if status_code == 500 and _TOO_LARGE.search(message):
        return TooLargeError
    fallback = InternalServerError if status_code >= 500 else ApiError
    error_class = _BY_REASON.get(reason) or _BY_CODE.get(status_code, fallback)
    # A 404 for a missing object has the object's name in its details, and a validation error has the object's kind.
    # Without them, the 404 is for the URL path itself, and the 422 is for a JSON patch that could not be applied.
    if error_class is NotFoundError and not details.get("name"):
        return KindNotServedError
    if error_class is InvalidError and not details.get("kind"):
        return PatchTestError
    return error_class


def from_reply(code: int, body: bytes, headers: Mapping[str, str], now: datetime) -> ApiError:
    """Return the exception for an HTTP error response. Header names must be in lower case.

    If the body is not a Status, its text becomes the message.
    """
    retry_after = parse_retry_after(headers.get("retry-after"), now)
    try:
        status = orjson.loads(body)
    except orjson.JSONDecodeError:
        status = None
    if not isinstance(status, dict) or status.get("kind") != "Status":
        text = body[:_MAX_BODY_IN_MESSAGE].decode("utf-8", "replace").strip()
        status = {"message": text or f"the server returned HTTP {code} with an empty body"}
    return from_status(status, code, retry_after)


def parse_retry_after(text: str | None, now: datetime) -> float | None:
    """Return the delay in seconds from a Retry-After header (a number or a date), or None if it is invalid."""
    if not text:
        return None
    if text.strip().isdecimal():
        return float(text)
    retry_at = parse_http_date(text)
    return None if retry_at is None else max(0.0, (retry_at - now).total_seconds())


def is_too_large_resource_version(error: ApiError) -> bool:
    """Return whether the server has not reached the requested resourceVersion, because it lags or was restored."""
    if any(cause.reason == "ResourceVersionTooLarge" for cause in error.causes()):
        return True
    return isinstance(error, ServerTimeoutError) and "too large resource version" in error.message.lower()


class suppress_denial:  # noqa: N801 - like `contextlib.suppress`
    """Leaves the `with` block if the API server denies a request. Any other error is raised."""

    def __enter__(self) -> None:
        """Do nothing."""

    def __exit__(self, _type: object, error: BaseException | None, _traceback: object) -> bool:
        """Return whether to suppress the error."""
        return isinstance(error, ApiError) and error.refused
