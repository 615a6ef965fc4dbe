"""Driver for any device with an HTTP API. The slot describes the requests and how to read the responses.

See docs/guides/power/http.md.
"""

import json
import re
from http import HTTPStatus
from typing import TYPE_CHECKING, Final, NamedTuple, override
from urllib.parse import quote
from xml.sax.saxutils import escape

import requests
from requests.structures import CaseInsensitiveDict

from homelab_api.drivers import Http, HttpAuth
from homelab_api.http_requests import SECRET_PLACEHOLDER
from homelab_autoscaler.power.driver import (
    CommandFailedError,
    CredentialsError,
    DeviceState,
    Driver,
    DriverContext,
    NoMeterError,
    SettingError,
)
from homelab_autoscaler.power.meter import PowerDraw, parse_number
from homelab_autoscaler.power.replies import decode_body, decode_json, explanations, json_text
from homelab_autoscaler.power.transport.http_client import DeviceClient, parse_response
from homelab_autoscaler.power.transport.http_login import basic_auth_header

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.http_requests import HttpCommand, HttpQuery, HttpRequest

_MISSPELLED_PLACEHOLDER: Final = re.compile(r"(\$[({]|\{\{) *secret\b[-.:\w ]*[)}]*")
_HEADER_NAME: Final = re.compile(r"[-!#$%&'*+.^_`|~0-9A-Za-z]+")
_SINGLE_VALUE: Final = re.compile(r"[-\w./]+(?: \w+)?")
_WATTS_PER_UNIT: Final = {"W": 1, "mW": 0.001, "kW": 1000}


class _Request(NamedTuple):
    """A request of the slot with the values of the Secret filled in."""

    method: str
    path: str
    headers: CaseInsensitiveDict[str]
    body: str


