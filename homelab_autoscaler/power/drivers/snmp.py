"""Driver for an outlet of a switched power distribution unit (PDU) with SNMP v2c or v3.

No vendor MIB is loaded. The numeric OIDs come from PowerNet-MIB (APC), CPS-MIB (CyberPower), EATON-EPDU-MIB and
PDU2-MIB (Raritan). See RFC 3416 and RFC 3414.
"""

from __future__ import annotations

import asyncio
import socket
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final

from pyasn1.type.univ import Integer
from pysnmp.error import PySnmpError
from pysnmp.hlapi.v3arch import asyncio as hlapi
from pysnmp.proto import errind

from homelab_api.drivers import Snmp, SnmpProfile
from homelab_autoscaler.power.driver import (
    CommandRejectedError,
    ConnectError,
    CredentialsError,
    DeviceState,
    Driver,
    DriverContext,
    NoMeterError,
    SettingError,
    UnconfirmedError,
)
from homelab_autoscaler.power.meter import PowerDraw
from homelab_autoscaler.power.replies import describe_error

if TYPE_CHECKING:
    from collections.abc import Mapping

_MAX_ATTEMPTS: Final = 3
_RESPONSE_TIMEOUT: Final = 2.0
_PERMISSION_ERRORS: Final = frozenset({4, 6, 16, 17})
"""The SNMP errors readOnly, noAccess, authorizationError and notWritable."""
_NO_SUCH_NAME: Final = 2
"""The SNMP error noSuchName, which means that the OID is unknown."""
_GENERAL_ERROR, _LAST_ERROR = 5, 18
"""The SNMP error genErr, which also stands for undefined errors, and the highest error in RFC 3416."""
_INTEGER_LIMIT: Final = 2**32
_LOGIN_ERRORS: Final = (
    errind.UnknownUserName,
    errind.WrongDigest,
    errind.DecryptionError,
    errind.UnsupportedSecurityLevel,
)


@dataclass(frozen=True, slots=True)
class _OutletOids:
    """A vendor's OIDs for one outlet. In each OID, {} stands for the outlet number.

    Attributes:
        state: The OID of the outlet state.
        states: The meaning of each state value. Some PDUs have extra values for a delayed command.
        on: The OID and value that turn the outlet on.
        off: The OID and value that turn the outlet off.
        watts: The OID of the power draw. Only PDUs that meter each outlet have it.
    """

    state: str
    states: Mapping[int, DeviceState]
    on: tuple[str, int]
    off: tuple[str, int]
    watts: str


# APC and CyberPower use one OID both to read and to set an outlet's state.
_APC_OUTLET: Final = "1.3.6.1.4.1.318.1.1.12.3.3.1.1.4.{}"
_CYBERPOWER_OUTLET: Final = "1.3.6.1.4.1.3808.1.1.3.3.3.1.1.4.{}"
_EATON_PREFIX: Final = "1.3.6.1.4.1.534.6.6.7.6"
_RARITAN_PREFIX: Final = "1.3.6.1.4.1.13742.6.4.1.2.1"
_COMMON_STATES: Final = {1: DeviceState.ON, 2: DeviceState.OFF}
_PROFILES: Final[Mapping[SnmpProfile, _OutletOids]] = {
    SnmpProfile.APC: _OutletOids(
        state=_APC_OUTLET,
        states=_COMMON_STATES,
        on=(_APC_OUTLET, 1),
        off=(_APC_OUTLET, 2),
        watts="1.3.6.1.4.1.318.1.1.26.9.4.3.1.7.{}",
    ),
    SnmpProfile.CYBERPOWER: _OutletOids(
        state=_CYBERPOWER_OUTLET,
        states=_COMMON_STATES,
        on=(_CYBERPOWER_OUTLET, 1),
        off=(_CYBERPOWER_OUTLET, 2),
        watts="1.3.6.1.4.1.3808.1.1.3.3.5.1.1.8.{}",
    ),
    SnmpProfile.EATON: _OutletOids(
        state=f"{_EATON_PREFIX}.6.1.2.0.{{}}",
        states={0: DeviceState.OFF, 1: DeviceState.ON, 2: DeviceState.POWERING_OFF, 3: DeviceState.POWERING_ON},
        # Each command has its own OID. The value is a delay in seconds.
        on=(f"{_EATON_PREFIX}.6.1.4.0.{{}}", 0),
        off=(f"{_EATON_PREFIX}.6.1.3.0.{{}}", 0),
        watts=f"{_EATON_PREFIX}.5.1.3.0.{{}}",
    ),
    SnmpProfile.RARITAN: _OutletOids(
        state=f"{_RARITAN_PREFIX}.3.1.{{}}",
        states={7: DeviceState.ON, 8: DeviceState.OFF},
        on=(f"{_RARITAN_PREFIX}.2.1.{{}}", 1),
        off=(f"{_RARITAN_PREFIX}.2.1.{{}}", 0),
        watts="1.3.6.1.4.1.13742.6.5.4.3.1.4.1.{}.5",
    ),
}


