"""Reads a UPS from a Network UPS Tools (NUT) server. See https://www.rfc-editor.org/rfc/rfc9271.

Replies are untrusted, and a server can repeat a password, so no message contains any part of a reply.
"""

import re
import socket
import time
from contextlib import suppress
from dataclasses import dataclass
from http.client import RemoteDisconnected
from typing import TYPE_CHECKING, Final

from homelab_api.meta import abbreviate
from homelab_api.v2alpha1.ups import NUT_NAME_PATTERN
from homelab_autoscaler.power.replies import ReplyTooLargeError, describe_error
from homelab_autoscaler.ups.reading import FailureReason, ReadFailure, Reading
from homelab_autoscaler.util import own_traffic
from homelab_autoscaler.util.sockets import resolve, seconds_until

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from pathlib import Path

    from homelab_api.v2alpha1 import NutServer

TIMEOUT: Final = 5.0
"""The seconds allowed for one reading, from the name lookup to the last reply."""
_DEFAULT_PORT: Final = 3493
_MAX_LINE_BYTES: Final = 1024
_FULL: Final = 100
_MAINS_FLAGS: Final = frozenset({"OL", "BYPASS", "BOOST", "TRIM"})
_STALE: Final = (FailureReason.STALE_DATA, "the server has no current data. Check its driver and the cable to the UPS")
_DENIED: Final = (
    FailureReason.ACCESS_DENIED,
    "the server denied access. Set spec.ups.nut.secretName, and check the username and password in that Secret",
)
_INVALID: Final = (FailureReason.INVALID_REPLY, "the reply is invalid. Check that spec.ups.nut.address is a NUT server")
_ERRORS: Final = {
    "UNKNOWN-UPS": (
        FailureReason.UNKNOWN_UPS,
        "the server has no such UPS. Set spec.ups.nut.name to one of the names that `upsc -l` prints",
    ),
    "DATA-STALE": _STALE,
    "DRIVER-NOT-CONNECTED": _STALE,
    "ACCESS-DENIED": _DENIED,
    "INVALID-USERNAME": _DENIED,
    "INVALID-PASSWORD": _DENIED,
    "USERNAME-REQUIRED": _DENIED,
    "PASSWORD-REQUIRED": _DENIED,
}


class NutError(Exception):
    """A UPS cannot be read. The message gives the cause and the fix."""

    def __init__(self, reason: FailureReason, message: str) -> None:
        super().__init__(message)
        self.reason = reason


@dataclass(frozen=True, slots=True)
class AllowedServer:
    """A NUT server that the installation lets pools use.

    Attributes:
        address: The host, and optionally the port.
        credentials: A directory with the files `username` and `password`. Its name is the `secretName` that pools use.
    """

    address: str
    credentials: Path | None = None


@dataclass(frozen=True, slots=True)
class NutUps:
    """A UPS that the operator may read. Pools that use the same UPS in the same way get equal objects."""

    host: str
    port: int
    name: str
    credentials: Path | None = None

    def read(self, timeout: float = TIMEOUT) -> Reading | ReadFailure:
        """Connect and return the current state. The credentials are read each time, so they can be rotated."""
        deadline = time.monotonic() + timeout
        try:
            login = login_requests(self.credentials) if self.credentials else []
            with _connect(self.host, self.port, deadline) as connection:
                return read_state(lambda request: _exchange(connection, request, deadline), self.name, login)
        except NutError as error:
            reason, problem = error.reason, str(error)
        except (OSError, UnicodeError) as error:
            reason = FailureReason.CONNECTION_FAILED
            problem = (
                f"{describe_error(error)}. Check that upsd listens there, and that no firewall blocks the operator"
            )
        return ReadFailure(reason, f'cannot read UPS "{self.name}" on {self.host}, port {self.port}: {problem}')


def find_allowed_ups(nut: NutServer, servers: Sequence[AllowedServer]) -> NutUps | ReadFailure:
    """Return the UPS of a Group, or the reason why the installation does not allow it.

    A Secret is allowed only together with its address, so the author of a Group cannot send it anywhere else.
    """
    if not re.fullmatch(NUT_NAME_PATTERN, nut.name):  # It becomes part of a request.
        message = f"spec.ups.nut.name: {abbreviate(nut.name)!r} is invalid. Use a name that `upsc -l` prints"
        return ReadFailure(FailureReason.UNKNOWN_UPS, message)
    host, port = _split_address(nut.address)
    matches = [server for server in servers if _split_address(server.address) == (host, port)]
    if not matches:
        message = (
            f'spec.ups.nut.address: "{nut.address}" is not allowed. Add {{address: "{nut.address}"}} to the Helm value '
            "ups.servers (flag --ups-server)"
        )
        return ReadFailure(FailureReason.NOT_ALLOWED, message)
    if nut.secret_name is None:
        return NutUps(host, port, nut.name)
    for server in matches:
        if server.credentials and server.credentials.name == nut.secret_name:
            return NutUps(host, port, nut.name, server.credentials)
    message = (
        f'spec.ups.nut.secretName: "{nut.secret_name}" is not allowed for this address. Create the Secret in the '
        f'operator\'s namespace, and add {{address: "{nut.address}", secretName: "{nut.secret_name}"}} to the Helm '
        "value ups.servers (flag --ups-server)"
    )
    return ReadFailure(FailureReason.NOT_ALLOWED, message)


