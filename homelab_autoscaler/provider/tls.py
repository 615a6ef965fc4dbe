"""Mutual TLS for the gRPC server: certificate rotation, client identity and reporting of failed connections.

A client of this port can power machines off. It must present a certificate from the trusted CA with an allowed name.
"""

from __future__ import annotations

import threading
from collections import deque
from typing import TYPE_CHECKING, Final, cast

import grpc

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from homelab_autoscaler.runtime.certs import MutualTlsBundle
    from homelab_autoscaler.runtime.clock import Clock

CLIENT_NAME: Final = "cluster-autoscaler"
"""Common name of the client certificate that the operator issues. By default, no other client is allowed."""
HANDSHAKE_TIMEOUT: Final = 10.0
"""Seconds after which a connection that has made no call counts as unused."""
_MAX_KNOWN_PEERS: Final = 1024


class ConnectionTracker:
    """Counts unused TLS connections, which never made a provider call and probably failed the handshake. Thread-safe.

    grpcio has no callback for failed handshakes. The count is the number of handshakes that started, minus the number
    of distinct peer addresses (with port) from which a call arrived.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._lock = threading.Lock()
        self._handshake_times: deque[float] = deque()
        self._peers: dict[str, None] = {}  # An ordered set, oldest first.

    def record_handshake(self) -> None:
        """Record that a client has connected."""
        with self._lock:
            self._handshake_times.append(self._clock.monotonic())

    def record_call(self, peer: str) -> None:
        """Record a call. The first call from a peer marks one handshake as used.

        Handshakes are recorded without a peer address, so the most recent one is assumed to be this peer's.
        """
        with self._lock:
            if peer in self._peers:
                return
            self._peers[peer] = None
            if len(self._peers) > _MAX_KNOWN_PEERS:
                del self._peers[next(iter(self._peers))]
            if self._handshake_times:
                self._handshake_times.pop()

    def pop_unused(self) -> int:
        """Return and forget the number of connections that made no call within the handshake timeout."""
        cutoff = self._clock.monotonic() - HANDSHAKE_TIMEOUT
        count = 0
        with self._lock:
            while self._handshake_times and self._handshake_times[0] <= cutoff:
                self._handshake_times.popleft()
                count += 1
        return count


class RotatingCredentials:
    """Server credentials whose certificates can be replaced while the server runs. Open connections are unaffected."""

    def __init__(self, bundle: MutualTlsBundle, connections: ConnectionTracker) -> None:
        self._connections = connections
        self._lock = threading.Lock()
        self._bundle = bundle
        self._pending: grpc.ServerCertificateConfiguration | None = None

    def update(self, bundle: MutualTlsBundle) -> bool:
        """Use `bundle` for new connections. Return False if its certificates are already in use."""
        with self._lock:
            changed = (bundle.server, bundle.client_ca) != (self._bundle.server, self._bundle.client_ca)
            if changed:
                self._pending = _configuration(bundle)
                self._bundle = bundle
            return changed

    def for_server(self) -> grpc.ServerCredentials:
        """Return credentials for `add_secure_port` that require and verify a client certificate."""
        return grpc.dynamic_ssl_server_credentials(
            _configuration(self._bundle),
            self._fetch_configuration,  # type: ignore[arg-type]  # The stubs omit None, which means "unchanged".
            require_client_authentication=True,
        )

    def _fetch_configuration(self) -> grpc.ServerCertificateConfiguration | None:
        """Return the new configuration, if there is one. grpcio calls this before every handshake."""
        self._connections.record_handshake()
        with self._lock:
            pending, self._pending = self._pending, None
        return pending


def client_names(context: grpc.ServicerContext) -> set[str]:
    """Return the common name and alternative names of the verified client certificate. Empty without TLS."""
    properties = cast("Mapping[str, Iterable[bytes]]", context.auth_context())  # The stubs declare single values.
    return {
        value.decode("utf-8", "replace")
        for key in ("x509_common_name", "x509_subject_alternative_name")
        for value in properties.get(key, ())
    }


def _configuration(bundle: MutualTlsBundle) -> grpc.ServerCertificateConfiguration:
    pair = (bundle.server.key, bundle.server.certificate)
    return grpc.ssl_server_certificate_configuration([pair], root_certificates=bundle.client_ca)
