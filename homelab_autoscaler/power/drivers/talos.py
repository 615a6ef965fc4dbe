"""Driver for the Machine API of Talos Linux, which has no shell and no SSH.

In Talos's terms, `node` is the machine to shut down, and `endpoints` are other nodes that proxy calls to it. Without
endpoints, the driver calls the machine directly. A machine that stops responding after an accepted shutdown counts as
off. See Talos's machine.proto and its documentation of endpoints and nodes.

The target is sent in the header `node`, for which an endpoint reports a failure as the gRPC status. Only the deprecated
header `nodes` puts failures inside a successful response.
"""

import re
import socket
import ssl
from contextlib import suppress
from typing import TYPE_CHECKING, ClassVar, Final, override

import grpc
from google.protobuf.empty_pb2 import Empty

from homelab_api.drivers import Talos
from homelab_api.externalgrpc.talos_pb2 import ShutdownRequest
from homelab_autoscaler.power.driver import (
    BusyError,
    CommandRejectedError,
    ConnectError,
    CredentialsError,
    DeviceState,
    Driver,
    DriverContext,
    PowerError,
    UnconfirmedError,
)
from homelab_autoscaler.power.replies import describe_error, is_no_response
from homelab_autoscaler.power.transport.talos_login import read_login
from homelab_autoscaler.power.transport.tls import ConnectionLostError, describe_tls, unary_call

if TYPE_CHECKING:
    from google.protobuf.message import Message

_PORT: Final = 50000
_CONNECT_TIMEOUT: Final = 10.0
_VERSION_TAG: Final = re.compile(rb"v[0-9]+\.[0-9]+\.[0-9]+")
_SERVICE: Final = "/machine.MachineService"
_SHUTDOWN_ROLES: Final = frozenset({"os:operator", "os:admin"})
_PERMISSION_CODES: Final = frozenset({grpc.StatusCode.PERMISSION_DENIED, grpc.StatusCode.UNAUTHENTICATED})
_NO_RESPONSE_CODES: Final = frozenset({grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.CANCELLED})
_REFUSAL_CODES: Final = frozenset(
    {grpc.StatusCode.FAILED_PRECONDITION, grpc.StatusCode.INVALID_ARGUMENT, grpc.StatusCode.UNIMPLEMENTED}
)
_NO_RESPONSE_TEXT: Final = re.compile(
    r"dial tcp \S{1,300}: (?:connect: )?(?:i/o timeout|no route to host|host is down|connection timed out)"
)
"""How an endpoint reports a machine that is off. A failed handshake or name lookup has the same gRPC status."""


