"""HTTP requests and watch streams to one API server.

`Transport` returns a response with any status, and raises `TransportError` if it gets no response. It never retries.
`Sender` adds the retries.
"""

import contextlib
import ssl
import threading
from collections.abc import Callable, Generator, Iterator, Mapping
from typing import TYPE_CHECKING, Final, NamedTuple

import urllib3
from urllib3 import exceptions

from homelab_autoscaler.runtime.errors import (
    StallError,
    TransportError,
)

if TYPE_CHECKING:
    from homelab_autoscaler.runtime.client.config import ClientConfig
    from homelab_autoscaler.runtime.clock import Clock

DEFAULT_POOL_SIZE: Final = 64
DEFAULT_TIMEOUT: Final = 15.0
CONNECT_TIMEOUT: Final = 5.0
CREDENTIAL_AGE: Final = 5.0
"""Seconds for which the Authorization header is cached. A 401 response clears the cache."""
_READ_SIZE: Final = 65536

_CONNECT_ERRORS: Final = (
    exceptions.ClosedPoolError,
    exceptions.ConnectTimeoutError,
    exceptions.LocationParseError,
    exceptions.NewConnectionError,
    exceptions.ProxyError,
)
"""Errors that occur before the request reaches the API server."""

RequestObserver = Callable[[str, int], None]
"""Called with the method and the status code of each request. The code is 0 if there was no response."""


class Reply(NamedTuple):
    """An HTTP response.

    Attributes:
        status: The HTTP code.
        headers: The headers. Their names are case-insensitive.
        body: The body, or its beginning if `rest` is set.
        rest: The remainder of a body that is longer than the request's `max_body`. Read it to its end, or close it.
    """

    status: int
    headers: Mapping[str, str]
    body: bytes
    rest: Generator[bytes] | None = None

    def close(self) -> None:
        """Discard the unread part of the body."""
        if self.rest is not None:
            self.rest.close()


class _CachedCredential(NamedTuple):
    authorization: str | None
    fetched_at: float


class Transport:
    """A thread-safe pool of connections to one API server.

    Args:
        config: The server address and the credentials.
        clock: Measures the age of the cached credentials.
        pool_size: The maximum number of idle connections.
        accept: The Accept header.
        user_agent: The User-Agent header.
        observer: Called after each request.
        on_date: Called with the Date header of each response and the monotonic time at which the request started.
            `ServerClock` uses this to follow the API server's time. Not called for streams.
    """

    def __init__(
        self,
        config: ClientConfig,
        clock: Clock,
        *,
        pool_size: int = DEFAULT_POOL_SIZE,
        accept: str = "application/json",
        user_agent: str = "homelab-autoscaler",
        observer: RequestObserver | None = None,
        on_date: Callable[[str | None, float], None] | None = None,
    ) -> None:
        self.host = config.host
        self._authorization = config.authorization
        self._clock = clock
        self._pool = config.make_pool(pool_size)
        self._headers = {"Accept": accept, "User-Agent": user_agent}
        self._credential: _CachedCredential | None = None
        self._observer = observer
        self._on_date = on_date
        url = urllib3.util.parse_url(config.host)
        # A proxy tunnels HTTPS, but forwards plain HTTP. To forward a request, it needs the absolute URL.
        is_forwarded = self._pool.proxy is not None and url.scheme == "http"
        prefix = config.host if is_forwarded else (url.path or "")
        self._prefix = prefix.rstrip("/")

    def request(
        self,
        method: str,
        target: str,
        *,
        body: bytes | None = None,
        content_type: str = "application/json",
        timeout: float = DEFAULT_TIMEOUT,
        max_body: int | None = None,
    ) -> Reply:
        """Send one request and return the response, whatever its status. At most `max_body` bytes are buffered.

        Raises:
            TransportError: The connection failed, or the server sent nothing for `timeout` seconds.
        """
        headers = self._request_headers()
        if body is not None:
            headers["Content-Type"] = content_type
        started = self._clock.monotonic()
        with self._translating_errors(method, target):
            response = self._send(method, target, headers, body, timeout)
            reply = _read_reply(response, max_body)
        if len(reply.body) == max_body:
            rest = self._read_rest(response, method, target)
            next(rest)  # Only a generator that has started releases the connection when it is closed.
            reply = reply._replace(rest=rest)
        if self._on_date is not None:
            self._on_date(reply.headers.get("date"), started)
        self._record_status(method, reply.status)
        return reply

    def stream(self, target: str, *, inactivity: float) -> Stream | Reply:
        """Send a GET request and return its open body, or the complete response if the status is 400 or higher.

        Args:
            target: The path and the query.
            inactivity: Seconds without data after which reading raises `StallError`.

        Raises:
            TransportError: The connection failed.
        """
        headers = self._request_headers()
        with self._translating_errors("GET", target):
            response = self._send("GET", target, headers, body=None, timeout=inactivity)
            result = Stream(target, response) if response.status < 400 else _read_reply(response)
        self._record_status("GET", response.status)
        return result

    def close(self) -> None:
        """Close the idle connections and reject new requests. Requests in progress are not interrupted."""
        self._pool.close()

    def _send(
        self, method: str, target: str, headers: Mapping[str, str], body: bytes | None, timeout: float
    ) -> urllib3.BaseHTTPResponse:
        return self._pool.urlopen(
            method,
            self._prefix + target,
            body=body,
            headers=headers,
            retries=False,
            redirect=False,
            assert_same_host=False,
            timeout=urllib3.Timeout(connect=min(CONNECT_TIMEOUT, timeout), read=timeout),
            preload_content=False,
        )

    def _read_rest(self, response: urllib3.BaseHTTPResponse, method: str, target: str) -> Generator[bytes]:
        try:
            yield b""
            with self._translating_errors(method, target):
                while data := response.read(_READ_SIZE):
                    yield data
        finally:
            response.close()
            response.release_conn()

    def _request_headers(self) -> dict[str, str]:
        # The credential is cached, because getting it can read a file or run an exec plugin.
        now = self._clock.monotonic()
        cached = self._credential
        if cached is None or now - cached.fetched_at >= CREDENTIAL_AGE:
            cached = self._credential = _CachedCredential(self._authorization(), now)
        headers = dict(self._headers)
        if cached.authorization:
            headers["Authorization"] = cached.authorization
        return headers

    @contextlib.contextmanager
    def _translating_errors(self, method: str, target: str) -> Iterator[None]:
        try:
            yield
        except (exceptions.HTTPError, OSError) as error:
            self._record_status(method, status=0)
            message = f"{method} {self.host}{target}: {_describe(error)}"
            raise TransportError(message, sent=_may_have_been_sent(error)) from error

    def _record_status(self, method: str, status: int) -> None:
        if status == 401:
            self._credential = None
        if self._observer is not None:
            self._observer(method, status)


