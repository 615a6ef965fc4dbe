"""The HTTP client of the power drivers. It applies the slot's TLS settings and maps failures to `PowerError`."""

import http.client
import io
import socket
import ssl
import time
from contextlib import suppress
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, Final, override
from urllib.parse import parse_qsl

import requests
import urllib3
from requests.adapters import HTTPAdapter
from requests.utils import parse_dict_header
from urllib3.connection import HTTPConnection, HTTPSConnection
from urllib3.exceptions import ConnectTimeoutError, HTTPError, MaxRetryError, NewConnectionError
from urllib3.util import Retry

from homelab_autoscaler.power.driver import (
    BusyError,
    CommandRejectedError,
    ConnectError,
    CredentialsError,
    DeviceUnavailableError,
    NoConnectionError,
    PowerError,
    UnconfirmedError,
)
from homelab_autoscaler.power.redaction import Redactor
from homelab_autoscaler.power.replies import (
    MAX_REPLY_BYTES,
    LimitedResponse,
    ReplyTooLargeError,
    decode_body,
    decode_json,
    describe_error,
    explanations,
)
from homelab_autoscaler.power.request import trust_setting
from homelab_autoscaler.power.transcript import Transcript
from homelab_autoscaler.power.transport.http_login import (
    AnyDigestAuth,
    StrongDigestAuth,
    WeakLoginError,
    has_stale_nonce,
    is_strong_digest,
)
from homelab_autoscaler.power.transport.tls import (
    allow_legacy_tls,
    context_for_ca,
    describe_tls,
    parse_certificate,
    tls_error,
    trusted_certificate,
    unverified_context,
)
from homelab_autoscaler.util.own_traffic import OWN_SOCKET_OPTIONS

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from homelab_api.drivers import HttpDeviceSettings
    from homelab_autoscaler.power.driver import DriverContext

_SOCKET_OPTIONS: Final = [
    *HTTPConnection.default_socket_options,
    *OWN_SOCKET_OPTIONS,
    *([(socket.IPPROTO_TCP, socket.TCP_SYNCNT, 2)] if hasattr(socket, "TCP_SYNCNT") else []),
]
"""Linux gives up connecting after about 7 seconds. A short connect timeout would also limit a slow TLS handshake."""
_REDIRECT_STATUSES: Final = frozenset(
    {HTTPStatus.MOVED_PERMANENTLY, HTTPStatus.TEMPORARY_REDIRECT, HTTPStatus.PERMANENT_REDIRECT}
)
_BUSY_STATUSES: Final = frozenset({HTTPStatus.CONFLICT, HTTPStatus.LOCKED, HTTPStatus.TOO_MANY_REQUESTS})
_UNAVAILABLE_STATUSES: Final = frozenset({HTTPStatus.REQUEST_TIMEOUT, HTTPStatus.SERVICE_UNAVAILABLE})
_NOT_HANDLED_STATUSES: Final = frozenset(
    {
        HTTPStatus.UNAUTHORIZED,
        HTTPStatus.FORBIDDEN,
        HTTPStatus.NOT_FOUND,
        HTTPStatus.METHOD_NOT_ALLOWED,
        HTTPStatus.TOO_MANY_REQUESTS,
    }
)
"""A server sends these before it runs the handler of a request."""
_CONNECT_FIX: Final = "Check address and the Helm value networkPolicy.jobEgress"
_RECORDED_HEADERS: Final = ("Server", "Content-Type", "Content-Encoding", "Location", "Retry-After", "Allow")


