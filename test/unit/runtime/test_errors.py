"""Tests how API error responses are classified."""

from datetime import UTC, datetime

import orjson
import pytest

from homelab_autoscaler.runtime import (
    ApiError,
    ConflictError,
    DeniedError,
    ForbiddenError,
    InternalServerError,
    InvalidError,
    KindNotServedError,
    NotFoundError,
    PatchTestError,
    TooManyRequestsError,
    TransportError,
    UnauthorizedError,
)
from homelab_autoscaler.runtime.errors import from_reply, from_status

NOW = datetime(2026, 1, 1, tzinfo=UTC)
JOB = {"name": "m2-shutdown-1", "group": "batch", "kind": "jobs"}
POLICY = (
    "jobs.batch \"m2-shutdown-1\" is forbidden: ValidatingAdmissionPolicy 'no-jobs' with binding 'no-jobs' denied "
    "request: not in this\nnamespace"
)


def status_error(code: int, reason: str, message: str, details: object = None) -> ApiError:
    """Return the exception for a Status with these fields."""
    return from_status({"code": code, "reason": reason, "message": message, "details": details or {}})


@pytest.mark.parametrize("code", [400, 401, 403, 404, 409, 410, 413, 422, 429, 500, 503, 504])
def test_webhook_denial_is_denied_error_for_any_code(code: int) -> None:
    reasons = {404: "NotFound", 409: "Conflict", 422: "Invalid", 429: "TooManyRequests", 500: "InternalError"}
    error = status_error(code, reasons.get(code, ""), 'admission webhook "jobs.example.com" denied the request: no')
    assert type(error) is DeniedError
    assert error.refused
    assert error.status == code


@pytest.mark.parametrize(("code", "reason"), [(422, "Invalid"), (403, "Forbidden"), (401, "Unauthorized")])
def test_policy_denial_is_not_an_invalid_error(code: int, reason: str) -> None:
    error = status_error(code, reason, POLICY, JOB)
    assert type(error) is DeniedError
    assert error.refused
    assert not isinstance(error, InvalidError)


@pytest.mark.parametrize(
    ("code", "reason", "message", "details", "kind"),
    [
        (403, "Forbidden", 'jobs.batch is forbidden: User "m" cannot create resource "jobs"', JOB, ForbiddenError),
        (403, "Forbidden", 'jobs.batch "x" is forbidden: exceeded quota: q, requested: count/jobs.batch=1', JOB, None),
        (403, "Forbidden", 'pods "x" is forbidden: violates PodSecurity "restricted:latest": runAsNonRoot', JOB, None),
        (422, "Invalid", 'Job.batch "x" is invalid: spec.template: Invalid value', {"kind": "Job"}, InvalidError),
        (400, "BadRequest", "the request is malformed", {}, None),
        (405, "MethodNotAllowed", "the server does not allow this method on the requested resource", {}, ApiError),
        (413, "RequestEntityTooLarge", "limit is 3145728", {}, ApiError),
        (415, "UnsupportedMediaType", "the body of the request was in an unknown format", {}, ApiError),
        (404, "NotFound", "the server could not find the requested resource", {}, KindNotServedError),
    ],
)
def test_permanent_errors_count_as_refused(
    code: int, reason: str, message: str, details: object, kind: type[ApiError] | None
) -> None:
    error = status_error(code, reason, message, details)
    assert error.refused
    if kind is not None:
        assert type(error) is kind


@pytest.mark.parametrize(
    ("code", "reason", "message", "details", "kind"),
    [
        (401, "Unauthorized", "Unauthorized", {}, UnauthorizedError),
        (404, "NotFound", 'jobs.batch "x" not found', JOB, NotFoundError),
        (409, "Conflict", 'Operation cannot be fulfilled on resourcequotas "q": modified', JOB, ConflictError),
        (410, "Expired", "too old resource version", {}, None),
        (429, "TooManyRequests", "Too many requests, please try again later.", {}, TooManyRequestsError),
        (500, "InternalError", "etcdserver: leader changed", {}, InternalServerError),
        (503, "ServiceUnavailable", "the server is currently unable to handle the request", {}, None),
        (504, "Timeout", "request did not complete", {}, None),
        (422, "Invalid", "the server rejected our request due to an error in our request", {}, PatchTestError),
    ],
)
def test_temporary_errors_do_not_count_as_refused(
    code: int, reason: str, message: str, details: object, kind: type[ApiError] | None
) -> None:
    error = status_error(code, reason, message, details)
    assert not error.refused
    if kind is not None:
        assert type(error) is kind
    assert not TransportError("refused").refused


def test_unreachable_webhook_is_detected_and_is_temporary() -> None:
    text = (
        'Internal error occurred: failed calling webhook "jobs.example.com": Post "https://x": no endpoints available'
    )
    error = status_error(500, "InternalError", text)
    assert not error.refused
    assert error.is_persistent


def test_404_without_a_status_means_kind_not_served() -> None:
    error = from_reply(404, b"404 page not found\n", {}, NOW)
    assert type(error) is KindNotServedError
    assert not isinstance(error, NotFoundError)


def test_terminating_namespace_is_detected_by_its_cause() -> None:
    details = {**JOB, "causes": [{"reason": "NamespaceTerminating", "message": "namespace x is being terminated"}]}
    body = {"kind": "Status", "code": 403, "reason": "Forbidden", "message": "forbidden", "details": details}
    error = from_reply(403, orjson.dumps(body), {}, NOW)
    assert error.namespace_terminating
    assert error.refused