def _read_reply(response: urllib3.BaseHTTPResponse, max_body: int | None = None) -> Reply:
    return Reply(response.status, response.headers, response.read(max_body))


def _may_have_been_sent(error: Exception) -> bool:
    """Return whether the server may have received the request. If it cannot have, even a POST is safe to retry."""
    is_server_certificate_invalid = any(isinstance(cause, ssl.SSLCertVerificationError) for cause in error.args)
    return not (is_server_certificate_invalid or isinstance(error, _CONNECT_ERRORS))


def _describe(error: Exception) -> str:
    """Return a readable message. Some urllib3 errors print as a tuple that contains the underlying error."""
    cause = next((argument for argument in error.args if isinstance(argument, Exception)), error)
    return str(cause) or type(cause).__name__


class Stream:
    """An open response body. One thread reads it line by line, and any thread can close it."""

    def __init__(self, target: str, response: urllib3.BaseHTTPResponse) -> None:
        self._target = target
        self._response = response
        self._closed = threading.Event()
        self._reading = False

    def lines(self) -> Iterator[bytes]:
        """Yield each non-empty line without its newline, until the server or `close` ends the stream.

        An incomplete last line is dropped.

        Raises:
            StallError: No data arrived within the inactivity limit.
            TransportError: The connection broke.
        """
        parts: list[bytes] = []  # Of the incomplete line. Joining them after each read would take quadratic time.
        self._reading = True
        try:
            while not self._closed.is_set():
                data = self._response.read1(_READ_SIZE)
                if not data or self._closed.is_set():
                    return
                *line_ends, incomplete = data.split(b"\n")
                for line_end in line_ends:
                    line, parts = b"".join([*parts, line_end]), []
                    if line:
                        yield line
                    del line  # An idle watch must not hold a large object.
                parts.append(incomplete)
        except exceptions.ReadTimeoutError as error:
            if not self._closed.is_set():
                raise StallError(f"GET {self._target}: no data received within the inactivity timeout") from error
        except (exceptions.HTTPError, OSError, ValueError, AttributeError) as error:
            # When `close` interrupts a read, the read can fail with any of these errors.
            if not self._closed.is_set():
                raise TransportError(f"GET {self._target}: {_describe(error)}") from error
        finally:
            self._closed.set()
            self._release()

    def close(self) -> None:
        """End the stream and wake a thread that is blocked in `lines`. Safe to call more than once."""
        if self._closed.is_set():
            return
        self._closed.set()
        if not self._reading:
            self._release()
            return
        # Shutting the socket down wakes the reading thread, which then closes it. If this thread closed the socket, the
        # reading thread could read from a file descriptor that has been reused.
        with contextlib.suppress(OSError, RuntimeError, ValueError):  # The response has already ended.
            self._response.shutdown()

    def _release(self) -> None:
        self._response.close()
        self._response.release_conn()
