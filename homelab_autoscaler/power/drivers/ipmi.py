"""Driver for a BMC with IPMI 2.0 over LAN.

Only the chassis status and chassis control commands are used. Reading the BMC's sensors or vendor would take another
second. See the IPMI 2.0 specification, sections 13 (sessions) and 28 (chassis).
"""

import math
import select
import socket
import time
from contextlib import ExitStack, suppress
from typing import Any, Final, cast, override

from pyghmi.exceptions import PyghmiException
from pyghmi.ipmi.command import Command

from homelab_api.drivers import Ipmi
from homelab_autoscaler.power.driver import (
    BusyError,
    CommandRejectedError,
    ConnectError,
    CredentialsError,
    DeviceState,
    DeviceUnavailableError,
    Driver,
    DriverContext,
    NotSupportedError,
    PowerError,
    UnconfirmedError,
)

_MAX_USER_BYTES: Final = 16
_NETFN_CHASSIS: Final = 0
"""The IPMI "network function", or command group, of the next two commands."""
_GET_CHASSIS_STATUS: Final = 1
_CHASSIS_CONTROL: Final = 2
_POWER_DOWN, _POWER_UP, _SOFT_SHUTDOWN = 0, 1, 5  # The argument of _CHASSIS_CONTROL.

# Completion codes in the BMC's response.
_BUSY_CODES: Final = frozenset({0xC0, 0xD0, 0xD1, 0xD2, 0xD3, 0xD5})  # Busy, updating, starting, or not in this state.
_UNCLEAR_CODES: Final = frozenset({0xC3, 0xCE, 0xCF})  # Timed out, could not respond, duplicate request.
_UNSPECIFIED_ERROR: Final = 0xFF
_UNSUPPORTED_CODES: Final = frozenset({0xC1, 0xCC})  # Invalid command, invalid data field.
_INSUFFICIENT_PRIVILEGE: Final = 0xD4

# Parts of pyghmi's error messages for a failed login. "Kg" is the BMC's optional second key.
_LOGIN_ERROR_TEXTS: Final = ("incorrect password", "unauthorized", "invalid role", "username", "wrong kg")
_NO_FREE_SESSION_TEXT: Final = "insufficient resources"
_BUSY_TEXTS: Final = ("busy", "in progress", "update mode")

# Seconds before pyghmi sends a request again. A slow BMC executes every copy. But a long wait is no default, because
# pyghmi can overlook a very fast reply until the wait has ended.
_FIRST_RESEND_AFTER: Final = 3.0
_COMMAND_RESEND_AFTER: Final = 10.0
_MAX_RESEND_AFTER: Final = 27.0  # Some BMCs close a session after 30 idle seconds.
_RESEND_MARGIN: Final = 0.9  # The clock of pyghmi is coarser than ours.
_LOGIN_PAUSES: Final = (0.0, 0.0, 0.0, 0.0, 0.0, 4.0)
"""Extra seconds for each step of a login, by attempt. The last one is for a BMC that is slow only to check a login."""
_FAST_REPLY: Final = 0.4
"""Seconds within which a reply always arrives before pyghmi repeats a step of the login."""
_PING: Final = bytes.fromhex("0600ff07 00 00000000 00000000 09 2018c8 810038 8e04 b5")
"""Get Channel Authentication Capabilities, which every BMC answers without a session. See section 22.13."""
_PING_COUNT: Final = 6


