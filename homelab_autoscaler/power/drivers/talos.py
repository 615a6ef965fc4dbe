"""The Machine API of Talos Linux, which has no shell and no SSH.

The machine answers itself, or another one passes the call on. After an accepted command its silence means off.
Source: Talos' machine.proto and its documentation of endpoints and nodes.
"""

from __future__ import annotations

import contextlib
import os
import socket
import ssl
from typing import TYPE_CHECKING, ClassVar, Final

import grpc
from google.protobuf.empty_pb2 import Empty

from homelab_api.drivers import Talos
from homelab_api.externalgrpc.talos_pb2 import ShutdownRequest
from homelab_autoscaler.power.driver import (
    ConnectError,
    CredentialsError,
    Driver,
    PowerError,
    RefusedError,
    Says,
    SettingError,
    Tools,
    UnprovenError,
)
from homelab_autoscaler.power.tls_tunnel import ConnectionLostError, unary_call
from homelab_autoscaler.power.trust import trusting

if TYPE_CHECKING:
    from collections.abc import Iterator

    from google.protobuf.message import Message

_PORT: Final = 50000
_CONNECT: Final = 10.0
_TIME: Final = 10.0
_SERVICE: Final = "/machine.MachineService"
_NO_RIGHT: Final = frozenset({grpc.StatusCode.PERMISSION_DENIED, grpc.StatusCode.UNAUTHENTICATED})
_NO_ANSWER: Final = frozenset({grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.CANCELLED})


class TalosDriver(Driver):
    """One machine."""

    model = Talos
    silence_proves: ClassVar[bool] = True

    def __init__(self, settings: Talos, tools: Tools) -> None:
        super().__init__(settings, tools)
        self._settings = settings
        self._trust = _mutual(settings.secret_name, tools)

    def read(self) -> Says:
        """Whether the machine's API answers. One that still takes connections hangs, and is not silent."""
        if not self._settings.endpoints and not self._there():
            return Says.SILENT
        try:
            self._ask("Version", Empty())
        except _SilentError:
            return Says.SILENT
        return Says.ON

    def switch_off(self) -> None:
        """Shut it down. Its pods are gone already, so it does not drain itself again."""
        self._ask("Shutdown", ShutdownRequest(force=True), command=True)

    def _there(self) -> bool:
        """Whether its kernel answers, be it with a refusal."""
        try:
            socket.create_connection((self._settings.node, _PORT), _CONNECT).close()
        except OSError as error:
            return isinstance(error, ConnectionError)
        return True

    def _ask(self, method: str, request: Message, *, command: bool = False) -> None:
        """Ask through the first endpoint that is there."""
        endpoints = self._settings.endpoints or [self._settings.node]
        for number, endpoint in enumerate(endpoints, start=1):
            try:
                self._call(endpoint, method, request, command=command)
            except _AwayError as error:
                if number < len(endpoints):
                    continue
                if self._settings.endpoints:
                    raise ConnectError(f"none of {', '.join(endpoints)} answers: check endpoints") from error
                if isinstance(error.__cause__, ConnectionRefusedError):
                    raise ConnectError(f"{endpoint} is there, and its Machine API is not") from error
                raise ConnectError(f"the Machine API of {endpoint} does not answer: look at the machine") from error
            return

    def _connect(self, endpoint: str) -> ssl.SSLSocket:
        try:
            with socket.create_connection((endpoint, _PORT), _TIME) as connection:
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                return self._trust.wrap_socket(connection, server_hostname=endpoint)
        except OSError as error:
            if isinstance(error, ssl.SSLError) and not isinstance(error, ssl.SSLEOFError):
                raise CredentialsError(
                    f"{endpoint} is not who the Secret expects ({error.reason}): check ca.crt"
                ) from error
            raise _AwayError(f"{endpoint} does not answer") from error

    def _call(self, endpoint: str, method: str, request: Message, *, command: bool) -> None:
        metadata = (("node", self._settings.node),) if self._settings.endpoints else ()
        try:
            with self._connect(endpoint) as connection:
                path = f"{_SERVICE}/{method}"
                unary_call(connection, path, request.SerializeToString(), metadata=metadata, timeout=_TIME)
        except (grpc.RpcError, ConnectionLostError) as error:
            if isinstance(error, grpc.RpcError) and error.code() not in _NO_ANSWER:
                raise self._refused(error, command=command) from error
            if command:
                raise UnprovenError(f"{endpoint} did not answer to the command") from error
            if isinstance(error, ConnectionLostError) and not error.has_responded:
                raise CredentialsError(
                    f"{endpoint} ended the connection when it saw our certificate: "
                    "check tls.crt, which ends after a year"
                ) from error
            raise _AwayError(f"{endpoint} does not answer") from error

    def _refused(self, error: grpc.RpcError, *, command: bool) -> PowerError:
        status = error.code()
        said = self.tools.redactor.excerpt(f"{status.name.lower().replace('_', ' ')}: {error.details()}", 200)
        if status in _NO_RIGHT:
            return CredentialsError(f"Talos refuses ({said}): the certificate needs the role os:operator")
        if status is grpc.StatusCode.UNAVAILABLE and self._settings.endpoints:
            kind = UnprovenError if command else ConnectError if "connection refused" in said else _SilentError
            return kind(f"{self._settings.node} does not answer its endpoint ({said})")
        return RefusedError(f"Talos refuses ({said})")


class _AwayError(ConnectError):
    """This endpoint does not answer."""


class _SilentError(ConnectError):
    """The machine itself does not answer."""


def _mutual(name: str, tools: Tools) -> ssl.SSLContext:
    """Trust in the cluster's authority, and our own certificate."""
    trust = trusting(tools.secret(name, "ca.crt"), name)
    trust.set_alpn_protocols(["h2"])
    certificate = tools.secret_file(name, "tls.crt")
    # talosctl writes a PKCS #8 key under a PEM label that OpenSSL does not know.
    key = tools.secret(name, "tls.key").replace("ED25519 PRIVATE KEY-----", "PRIVATE KEY-----")
    try:
        with _in_memory_file(f"{key}\n".encode()) as path:
            trust.load_cert_chain(certificate, path, password="")  # without one a locked key would ask the terminal
    except OSError as error:  # With a key from a pipe, ssl reports a failed seek instead of SSLError.
        raise SettingError(f'tls.crt and tls.key of Secret "{name}" are no pair in PEM form') from error
    return trust


@contextlib.contextmanager
def _in_memory_file(content: bytes) -> Iterator[str]:
    """Yield a path from which `content` can be read once. `ssl` loads keys only from paths, and keys stay off disk."""
    reader, writer = os.pipe()
    try:
        with os.fdopen(writer, "wb", buffering=0) as pipe:
            os.set_blocking(writer, False)  # Content larger than the pipe's buffer is truncated instead of hanging.
            pipe.write(content)
        yield f"/dev/fd/{reader}"
    finally:
        os.close(reader)
