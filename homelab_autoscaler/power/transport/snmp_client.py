"""A blocking SNMP client for single numbers, with versions 1, 2c and 3. See RFC 3416, RFC 3414 and RFC 3584."""

import asyncio
import socket
import time
from typing import TYPE_CHECKING, Any, Final

from pyasn1.type.univ import Integer, OctetString
from pysnmp.error import PySnmpError
from pysnmp.hlapi.v3arch import asyncio as hlapi
from pysnmp.proto import errind, rfc1902, rfc1905

from homelab_autoscaler.power.driver import (
    BusyError,
    CommandRejectedError,
    ConnectError,
    CredentialsError,
    UnconfirmedError,
)
from homelab_autoscaler.power.meter import parse_number
from homelab_autoscaler.power.replies import describe_error

if TYPE_CHECKING:
    from homelab_api.drivers import Snmp
    from homelab_autoscaler.power.driver import DriverContext

_RESEND_INTERVAL: Final = 3.0
"""Seconds after which a datagram counts as lost, unless the agent has been slower before."""
_LIBRARY_TIMEOUT: Final = 3600
"""pysnmp discards a reply after its own timeout, so that is as long as the longest Job."""
_MAX_USER_LENGTH, _MIN_PASSWORD_LENGTH = 32, 8
"""See RFC 3414, sections 2.4 and 11.2."""
_AUTH_PROTOCOLS: Final = {
    "MD5": hlapi.USM_AUTH_HMAC96_MD5,
    "SHA": hlapi.USM_AUTH_HMAC96_SHA,
    "SHA-224": hlapi.USM_AUTH_HMAC128_SHA224,
    "SHA-256": hlapi.USM_AUTH_HMAC192_SHA256,
    "SHA-384": hlapi.USM_AUTH_HMAC256_SHA384,
    "SHA-512": hlapi.USM_AUTH_HMAC384_SHA512,
}
_PRIV_PROTOCOLS: Final = {
    "none": hlapi.USM_PRIV_NONE,
    "DES": hlapi.USM_PRIV_CBC56_DES,
    "AES": hlapi.USM_PRIV_CFB128_AES,
    "AES-192": hlapi.USM_PRIV_CFB192_AES_BLUMENTHAL,
    "AES-256": hlapi.USM_PRIV_CFB256_AES_BLUMENTHAL,
    "AES-192-C": hlapi.USM_PRIV_CFB192_AES,
    "AES-256-C": hlapi.USM_PRIV_CFB256_AES,
}
_LOGIN_ERRORS: Final = (
    errind.UnknownUserName,
    errind.WrongDigest,
    errind.DecryptionError,
    errind.UnsupportedSecurityLevel,
)
_ERROR_NAMES: Final = {number: name for name, number in rfc1905.errorStatus.namedValues.items()}
_PERMISSION_ERRORS: Final = frozenset({"readOnly", "noAccess", "authorizationError", "notWritable", "noSuchName"})
"""Version 1 reports a read-only community as noSuchName."""
_UNCERTAIN_ERRORS: Final = frozenset({"genErr", "commitFailed", "undoFailed", "tooBig"})
"""An agent can report these after it has switched the outlet."""
_COUNTER_TYPES: Final = (rfc1902.Counter32, rfc1902.Counter64, rfc1902.TimeTicks)


