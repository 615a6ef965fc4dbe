"""The HTTPS server for admission webhooks.

With failurePolicy Ignore, the API server admits an object after any error or timeout. So that an object's content
cannot turn validation off, a review that cannot be read or validated is denied with a regular response. Only a
request that is incomplete, has no UID or arrives before the handlers are ready gets an HTTP error.

JSON tokens are limited as well as bytes, because a two-byte value can take a hundred bytes once it is decoded. A review
is *large* if it has many of either. Large reviews are read and validated one at a time.
"""

import asyncio
import re
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol

import structlog
from aiohttp import web

from homelab_api.meta import abbreviate
from homelab_autoscaler.runtime.deadline import time_limit
from homelab_autoscaler.runtime.http.accept import CLIENT_TIMEOUT, RECEIVE_BUFFER_BYTES
from homelab_autoscaler.runtime.http.server import HttpServer
from homelab_autoscaler.runtime.webhook.admission import (
    AdmissionHandler,
    Decision,
    MalformedReviewError,
    NotReadyError,
    UnreadableObjectError,
    deny,
    read_review,
    write_review,
)

if TYPE_CHECKING:
    import ssl
    from collections.abc import Callable

    from aiohttp import StreamReader

    from homelab_autoscaler.runtime.clock import Clock
    from homelab_autoscaler.runtime.metrics import Metrics
    from homelab_autoscaler.runtime.stop import StopSignal

BODY_LIMIT: Final = 2 * 1024 * 1024
"""Bytes. A review of an update includes the stored object, so this must exceed etcd's limit for one object."""
TOKEN_LIMIT: Final = 30_000
"""A review with more JSON tokens is denied without being decoded."""
SMALL_BODY_BYTES: Final = 64 * 1024
SMALL_TOKEN_COUNT: Final = 5_000
REVIEW_TIMEOUT: Final = 2.5
"""Seconds. Less than the `timeoutSeconds` of the webhook configuration."""
_API_TIMEOUT: Final = 2.0
"""Seconds for all API requests of one review."""
_SMALL_REVIEW_WORKERS: Final = 3

_JSON_TOKEN: Final = re.compile(rb'"(?:[^"\\]++|\\.)*+"?|[\[{,]')
"""Matches a string, an opening bracket or a comma. The possessive quantifiers (`++`, `*+`) prevent backtracking."""
_UID: Final = re.compile(rb'"uid":\s*"([\w-]+)"')
_UID_SEARCH_BYTES: Final = 1024
_SHRINK_HINT: Final = (
    "Shorten or simplify the object. If its stored metadata is the cause, first remove the large annotations or "
    "managedFields without changing the spec"
)
_MAX_LOGGED_LENGTH = 2000
_log = structlog.get_logger("homelab_autoscaler.runtime.webhook")


class _Reply(NamedTuple):
    status: int
    body: bytes


class CertificateSource(Protocol):
    """Provides the serving certificate. Implemented by `ManagedCertificates` and `MountedCertificates`."""

    def context(self) -> ssl.SSLContext:
        """Return the TLS context for a new connection. Raise CertificateError if there is no certificate."""
        ...

    def check(self) -> None:
        """Raise an error unless there is a currently valid certificate."""
        ...


