"""Probes standalone machines over the network. See docs/design/standalone-machines.md.

Responses are untrusted, so no message contains any part of one except the HTTP status.
"""

import socket
import ssl
import threading
import time
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cache
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException
from typing import TYPE_CHECKING, Final, Protocol

import structlog

from homelab_api.v2alpha1.probe import HttpGet, Probe, ProbeHandler, ProbeState, ProbeStatus, TcpSocket
from homelab_autoscaler.power.replies import LimitedResponse, describe_error
from homelab_autoscaler.slot.allowed_probes import ALLOW_HINT
from homelab_autoscaler.slot.machine_addresses import parse_ip
from homelab_autoscaler.util import own_traffic
from homelab_autoscaler.util.port_checks import BlockedError, reply_of
from homelab_autoscaler.util.sockets import resolve, seconds_until
from homelab_autoscaler.util.ssh_limits import Reply

if TYPE_CHECKING:
    from homelab_autoscaler.slot.allowed_probes import AllowedProbes

log = structlog.get_logger(__name__)

_MAX_ADDRESSES: Final = 8
_NOT_ALLOWED: Final = f"the probe is not allowed. To allow it, {ALLOW_HINT}"
_STARTING: Final = frozenset({HTTPStatus.BAD_GATEWAY, HTTPStatus.SERVICE_UNAVAILABLE})
"""What a service, or the proxy in front of it, returns during every boot."""
_INTERNAL_ERROR: Final = ProbeStatus(state=ProbeState.NO_RESPONSE, message="the probe failed. See the operator's log")
_BLOCKED: Final = (
    "the machine's firewall rejects the connection. Allow the addresses of the cluster's nodes, and check the limits "
    "of ufw and fail2ban"
)


@dataclass(frozen=True, slots=True)
class ProbeResult:
    """The result of one attempt. `replies` has the reaction to each `tcpSocket` probe that got one, by port."""

    status: ProbeStatus
    replies: dict[int, Reply] = field(default_factory=dict)


class Prober(Protocol):
    """Starts attempts without blocking."""

    def __call__(self, probe: Probe, /, *, only_readiness: bool = False) -> Future[ProbeResult]:
        """Start an attempt. With `only_readiness`, the first probe is left out and counts as successful."""


class _ProbeError(Exception):
    def __init__(self, target: TcpSocket, cause: str, state: ProbeState = ProbeState.NO_RESPONSE) -> None:
        host = f"[{target.host}]" if ":" in target.host else target.host
        super().__init__(f"{host}:{target.port}: {cause}")
        self.state = state


