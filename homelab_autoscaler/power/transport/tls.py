"""TLS for devices: contexts for a private CA and for old firmware, and gRPC calls over such a connection."""

import os
import secrets
import select
import socket
import ssl
import struct
import warnings
from contextlib import ExitStack, suppress
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.power.driver import ConnectError, CredentialsError
from homelab_autoscaler.power.replies import MAX_REPLY_BYTES, describe_error

if TYPE_CHECKING:
    from cryptography import x509

    from homelab_autoscaler.power.driver import DriverContext

_CLOSE_POLLS: Final = 25
_POLL_INTERVAL: Final = 0.005
_BUFFER_SIZE: Final = 65536
"""Larger than a TLS record, so that no decrypted data stays buffered where `select` cannot see it."""
_UCRED: Final = struct.Struct("iII")
"""The pid, uid and gid of the process at the other end of a Unix socket. See SO_PEERCRED in unix(7)."""
_WEAK_CERTIFICATE_CODES: Final = frozenset({66, 67, 68})
"""OpenSSL's verification results for a key that is too small and for a signature with MD5 or SHA-1."""


def context_for_ca(context: DriverContext, secret_name: str) -> ssl.SSLContext:
    """Return a TLS context that trusts only the CA in `ca.crt` of a Secret.

    Raises:
        SettingError: The value is missing or is not a PEM certificate.
    """
    return context.parse_secret(secret_name, "ca.crt", context_for_pem, "a PEM certificate")


def context_for_pem(ca_pem: str | None) -> ssl.SSLContext:
    """Return a TLS context that trusts only the given CA, or the system CAs if the text is None or empty."""
    tls = ssl.create_default_context(cadata=ca_pem)
    # Self-made CAs often lack the extensions that Python requires by default.
    tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
    return _require_current_tls(tls)


def unverified_context() -> ssl.SSLContext:
    """Return a TLS context that accepts any certificate."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return _require_current_tls(context)


def _require_current_tls(context: ssl.SSLContext) -> ssl.SSLContext:
    """Set limits that otherwise depend on the build of Python. Debian's build accepts TLS 1.0 by default."""
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.set_ciphers("DEFAULT:!kRSA:@SECLEVEL=2")
    return context


def describe_tls(connection: object) -> str:
    """Return the TLS version and cipher of a connection, or "" if it does not use TLS."""
    if not isinstance(connection, ssl.SSLSocket) or not (cipher := connection.cipher()):
        return ""
    return f"{connection.version()} with cipher {cipher[0]}"


def trusted_certificate(connection: object) -> bytes:
    """Return the root CA that verified the server, or else the server's own certificate, as DER. Empty without TLS."""
    if not isinstance(connection, ssl.SSLSocket):
        return b""
    if connection.context.verify_mode is ssl.CERT_REQUIRED:
        return connection.get_verified_chain()[-1]
    return connection.getpeercert(binary_form=True) or b""


def parse_certificate(der: bytes) -> x509.Certificate | None:
    """Return a DER certificate, or None if it is malformed, as on some old devices."""
    from cryptography import x509  # noqa: PLC0415 - uses 10 MiB of memory

    try:
        with warnings.catch_warnings(action="ignore"):  # Even public CAs have invalid serial numbers.
            return x509.load_der_x509_certificate(der)
    except ValueError, x509.InvalidVersion:
        return None


def allow_legacy_tls(context: ssl.SSLContext) -> None:
    """Also accept the protocols, ciphers and keys of old firmware. The server must still prove its identity."""
    context.minimum_version = ssl.TLSVersion.MINIMUM_SUPPORTED  # SSL 3 stays disabled by the default options.
    context.set_ciphers("DEFAULT:@SECLEVEL=0")  # DEFAULT has no anonymous or unencrypted suites.
    context.options |= ssl.OP_LEGACY_SERVER_CONNECT


def tls_error(
    device: str, error: BaseException, trust_fields: str, fix: str = "Check that this port uses TLS 1.2 or later"
) -> CredentialsError | ConnectError:
    """Describe a failed TLS handshake.

    Args:
        device: The device's address.
        error: The library's exception.
        trust_fields: The settings that decide which certificate is trusted.
        fix: The advice if the two sides have no protocol, cipher or key size in common.
    """
    detail = describe_error(error)
    # urllib3 wraps the errors of `ssl`, and has its own error for a wrong fingerprint.
    cause = error if isinstance(error, ssl.SSLError) else error.__cause__ or error.__context__
    if isinstance(cause, ssl.SSLCertVerificationError) and cause.verify_code in _WEAK_CERTIFICATE_CODES:
        detail = "a key or signature is too weak"
    elif isinstance(cause, ssl.SSLCertVerificationError) or not isinstance(cause, ssl.SSLError):
        return CredentialsError(f"the certificate of {device} is not trusted ({detail}). Check {trust_fields}")
    # A device that closes the connection may have old firmware, or may only be restarting.
    error_class = ConnectError if isinstance(cause, ssl.SSLEOFError | ssl.SSLZeroReturnError) else CredentialsError
    return error_class(f"the TLS handshake with {device} failed ({detail}). {fix}")