class WebhookServer:
    """Routes admission reviews to handlers by path. Pass it to `Manager.add_webhook`.

    It runs on every replica, not only on the leader. If a handler raises an exception, the request is denied. Clients
    are authenticated only if the TLS context of `certificates` requires it.

    Args:
        address: `host:port` or `:port`.
        certificates: None serves plain HTTP, for tests or behind a TLS proxy.
        clock: Measures latency and limits the API requests of handlers.
        metrics: The manager's metrics.
    """

    name = "webhooks"

    def __init__(self, address: str, certificates: CertificateSource | None, clock: Clock, metrics: Metrics) -> None:
        self._certificates = certificates
        self._clock = clock
        self._metrics = metrics
        self._paths: set[str] = set()
        self._serving = False
        self._small_reviews = _ReviewQueue(f"{self.name}/small", _SMALL_REVIEW_WORKERS)
        self._large_reviews = _ReviewQueue(f"{self.name}/large", 1)
        self._large_body_lock = asyncio.Lock()
        self._app = web.Application()
        tls = None if certificates is None else certificates.context
        self._server = HttpServer(self.name, address, self._app, tls=tls)

    @property
    def port(self) -> int:
        """The port that the server listens on."""
        return self._server.port

    def register(self, path: str, handler: AdmissionHandler) -> None:
        """Handle the reviews that are posted to `path`. Call this before `run`.

        Raises:
            ValueError: The path has no leading slash or is already registered.
        """
        if not path.startswith("/") or path in self._paths:
            raise ValueError(f'webhook path "{path}" has no leading slash or is already registered')
        self._app.router.add_post(path, partial(self._handle, path, handler))
        self._paths.add(path)
        self._metrics.webhook_in_flight.labels(path)  # Export the series as 0 before the first request.

    def check(self) -> None:
        """Readiness check that the server is running with a currently valid certificate.

        Raises:
            RuntimeError: The server is not running.
            CertificateError: There is no valid certificate.
        """
        if not self._serving:
            raise RuntimeError("the webhook server has not started yet")
        if self._certificates is not None:
            self._certificates.check()

    def run(self, stop: StopSignal) -> None:
        """Serve until stopped."""
        self._serving = True
        try:
            with self._small_reviews.executor, self._large_reviews.executor:
                self._server.run(stop)
        finally:
            self._serving = False

    async def _handle(self, path: str, handler: AdmissionHandler, request: web.Request) -> web.Response:
        metrics = self._metrics
        started = self._clock.monotonic()
        status = 500  # Recorded in the metrics if an exception is raised.
        try:
            with metrics.webhook_in_flight.labels(path).track_inprogress():
                status, body = await self._read_and_decide(path, handler, request.content)
        finally:
            metrics.webhook_latency.labels(path).observe(max(0.0, self._clock.monotonic() - started))
            metrics.webhook_requests.labels(path, str(status)).inc()
        return web.Response(
            status=status, body=body, content_type="application/json" if status == 200 else "text/plain"
        )

    async def _read_and_decide(self, path: str, handler: AdmissionHandler, content: StreamReader) -> _Reply:
        try:
            async with asyncio.timeout(CLIENT_TIMEOUT):
                start = await _read_up_to(content, SMALL_BODY_BYTES + 1)
        except TimeoutError:
            return _Reply(408, b"the body did not arrive in time\n")
        if len(start) <= SMALL_BODY_BYTES and _estimate_tokens(start) <= SMALL_TOKEN_COUNT:
            # No timeout, because a denial would let a flood block ordinary requests, such as an owner's reclaim.
            return await self._small_reviews.run(partial(self._decide, path, handler, start))
        try:
            # The rest of a waiting body stays in the client's buffers.
            async with asyncio.timeout(REVIEW_TIMEOUT), self._large_body_lock:
                body = start + await _read_up_to(content, BODY_LIMIT + 1 - len(start))
                return await self._large_reviews.run(partial(self._decide_large, path, handler, body))
        except TimeoutError:
            return _deny_unread(path, start, "it is large and was not validated in time")

    def _decide_large(self, path: str, handler: AdmissionHandler, body: bytes) -> _Reply:
        if len(body) > BODY_LIMIT:
            return _deny_unread(path, body, f"it has more than {BODY_LIMIT} bytes")
        if _count_tokens(body) > TOKEN_LIMIT:
            return _deny_unread(path, body, f"it has more than {TOKEN_LIMIT} JSON tokens")
        return self._decide(path, handler, body)

    def _decide(self, path: str, handler: AdmissionHandler, body: bytes) -> _Reply:
        """Decode the review and run the handler."""
        try:
            request = read_review(body)
        except MalformedReviewError as error:
            return _deny_unread(path, body, str(error))
        object_key = abbreviate(f"{request.namespace}/{request.name}", _MAX_LOGGED_LENGTH)
        log = _log.bind(webhook=path, operation=abbreviate(request.operation), object=object_key)
        try:
            with time_limit(self._clock, _API_TIMEOUT):
                decision = handler(request)
        except UnreadableObjectError as error:
            decision = deny(str(error), *error.causes)
        except NotReadyError as error:
            log.info("webhook handler is not ready", reason=str(error))
            return _Reply(503, f"{error}\n".encode())
        except Exception:
            self._metrics.webhook_panics.inc()
            log.exception("webhook handler failed")
            message = "the object could not be validated. Try again, or see the operator's log for details"
            decision = Decision(allowed=False, message=message, code=500)
        if not decision.allowed:
            user = abbreviate(request.user, _MAX_LOGGED_LENGTH)
            log.info("denied", user=user, message=decision.text[:_MAX_LOGGED_LENGTH])
        return _Reply(200, write_review(request.uid, decision))


class _ReviewQueue:
    """Runs reviews in threads.

    Reviews wait on the event loop, because the queue of an executor keeps the bodies of clients that have disconnected.
    """

    def __init__(self, name: str, workers: int) -> None:
        self.executor = ThreadPoolExecutor(workers, name)
        self._free_workers = asyncio.Semaphore(workers)

    async def run(self, decide: Callable[[], _Reply]) -> _Reply:
        await self._free_workers.acquire()
        future = asyncio.wrap_future(self.executor.submit(decide))
        future.add_done_callback(lambda _: self._free_workers.release())
        return await asyncio.shield(future)


async def _read_up_to(content: StreamReader, size: int) -> bytes:
    """Read `size` bytes, or fewer if the body ends."""
    body = bytearray()
    # `readexactly` would raise the size of the stream's buffer to `size`.
    while len(body) < size and (chunk := await content.read(min(size - len(body), RECEIVE_BUFFER_BYTES))):
        body += chunk
    return bytes(body)


def _deny_unread(path: str, body: bytes, reason: str) -> _Reply:
    """Deny a review without decoding it. The API server always writes the uid first, so other bodies get status 400."""
    message = f"the admission review cannot be read: {reason}"
    uid_match = _UID.search(body, 0, _UID_SEARCH_BYTES)
    if uid_match is None:
        return _Reply(400, f"{message}\n".encode())
    _log.info("denied", webhook=path, message=message)
    return _Reply(200, write_review(uid_match[1].decode(), deny(f"{message}. {_SHRINK_HINT}")))


def _estimate_tokens(body: bytes) -> int:
    """Count brackets and commas, including those in strings. This is much faster than `_count_tokens`."""
    return body.count(b"[") + body.count(b"{") + body.count(b",")


def _count_tokens(body: bytes) -> int:
    """Count the strings, arrays, objects and commas in a JSON text. Stop at `TOKEN_LIMIT + 1`."""
    return sum(1 for _ in islice(_JSON_TOKEN.finditer(body), TOKEN_LIMIT + 1))
