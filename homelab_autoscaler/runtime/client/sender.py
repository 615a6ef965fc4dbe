"""Sends the requests of a `Client`, and retries those that are safe to repeat."""

import random
from dataclasses import dataclass
from typing import TYPE_CHECKING

import orjson

from homelab_autoscaler.runtime import deadline
from homelab_autoscaler.runtime.client.decoding import MAX_BUFFERED_BYTES
from homelab_autoscaler.runtime.client.patch import JsonPatch
from homelab_autoscaler.runtime.errors import (
    ApiError,
    InternalServerError,
    InvalidError,
    PatchTestError,
    ServerTimeoutError,
    TooManyRequestsError,
    TransportError,
    UnavailableError,
    from_reply,
)
from homelab_autoscaler.runtime.stop import StopSignal

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.runtime.client.request import RequestCheck, RequestInfo, ResponseObserver
    from homelab_autoscaler.runtime.client.transport import Reply, Transport
    from homelab_autoscaler.runtime.clock import Clock

_MAX_DELETE_RESPONSE = 64 * 1024
"""A longer response to a delete is discarded. It contains the whole object, and a reclaim deletes many pods at once."""


@dataclass(frozen=True, slots=True)
class RetryPolicy:
    """Limits and delays for the retries that `Client` makes.

    | Response | GET, PUT, DELETE, merge and apply patches | POST and JSON patches |
    |---|---|---|
    | 429 | Retry after Retry-After or a backoff | The same |
    | 503 with Retry-After | Retry after that time | The same |
    | 500, 502, 503, 504 | Retry after a backoff | No retry, because the write may be committed |
    | No response | Retry after a backoff | Retry only if the request was not sent |

    A 429 caused by a PodDisruptionBudget does not indicate overload and is never retried.

    Attributes:
        attempts: The maximum number of attempts.
        total: Seconds from the first attempt after which no further attempt starts.
        base: Seconds before the first retry if the server sends no Retry-After. It doubles for each retry.
        cap: The maximum of that backoff in seconds, before jitter.
    """

    attempts: int = 5
    total: float = 30.0
    base: float = 0.2
    cap: float = 5.0

    def delay(self, error: ApiError, attempt: int, *, repeatable: bool, rng: random.Random) -> float | None:
        """Return the seconds to wait before the next attempt, or None to give up.

        Args:
            error: The error of the last attempt.
            attempt: The number of attempts so far.
            repeatable: Whether the request is idempotent.
            rng: The source of jitter.
        """
        if attempt >= self.attempts or not _is_retriable(error, repeatable=repeatable):
            return None
        if error.retry_after is not None:
            return error.retry_after
        backoff = min(self.cap, self.base * 2.0 ** (attempt - 1))
        return backoff * (1 + 0.5 * rng.random())  # Up to 50% jitter.


NO_RETRY = RetryPolicy(attempts=1)


def _is_retriable(error: ApiError, *, repeatable: bool) -> bool:
    if isinstance(error, TooManyRequestsError):
        return not error.disruption_budget
    if isinstance(error, UnavailableError) and error.retry_after is not None:
        return True
    if isinstance(error, TransportError):
        return repeatable or not error.sent
    if isinstance(error, InternalServerError | UnavailableError | ServerTimeoutError):
        return repeatable
    return False


def _encode(body: object, content_type: str) -> bytes:
    data = orjson.dumps(body)
    if content_type == JsonPatch.content_type:
        # kube-apiserver compares the value of a `test` operation as JSON text, so the escaping must be that of Go.
        # Since Go 1.22, and so since Kubernetes 1.30, only these characters differ.
        for char in "&<>\u2028\u2029":
            data = data.replace(char.encode(), b"\\u%04x" % ord(char))
    return data


class Sender:
    """Sends requests with retries. Thread-safe. `Client` describes the arguments.

    Attributes:
        transport: The connection pool.
        request_checks: Called before each request, but not before a retry.
        response_observers: Called with the outcome of each request's last attempt.
    """

    def __init__(
        self,
        transport: Transport,
        clock: Clock,
        *,
        retry: RetryPolicy,
        timeout: float,
        write_check: Callable[[], None] | None,
    ) -> None:
        self.transport = transport
        self._clock = clock
        self._retry = retry
        self._timeout = timeout
        self._write_check = write_check
        self._rng = random.Random()  # noqa: S311 - only used for jitter
        self._closing = StopSignal()
        self.request_checks: list[RequestCheck] = []
        self.response_observers: list[ResponseObserver] = []

    def close(self) -> None:
        """Stop retrying requests and close the idle connections."""
        self._closing.set()
        self.transport.close()

    def request(
        self,
        request_info: RequestInfo,
        method: str,
        target: str,
        *,
        body: object = None,
        content_type: str = "application/json",
        repeatable: bool = True,
    ) -> Reply:
        """Send a request and run the registered callbacks. The caller must close the reply.

        `target` is the path with its query. `repeatable` means idempotent: the request may be sent again even if the
        server may have processed it.
        """
        for check in self.request_checks:
            check(request_info, body)
        data = None if body is None else _encode(body, content_type)
        max_body = _MAX_DELETE_RESPONSE if method == "DELETE" else MAX_BUFFERED_BYTES
        try:
            reply = self._send(method, target, data, content_type, max_body, repeatable=repeatable)
        except ApiError as error:
            for observer in self.response_observers:
                observer(request_info, error)
            raise
        for observer in self.response_observers:
            observer(request_info, None)
        return reply

    def _send(
        self, method: str, target: str, data: bytes | None, content_type: str, max_body: int, *, repeatable: bool
    ) -> Reply:
        started = self._clock.monotonic()
        attempt = 0
        while True:
            attempt += 1
            time_left = deadline.check(self._clock)
            if self._write_check is not None and method != "GET":
                self._write_check()
            timeout = self._timeout if time_left is None else min(self._timeout, time_left)
            error: ApiError
            try:
                reply = self.transport.request(
                    method, target, body=data, content_type=content_type, timeout=timeout, max_body=max_body
                )
            except TransportError as failure:
                error = failure
            else:
                if reply.status < 400:
                    return reply
                reply.close()
                error = from_reply(reply.status, reply.body, reply.headers, self._clock.now())
                # `from_reply` does not know the request. Only a JSON patch has `test` operations that can fail, so for
                # other requests the same response is a validation error.
                if isinstance(error, PatchTestError) and content_type != JsonPatch.content_type:
                    error = InvalidError(error.message, status=error.status, details=error.details)
            delay = self._retry.delay(error, attempt, repeatable=repeatable, rng=self._rng)
            elapsed = self._clock.monotonic() - started
            time_left = deadline.remaining(self._clock)
            max_delay = self._retry.total - elapsed
            if time_left is not None:
                max_delay = min(max_delay, time_left)
            if not self._wait_before_retry(delay, max_delay):
                try:
                    raise error
                finally:
                    # The traceback refers to this frame. Keeping the variable would create a reference cycle, which
                    # would keep all objects of the callers alive until the next garbage collection.
                    del error

    def _wait_before_retry(self, delay: float | None, max_delay: float) -> bool:
        """Sleep for `delay` seconds. Return False if `delay` is None or too long, or if the client is closed."""
        if delay is None or delay > max_delay:
            return False
        was_closed = self._clock.sleep(delay, self._closing)
        return not was_closed