class TalosDriver(Driver):
    """Shuts down one Talos machine."""

    model = Talos
    no_response_means_off: ClassVar[bool] = True

    def __init__(self, settings: Talos, context: DriverContext) -> None:
        super().__init__(settings, context)
        self._node = settings.node
        # The machine cannot be the endpoint that reports its own absence.
        self._proxies = [endpoint for endpoint in settings.endpoints if endpoint != settings.node]
        self._login = read_login(context, settings.secret_name)
        self._shutdown_sent = False
        self._node_ip = ""
        """Polled through the endpoints if they can no longer resolve the machine's name. It never gets a command."""

    @override
    def read(self) -> DeviceState:
        """Return ON if the Machine API responds, or NO_RESPONSE if the machine itself does not.

        Raises:
            ConnectError: The machine may still be on. Its kernel responds but its API does not, or no endpoint does.
        """
        try:
            try:
                self._call_any_endpoint(self._node, "Version", Empty())
            except _ForwardError:
                if not self._node_ip:
                    raise
                self._call_any_endpoint(self._node_ip, "Version", Empty())
        except _NoResponseError:
            return DeviceState.NO_RESPONSE
        except _RefusedError:
            if self._shutdown_sent:
                return DeviceState.POWERING_OFF
            raise
        return DeviceState.ON

    @override
    def check(self, state: DeviceState) -> str:
        """Check that the client certificate has a role that may shut down."""
        del state
        if not self._login.roles & _SHUTDOWN_ROLES:
            raise CredentialsError("the client certificate may not shut down. Create one with the role os:operator")
        return f"the Machine API accepts the certificate, which expires on {self._login.expires:%Y-%m-%d}"

    @override
    def power_off(self) -> None:
        """Shut down the machine. `force` skips Talos's own drain, because the operator has already drained it."""
        if self._proxies:
            with suppress(OSError, PowerError):  # Only the endpoints may know the name.
                address = str(socket.getaddrinfo(self._node, _PORT)[0][4][0])
                if address != self._node:
                    self._call_any_endpoint(address, "Version", Empty())  # Only then does its silence mean off.
                    self._node_ip = address
        self._shutdown_sent = True
        try:
            self._call_any_endpoint(self._node, "Shutdown", ShutdownRequest(force=True), is_power_command=True)
        except PowerError as error:
            self._shutdown_sent = isinstance(error, UnconfirmedError)
            raise

    def _call_any_endpoint(self, node: str, method: str, request: Message, *, is_power_command: bool = False) -> None:
        """Call a method on the machine itself, or through the first endpoint that responds."""
        if not self._proxies:
            self._call(node, node, method, request, is_power_command=is_power_command)
            return
        problems = []
        for endpoint in list(self._proxies):
            try:
                self._call(endpoint, node, method, request, is_power_command=is_power_command)
            except _EndpointDownError as error:
                problems.append(str(error))
                self._proxies.append(self._proxies.pop(0))  # Later calls try this endpoint last.
            else:
                return
        raise ConnectError(f"no endpoint responds: {'; '.join(problems)}. Check endpoints, which take no port")

    def _timeout(self) -> float:
        """Return the seconds to wait for one endpoint, so that there is time to try the others."""
        return self.context.request_timeout() / max(1, len(self._proxies))

    def _connect(self, endpoint: str) -> ssl.SSLSocket:
        try:
            connection = self.context.connect(endpoint, _PORT, _CONNECT_TIMEOUT)
        except OSError as error:
            message = f"cannot connect to {endpoint} ({describe_error(error)})"
            self.context.transcript.note(message)
            if self._proxies:
                raise _EndpointDownError(message) from error
            if isinstance(error, ConnectionRefusedError):
                raise _RefusedError(f"{endpoint} is reachable, but refuses connections to the Machine API") from error
            raise (_NoResponseError if is_no_response(error) else ConnectError)(f"{message}. Check node") from error
        with connection:
            try:
                connection.settimeout(self._timeout())
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                return self._login.tls.wrap_socket(connection, server_hostname=endpoint)
            except OSError as error:
                if isinstance(error, ssl.SSLError) and not isinstance(error, ssl.SSLEOFError):
                    raise CredentialsError(
                        f"the certificate of {endpoint} is not trusted ({describe_error(error)}). Check that the "
                        "Secret is for this cluster, and that the address is in the machine's certSANs"
                    ) from error
                raise _EndpointDownError(f"the Machine API of {endpoint} does not respond") from error

    def _call(self, endpoint: str, node: str, method: str, request: Message, *, is_power_command: bool) -> None:
        metadata = (("node", node),) if self._proxies else ()
        path, body, transcript = f"{_SERVICE}/{method}", request.SerializeToString(), self.context.transcript
        transcript.sent("gRPC", path, "to", endpoint, data=dict(metadata) or None)
        try:
            with self._connect(endpoint) as connection:
                transcript.note(describe_tls(connection))
                self.context.before_send()
                reply = unary_call(connection, path, body, metadata=metadata, timeout=self._timeout())
            transcript.received("OK", *(tag.decode() for tag in _VERSION_TAG.findall(reply)[:1]))
        except (grpc.RpcError, ConnectionLostError) as error:
            transcript.received(
                *((error.code().name, error.details()) if isinstance(error, grpc.RpcError) else (error,))
            )
            if isinstance(error, grpc.RpcError) and error.code() not in _NO_RESPONSE_CODES:
                raise self._translate_error(endpoint, error, is_power_command=is_power_command) from None
            if is_power_command:
                # The command may have been delivered, so do not repeat it through the next endpoint.
                raise UnconfirmedError(f"{endpoint} did not respond to the command") from error
            if isinstance(error, ConnectionLostError) and not error.has_responded:
                # A TLS 1.3 server rejects a client certificate by closing the connection after the handshake.
                raise CredentialsError(
                    f"{endpoint} rejected the client certificate. Check that the Secret is for this cluster"
                ) from error
            raise _EndpointDownError(f"the Machine API of {endpoint} does not respond") from error

    def _translate_error(self, endpoint: str, error: grpc.RpcError, *, is_power_command: bool) -> PowerError:
        status, text = error.code(), error.details() or ""
        detail = status.name.lower().replace("_", " ") + self.context.quote(text)
        if status in _PERMISSION_CODES:
            if "no request forwarding" in text:
                return _EndpointDownError(f"{endpoint} is a worker, and only control plane nodes forward requests")
            return CredentialsError(f"Talos denied the request: {detail}. The certificate needs the role os:operator")
        if status is grpc.StatusCode.UNAVAILABLE and self._proxies and not is_power_command:
            message = f"{endpoint} cannot reach the Machine API of {self._node}: {detail}. Check node"
            if _NO_RESPONSE_TEXT.search(text):
                return _NoResponseError(message)
            is_refused = "connection refused" in text and "lookup" not in text
            return (_RefusedError if is_refused else _ForwardError)(message)
        unknown_result = UnconfirmedError if is_power_command else BusyError
        error_class = CommandRejectedError if status in _REFUSAL_CODES else unknown_result
        return error_class(f"Talos returned an error: {detail}. See `talosctl dmesg`")


class _EndpointDownError(ConnectError):
    """The endpoint did not respond, or does not forward requests."""


class _ForwardError(ConnectError):
    """The endpoint failed in a way that shows nothing about the machine, for example in the name lookup."""


class _NoResponseError(ConnectError):
    """The machine sent no response at all, not even a TCP reset."""


class _RefusedError(ConnectError):
    """The machine's kernel runs, but its Machine API does not."""
