"""WebClient: one device over HTTP, with its certificate judged as the slot says, and failures in the drivers' words."""

from __future__ import annotations

import base64
import json
import ssl
from dataclasses import dataclass
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, Final

import requests
import urllib3
from requests.adapters import HTTPAdapter
from requests.auth import HTTPDigestAuth
from urllib3.exceptions import ConnectTimeoutError, HTTPError, MaxRetryError, NewConnectionError

from homelab_autoscaler.power.driver import (
    BusyError,
    ConnectError,
    CredentialsError,
    RefusedError,
    UnprovenError,
)
from homelab_autoscaler.power.trust import trusting

if TYPE_CHECKING:
    from collections.abc import Mapping

    from homelab_api.drivers import WebDevice
    from homelab_autoscaler.power.driver import Tools
    from homelab_autoscaler.power.redaction import Redactor

_CONNECT: Final = 5.0
_READ: Final = 20.0
_LONGEST: Final = 200
_MOVED: Final = frozenset({HTTPStatus.MOVED_PERMANENTLY, HTTPStatus.TEMPORARY_REDIRECT, HTTPStatus.PERMANENT_REDIRECT})
_BUSY: Final = frozenset({HTTPStatus.CONFLICT, HTTPStatus.TOO_MANY_REQUESTS, HTTPStatus.SERVICE_UNAVAILABLE})


@dataclass(frozen=True, slots=True)
class Answer:
    """What the device said to a request that it took.

    Attributes:
        status: the HTTP status, below 400.
        body: its JSON; the text where it is none.
    """

    status: int
    body: Any  # whatever the device's documentation promises


def basic(user: str, password: str) -> dict[str, str]:
    """The header of a request that carries its credentials."""
    return {"Authorization": f"Basic {base64.b64encode(f'{user}:{password}'.encode()).decode()}"}


class _DeviceAdapter(HTTPAdapter):
    """Applies the slot's TLS settings. It also sees the request that `HTTPDigestAuth` repeats with credentials."""

    def __init__(self, tls_options: dict[str, Any], redactor: Redactor) -> None:
        super().__init__()
        self._tls_options = tls_options
        self._redactor = redactor
        self.reuse_connections = True

    def build_connection_pool_key_attributes(self, request: Any, verify: Any, cert: Any = None) -> tuple[Any, Any]:
        host, _ = super().build_connection_pool_key_attributes(request, verify, cert)
        return host, self._tls_options

    def cert_verify(self, conn: Any, url: Any, verify: Any, cert: Any) -> None:
        """Do nothing. The base class would trust the public CAs of `certifi` in addition to the configured CA."""

    def send(self, request: requests.PreparedRequest, *args: Any, **kwargs: Any) -> requests.Response:
        self._redactor.add(str(request.headers.get("Authorization", "")).partition(" ")[2])
        if not self.reuse_connections:
            self.close()
        return super().send(request, *args, **kwargs)


class _DeviceSession(requests.Session):
    def get_redirect_target(self, resp: requests.Response) -> None:
        """Report no redirects. `WebClient` decides which ones are safe to follow."""