class SnmpClient:
    """Reads and writes OIDs of one agent."""

    def __init__(self, settings: Snmp, context: DriverContext) -> None:
        self._settings = settings
        self._context = context
        self._login = _login(settings, context)
        self._resend_interval = _RESEND_INTERVAL
        self._runner = asyncio.Runner()
        self._engine = hlapi.SnmpEngine()

    def get(self, oid: str) -> float | None:
        """Return the value of an OID, or None if it is missing, a counter or not a number."""
        error, value = self._request(oid, None)
        if error == "noSuchName":
            return None
        if error in _PERMISSION_ERRORS:
            raise CredentialsError(
                f"the device denied access to {oid} ({error}). Check the Secret, privProtocol and the device's "
                "access rules"
            )
        if error:
            raise BusyError(f"the device could not read {oid} ({error}). Check the device")
        return value

    def set(self, oid: str, value: int) -> None:
        """Write an integer. The request is sent only once, because the caller must decide if it is still safe."""
        try:
            error, _ = self._request(oid, value)
        except ConnectError as failure:
            raise UnconfirmedError(f"no response to the command: {failure}") from failure
        if error in _PERMISSION_ERRORS:
            raise CredentialsError(
                f"the device denied writing {oid} ({error}). Give the SNMP user or community write access"
            )
        if error in _UNCERTAIN_ERRORS:
            raise UnconfirmedError(f"the device answered the command with {error}. Check the device")
        if error:
            kind = BusyError if error == "resourceUnavailable" else CommandRejectedError
            raise kind(f"the device rejected the value {value} for {oid} ({error}). Check the device and profile")

    def close(self) -> None:
        """Close the socket and the event loop."""
        self._engine.close_dispatcher()
        self._runner.close()

    def _request(self, oid: str, value: int | None) -> tuple[str, float | None]:
        """Read an OID, or write `value` to it. Return the name of the error or "", and the value."""
        if value is not None:
            self._context.before_send()
        transcript = self._context.transcript
        transcript.sent(*(("GET", oid) if value is None else ("SET", oid, value)))
        try:
            failure, status, _, bindings = self._runner.run(self._exchange(oid, value))
        except (OSError, PySnmpError) as exception:
            raise self._no_response_error(describe_error(exception)) from None
        if isinstance(failure, _LOGIN_ERRORS):
            transcript.received("report", type(failure).__name__)
            raise CredentialsError(
                f"the device rejected the login ({type(failure).__name__}). Check the Secret, authProtocol and "
                "privProtocol"
            )
        if failure:
            raise self._no_response_error(type(failure).__name__)
        error = _ERROR_NAMES.get(int(status), "genErr") if status else ""
        result = next((found for name, found in bindings if str(name) == oid), None)
        is_number = isinstance(result, Integer | OctetString) and not isinstance(result, _COUNTER_TYPES)
        number = parse_number(result) if is_number else None  # Some PDUs report their watts as text.
        transcript.received(error or type(result).__name__, "" if number is None else f"{number:.10g}")
        return error, number

    async def _exchange(self, oid: str, value: int | None) -> Any:
        """Return the first response. A read is sent again while its earlier datagrams can still be answered."""
        loop = asyncio.get_running_loop()
        addresses = await loop.getaddrinfo(self._settings.address, self._settings.port, type=socket.SOCK_DGRAM)
        family, _, _, _, address = addresses[0]
        transport = hlapi.Udp6TransportTarget if family == socket.AF_INET6 else hlapi.UdpTransportTarget
        target = await transport.create(address[:2], timeout=_LIBRARY_TIMEOUT, retries=0)
        if value is None:
            command, binding = hlapi.get_cmd, hlapi.ObjectType(hlapi.ObjectIdentity(oid))
        else:
            command, binding = hlapi.set_cmd, hlapi.ObjectType(hlapi.ObjectIdentity(oid), hlapi.Integer(value))
        attempts: set[asyncio.Task[Any]] = set()
        started_at = time.monotonic()
        deadline = started_at + self._context.query_timeout()
        try:
            while (time_left := deadline - time.monotonic()) > 0 and (value is None or not attempts):
                self._context.raise_if_stopped()
                request = command(self._engine, self._login, target, hlapi.ContextData(), binding, lookupMib=False)
                attempts.add(loop.create_task(request))
                timeout = min(time_left, self._resend_interval * len(attempts))
                done, _ = await asyncio.wait(attempts, timeout=timeout, return_when=asyncio.FIRST_COMPLETED)
                if done:
                    self._resend_interval = max(_RESEND_INTERVAL, 2 * (time.monotonic() - started_at))
                    return done.pop().result()
        finally:
            for attempt in attempts:
                attempt.cancel()
        raise TimeoutError

    def _no_response_error(self, cause: str) -> ConnectError:
        self._context.transcript.note("no response:", cause)
        # An agent does not respond to a request that it cannot decrypt, or to a wrong community or version.
        if isinstance(self._login, hlapi.CommunityData):
            also = "and the community in the Secret. For a device without SNMP v2c, set version: v1"
        else:
            also = "privProtocol, and privPassword in the Secret"
        return ConnectError(
            f"no SNMP response from {self._settings.address}:{self._settings.port} ({cause}). Check address, the "
            f"network, {also}"
        )


def _login(settings: Snmp, context: DriverContext) -> Any:
    name, version = settings.secret_name, settings.version
    if version is None:
        has_community = context.has_secret(name, "community")
        version = "v2c" if has_community and context.optional_secret(name, "authPassword") is None else "v3"
    if version != "v3":
        context.transcript.note("SNMP", version)
        # "device" only names the entry inside pysnmp.
        return hlapi.CommunityData("device", context.secret(name, "community").encode(), mpModel=int(version != "v1"))
    context.transcript.note("SNMP v3", settings.auth_protocol, settings.priv_protocol)
    user = context.parse_secret(name, "username", _user, f"one line of at most {_MAX_USER_LENGTH} characters")
    keys = ("authPassword",) if settings.priv_protocol == "none" else ("authPassword", "privPassword")
    return hlapi.UsmUserData(
        user,
        *(context.parse_secret(name, key, _password, f"at least {_MIN_PASSWORD_LENGTH} characters") for key in keys),
        authProtocol=_AUTH_PROTOCOLS[settings.auth_protocol],
        privProtocol=_PRIV_PROTOCOLS[settings.priv_protocol],
    )


def _user(text: str) -> bytes:
    if len(user := text.encode()) > _MAX_USER_LENGTH or not text.isprintable():
        raise ValueError
    return user


def _password(text: str) -> bytes:
    if len(password := text.encode()) < _MIN_PASSWORD_LENGTH:
        raise ValueError
    return password
