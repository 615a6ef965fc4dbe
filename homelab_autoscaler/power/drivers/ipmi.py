"""Driver for a BMC with IPMI 2.0 over LAN.

Only the chassis status and chassis control commands are used. Reading the BMC's sensors or vendor would take another
second. See the IPMI 2.0 specification, sections 13 (sessions) and 28 (chassis).
"""

from __future__ import annotations

import struct
from typing import Any, Final, cast

from pyghmi.exceptions import PyghmiException
from pyghmi.ipmi.command import Command

from homelab_api.drivers import Ipmi
from homelab_autoscaler.power.driver import (
    BusyError,
    CommandRejectedError,
    ConnectError,
    CredentialsError,
    DeviceState,
    Driver,
    DriverContext,
    NotSupportedError,
    PowerError,
    UnconfirmedError,
)

_NETFN_CHASSIS: Final = 0
"""The IPMI "network function", or command group, of the next two commands."""
_GET_CHASSIS_STATUS: Final = 1
_CHASSIS_CONTROL: Final = 2
_POWER_DOWN, _POWER_UP, _SOFT_SHUTDOWN = 0, 1, 5  # The argument of _CHASSIS_CONTROL.

# Completion codes in the BMC's response.
_BUSY_CODES: Final = frozenset({0xC0, 0xC3, 0xCE})  # Busy, timed out, could not respond.
_UNSUPPORTED_CODES: Final = frozenset({0xC1, 0xCC})  # Invalid command, invalid data field.
_INSUFFICIENT_PRIVILEGE: Final = 0xD4

# Parts of pyghmi's error messages for a failed login. "Kg" is the BMC's optional second key.
_LOGIN_ERROR_TEXTS: Final = ("incorrect password", "unauthorized", "invalid role", "username", "wrong kg")
_NO_FREE_SESSION_TEXT: Final = "insufficient resources"


class IpmiDriver(Driver):
    """Controls one chassis through its BMC."""

    model = Ipmi

    def __init__(self, settings: Ipmi, context: DriverContext) -> None:
        super().__init__(settings, context)
        self._settings = settings
        # Pass the credentials as bytes. With str, pyghmi keeps a closed session in its cache and reuses it.
        self._login = tuple(context.secret(settings.secret_name, key).encode() for key in ("username", "password"))
        self._client: Any = None  # pyghmi has no type hints.

    def read(self) -> DeviceState:
        """Return the chassis power state."""
        response = self._send(_GET_CHASSIS_STATUS, data=[])
        if not response["data"]:
            return DeviceState.UNKNOWN
        power_is_on = response["data"][0] & 1  # Bit 0 of the first byte.
        return DeviceState.ON if power_is_on else DeviceState.OFF

    def power_on(self) -> None:
        """Power up the chassis."""
        self._send(_CHASSIS_CONTROL, [_POWER_UP])

    def power_off(self) -> None:
        """Request a soft shutdown, like a short press of the power button. Many BMCs do not support this."""
        self._send(_CHASSIS_CONTROL, [_SOFT_SHUTDOWN])

    def force_off(self) -> None:
        """Power down the chassis immediately."""
        self._send(_CHASSIS_CONTROL, [_POWER_DOWN])

    def close(self) -> None:
        """Log out, because a BMC supports only a few sessions."""
        if self._client is not None:
            self._client.ipmi_session.logout()

    def _ensure_client(self) -> Any:
        """Log in if necessary. pyghmi offers cipher suite 17, and then suite 3 if the BMC rejects 17."""
        if self._client is None:
            user, password = self._login
            try:
                self._client = Command(self._settings.address, user, password, self._settings.port)
            except (PyghmiException, OSError) as error:
                # pyghmi reports a timeout as an error with the argument None.
                detail = "" if error.args == (None,) else str(error)
                raise self._session_error(detail) from None
            except (TypeError, IndexError, struct.error):
                # pyghmi raises TypeError before it starts an IPMI 1.5 login, and the others for a short packet.
                raise CredentialsError(
                    f"the BMC at {self._settings.address} offers no valid IPMI 2.0 login. Enable RMCP+ in the BMC"
                ) from None
        return self._client

    def _session_error(self, detail: str) -> PowerError:
        bmc = f"the BMC at {self._settings.address}"
        if _NO_FREE_SESSION_TEXT in detail.lower():
            return BusyError(f"{bmc} has no free session")
        if any(word in detail.lower() for word in _LOGIN_ERROR_TEXTS):
            return CredentialsError(f"{bmc} rejected the login ({detail}). Check the Secret and the user's role")
        return ConnectError(
            f"{bmc} does not respond on UDP port {self._settings.port} ({detail or 'timeout'}). Check address, and "
            "that IPMI over LAN is enabled"
        )

    def _send(self, command: int, data: list[int]) -> dict[str, Any]:
        client = self._ensure_client()
        try:
            response = cast("dict[str, Any]", client.raw_command(netfn=_NETFN_CHASSIS, command=command, data=data))
        except (PyghmiException, OSError) as error:
            response = {"error": str(error), "code": 0xFFFF}  # What pyghmi itself returns for a timeout.
        code, detail = int(response.get("code", 0)), response.get("error")
        if not code and not detail:
            return response
        if code in _UNSUPPORTED_CODES:
            raise NotSupportedError(f"the BMC does not support this command ({detail})")
        if code in _BUSY_CODES:
            raise BusyError(f"the BMC is busy ({detail})")
        if code == _INSUFFICIENT_PRIVILEGE:
            raise CredentialsError(f"the BMC user may not control power ({detail}). Give it the Operator role")
        if code > 0xFF:  # Completion codes are one byte, so this is not a response from the BMC.
            self._client = None  # The next request logs in again.
            # A power command may have arrived even though its response did not.
            error_class = UnconfirmedError if command == _CHASSIS_CONTROL else ConnectError
            raise error_class(f"the BMC at {self._settings.address} stopped responding ({detail})")
        raise CommandRejectedError(f"the BMC rejected the command ({detail or hex(code)})")
