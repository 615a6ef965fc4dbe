"""Driver for the Machine API of Talos Linux, which has no shell and no SSH.

In Talos's terms, `node` is the machine to shut down, and `endpoints` are other nodes that proxy calls to it. Without
endpoints, the driver calls the machine directly. A machine that stops responding after an accepted shutdown counts as
off. See Talos's machine.proto and its documentation of endpoints and nodes.
"""

from __future__ import annotations

import contextlib
import os
import socket
import ssl
from typing import TYPE_CHECKING, ClassVar, Final

import grpc
from cryptography import x509
from google.protobuf.empty_pb2 import Empty

from homelab_api.drivers import Talos
from homelab_api.externalgrpc.talos_pb2 import ShutdownRequest
from homelab_autoscaler.power.driver import (
    CommandRejectedError,
    ConnectError,
    CredentialsError,
    DeviceState,
    Driver,
    DriverContext,
    PowerError,
    SettingError,
    UnconfirmedError,
)
from homelab_autoscaler.power.tls import ConnectionLostError, context_for_ca, unary_call

if TYPE_CHECKING:
    from collections.abc import Iterator

    from google.protobuf.message import Message

_PORT: Final = 50000
_CONNECT_TIMEOUT: Final = 10.0
_CALL_TIMEOUT: Final = 10.0
_SERVICE: Final = "/machine.MachineService"
_SHUTDOWN_ROLES: Final = frozenset({"os:operator", "os:admin"})
_PERMISSION_CODES: Final = frozenset({grpc.StatusCode.PERMISSION_DENIED, grpc.StatusCode.UNAUTHENTICATED})
_NO_RESPONSE_CODES: Final = frozenset({grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.CANCELLED})


class TalosDriver(Driver):
    """Shuts down one Talos machine."""

    model = Talos
    no_response_means_off: ClassVar[bool] = True

    def __init__(self, settings: Talos, context: DriverContext) -> None:
        super().__init__(settings, context)
        self._settings = settings
        self._tls = _mutual_tls_context(settings.secret_name, context)

    def read(self) -> DeviceState:
        """Return ON if the Machine API responds, or NO_RESPONSE if the machine itself does not.

        Raises:
            ConnectError: The machine may still be on. Its kernel responds but its API does not, or no endpoint does.
        """
        if not self._settings.endpoints and not self._host_responds():
            return DeviceState.NO_RESPONSE
        try:
            self._call_any_endpoint("Version", Empty())
        except _NoResponseError:
            return DeviceState.NO_RESPONSE
        return DeviceState.ON

    def check(self, state: DeviceState) -> str:
        """Check that the client certificate has a role that may shut down. Talos reads roles from its organization."""
        del state
        pem = self.context.secret_file(self._settings.secret_name, "tls.crt").read_bytes()
        subject = x509.load_pem_x509_certificate(pem).subject
        roles = {attribute.value for attribute in subject.get_attributes_for_oid(x509.NameOID.ORGANIZATION_NAME)}
        if not roles & _SHUTDOWN_ROLES:
            raise CredentialsError("the client certificate may not shut down. Create one with the role os:operator")
        return "the Machine API accepts the certificate, and its role may shut down"

    def power_off(self) -> None:
        """Shut down the machine. `force` skips Talos's own drain, because the operator has already drained it."""
        self._call_any_endpoint("Shutdown", ShutdownRequest(force=True), is_power_command=True)

    def _host_responds(self) -> bool:
        """Return whether the machine's kernel responds, even if it refuses the connection."""
        try:
            socket.create_connection((self._settings.node, _PORT), _CONNECT_TIMEOUT).close()
        except OSError as error:
            return isinstance(error, ConnectionError)
        return True

    def _call_any_endpoint(self, method: str, request: Message, *, is_power_command: bool = False) -> None:
        """Call a method through the first endpoint that responds."""
        endpoints = self._settings.endpoints or [self._settings.node]
        for number, endpoint in enumerate(endpoints, start=1):
            try:
                self._call(endpoint, method, request, is_power_command=is_power_command)
            except _EndpointDownError as error:
                if number < len(endpoints):
                    continue
                if self._settings.endpoints:
                    raise ConnectError(f"no endpoint responds ({', '.join(endpoints)}). Check endpoints") from error
                if isinstance(error.__cause__, ConnectionRefusedError):
                    raise ConnectError(
                        f"{endpoint} is reachable, but refuses connections to the Machine API"
                    ) from error
                raise ConnectError(f"the Machine API of {endpoint} does not respond. Check the machine") from error
            return

    def _connect(self, endpoint: str) -> ssl.SSLSocket:
        try:
            with socket.create_connection((endpoint, _PORT), _CALL_TIMEOUT) as connection:
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                return self._tls.wrap_socket(connection, server_hostname=endpoint)
        except OSError as error:
            if isinstance(error, ssl.SSLError) and not isinstance(error, ssl.SSLEOFError):
                raise CredentialsError(
                    f"the certificate of {endpoint} is not trusted ({error.reason}). Check ca.crt in the Secret"
                ) from error
            raise _EndpointDownError(f"{endpoint} does not respond") from error

    def _call(self, endpoint: str, method: str, request: Message, *, is_power_command: bool) -> None:
        metadata = (("node", self._settings.node),) if self._settings.endpoints else ()
        try:
            with self._connect(endpoint) as connection:
                path = f"{_SERVICE}/{method}"
                unary_call(connection, path, request.SerializeToString(), metadata=metadata, timeout=_CALL_TIMEOUT)
        except (grpc.RpcError, ConnectionLostError) as error:
            if isinstance(error, grpc.RpcError) and error.code() not in _NO_RESPONSE_CODES:
                raise self._translate_error(error, is_power_command=is_power_command) from None
            if is_power_command:
                # The command may have been delivered, so do not repeat it through the next endpoint.
                raise UnconfirmedError(f"{endpoint} did not respond to the command") from error
            if isinstance(error, ConnectionLostError) and not error.has_responded:
                # A TLS 1.3 server rejects a client certificate by closing the connection after the handshake.
                raise CredentialsError(
                    f"{endpoint} rejected the client certificate. Check whether tls.crt in the Secret has expired"
                ) from error
            raise _EndpointDownError(f"{endpoint} does not respond") from error

    def _translate_error(self, error: grpc.RpcError, *, is_power_command: bool) -> PowerError:
        status = error.code()
        status_text = status.name.lower().replace("_", " ")
        detail = status_text + self.context.quote(error.details() or "")
        if status in _PERMISSION_CODES:
            return CredentialsError(f"Talos denied the request: {detail}. The certificate needs the role os:operator")
        if status is grpc.StatusCode.UNAVAILABLE and self._settings.endpoints:
            message = f"{self._settings.node} does not respond to the endpoint: {detail}"
            if is_power_command:
                return UnconfirmedError(message)
            if "connection refused" in (error.details() or ""):
                return ConnectError(message)  # The machine's kernel responded, so the machine is not off.
            return _NoResponseError(message)
        return CommandRejectedError(f"Talos rejected the request: {detail}. See `talosctl dmesg`")


