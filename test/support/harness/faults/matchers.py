"""Predicates that match the operator's API requests, for use with `ApiProxy.hold`."""

from typing import TYPE_CHECKING, Any

from homelab_api import names

if TYPE_CHECKING:
    from collections.abc import Callable

    from harness.faults.proxy import ProxyRequest


def _match_patch(
    kind: str, subresource: str, body_matches: Callable[[dict[str, Any]], Any]
) -> Callable[[ProxyRequest], bool]:
    def matches(request: ProxyRequest) -> bool:
        if (request.method, request.kind, request.subresource) != ("PATCH", kind, subresource):
            return False
        body = request.json()
        return isinstance(body, dict) and bool(body_matches(body))

    return matches


def _metadata(body: dict[str, Any], field: str) -> Any:
    return body.get("metadata", {}).get(field) or {}


takes_lock = _match_patch("slots", "", lambda body: _metadata(body, "annotations").get(names.ANNOTATION_LOCK))
counts_shutdown = _match_patch("nodeclaims", "status", lambda body: "shutdownAttempts" in body["status"])


def creates_job(job_type: str) -> Callable[[ProxyRequest], bool]:
    """Match the creation of a `startup` or `shutdown` Job."""
    return lambda request: (
        (request.method, request.plural) == ("POST", "jobs")
        and request.json()["metadata"]["labels"][names.LABEL_JOB_TYPE] == job_type
    )


def unsuspends_job(job_type: str) -> Callable[[ProxyRequest], bool]:
    """Match the patch that unsuspends a `startup` or `shutdown` Job."""
    return lambda request: (request.method, request.plural) == ("PATCH", "jobs") and f"-{job_type}" in request.name


def deletes(kind: str) -> Callable[[ProxyRequest], bool]:
    """Match the deletion of an object. See `ProxyRequest.kind` for the values of `kind`."""
    return lambda request: (request.method, request.kind) == ("DELETE", kind)


def is_lease_request(request: ProxyRequest) -> bool:
    """Match any Lease request, which includes leader election."""
    return request.plural == "leases"