class SnmpDriver(Driver):
    """Controls one outlet of a PDU."""

    model = Snmp

    def __init__(self, settings: Snmp, context: DriverContext) -> None:
        super().__init__(settings, context)
        self._settings = settings
        self._oids = _PROFILES[settings.profile]
        self._client = _SnmpClient(settings, context)

    def read(self) -> DeviceState:
        """Return the outlet's state."""
        result = self._request(self._oids.state)
        if result is None:
            raise SettingError(f"the PDU has no outlet {self._settings.outlet}. Check outlet and profile")
        return self._oids.states.get(result, DeviceState.UNKNOWN)

    def power_on(self) -> None:
        """Turn the outlet on immediately."""
        self._request(*self._oids.on)

    def power_off(self) -> None:
        """Turn the outlet off immediately."""
        self._request(*self._oids.off)

    def watts(self) -> PowerDraw | None:
        """Return the outlet's power draw."""
        watts = self._request(self._oids.watts)
        if watts is None:
            raise NoMeterError("the PDU does not meter this outlet")
        return PowerDraw(watts)

    def close(self) -> None:
        """Close the SNMP client."""
        self._client.close()

    def _request(self, oid: str, value: int | None = None) -> int | None:
        """Read an OID of the outlet, or write `value` to it. Return its value, or None if the PDU has no such OID."""
        try:
            error_status, result = self._client.request(oid.format(self._settings.outlet), value)
        except ConnectError as failure:
            if value is None:
                raise
            # SNMP uses UDP, so the write may have arrived although there was no response.
            raise UnconfirmedError(f"no response to the command: {failure}") from failure
        if error_status in _PERMISSION_ERRORS:
            raise CredentialsError("the SNMP user or community is read-only. Give it write access")
        if error_status == _NO_SUCH_NAME:
            return None
        if error_status:
            raise CommandRejectedError(f"the PDU rejected the request (SNMP error {error_status})")
        return result


class _SnmpClient:
    """A blocking pysnmp client. It uses v3 with SHA-1 and AES-128, or v2c if the Secret has only a community."""

    def __init__(self, settings: Snmp, context: DriverContext) -> None:
        self._host = settings.address
        self._port = settings.port
        community = context.optional_secret(settings.secret_name, "community")
        if community is not None and context.optional_secret(settings.secret_name, "authPassword") is None:
            self._login = hlapi.CommunityData("pdu", community)  # "pdu" only names the entry inside pysnmp.
        else:
            self._login = hlapi.UsmUserData(
                *(context.secret(settings.secret_name, key) for key in ("username", "authPassword", "privPassword")),
                authProtocol=hlapi.USM_AUTH_HMAC96_SHA,
                privProtocol=hlapi.USM_PRIV_CFB128_AES,
            )
        self._runner = asyncio.Runner()
        self._engine = hlapi.SnmpEngine()

    def request(self, oid: str, value: int | None) -> tuple[int, int | None]:
        """Read an OID, or write `value` to it.

        Returns:
            The SNMP error status (0 for success), and the value or None if the OID has no integer value.

        Raises:
            ConnectError: The PDU did not respond.
            CredentialsError: The PDU rejected the v3 user or its passwords.
        """
        address = f"{self._host}:{self._port}"
        try:
            failure, status, _, bindings = self._runner.run(self._send(oid, value))
        except (OSError, PySnmpError) as error:
            raise ConnectError(
                f"no SNMP response from {address} ({describe_error(error)}). Check address and the network"
            ) from None
        if isinstance(failure, _LOGIN_ERRORS):
            raise CredentialsError(
                f"the PDU rejected the login ({type(failure).__name__}). Check the Secret, and enable SHA and AES"
            )
        if failure:
            # A PDU does not respond to a wrong community, so that looks the same as a network problem.
            hint = ", and the community in the Secret" if isinstance(self._login, hlapi.CommunityData) else ""
            cause = type(failure).__name__
            raise ConnectError(f"no SNMP response from {address} ({cause}). Check address and the network{hint}")
        result = bindings[0][1] if bindings else None  # Each binding is a pair of OID and value.
        number = int(result) if isinstance(result, Integer) and abs(int(result)) < _INTEGER_LIMIT else None
        return int(status) if 0 <= int(status) <= _LAST_ERROR else _GENERAL_ERROR, number

    async def _send(self, oid: str, value: int | None) -> Any:
        loop = asyncio.get_running_loop()
        family, _, _, _, address = (await loop.getaddrinfo(self._host, self._port, type=socket.SOCK_DGRAM))[0]
        transport = hlapi.Udp6TransportTarget if family == socket.AF_INET6 else hlapi.UdpTransportTarget
        target = await transport.create(address[:2], timeout=_RESPONSE_TIMEOUT, retries=_MAX_ATTEMPTS - 1)
        if value is None:
            binding = hlapi.ObjectType(hlapi.ObjectIdentity(oid))
        else:
            binding = hlapi.ObjectType(hlapi.ObjectIdentity(oid), hlapi.Integer(value))
        command = hlapi.get_cmd if value is None else hlapi.set_cmd
        return await command(self._engine, self._login, target, hlapi.ContextData(), binding, lookupMib=False)

    def close(self) -> None:
        """Close the socket and the event loop."""
        self._engine.close_dispatcher()
        self._runner.close()