class _EndpointDownError(ConnectError):
    """The endpoint did not respond."""


class _NoResponseError(ConnectError):
    """The endpoint responded, but the target machine did not."""


def _mutual_tls_context(secret_name: str, context: DriverContext) -> ssl.SSLContext:
    """Return a TLS context with the cluster's CA and the client certificate from the Secret."""
    tls = context_for_ca(context, secret_name)
    tls.set_alpn_protocols(["h2"])
    certificate = context.secret_file(secret_name, "tls.crt")
    # talosctl writes a PKCS #8 key under a PEM label that OpenSSL does not know.
    key = context.parse_secret(secret_name, "tls.key", str, "text").replace(
        "ED25519 PRIVATE KEY-----", "PRIVATE KEY-----"
    )
    try:
        with _in_memory_file(f"{key}\n".encode()) as path:
            # The empty password makes an encrypted key fail instead of prompting on the terminal.
            tls.load_cert_chain(certificate, path, password="")
    except OSError as error:  # With a key from a pipe, ssl reports a failed seek instead of SSLError.
        raise SettingError(f'tls.crt and tls.key of Secret "{secret_name}" are not a PEM key pair') from error
    return tls


@contextlib.contextmanager
def _in_memory_file(content: bytes) -> Iterator[str]:
    """Yield a path from which `content` can be read once.

    `ssl` loads keys only from paths. A pipe provides one without writing the key to disk.
    """
    reader, writer = os.pipe()
    try:
        with os.fdopen(writer, "wb", buffering=0) as pipe:
            os.set_blocking(writer, False)  # Content larger than the pipe's buffer is truncated instead of hanging.
            pipe.write(content)
        yield f"/dev/fd/{reader}"
    finally:
        os.close(reader)