class IpmiDriver(Driver):
    """Controls one chassis through its BMC."""

    model = Ipmi

    def __init__(self, settings: Ipmi, context: DriverContext) -> None:
        super().__init__(settings, context)
        self._settings = settings
        # Pass the credentials as bytes. With str, pyghmi keeps a closed session in its cache and reuses it.
        self._login = (
            context.parse_secret(
                settings.secret_name, "username", _user, f"one line of at most {_MAX_USER_BYTES} bytes"
            ),
            context.secret(settings.secret_name, "password").encode(),
        )
        self._client: Any = None  # pyghmi has no type hints.
        self._fastest_read = math.inf
        self._resend_after = _FIRST_RESEND_AFTER
        self._login_timeouts = 0
        self._reply_time = 0.0  # Until the BMC has answered a ping.
        self._loses_packets = False
        self._has_logged_in = False

    @override
    def read(self) -> DeviceState:
        """Return the chassis power state."""
        response = self._chassis_status()
        if not response["data"]:
            return DeviceState.UNKNOWN
        power_is_on = response["data"][0] & 1  # Bit 0 of the first byte.
        return DeviceState.ON if power_is_on else DeviceState.OFF

    @override
    def power_on(self) -> None:
        """Power up the chassis."""
        self._send(_CHASSIS_CONTROL, [_POWER_UP])

    @override
    def power_off(self) -> None:
        """Request a soft shutdown, like a short press of the power button. Many BMCs do not support this."""
        self._send(_CHASSIS_CONTROL, [_SOFT_SHUTDOWN])

    @override
    def force_off(self) -> None:
        """Power down the chassis immediately."""
        self._send(_CHASSIS_CONTROL, [_POWER_DOWN])

    @override
    def close(self) -> None:
        """Log out, because a BMC supports only a few sessions."""
        if self._client is not None:
            self._client.ipmi_session.logout()

    def _chassis_status(self) -> dict[str, Any]:
        """Request the status. pyghmi gives up too soon for a slow BMC, so try again if the BMC has responded before."""
        deadline = self.context.clock.monotonic() + self.context.request_timeout()
        while True:
            try:
                return self._send(_GET_CHASSIS_STATUS, data=[])
            except ConnectError:
                if not self._has_logged_in or self.context.clock.monotonic() >= deadline:
                    raise
            self.context.clock.wait(1)

    def _ensure_client(self) -> Any:
        """Log in if necessary. pyghmi offers cipher suite 17, and then suite 3 if the BMC rejects 17."""
        if self._client is None:
            self.context.transcript.sent("IPMI 2.0 login")
            try:
                failure = self._log_in()
            except (PyghmiException, OSError) as error:
                failure = str(error)
            if failure:
                self.context.transcript.received("login failed:", failure)
                raise self._session_error(failure)
        return self._client

    def _log_in(self) -> str:
        """Set `_client`, or return pyghmi's reason for the failure.

        pyghmi starts again if a reply takes more than about a second, and has no setting for this. But it notices that
        only in `wait_for_rsp`, after it has handled the replies. A pause between these calls gives the BMC more time.
        """
        results: list[dict[str, Any]] = []
        client = Command(
            self._settings.address, *self._login, self._settings.port, lambda result, _: results.append(result)
        )
        deadline = time.monotonic() + self.context.request_timeout()
        pause = _LOGIN_PAUSES[self._login_timeouts % len(_LOGIN_PAUSES)]
        if self._is_slow():
            pause = max(pause, self._reply_time + 1)
        while not results and time.monotonic() < deadline:
            self.context.raise_if_stopped()
            time.sleep(pause)
            Command.wait_for_rsp(1)
        if results and "error" not in results[0]:
            self._client, self._has_logged_in = client, True
            return ""
        failure = str(results[0]["error"]) if results else "timeout"
        if failure in {"timeout", "Session failed to initialize"}:
            self._prepare_next_login()
            return "timeout"
        return failure

    def _prepare_next_login(self) -> None:
        """Adapt to the cause of a timeout. pyghmi reports the same for a missing BMC, a slow BMC and lost packets."""
        if not self._loses_packets and (ping := _ping(self._settings.address, self._settings.port)):
            self._reply_time, self._loses_packets = ping
        if self._loses_packets and not self._is_slow():
            self._login_timeouts = 0  # Many fast attempts have the best chance.
        else:
            self._login_timeouts += 1
            self.context.clock.wait(max(_LOGIN_PAUSES))  # In the next login, a late reply looks like a wrong password.

    def _is_slow(self) -> bool:
        return self._reply_time > _FAST_REPLY

    def _session_error(self, detail: str) -> PowerError:
        bmc = f"the BMC at {self._settings.address}"
        if _NO_FREE_SESSION_TEXT in detail.lower():
            return BusyError(f"{bmc} has no free session. Close other IPMI sessions, or restart the BMC")
        if any(word in detail.lower() for word in _BUSY_TEXTS):
            return BusyError(f"{bmc} is busy ({detail})")
        if any(word in detail.lower() for word in _LOGIN_ERROR_TEXTS):
            fix = self.context.login_fix("the user's role")
            return CredentialsError(f"{bmc} rejected the login ({detail}). {fix}")
        if detail == "timeout" and self._reply_time:
            return BusyError(
                f"{bmc} responds, but the login timed out. Check for packet loss, enable IPMI 2.0, or restart the BMC"
            )
        return ConnectError(
            f"{bmc} does not respond on UDP port {self._settings.port} ({detail}). Check address, and that IPMI over "
            "LAN is enabled"
        )

    def _send(self, command: int, data: list[int]) -> dict[str, Any]:
        client = self._ensure_client()
        is_read = command == _GET_CHASSIS_STATUS
        timeout = self._resend_after if is_read else max(self._resend_after, _COMMAND_RESEND_AFTER)
        timeout = min(timeout, self.context.request_timeout() / 3)  # A lost packet must leave time for more attempts.
        self.context.before_send()
        self.context.transcript.sent("Get Chassis Status" if is_read else "Chassis Control", data=data or None)
        sent_at = time.monotonic()
        try:
            response = cast("dict[str, Any]", client.raw_command(_NETFN_CHASSIS, command, data=data, timeout=timeout))
        except (PyghmiException, OSError) as error:
            response = {"error": str(error), "code": 0xFFFF}  # What pyghmi itself returns for a timeout.
        code, detail = int(response.get("code", 0)), response.get("error")
        received = [f"{byte:#04x}" for byte in response.get("data", ())]
        self.context.transcript.received("completion code", f"{code:#04x}", detail or "", data={"value": received})
        if not code and not detail:
            if is_read:
                self._fastest_read = min(self._fastest_read, time.monotonic() - sent_at)
                self._resend_after = min(1 + 2 * self._fastest_read, _MAX_RESEND_AFTER)
            return response
        if code > 0xFF:  # Completion codes are one byte, so this is not a response from the BMC.
            self._client = None  # The next request logs in again.
            self._fastest_read, self._resend_after = math.inf, _MAX_RESEND_AFTER
            # A power command may have arrived even though its response did not.
            error_class = ConnectError if is_read else UnconfirmedError
            raise error_class(f"the BMC at {self._settings.address} stopped responding ({detail})")
        # After the timeout, the BMC may have executed the first copy of the request and refused only the second.
        if not is_read and (code == _UNSPECIFIED_ERROR or time.monotonic() - sent_at >= timeout * _RESEND_MARGIN):
            self.context.mark_possible_shutdown()
        raise _completion_error(code, detail or hex(code), is_read=is_read)


