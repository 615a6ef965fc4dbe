"""Test control endpoints under /sandbox: the write log and the clock.

These endpoints are not part of the Kubernetes API. The write log records which user made each write.

Endpoints:
    GET /sandbox/writes?since=REVISION&user=USER&resource=PLURAL: List committed writes, oldest first.
    GET /sandbox/clock: Return the cluster's time as `{"now": TIMESTAMP}`.
    POST /sandbox/clock: Set the time to `{"now": TIMESTAMP}`. Running timers are not affected.
"""

from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any

import orjson

from kube_sandbox.apimachinery.status import bad_request, method_not_allowed
from kube_sandbox.apiserver.handlers.options import parse_integer
from kube_sandbox.apiserver.presentation.responses import make_response

if TYPE_CHECKING:
    from kube_sandbox.apiserver.request import ApiRequest, ApiResponse
    from kube_sandbox.apiserver.writelog import WriteLog
    from kube_sandbox.clock import SandboxClock


class ControlHandler:
    """Handles requests under /sandbox."""

    def __init__(self, writes: WriteLog, clock: SandboxClock) -> None:
        self._writes = writes
        self._clock = clock

    def handle(self, request: ApiRequest, parts: list[str]) -> ApiResponse | None:
        """Return the response to a control request, or None if the path is unknown.

        Args:
            request: The request.
            parts: The path segments after `sandbox`.

        Raises:
            ApiStatusError: 400 for an invalid body or parameter, 405 for a wrong method.
        """
        if parts == ["writes"]:
            if request.method != "GET":
                raise method_not_allowed()
            return self._list_writes(request)
        if parts == ["clock"]:
            return self._handle_clock(request)
        return None

    def _handle_clock(self, request: ApiRequest) -> ApiResponse:
        if request.method == "POST":
            self._clock.set(_timestamp_field(request, "now"))
        elif request.method != "GET":
            raise method_not_allowed()
        return make_response({"now": self._clock.now().isoformat()}, 200)

    def _list_writes(self, request: ApiRequest) -> ApiResponse:
        writes = self._writes.since(parse_integer(request.parameter("since") or "0"))
        user, resource = request.parameter("user"), request.parameter("resource")
        matching = [
            write.to_json()
            for write in writes
            if (not user or write.user == user) and (not resource or write.resource == resource)
        ]
        return make_response({"writes": matching}, 200)


def _json_body(request: ApiRequest) -> dict[str, Any]:
    try:
        body = orjson.loads(request.body)
    except orjson.JSONDecodeError as error:
        raise bad_request(f"the body is no JSON: {error}") from None
    if not isinstance(body, dict):
        raise bad_request("the body must be a JSON object")
    return body


def _timestamp_field(request: ApiRequest, field: str) -> datetime:
    value = _json_body(request).get(field)
    try:
        timestamp = datetime.fromisoformat(value) if isinstance(value, str) else None
    except ValueError:
        timestamp = None
    if timestamp is None or timestamp.tzinfo is None:
        raise bad_request(f"{field} {value!r} must be a time with a UTC offset, such as 2026-12-24T18:00:00+01:00")
    return timestamp.astimezone(UTC)