class HttpDriver(Driver):
    """Sends the slot's requests to one device."""

    model = Http

    def __init__(self, settings: Http, context: DriverContext) -> None:
        super().__init__(settings, context)
        self._settings = settings
        specs = {
            "powerOn": settings.power_on,
            "powerOff": settings.power_off,
            "status": settings.status,
            "meter": settings.meter,
        }
        # All requests are built first, so that a probe also finds the mistakes in those that it does not send.
        self._requests = {name: self._build(name, spec) for name, spec in specs.items() if spec}
        self._reject_ambiguous_settings()
        headers = {"Accept": "*/*"}
        login = None
        if settings.auth is HttpAuth.BEARER:
            headers["Authorization"] = f"Bearer {self._header_secret('token')}"
        elif settings.auth is HttpAuth.BASIC:
            headers |= basic_auth_header(self._secret("username"), self._secret("password"))
        elif settings.auth is HttpAuth.DIGEST:
            login = self._header_secret("username"), self._secret("password")
        self._http = DeviceClient(settings, context, headers, login, weak_digest=True, runs_scripts=True)

    @override
    def read(self) -> DeviceState:
        """Return the state that the value in the response stands for."""
        status = self._settings.status
        if status is None:
            return DeviceState.NOT_REPORTED
        value = self._query("status", status)
        for state, values in ((DeviceState.ON, status.on_values), (DeviceState.OFF, status.off_values)):
            if value.casefold() in map(str.casefold, values):
                return state
        if not value:
            self.unknown_state_reason = "the response has no value for status.field or status.pattern"
        elif _SINGLE_VALUE.fullmatch(value):
            quoted = self.context.quote(value)
            self.unknown_state_reason = f"the value of status{quoted} is in neither onValues nor offValues"
        else:  # A whole document may contain the device's own passwords, so it is not quoted.
            self.unknown_state_reason = "status returned more than one value. Set status.field or status.pattern"
        return DeviceState.UNKNOWN

    @override
    def power_on(self) -> None:
        """Send the `powerOn` request."""
        self._command("powerOn", self._settings.power_on)

    @override
    def power_off(self) -> None:
        """Send the `powerOff` request."""
        self._command("powerOff", self._settings.power_off)

    @override
    def is_toggle(self, command: Callable[[], None]) -> bool:
        """Return the slot's `toggle` setting, which applies to both commands."""
        del command
        return self._settings.toggle

    @override
    def watts(self) -> PowerDraw | None:
        """Return the value in the response to the `meter` request."""
        meter = self._settings.meter
        if meter is None:
            raise NoMeterError("the slot has no meter request")
        value = parse_number(self._query("meter", meter))
        return None if value is None else PowerDraw(value * _WATTS_PER_UNIT[meter.unit])

    @override
    def check(self, state: DeviceState) -> str:
        """Describe the state, which only a `status` request can read."""
        if self._settings.status is None:
            self.context.probe_incomplete = True
            return "the settings are valid. Set status to also check the login and the state"
        return super().check(state)

    def fetch(self, name: str, spec: HttpRequest) -> bytes:
        """Send another request that changes nothing, and return the response's body. `name` is its field."""
        self._requests[name] = self._build(name, spec)
        return self._send(name, command=False)

    @override
    def close(self) -> None:
        """Close the connection."""
        self._http.close()

    def _command(self, name: str, spec: HttpCommand | None) -> None:
        if spec is None:
            raise SettingError(f"{name} is not set. Add the request")
        body = self._send(name, command=True)
        if spec.expect and not re.search(spec.expect, body.decode("utf-8", "replace")):
            explanation = self.context.quote(*explanations(decode_body(body)))
            raise CommandFailedError(f"the response{explanation} does not match {name}.expect. See the device's log")

    def _query(self, name: str, spec: HttpQuery) -> str:
        return select_value(self._send(name, command=False), spec)

    def _send(self, name: str, *, command: bool) -> bytes:
        """Send a request, and return the body of a successful response."""
        method, path, headers, body = self._requests[name]
        response = self._http.exchange(requests.Request(method, path, headers, data=body.encode()), command=command)
        source = f"{name} at {self._settings.address}"
        offered = re.findall(r"\b(?:basic|digest|bearer)\b", response.headers.get("WWW-Authenticate", "").lower())
        is_rejected = response.status_code == HTTPStatus.UNAUTHORIZED
        if is_rejected and offered and self._settings.auth not in offered and "Authorization" not in headers:
            raise CredentialsError(f"{source} asks for another type of login (HTTP 401). Set auth: {offered[0]}")
        url_fields = f"{name}.path, {name}.method and address"
        parse_response(source, response, self.context, command=command, url_fields=url_fields)
        return response.content

    def _build(self, name: str, spec: HttpRequest) -> _Request:
        """Check a request and replace its placeholders. `name` is its field in the slot."""
        if not spec.path.startswith("/") or "#" in spec.path:
            raise SettingError(f'{name}.path "{spec.path}" is not a path. Start it with a slash, and write # as %23')
        for field in ("expect", "pattern"):
            try:
                re.compile(getattr(spec, field, None) or "")
            except re.error as error:
                raise SettingError(f"{name}.{field} is not a regular expression ({error}). Correct it") from error
        headers = CaseInsensitiveDict({"Content-Type": "application/json"} if spec.body else {})
        for header, template in spec.headers.items():
            value = headers[header] = _fill(template, self._header_secret).strip()
            if not (_HEADER_NAME.fullmatch(header) and value.isascii() and value.isprintable()):
                raise SettingError(f'header "{header}" of {name} has a character that HTTP does not allow. Remove it')
        content_type = headers.get("Content-Type", "").lower()
        path = _fill(spec.path, lambda key: quote(self._secret(key), safe=""))
        body = _fill(spec.body, lambda key: _escape_for_body(self._secret(key), content_type))
        return _Request(spec.method, path, headers, body)

    def _secret(self, key: str) -> str:
        return self.context.secret(self._secret_name(key), key)

    def _header_secret(self, key: str) -> str:
        return self.context.header_secret(self._secret_name(key), key)

    def _secret_name(self, key: str) -> str:
        if self._settings.secret_name is None:
            raise SettingError(f'the settings need the key "{key}" of a Secret. Set secretName')
        return self._settings.secret_name

    def _reject_ambiguous_settings(self) -> None:
        """Raise `SettingError` for settings with which the machine could lose power by mistake."""
        on, off = self._requests.get("powerOn"), self._requests.get("powerOff")
        if on and on == off and not self._settings.toggle:
            raise SettingError("powerOn and powerOff are the same request. If it presses a button, set toggle: true")
        for name in ("status", "meter"):
            if name in self._requests and self._requests[name] in (on, off):
                raise SettingError(f"{name} is the same request as powerOn or powerOff. Use one that changes nothing")
        status = self._settings.status
        if status and set(map(str.casefold, status.on_values)) & set(map(str.casefold, status.off_values)):
            raise SettingError("status.onValues and status.offValues have a value in common. Remove it from one list")


def select_value(body: bytes, spec: HttpQuery) -> str:
    """Return the value that `field` and `pattern` select in a response, or "" if there is none."""
    text = json_text(decode_json(body), *spec.field.split(".")) if spec.field else body.decode("utf-8", "replace")
    if spec.pattern:
        match = re.search(spec.pattern, text)
        text = (match and match[1 if match.re.groups else 0]) or ""
    return text.strip()


def _fill(template: str, value_of: Callable[[str], str]) -> str:
    if misspelled := _MISSPELLED_PLACEHOLDER.search(SECRET_PLACEHOLDER.sub("", template)):
        raise SettingError(f'"{misspelled[0]}" is not a placeholder. Write $(secret.KEY)')
    return SECRET_PLACEHOLDER.sub(lambda match: value_of(match[1]), template)


def _escape_for_body(value: str, content_type: str) -> str:
    if "json" in content_type:
        return json.dumps(value)[1:-1]
    if "x-www-form-urlencoded" in content_type:
        return quote(value, safe="")
    if "xml" in content_type:
        return escape(value, {'"': "&quot;", "'": "&apos;"})
    return value