def read_state(send: Callable[[str], str], name: str, login: Sequence[str] = ()) -> Reading:
    """Return the state of a UPS. `send` sends a request and returns the reply. `login` has the first requests to send.

    Raises:
        NutError: The server reports an error, or a reply is invalid.
    """
    for request in login:
        if not (reply := send(request)).startswith("OK"):
            raise _reply_error(reply)
    flags = set(_read_variable(send, name, "ups.status").upper().split())
    low_battery, forced_shutdown = "LB" in flags, "FSD" in flags
    has_mains = not flags.isdisjoint(_MAINS_FLAGS)
    if not (has_mains or "OB" in flags or low_battery or forced_shutdown):
        raise NutError(FailureReason.STALE_DATA, "ups.status is neither OL nor OB. Check the server's driver")
    # A calibration runs on battery although there is mains power. A low battery is a risk in any case.
    is_harmless_test = "CAL" in flags and not low_battery
    on_battery = not is_harmless_test if "OB" in flags else low_battery and not has_mains
    return Reading(
        on_battery=on_battery,
        discharging="DISCHRG" in flags and "CAL" not in flags and not on_battery,
        low_battery=low_battery,
        forced_shutdown=forced_shutdown,
        charge=_parse_charge(_read_variable(send, name, "battery.charge")),
    )


def _read_variable(send: Callable[[str], str], name: str, variable: str) -> str:
    """Return the value, or "" if the UPS does not have the variable."""
    reply = send(f"GET VAR {name} {variable}")
    if reply.startswith("ERR VAR-NOT-SUPPORTED"):
        return ""
    match = re.fullmatch(f'VAR {re.escape(name)} {re.escape(variable)} "(.*)"', reply, re.IGNORECASE)
    if match is None:
        raise _reply_error(reply)
    return match[1]


def _reply_error(reply: str) -> NutError:
    return NutError(*next((error for code, error in _ERRORS.items() if reply.startswith(f"ERR {code}")), _INVALID))


def _parse_charge(text: str) -> int | None:
    """Return whole percent, rounded down, or None for a value that cannot be a charge."""
    match = re.fullmatch(r"([0-9]{1,3})([.][0-9]*)?", text.strip())
    return int(match[1]) if match and int(match[1]) <= _FULL else None


def _split_address(address: str) -> tuple[str, int]:
    match = re.fullmatch(r"(.*):([0-9]{1,5})", address)
    host, port = (match[1], int(match[2])) if match else (address, _DEFAULT_PORT)
    return host.strip("[]").lower(), port


def login_requests(directory: Path) -> list[str]:
    """Return the requests that send the credentials. They omit LOGIN: see docs/design/decisions.md."""
    requests = []
    for key in ("username", "password"):
        value = ""
        with suppress(OSError, UnicodeError):
            value = (directory / key).read_text(encoding="utf-8").rstrip("\r\n")
        if not value or not value.isprintable():
            raise NutError(
                FailureReason.ACCESS_DENIED,
                f'the key "{key}" of Secret "{directory.name}" is missing or is not one line of text. Create the '
                "Secret in the operator's namespace, with the keys username and password",
            )
        if re.search(r'[ "#=\\]', value):
            value = '"' + re.sub(r'["#\\]', r"\\\g<0>", value) + '"'
        requests.append(f"{key.upper()} {value}")
    return requests


def _connect(host: str, port: int, deadline: float) -> socket.socket:
    *others, last = resolve(host, seconds_until(deadline))
    for address in others:
        with suppress(OSError):
            return own_traffic.connect((address, port), seconds_until(deadline) / 2)
    return own_traffic.connect((last, port), seconds_until(deadline))


def _exchange(connection: socket.socket, request: str, deadline: float) -> str:
    connection.sendall(f"{request}\n".encode())
    reply = b""
    while b"\n" not in reply:
        if len(reply) >= _MAX_LINE_BYTES:
            raise ReplyTooLargeError
        connection.settimeout(seconds_until(deadline))
        if not (data := connection.recv(_MAX_LINE_BYTES - len(reply))):
            raise RemoteDisconnected("the server closed the connection")
        reply += data
    return reply.decode("ascii", "replace").strip()