class NetworkProber:
    """Runs each attempt in its own thread, so that no machine or name lookup delays another machine.

    Args:
        allowed: The hosts that may be probed.
        lookup_timeout: The seconds that a name lookup may take. They do not count towards a probe's timeout, because a
            pod tries several search domains, and each lost query takes 5 seconds.
    """

    def __init__(self, allowed: AllowedProbes, lookup_timeout: float = 20) -> None:
        self._allowed = allowed
        self._lookup_timeout = lookup_timeout

    def __call__(self, probe: Probe, /, *, only_readiness: bool = False) -> Future[ProbeResult]:
        """Start an attempt, as a `Prober`. The future always gets a result."""
        attempt: Future[ProbeResult] = Future()

        def run() -> None:
            replies: dict[int, Reply] = {}
            attempt.set_result(ProbeResult(self._run(probe, replies, only_readiness=only_readiness), replies))

        try:
            threading.Thread(target=run, name="probe", daemon=True).start()
        except RuntimeError:
            log.exception("cannot start a probe")
            attempt.set_result(ProbeResult(_INTERNAL_ERROR))
        return attempt

    def _run(self, probe: Probe, replies: dict[int, Reply], *, only_readiness: bool) -> ProbeStatus:
        address, addresses_by_host = "", dict[str, list[str]]()
        try:
            self._check_allowed(probe)
            if not only_readiness:
                address = self._probe(probe, addresses_by_host, replies)
            if probe.readiness:
                self._probe(probe.readiness, addresses_by_host, replies)
        except _ProbeError as error:
            is_up = (address or only_readiness) and error.state is ProbeState.NO_RESPONSE
            state = ProbeState.NOT_READY if is_up else error.state
            return ProbeStatus(state=state, message=str(error), address=address)
        except Exception:  # Without a result, the last one would be trusted forever.
            log.exception("cannot probe a machine")
            return _INTERNAL_ERROR
        return ProbeStatus(state=ProbeState.READY, address=address)

    def _check_allowed(self, probe: Probe) -> None:
        for handler in probe.handlers:
            if handler.target and not self._allowed.allows(handler.target.host):
                raise _ProbeError(handler.target, _NOT_ALLOWED, ProbeState.NOT_ALLOWED)

    def _probe(self, handler: ProbeHandler, addresses_by_host: dict[str, list[str]], replies: dict[int, Reply]) -> str:
        """Return the first address of the host at which the probe succeeds, or raise the first error."""
        target, first_failure = handler.target, ""
        assert target is not None
        if target.host not in addresses_by_host:
            addresses_by_host[target.host] = self._allowed_addresses(target)
        for address in addresses_by_host[target.host]:
            if isinstance(target, HttpGet):
                failure = _find_get_failure(target, address, handler.timeout_seconds)
            else:
                failure = _find_port_failure((address, target.port), handler.timeout_seconds, replies)
            if not failure:
                return address
            first_failure = first_failure or failure
        raise _ProbeError(target, first_failure)

    def _allowed_addresses(self, target: TcpSocket) -> list[str]:
        """Return IPv4 before IPv6, in a fixed order, so that a rotating DNS reply does not change the status."""
        found: list[str] = []
        with suppress(OSError, UnicodeError):
            found = [target.host] if parse_ip(target.host) else resolve(target.host, self._lookup_timeout)
        # A DNS filter returns 0.0.0.0, which would connect to the operator's own pod.
        addresses = sorted({(ip.version, str(ip)) for ip in map(parse_ip, found) if ip and not ip.is_unspecified})
        if not addresses:
            raise _ProbeError(target, "the name cannot be resolved")
        allowed = [address for _, address in addresses if self._allowed.allows(target.host, address)]
        if not allowed:
            raise _ProbeError(target, _NOT_ALLOWED, ProbeState.NOT_ALLOWED)
        return allowed[:_MAX_ADDRESSES]


def _find_port_failure(address: tuple[str, int], timeout: float, replies: dict[int, Reply]) -> str:
    """Return why the port is not open, or "". Add the host's reaction to `replies`."""
    failure, port = None, address[1]
    try:
        own_traffic.connect(address, timeout, half_open=True).close()
    except OSError as error:
        failure = error
    if (reply := reply_of(failure)) is not Reply.NONE and replies.get(port) is not Reply.BLOCKED:
        replies[port] = reply
    if isinstance(failure, BlockedError):
        return _BLOCKED
    return describe_error(failure) if failure else ""


def _find_get_failure(target: HttpGet, address: str, timeout: float) -> str:
    """Return why the probe fails at one address, or "" if it succeeds."""
    deadline = time.monotonic() + timeout
    try:
        with own_traffic.connect((address, target.port), timeout) as connection:
            if target.scheme == "HTTP":
                return _find_http_failure(connection, target, deadline)
            connection.settimeout(seconds_until(deadline))
            with _tls_context().wrap_socket(connection, server_hostname=target.host) as encrypted:
                return _find_http_failure(encrypted, target, deadline)
    except OSError as error:
        return describe_error(error)


def _find_http_failure(connection: socket.socket, target: HttpGet, deadline: float) -> str:
    """Send the request over the open connection, and read only the status and the headers."""
    client = HTTPConnection(target.host, target.port)
    client.sock, client.response_class = connection, LimitedResponse
    connection.settimeout(seconds_until(deadline))
    try:
        client.request("GET", target.path, headers={"User-Agent": "homelab-autoscaler", "Accept": "*/*"})
        with client.getresponse() as response:
            failure = "the service is not ready" if response.status in _STARTING else f"HTTP status {response.status}"
            return "" if HTTPStatus.OK <= response.status < HTTPStatus.BAD_REQUEST else failure
    except HTTPException:
        return "no HTTP response. Check the port and the scheme"


@cache
def _tls_context() -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return context