def _ping(address: str, port: int) -> tuple[float, bool] | None:
    """Return the seconds that the BMC takes to reply and whether a packet was lost, or None if it does not reply."""
    sent_at: dict[socket.socket, float] = {}  # Each ping has its own socket, which identifies its reply.
    with ExitStack() as sockets, suppress(OSError):
        family, kind, _, _, target = socket.getaddrinfo(address, port, type=socket.SOCK_DGRAM)[0]
        for _ in range(_PING_COUNT):
            sender = sockets.enter_context(socket.socket(family, kind))
            sent_at[sender] = time.monotonic()
            sender.sendto(_PING, target)
            if answered := select.select(list(sent_at), [], [], 1)[0]:
                return time.monotonic() - sent_at[answered[0]], answered[0] is not next(iter(sent_at))
    return None


def _user(text: str) -> bytes:
    if len(user := text.encode()) > _MAX_USER_BYTES or not text.isprintable():
        raise ValueError
    return user


def _completion_error(code: int, detail: str, *, is_read: bool) -> PowerError:
    if code in _UNSUPPORTED_CODES:
        return NotSupportedError(f"the BMC does not support this command ({detail})")
    if code == _INSUFFICIENT_PRIVILEGE:
        return CredentialsError(f"the BMC user may not control power ({detail}). Give it the Operator role")
    if code in _BUSY_CODES | _UNCLEAR_CODES or (is_read and code == _UNSPECIFIED_ERROR):
        error_class = DeviceUnavailableError if code in _UNCLEAR_CODES and not is_read else BusyError
        return error_class(f"the BMC is busy ({detail}). Increase timeoutSeconds, or restart the BMC")
    return CommandRejectedError(f"the BMC rejected the command ({detail})")
