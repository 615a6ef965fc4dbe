"""An outlet of a switched power distribution unit.

No vendor MIB is loaded, because the numeric OIDs below are all that is needed. Version 2c
has no login: a unit that is away and one that does not know the community are silent alike.
Source: PowerNet-MIB (APC), CPS-MIB (CyberPower), EATON-EPDU-MIB, PDU2-MIB (Raritan); RFC 3416, RFC 3414.
"""

from __future__ import annotations

import asyncio
import socket
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar, Final

from pyasn1.type.univ import Integer
from pysnmp.error import PySnmpError
from pysnmp.hlapi.v3arch import asyncio as hlapi
from pysnmp.proto import errind

from homelab_api.drivers import Snmp, SnmpProfile
from homelab_autoscaler.power.driver import (
    ConnectError,
    CredentialsError,
    Driver,
    RefusedError,
    Says,
    SettingError,
    Tools,
    UnprovenError,
)

if TYPE_CHECKING:
    from collections.abc import Mapping

_TRIES: Final = 3
_WAIT: Final = 2.0
_NO_RIGHT: Final = frozenset({4, 6, 16, 17})
"""readOnly, noAccess, authorizationError, notWritable."""
_LOGIN_ERRORS: Final = (
    errind.UnknownUserName,
    errind.WrongDigest,
    errind.DecryptionError,
    errind.UnsupportedSecurityLevel,
)


@dataclass(frozen=True, slots=True)
class _Outlet:
    """Where a make keeps its outlets: names end with the outlet's number, which stands for {}.

    Attributes:
        state: is read.
        states: what it says; a unit that switches with a delay has words for that.
        on: written with its value.
        off: written with its value.
        watts: is read; only units that meter each outlet have it.
    """

    state: str
    states: Mapping[int, Says]
    on: tuple[str, int]
    off: tuple[str, int]
    watts: str


_APC: Final = "1.3.6.1.4.1.318.1.1.12.3.3.1.1.4.{}"
_CPS: Final = "1.3.6.1.4.1.3808.1.1.3.3.3.1.1.4.{}"
_EATON: Final = "1.3.6.1.4.1.534.6.6.7.6"
_RARITAN: Final = "1.3.6.1.4.1.13742.6.4.1.2.1"
_ONE_TWO: Final = {1: Says.ON, 2: Says.OFF}
_PROFILES: Final[Mapping[SnmpProfile, _Outlet]] = {
    SnmpProfile.APC: _Outlet(_APC, _ONE_TWO, (_APC, 1), (_APC, 2), "1.3.6.1.4.1.318.1.1.26.9.4.3.1.7.{}"),
    SnmpProfile.CYBERPOWER: _Outlet(_CPS, _ONE_TWO, (_CPS, 1), (_CPS, 2), "1.3.6.1.4.1.3808.1.1.3.3.5.1.1.8.{}"),
    SnmpProfile.EATON: _Outlet(
        f"{_EATON}.6.1.2.0.{{}}",
        {0: Says.OFF, 1: Says.ON, 2: Says.ON, 3: Says.OFF},
        (f"{_EATON}.6.1.4.0.{{}}", 0),
        (f"{_EATON}.6.1.3.0.{{}}", 0),
        f"{_EATON}.5.1.3.0.{{}}",
    ),
    SnmpProfile.RARITAN: _Outlet(
        f"{_RARITAN}.3.1.{{}}",
        {7: Says.ON, 8: Says.OFF},
        (f"{_RARITAN}.2.1.{{}}", 1),
        (f"{_RARITAN}.2.1.{{}}", 0),
        "1.3.6.1.4.1.13742.6.5.4.3.1.4.1.{}.5",
    ),
}


class SnmpDriver(Driver):
    """One outlet."""

    model = Snmp
    relay: ClassVar[bool] = True

    def __init__(self, settings: Snmp, tools: Tools) -> None:
        super().__init__(settings, tools)
        self._settings = settings
        self._outlet = _PROFILES[settings.profile]
        self._client = _SnmpClient(settings, tools)

    def read(self) -> Says:
        """The outlet's state."""
        found = self._ask(self._outlet.state, None)
        if found is None:
            raise SettingError(f"the unit has no outlet {self._settings.outlet}: check outlet and profile")
        return self._outlet.states.get(found, Says.UNKNOWN)

    def switch_on(self) -> None:
        """Outlet on, without a delay."""
        self._ask(*self._outlet.on)

    def switch_off(self) -> None:
        """Outlet off, without a delay."""
        self._ask(*self._outlet.off)

    def watts(self) -> float | None:
        """What the outlet's meter shows."""
        return self._ask(self._outlet.watts, None)

    def close(self) -> None:
        """Close the port."""
        self._client.close()

    def _ask(self, name: str, value: int | None) -> int | None:
        try:
            error, found = self._client.request(name.format(self._settings.outlet), value)
        except ConnectError as failure:
            if value is None:
                raise
            raise UnprovenError(f"no answer to the command: {failure}") from failure
        if error in _NO_RIGHT:
            raise CredentialsError("the unit lets this login only read: give it the right to write")
        if error == 2:  # noSuchName, as version 1 says it
            return None
        if error:
            raise RefusedError(f"the unit refuses (SNMP error {error})")
        return found


class _SnmpClient:
    """A blocking pysnmp client. It uses v2c if the Secret has a community, and otherwise v3 with SHA-1 and AES-128."""

    def __init__(self, settings: Snmp, tools: Tools) -> None:
        self._host, self._port = settings.address, settings.port
        community = tools.optional_secret(settings.secret_name, "community")
        if community is not None:
            self._login = hlapi.CommunityData("pdu", community)
        else:
            self._login = hlapi.UsmUserData(
                *(tools.secret(settings.secret_name, key) for key in ("username", "authPassword", "privPassword")),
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
            raise ConnectError(f"nothing answers SNMP at {address} ({error}): check address and network") from error
        if isinstance(failure, _LOGIN_ERRORS):
            raise CredentialsError(f"the unit refuses the login ({failure}): check the Secret; SHA and AES are used")
        if failure:
            # A PDU does not respond to a wrong community, so that looks the same as a network problem.
            hint = ", and the community in the Secret" if isinstance(self._login, hlapi.CommunityData) else ""
            raise ConnectError(f"nothing answers SNMP at {address} ({failure}): check address and network{hint}")
        result = bindings[0][1] if bindings else None
        return int(status), int(result) if isinstance(result, Integer) else None

    async def _send(self, oid: str, value: int | None) -> Any:
        loop = asyncio.get_running_loop()
        family, _, _, _, address = (await loop.getaddrinfo(self._host, self._port, type=socket.SOCK_DGRAM))[0]
        transport = hlapi.Udp6TransportTarget if family == socket.AF_INET6 else hlapi.UdpTransportTarget
        target = await transport.create(address[:2], timeout=_WAIT, retries=_TRIES - 1)
        binding = hlapi.ObjectType(hlapi.ObjectIdentity(oid), *(() if value is None else (hlapi.Integer(value),)))
        command = hlapi.get_cmd if value is None else hlapi.set_cmd
        return await command(self._engine, self._login, target, hlapi.ContextData(), binding, lookupMib=False)

    def close(self) -> None:
        """Close the socket and the event loop."""
        self._engine.close_dispatcher()
        self._runner.close()
