"""WebhookServer: answers admission reviews over TLS."""

from __future__ import annotations

import io
import threading
from typing import TYPE_CHECKING, Protocol
from urllib.parse import urlsplit

import structlog

from homelab_api.meta import MAX_SCALAR_LENGTH, abbreviate
from homelab_autoscaler.runtime.http import ThreadedServer, parse_address
from homelab_autoscaler.runtime.http.intake import BoundedHandler
from homelab_autoscaler.runtime.http.ration import Ration
from homelab_autoscaler.runtime.webhook import bulk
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

    from homelab_autoscaler.runtime.clock import Clock
    from homelab_autoscaler.runtime.metrics import Metrics
    from homelab_autoscaler.runtime.stop import StopSignal

_LOGGED = 2000
_log = structlog.get_logger("homelab_autoscaler.runtime.webhook")


class CertificateSource(Protocol):
    """Where the serving certificate comes from: `ManagedCertificates` or `MountedCertificates`."""

    def context(self) -> ssl.SSLContext:
        """The context for the next connection. Raises CertificateError while there is no usable certificate."""
        ...

    def check(self) -> None:
        """Raise if there is no certificate that is valid now."""
        ...


class WebhookServer:
    """Serves handlers by path. A Runnable for `Manager.add_webhook`.

    It serves on every replica, whoever leads. A handler that raises answers 500, so that the configuration's
    failurePolicy decides. Nobody is asked who they are, so what anybody can make it hold is bounded: see `bulk`.

    Args:
        address: see parse_address.
        certificates: of the TLS side; None serves plain HTTP, for tests and for a TLS proxy in front.
        clock: for latencies.
        metrics: of the manager.
    """

    name = "webhooks"

    def __init__(self, address: str, certificates: CertificateSource | None, clock: Clock, metrics: Metrics) -> None:
        self._certificates = certificates
        self._clock = clock
        self._metrics = metrics
        self._handlers: dict[str, AdmissionHandler] = {}
        self._serving = False
        self._bulky = Ration()
        self._bulky_places = threading.Semaphore(16)  # Those that wait must leave connections to the others.
        tls = None if certificates is None else certificates.context
        self._server = ThreadedServer(self.name, parse_address(address), _handler_for(self), tls)

    @property
    def port(self) -> int:
        """The port it listens on."""
        return self._server.port

    def register(self, path: str, handler: AdmissionHandler) -> None:
        """Answer reviews that are posted to `path`.

        Raises:
            ValueError: the path has no leading slash or is taken.
        """
        if not path.startswith("/") or path in self._handlers:
            raise ValueError(f'"{path}" cannot be the path of a webhook: no leading slash, or taken')
        self._handlers[path] = handler
        self._metrics.webhook_in_flight.labels(path)

    def check(self) -> None:
        """A readiness check: it serves, with a certificate that is valid now.

        Raises:
            RuntimeError: it does not.
        """
        if not self._serving:
            raise RuntimeError("the webhook server does not serve yet")
        if self._certificates is not None:
            self._certificates.check()

    def run(self, stop: StopSignal) -> None:
        """Serve until stopped."""
        self._serving = True
        try:
            self._server.serve_until(stop)
        finally:
            self._serving = False

    def answer(self, path: str, body: bytes) -> tuple[int, bytes]:
        """HTTP status and body for a posted review."""
        handler = self._handlers.get(path)
        if handler is None:
            return 404, b"no webhook here\n"
        metrics = self._metrics
        started = self._clock.monotonic()
        in_flight = metrics.webhook_in_flight.labels(path)
        in_flight.inc()
        status = 500
        try:
            status, reply = self._decide_in_turn(path, handler, body)
        finally:
            in_flight.dec()
            metrics.webhook_latency.labels(path).observe(max(0.0, self._clock.monotonic() - started))
            metrics.webhook_requests.labels(path, str(status)).inc()
        return status, reply

    def _decide_in_turn(self, path: str, handler: AdmissionHandler, body: bytes) -> tuple[int, bytes]:
        """Bulky reviews are decoded one at a time, and no ordinary one waits for them."""
        if len(body) <= bulk.SMALL_BODY and sum(map(body.count, b"[{,")) <= bulk.FEW_TOKENS:
            return self._decide(path, handler, body)
        if not self._bulky_places.acquire(blocking=False):
            return 503, b"too many large reviews at once\n"
        try:
            with self._bulky.turn():
                if bulk.tokens(body) <= bulk.TOKEN_LIMIT:
                    return self._decide(path, handler, body)
        finally:
            self._bulky_places.release()
        # A denial, since an error would let whoever pads an object pass under the failurePolicy Ignore.
        why = f"the review has more than {bulk.TOKEN_LIMIT} JSON tokens: shorten the object's lists and maps"
        _log.info("denied", webhook=path, message=why)
        return 200, write_review(bulk.leading_uid(body), deny(why))

    def _decide(self, path: str, handler: AdmissionHandler, body: bytes) -> tuple[int, bytes]:
        try:
            request = read_review(body)
        except MalformedReviewError as error:
            return 400, f"{error}\n".encode()
        about = abbreviate(f"{request.namespace}/{request.name}", _LOGGED)
        log = _log.bind(webhook=path, operation=abbreviate(str(request.operation)), object=about)
        try:
            decision = handler(request)
        except UnreadableObjectError as error:
            decision = deny(str(error), *error.causes)
        except NotReadyError as error:
            log.info("not judged", why=str(error))
            return 503, f"{error}\n".encode()
        except Exception:
            self._metrics.webhook_panics.inc()
            log.exception("webhook handler failed")
            failed = Decision(allowed=False, message="the webhook handler failed; see the manager's log", code=500)
            return 500, write_review(request.uid, failed)
        if not decision.allowed:
            log.info("denied", user=abbreviate(str(request.user), _LOGGED), message=decision.text[:_LOGGED])
        return 200, write_review(request.uid, decision)


def _handler_for(owner: WebhookServer) -> type[BoundedHandler]:
    class Handler(BoundedHandler):
        timeout = 30

        def do_POST(self) -> None:  # noqa: N802 - as http.server calls it
            length = self.headers.get("Content-Length", "")
            if not (length.isdecimal() and len(length) <= MAX_SCALAR_LENGTH):
                self._send(411, b"Content-Length is needed\n")
                return
            if int(length) > bulk.BODY_LIMIT:
                self._send(413, b"the review is too large\n")
                return
            self._send(*self._answer(int(length)))
            self.server.occupancy.hold(0)  # Not earlier: an answer may repeat its question, and never be read.

        def _answer(self, length: int) -> tuple[int, bytes]:
            """Bytes count as they come: to announce many takes nothing from anybody."""
            self._intake.allow(length)
            body = io.BytesIO()
            while left := length - body.tell():
                self.server.occupancy.hold(body.tell())
                if not body.write(self.rfile.read(min(left, bulk.SMALL_BODY))):
                    raise ConnectionAbortedError
            with self.server.occupancy.answering():
                return owner.answer(urlsplit(self.path).path, body.getvalue())

        def _send(self, status: int, body: bytes) -> None:
            if status in {411, 413}:
                self.close_connection = True
            self.send_response(status)
            self.send_header("Content-Type", "application/json" if body.startswith(b"{") else "text/plain")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    return Handler