class ConnectionLostError(Exception):
    """The connection ended before the server returned a status.

    Attributes:
        has_responded: False if the server sent nothing. In TLS 1.3, that is how a client certificate is rejected.
    """

    def __init__(self, *, has_responded: bool) -> None:
        super().__init__("the connection ended during the call")
        self.has_responded = has_responded


def unary_call(
    connection: ssl.SSLSocket, method: str, request: bytes, *, metadata: tuple[tuple[str, str], ...], timeout: float
) -> bytes:
    """Make one gRPC call with a small request over an open TLS connection, and return the serialized response.

    Talos uses Ed25519 certificates, which the TLS library in grpcio cannot verify
    (https://github.com/grpc/grpc/issues/24252). grpcio therefore connects to a local Unix socket without TLS, and
    `_Tunnel` copies the bytes between that socket and `connection`. The socket is in the abstract namespace of Linux,
    so it needs no writable file system.

    Args:
        connection: A connection that has negotiated HTTP/2. It cannot be used again afterwards.
        method: `/package.Service/Method`.
        request: The serialized request. It must fit into the socket's send buffer, because the tunnel never blocks.
        metadata: Request headers.
        timeout: Seconds.

    Raises:
        ConnectionLostError: The connection ended before the server returned a status.
        grpc.RpcError: The server returned an error, or the timeout passed.
    """
    import grpc  # noqa: PLC0415 - a large library that the other users of this module do not need

    socket_name = secrets.token_hex(16)
    with ExitStack() as stack:
        listener = stack.enter_context(socket.socket(socket.AF_UNIX))
        listener.bind(f"\0{socket_name}")  # A leading NUL selects the abstract namespace.
        listener.listen()
        tunnel = _Tunnel(listener, connection, stack)
        options = [
            ("grpc.default_authority", connection.server_hostname),
            ("grpc.enable_http_proxy", 0),
            # After an early GOAWAY, grpcio can retry in a loop that allocates memory until the timeout.
            ("grpc.enable_retries", 0),
            ("grpc.max_receive_message_length", MAX_REPLY_BYTES),
            ("grpc.per_message_decompression", 0),  # No caller requests compression.
        ]
        channel = stack.enter_context(grpc.insecure_channel(f"unix-abstract:{socket_name}", options))
        call: grpc.UnaryUnaryMultiCallable[bytes, bytes] = channel.unary_unary(method)
        future = call.future(request, timeout=timeout, metadata=metadata)
        while not future.done():
            tunnel.forward(_POLL_INTERVAL)
        # After a GOAWAY, grpcio closes its end a moment after it has failed the call.
        for _ in range(_CLOSE_POLLS):
            if future.code() is grpc.StatusCode.UNAVAILABLE and not tunnel.is_broken:
                tunnel.forward(_POLL_INTERVAL)
        # grpcio also reports a lost connection as UNAVAILABLE. Callers must not mistake that for the server's answer.
        if future.code() is grpc.StatusCode.UNAVAILABLE and tunnel.is_broken:
            raise ConnectionLostError(has_responded=tunnel.has_responded)
        return future.result()


class _Tunnel:
    """Copies bytes between the remote connection and the first connection that this process makes to `listener`.

    Attributes:
        is_broken: One of the two connections has ended.
        has_responded: The server has sent data.
    """

    def __init__(self, listener: socket.socket, remote: ssl.SSLSocket, cleanup: ExitStack) -> None:
        self.is_broken = False
        self.has_responded = False
        self._bytes_left = MAX_REPLY_BYTES
        self._listener = listener
        self._remote = remote
        self._cleanup = cleanup
        self._peers: dict[socket.socket, socket.socket] = {}  # From each of the two sockets to the other one.
        remote.setblocking(False)

    def forward(self, timeout: float) -> None:
        """Wait up to `timeout` seconds for a new connection or for data, and handle what has arrived."""
        readable, _, _ = select.select([*self._peers, self._listener], [], [], timeout)
        for source in readable:
            if source is self._listener:
                self._accept()
            elif source in self._peers:
                self._copy(source)

    def _accept(self) -> None:
        local, _ = self._listener.accept()
        pid, _, _ = _UCRED.unpack(local.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, _UCRED.size))
        if pid != os.getpid():
            # Any process in the network namespace can connect, and must not get the authenticated connection.
            local.close()
        elif self._peers or self.is_broken:
            # grpcio reconnects only after it has given up the first connection, for example after a GOAWAY.
            self._disconnect()
            local.close()
        else:
            self._cleanup.enter_context(local).setblocking(False)
            self._peers = {local: self._remote, self._remote: local}

    def _copy(self, source: socket.socket) -> None:
        with suppress(OSError):
            try:
                data = source.recv(_BUFFER_SIZE)
            except ssl.SSLWantReadError:  # An incomplete record or a session ticket.
                return
            self._bytes_left -= len(data)
            if data and self._bytes_left >= 0:
                self.has_responded |= source is self._remote
                self._peers[source].sendall(data)
                return
        self._disconnect()  # The connection was closed or carried too much data, or an OSError occurred.

    def _disconnect(self) -> None:
        self.is_broken = True
        if self._peers:
            self._peers[self._remote].close()  # Closes the local socket, so that grpcio notices.
            self._peers = {}