class _LimitedHttpConnection(HTTPConnection):
    response_class = LimitedResponse

    def __init__(self, *args: Any, after_connect: Callable[[], None] | None, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self._after_connect = after_connect

    @override
    def connect(self) -> None:
        super().connect()
        if self._after_connect:
            self._after_connect()


class _LimitedHttpsConnection(_LimitedHttpConnection, HTTPSConnection):
    tls_description = ""
    trusted_certificate = b""

    @override
    def connect(self) -> None:
        try:
            super().connect()
        except ConnectionResetError as error:  # Some old devices reject a handshake in this way.
            raise ssl.SSLEOFError from error
        self.tls_description = describe_tls(self.sock)
        self.trusted_certificate = trusted_certificate(self.sock)

    @override
    def send(self, data: Any) -> None:
        try:
            super().send(data)
        except ssl.SSLError as error:  # A device may act on the headers, so this must not look like a failed handshake.
            raise ConnectionAbortedError from error


class LimitedAdapter(HTTPAdapter):
    """Applies TLS options for urllib3's connection pool, and limits the size and total time of a response.

    The body is read here because only the adapter sees the response that `HTTPDigestAuth` reads and discards.
    """

    def __init__(self, tls_options: dict[str, Any], transcript: Transcript | None = None) -> None:
        super().__init__()
        self._transcript = transcript or Transcript(Redactor(), time.monotonic)  # A new one records nothing.
        self._tls_options = tls_options
        self.reuse_connections = True
        self.trusted_certificate = b""
        self.after_connect: Callable[[], None] | None = None

    @override
    def get_connection_with_tls_context(self, *args: Any, **kwargs: Any) -> Any:
        """Return a connection pool whose responses are limited."""
        pool: Any = super().get_connection_with_tls_context(*args, **kwargs)
        pool.ConnectionCls = _LimitedHttpsConnection if pool.scheme == "https" else _LimitedHttpConnection
        pool.conn_kw.update(socket_options=_SOCKET_OPTIONS, after_connect=self.after_connect)
        return pool

    @override
    def close(self) -> None:
        """Close the connections. urllib3 leaves that to the garbage collector."""
        pools = self.poolmanager.pools
        for key in pools.keys():  # noqa: SIM118 - the container cannot be iterated
            pools[key].close()
        super().close()

    @override
    def build_connection_pool_key_attributes(self, request: Any, verify: Any, cert: Any = None) -> tuple[Any, Any]:
        """Use the TLS options of this adapter instead of those of the request."""
        host, _ = super().build_connection_pool_key_attributes(request, verify, cert)
        return host, self._tls_options

    @override
    def cert_verify(self, conn: Any, url: Any, verify: Any, cert: Any) -> None:
        """Do nothing. The base class would trust the public CAs of `certifi` in addition to the configured CA."""

    @override
    def send(self, request: requests.PreparedRequest, *args: Any, **kwargs: Any) -> requests.Response:
        """Send the request and read the whole response."""
        if not self.reuse_connections:
            self.close()  # Drops the pooled connections, so that this request opens a new one.
        _record_request(self._transcript, request)
        with super().send(request, *args, **kwargs) as response:
            if tls := getattr(response.raw.connection, "tls_description", ""):
                self._transcript.note(tls)
            self.trusted_certificate = getattr(response.raw.connection, "trusted_certificate", b"")
            # No compression is requested, but some BMCs use gzip anyway. Stacked encodings could keep the CPU busy.
            is_gzip = response.headers.get("Content-Encoding", "").lower() == "gzip"
            body = bytearray()
            for part in response.raw.stream(io.DEFAULT_BUFFER_SIZE, decode_content=is_gzip):
                body += part
                if len(body) > MAX_REPLY_BYTES:
                    raise ReplyTooLargeError
        response.raw = io.BytesIO(body)
        _record_response(self._transcript, response, bytes(body))
        return response


def _record_request(transcript: Transcript, request: requests.PreparedRequest) -> None:
    path, _, query = request.path_url.partition("?")
    scheme, has_value, _ = str(request.headers.get("Authorization", "")).replace("=", " ").partition(" ")
    fields = {"query": dict(parse_qsl(query)), "login": has_value and scheme}
    transcript.sent(request.method, path, data={name: value for name, value in fields.items() if value} or None)


def _record_response(transcript: Transcript, response: requests.Response, body: bytes) -> None:
    if not transcript.is_recording:
        return
    headers = response.headers
    fields: dict[str, object] = {name: headers[name].partition(";")[0] for name in _RECORDED_HEADERS if name in headers}
    if challenge := headers.get("WWW-Authenticate"):
        scheme, _, parameters = challenge.partition(" ")
        offered = parse_dict_header(parameters)
        fields["login type"] = [scheme, *filter(None, map(offered.get, ("algorithm", "qop")))]
    if body:
        content = decode_body(body)
        fields |= {"bytes": len(body), "error" if isinstance(content, str) and not response.ok else "body": content}
    transcript.received("HTTP", response.status_code, response.reason, data=fields)


class _NoRedirectSession(requests.Session):
    @override
    def get_redirect_target(self, resp: requests.Response) -> None:
        """Report no redirects. `DeviceClient` decides which ones are safe to follow."""


def new_session(adapter: LimitedAdapter) -> requests.Session:
    """Return a session that sends all requests through the adapter, follows no redirects and uses no proxy."""
    session = _NoRedirectSession()
    session.trust_env = False  # A proxy from the environment would receive the credentials.
    for scheme in ("http://", "https://"):
        session.mount(scheme, adapter)
    return session


class DeviceClient:
    """Sends requests to one device. It never follows a redirect to another host, which would leak the credentials.

    Args:
        device: The device's address and TLS settings.
        context: Provides the Secret with the device's CA.
        headers: Sent with every request, for example credentials from `context.header_secret`.
        login: User and password for a device that responds with a Digest challenge.
        weak_digest: Also answer Digest challenges that are weaker than SHA-256, for a device that only has MD5.
        runs_scripts: A command may run a user's script, which can fail with any status after it has had an effect.
        disconnect_fix: The advice if the device closes the connection instead of answering a read-only request.

    Raises:
        SettingError: The Secret has no valid CA certificate.
    """

    def __init__(
        self,
        device: HttpDeviceSettings,
        context: DriverContext,
        headers: Mapping[str, str],
        login: tuple[str, str] | None = None,
        *,
        weak_digest: bool = False,
        runs_scripts: bool = False,
        disconnect_fix: str = _CONNECT_FIX,
    ) -> None:
        self._address = device.address.rstrip("/")
        self._context = context
        self._login = login
        self._digest: Any = None
        self._weak_digest = weak_digest
        self._runs_scripts = runs_scripts
        self._disconnect_fix = disconnect_fix
        user_agent = f"homelab-autoscaler ({context.job_name or 'power'})"
        self._headers = {"Accept": "application/json", "User-Agent": user_agent, **headers}
        self._handshake_fix = "Check that this port uses TLS"
        if not device.legacy_tls:
            self._handshake_fix += ". For old firmware, set legacyTls: true"
        self._trust = trust_setting(device.to_json())
        self._trust_fields = "caSecretName or certificateSha256"
        if device.certificate_sha256:
            self._trust_fields = "certificateSha256. If the device renews its certificate, set caSecretName instead"
        self._adapter = LimitedAdapter(_tls_options(device, context), context.transcript)
        self._session = new_session(self._adapter)

    def get(self, path: str) -> object:
        """Send a GET that does not change the power state. The result and errors are those of `request`."""
        return self.request("GET", path, command=False)

    def request(
        self,
        method: str,
        path: str,
        body: Any = None,
        form: Mapping[str, object] | None = None,
        *,
        command: bool = True,
    ) -> object:
        """Send a request, without retrying on failure. Return the decoded JSON, or None for any other body.

        Args:
            method: GET, POST or PATCH.
            path: Appended to the device's address. It must start with a slash.
            body: Sent as JSON, unless it is None.
            form: Sent as form fields instead of `body`.
            command: Whether the request may change the power state. Some plugs accept commands with GET.

        Raises:
            ConnectError: The connection failed, or a read-only request got no response.
            CredentialsError: The device rejected the credentials, or its certificate is not trusted.
            BusyError: The device is temporarily unavailable.
            CommandRejectedError: The device returned another error.
            UnconfirmedError: A command was sent, and the response is missing or is no explicit rejection.
        """
        response = self.exchange(requests.Request(method, path, data=form, json=body), command=command)
        return parse_response(self._address, response, self._context, command=command)

    def exchange(self, request: requests.Request, *, command: bool) -> requests.Response:
        """Send a request whose `url` is a path on the device, and return the response whatever its status is."""
        path = str(request.url)
        request.headers = {**self._headers, **request.headers}
        if self._login:
            request.auth = self._digest or (AnyDigestAuth if self._weak_digest else StrongDigestAuth)(*self._login)
        response = self._send(request, path, command=command)
        # A Shelly has room for only 32 nonces, so reuse one while it works. It answers an evicted nonce with 429.
        self._digest = request.auth if response.ok else None
        if response.status_code == HTTPStatus.UNAUTHORIZED and self._login:
            challenge = response.headers.get("WWW-Authenticate", "")
            if not self._weak_digest and not is_strong_digest(challenge):
                raise WeakLoginError(f"{self._address} asks for a weaker login than Digest with SHA-256")
            if has_stale_nonce(challenge):
                raise BusyError(f"the Digest nonce of {self._address} expired before it was used")
        # Only a redirect within this device leaves a path that starts with a slash.
        location = response.headers.get("Location", "").removeprefix(self._address)
        if not command and response.status_code in _REDIRECT_STATUSES and location.startswith("/"):
            response = self._send(request, location, command=command)
        return response

    def _send(self, request: requests.Request, path: str, *, command: bool) -> requests.Response:
        if not path.startswith("/"):
            raise CommandRejectedError(f"{self._address} refers to another host, so no request was sent. Check address")
        if self._context.clock.monotonic() < self._context.quiet_until:
            raise BusyError(f"{self._address} is busy and asked for a pause. Increase timeoutSeconds")
        request.url = self._address + path
        # If a reused connection turned out to be closed, it would be unknown whether the command arrived.
        self._adapter.reuse_connections = not command
        # Connecting, the TLS handshake and a Digest challenge can each be slow.
        self._adapter.after_connect = self._context.before_send if command and self._context.idle_guard else None
        if command:
            self._context.before_send()
        elif request.method != "DELETE":  # A Job that is terminating may still clean up.
            self._context.raise_if_stopped()
        # The handlers raise `from None`, because errors from `requests` contain the URL, which may contain a password.
        try:
            response = self._session.send(request.prepare(), timeout=self._context.request_timeout())
        except requests.exceptions.SSLError as error:
            raise tls_error(self._address, _root_cause(error), self._trust_fields, self._handshake_fix) from None
        except (OSError, ValueError, HTTPError) as error:
            cause = _root_cause(error)
            self._context.transcript.note("no response:", describe_error(cause))
            never_connected = isinstance(cause, NewConnectionError | ConnectTimeoutError)
            if not command or never_connected:
                is_disconnected = any(isinstance(inner, ConnectionResetError) for inner in cause.args)
                raise (NoConnectionError if never_connected else ConnectError)(
                    f"cannot connect to {self._address} ({describe_error(cause)}). "
                    f"{self._disconnect_fix if is_disconnected else _CONNECT_FIX}"
                ) from None
            raise UnconfirmedError(
                f"{self._address} did not respond to the command ({describe_error(cause)})"
            ) from None
        self._note_expiry()
        if command and response.ok:
            self._context.mark_command_delivered()
        if command and self._runs_scripts and response.status_code not in _NOT_HANDLED_STATUSES:
            self._context.mark_possible_shutdown()
        return response

    def _note_expiry(self) -> None:
        if self._trust and (certificate := parse_certificate(self._adapter.trusted_certificate)):
            with suppress(ValueError):  # Python has no year 0.
                self._context.trusted_until[self._trust] = certificate.not_valid_after_utc

    def close(self) -> None:
        """Close the connection."""
        self._session.close()


def _tls_options(device: HttpDeviceSettings, context: DriverContext) -> dict[str, Any]:
    """Return the arguments for urllib3's connection pool."""
    if device.ca_secret_name:
        tls = context_for_ca(context, device.ca_secret_name)
    elif device.certificate_sha256 or device.insecure_skip_verify:
        urllib3.disable_warnings()
        tls = unverified_context()
    else:
        return {}
    if device.legacy_tls:
        allow_legacy_tls(tls)
    return {"ssl_context": tls, "cert_reqs": tls.verify_mode, "assert_fingerprint": device.certificate_sha256}


def _root_cause(error: Exception) -> BaseException:
    """Return the urllib3 error that `requests` wrapped. It shows whether a connection was established."""
    cause = error.args[0] if error.args and isinstance(error.args[0], HTTPError) else error
    return cause.reason if isinstance(cause, MaxRetryError) and cause.reason else cause


def parse_response(
    address: str, response: requests.Response, context: DriverContext, *, command: bool, url_fields: str = "address"
) -> object:
    """Return the decoded JSON of a successful response, or raise the error that `DeviceClient.request` describes.

    `url_fields` names the settings that the user should check if the device does not know the URL.
    """
    status = response.status_code
    if status < HTTPStatus.MULTIPLE_CHOICES:
        return decode_json(response.content)
    texts = explanations(decode_body(response.content))
    if response.reason and response.reason.lower() != http.client.responses.get(status, "").lower():
        texts.insert(0, response.reason)  # Proxmox explains an error here.
    explanation = context.quote(*texts)
    if status in {HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN}:
        fix = context.login_fix("the user's permissions")
        raise CredentialsError(f"{address} rejected the credentials (HTTP {status}){explanation}. {fix}")
    is_misdirected = status < HTTPStatus.BAD_REQUEST or status in {HTTPStatus.NOT_FOUND, HTTPStatus.METHOD_NOT_ALLOWED}
    fix = f"Check {url_fields}" if is_misdirected else "See the device's log"
    if https_redirect(response):
        fix = "The device requires HTTPS. Use https:// in address, and set certificateSha256 or caSecretName"
    error = _error_class(status, command=command)(
        f"{address} returned HTTP {status}{explanation}. {fix}", " ".join(texts)
    )
    if isinstance(error, BusyError):
        with suppress(HTTPError, ValueError, OverflowError):  # The header is missing or malformed.
            seconds = Retry().parse_retry_after(response.headers.get("Retry-After", ""))
            context.quiet_until = context.clock.monotonic() + seconds
    raise error


def https_redirect(response: requests.Response) -> str:
    """Return the HTTPS URL to which an HTTP request was redirected, or "". It is untrusted, and may contain secrets."""
    location = response.headers["Location"] if response.is_redirect else ""
    return location if response.url.startswith("http:") and location.lower().startswith("https://") else ""


def _error_class(status: int, *, command: bool) -> type[PowerError]:
    """Return the error for an HTTP status. Only a client error proves that a command had no effect."""
    if status in _BUSY_STATUSES:
        return BusyError
    if status in _UNAVAILABLE_STATUSES:
        return DeviceUnavailableError if command else BusyError
    if status >= HTTPStatus.INTERNAL_SERVER_ERROR:
        return UnconfirmedError if command else BusyError
    return UnconfirmedError if command and status < HTTPStatus.BAD_REQUEST else CommandRejectedError