class WebClient:
    """Asks one device. No redirect to another host is followed: credentials are for this address alone.

    Args:
        device: address and trust.
        tools: of the Job, for the Secret with the device's authority.
        headers: of every request, like the credentials.
        login: user and password for a device that asks for them in its own way, Basic or Digest.

    Raises:
        SettingError: the Secret has no authority, or what it has is no certificate.
    """

    def __init__(
        self, device: WebDevice, tools: Tools, headers: Mapping[str, str], login: tuple[str, str] | None = None
    ) -> None:
        self._address = device.address.rstrip("/")
        self._login = login
        self._redactor = tools.redactor
        agent = f"homelab-autoscaler ({tools.sender or 'power'})"
        self._headers = {"Accept": "application/json", "User-Agent": agent, **headers}
        trust: dict[str, Any] = {}
        if device.ca_secret_name:
            trust["ssl_context"] = trusting(tools.secret(device.ca_secret_name, "ca.crt"), device.ca_secret_name)
        elif device.certificate_sha256:
            trust |= {"cert_reqs": ssl.CERT_NONE, "assert_fingerprint": device.certificate_sha256}
        elif device.insecure_skip_verify:
            urllib3.disable_warnings()
            trust |= {"cert_reqs": ssl.CERT_NONE}
        self._adapter = _DeviceAdapter(trust, tools.redactor)
        self._session = _DeviceSession()
        self._session.trust_env = False  # A proxy from the environment would receive the credentials.
        for scheme in ("http://", "https://"):
            self._session.mount(scheme, self._adapter)

    def get(self, path: str) -> Answer:
        """Ask what changes nothing; raises as `request`."""
        return self.request("GET", path, command=False)

    def request(
        self,
        method: str,
        path: str,
        body: Any = None,
        form: Mapping[str, object] | None = None,
        *,
        command: bool = True,
    ) -> Answer:
        """Ask once.

        Args:
            method: GET, POST or PATCH.
            path: from the address on, with its slash.
            body: sent as JSON; None for none.
            form: sent as the fields of a form instead.
            command: whether it may change the machine's power; plugs take commands by GET.

        Raises:
            ConnectError: nothing arrived, or no answer came to a question that changes nothing.
            CredentialsError: the device refuses ours, or its certificate is not the expected one.
            BusyError, RefusedError: the device says no.
            UnprovenError: a command was sent, and no answer came.
        """
        request = requests.Request(method, headers=dict(self._headers), data=form, json=body)
        if self._login:
            request.auth = HTTPDigestAuth(*self._login)
        answer = self._send(request, path, command=command)
        offers_digest = "digest" in answer.headers.get("WWW-Authenticate", "").lower()
        if answer.status_code == HTTPStatus.UNAUTHORIZED and self._login and not offers_digest:
            request.headers = self._headers | basic(*self._login)
            answer = self._send(request, path, command=command)
        location = answer.headers.get("Location", "").removeprefix(self._address)
        if not command and answer.status_code in _MOVED and location.startswith("/"):
            answer = self._send(request, location, command=command)
        return self._judged(answer, command=command)

    def _send(self, request: requests.Request, path: str, *, command: bool) -> requests.Response:
        if not path.startswith("/"):
            raise RefusedError(f"{self._address} names another host: nothing is sent there")
        request.url = self._address + path
        # If a reused connection turned out to be closed, it would be unknown whether the command arrived.
        self._adapter.reuse_connections = not command
        try:  # Errors from `requests` are not chained, because they contain the URL, which may contain a password.
            return self._session.send(request.prepare(), timeout=(_CONNECT, _READ))
        except KeyError as error:  # HTTPDigestAuth does not validate the challenge.
            raise CredentialsError(
                f"{self._address} sent a Digest challenge without {error}: check the address and the device's firmware"
            ) from None
        except requests.exceptions.SSLError as error:
            raise CredentialsError(
                f"the certificate of {self._address} is not the expected one ({self._short(_root_cause(error))}): "
                "check caSecretName or certificateSha256"
            ) from None
        except (requests.RequestException, HTTPError) as error:
            cause = _root_cause(error)
            if not command or isinstance(cause, NewConnectionError | ConnectTimeoutError):
                raise ConnectError(
                    f"{self._address} does not answer ({self._short(cause)}): check address and network"
                ) from None
            raise UnprovenError(f"{self._address} took the command and did not answer ({self._short(cause)})") from None

    def _judged(self, answer: requests.Response, *, command: bool) -> Answer:
        text = answer.content.decode("utf-8", "replace")
        if answer.status_code < HTTPStatus.MULTIPLE_CHOICES:
            try:
                return Answer(answer.status_code, json.loads(text) if text else None)
            except ValueError:
                return Answer(answer.status_code, text)
        if answer.status_code in {HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN}:
            raise CredentialsError(
                f"{self._address} refuses the credentials ({answer.status_code}): "
                "check the Secret and the user's rights"
            )
        busy = answer.status_code in _BUSY or (not command and answer.status_code >= HTTPStatus.INTERNAL_SERVER_ERROR)
        kind = BusyError if busy else RefusedError
        said = self._redactor.excerpt(_message(text) or answer.reason or "nothing more", _LONGEST)
        raise kind(f"{self._address} answered {answer.status_code}: {said}")

    def _short(self, error: BaseException | None) -> str:
        return self._redactor.excerpt(f"{type(error).__name__}: {error}", _LONGEST)

    def close(self) -> None:
        """End the connection."""
        self._session.close()


def _root_cause(error: Exception) -> BaseException | None:
    """Return the urllib3 error that `requests` wrapped. It shows whether a connection was established."""
    cause = error.args[0] if error.args and isinstance(error.args[0], HTTPError) else error
    return cause.reason if isinstance(cause, MaxRetryError) else cause


def _message(text: str) -> str:
    """What a body says for people: Redfish's messages, an API's `message`, or the text itself."""
    try:
        body = json.loads(text)
    except ValueError:
        return "" if text.lstrip().startswith("<") else text
    error = body.get("error", body) if isinstance(body, dict) else None
    if not isinstance(error, dict):
        return str(error or "")
    told = error.get("@Message.ExtendedInfo")
    entries = [str(entry.get("Message", "")) for entry in told if isinstance(entry, dict)] if told else []
    return " ".join(entry for entry in entries if entry) or str(error.get("message") or error.get("errors") or "")
