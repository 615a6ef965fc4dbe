"""WebClient: one device over HTTP, with its certificate judged as the slot says, and failures in the drivers' words."""

from __future__ import annotations

import base64
import json
import ssl
from dataclasses import dataclass
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import urlencode

import urllib3
from urllib3.exceptions import HTTPError, MaxRetryError, NewConnectionError, SSLError

from homelab_autoscaler.power.digest import digest_answer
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
        timeout = urllib3.Timeout(connect=_CONNECT, read=_READ)
        self._pool = urllib3.PoolManager(retries=False, timeout=timeout, **trust)

    def get(self, path: str) -> Answer:
        """Ask what changes nothing; raises as `request`."""
        return self.request("GET", path, command=False)

    def request(
        self,
        method: str,
        path: str,
        body: object = None,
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
        headers = dict(self._headers)
        data: bytes | None = None
        if form is not None:
            data, headers["Content-Type"] = urlencode(form).encode(), "application/x-www-form-urlencoded"
        elif body is not None:
            data, headers["Content-Type"] = json.dumps(body).encode(), "application/json"
        answer = self._send(method, path, data, headers, command=command)
        if answer.status == HTTPStatus.UNAUTHORIZED and self._login:
            headers["Authorization"] = self._credentials(answer.headers.getlist("WWW-Authenticate"), method, path)
            answer = self._send(method, path, data, headers, command=command)
        location = str(answer.headers.get("Location", "")).removeprefix(self._address)
        if not command and answer.status in _MOVED and location.startswith("/"):
            answer = self._send(method, location, data, headers, command=command)
        return self._judged(answer, command=command)

    def _credentials(self, challenges: list[str], method: str, path: str) -> str:
        """What the device asks for; the strongest that both sides know."""
        assert self._login is not None
        for algorithm in ("SHA-256", "MD5"):
            for challenge in challenges:
                found = digest_answer(challenge, algorithm, method, path, self._login)
                if found:
                    return found
        return basic(*self._login)["Authorization"]

    def _send(
        self, method: str, path: str, data: bytes | None, headers: Mapping[str, str], *, command: bool
    ) -> urllib3.BaseHTTPResponse:
        if not path.startswith("/"):
            raise RefusedError(f"{self._address} names another host: nothing is sent there")
        self._redactor.add(headers.get("Authorization", "").partition(" ")[2])
        if command:
            # A connection that the device has just closed would leave open whether the command arrived.
            self._pool.clear()
        try:
            return self._pool.request(method, self._address + path, body=data, headers=headers, redirect=False)
        except (SSLError, ssl.SSLError) as error:
            raise CredentialsError(
                f"the certificate of {self._address} is not the expected one ({self._short(error)}): check "
                "caSecretName or certificateSha256"
            ) from error
        except HTTPError as error:
            cause = error.reason if isinstance(error, MaxRetryError) else error
            if not command or isinstance(cause, NewConnectionError | urllib3.exceptions.ConnectTimeoutError):
                raise ConnectError(
                    f"{self._address} does not answer ({self._short(cause)}): check address and network"
                ) from error
            raise UnprovenError(
                f"{self._address} took the command and did not answer ({self._short(cause)})"
            ) from error

    def _judged(self, answer: urllib3.BaseHTTPResponse, *, command: bool) -> Answer:
        text = answer.data.decode("utf-8", "replace")
        if answer.status < HTTPStatus.MULTIPLE_CHOICES:
            try:
                return Answer(answer.status, json.loads(text) if text else None)
            except ValueError:
                return Answer(answer.status, text)
        if answer.status in {HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN}:
            raise CredentialsError(
                f"{self._address} refuses the credentials ({answer.status}): check the Secret and the user's rights"
            )
        busy = answer.status in _BUSY or (not command and answer.status >= HTTPStatus.INTERNAL_SERVER_ERROR)
        kind = BusyError if busy else RefusedError
        said = self._redactor.excerpt(_message(text) or answer.reason or "nothing more", _LONGEST)
        raise kind(f"{self._address} answered {answer.status}: {said}")

    def _short(self, error: BaseException | None) -> str:
        return self._redactor.excerpt(f"{type(error).__name__}: {error}", _LONGEST)

    def close(self) -> None:
        """End the connection."""
        self._pool.clear()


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
