"""ProviderServer: the gRPC server as a part of the manager.

It serves only while it leads, since its answers come from the caches of the process that acts on claims, and since
two providers at once would be two opinions on one pool.
"""

from __future__ import annotations

import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

import grpc
import structlog
from grpc_health.v1 import health, health_pb2, health_pb2_grpc
from grpc_reflection.v1alpha import reflection

from homelab_api.externalgrpc import externalgrpc_pb2_grpc as pb_grpc
from homelab_autoscaler.provider.contact import Contact
from homelab_autoscaler.provider.feed import Feed
from homelab_autoscaler.provider.index import PoolIndex
from homelab_autoscaler.provider.leader import LeaderLabel
from homelab_autoscaler.provider.metrics import ProviderMetrics
from homelab_autoscaler.provider.pool import Pool
from homelab_autoscaler.provider.scale import Scaler
from homelab_autoscaler.provider.service import SERVICE_NAME, CloudProviderService
from homelab_autoscaler.provider.tls import CLIENT_NAME, HANDSHAKE_TIMEOUT, ConnectionTracker, RotatingCredentials
from homelab_autoscaler.runtime.certs import CertificateError, MutualTlsFiles, MutualTlsSecrets
from homelab_autoscaler.runtime.errors import ApiError
from homelab_autoscaler.runtime.http import parse_address

if TYPE_CHECKING:
    from datetime import datetime

    from prometheus_client import CollectorRegistry

    from homelab_api.v2alpha1 import Group
    from homelab_autoscaler.runtime.cache import Cache
    from homelab_autoscaler.runtime.certs import MutualTlsSource
    from homelab_autoscaler.runtime.client import Client
    from homelab_autoscaler.runtime.clock import Clock
    from homelab_autoscaler.runtime.recorder import EventRecorder
    from homelab_autoscaler.runtime.stop import StopSignal
    from homelab_autoscaler.settings import Settings

log = structlog.get_logger(__name__)

DEFAULT_ADDRESS: Final = ":50051"
_SYNC_PATIENCE: Final = 120.0
_STOP_GRACE: Final = 2.0
MAX_REQUEST_BYTES: Final = 4 * 1024 * 1024
MAX_CONNECTIONS: Final = 256
MAX_CONCURRENT_CALLS: Final = 100
# https://github.com/grpc/grpc/blob/master/include/grpc/impl/channel_arg_names.h
_SERVER_OPTIONS: Final = {
    # With SO_REUSEPORT, two processes could bind the same port and each receive some of the calls.
    "grpc.so_reuseport": 0,
    "grpc.max_receive_message_length": MAX_REQUEST_BYTES,
    "grpc.max_concurrent_streams": MAX_CONCURRENT_CALLS,
    # Keeps a connection flood from using up the operator's file descriptors.
    "grpc.max_allowed_incoming_connections": MAX_CONNECTIONS,
    "grpc.server_handshake_timeout_ms": int(HANDSHAKE_TIMEOUT * 1000),
    "grpc.max_connection_idle_ms": 5 * 60_000,
    # Clients must reconnect, so a certificate that has expired or whose CA was replaced loses its access.
    "grpc.max_connection_age_ms": 60 * 60_000,
    "grpc.max_connection_age_grace_ms": 60_000,
    "grpc.keepalive_time_ms": 60_000,
    "grpc.keepalive_timeout_ms": 20_000,
}


class ProviderError(Exception):
    """The provider cannot serve. The text says why and what to change."""


@dataclass(frozen=True, slots=True)
class ProviderOptions:
    """How the provider listens.

    Attributes:
        address: `host:port` or `:port`; port 0 takes a free one.
        plaintext: serve without TLS and without knowing who calls. For experiments only.
        service: the Service's name; the certificate Secrets' names begin with it.
        secrets_namespace: where those Secrets are: the manager's own namespace.
        hosts: further DNS names and IP addresses under which the provider is dialled.
        certificate, key, client_authority: PEM files, instead of an own authority; all three or none.
        clients: names of client certificates that may call. With files and none given: all of the authority.
        threads: Maximum number of worker threads. They are started on demand.
        answer_within: seconds for a writing call; the autoscaler waits five by default.
        certificate_check: seconds between two looks at the certificates.
        watching: the manager only watches: no machine is switched.
    """

    address: str = DEFAULT_ADDRESS
    plaintext: bool = False
    service: str = "homelab-autoscaler-grpc"
    secrets_namespace: str = "homelab-autoscaler-system"
    hosts: tuple[str, ...] = ()
    certificate: str | None = None
    key: str | None = None
    client_authority: str | None = None
    clients: tuple[str, ...] | None = None
    threads: int = 32
    answer_within: float = 4.0
    certificate_check: float = 3600.0
    watching: bool = False

    def __post_init__(self) -> None:
        """Refuse half a configuration."""
        files = (self.certificate, self.key, self.client_authority)
        if any(files) and not all(files):
            raise ProviderError("certificate, key and client authority must be given together, or none of them")
        if any(files) and self.plaintext:
            raise ProviderError("plaintext and certificate files contradict each other: give one of them")


class ProviderServer:
    """Serves Cluster Autoscaler from the manager's caches; a Runnable that needs the lead.

    Make it before the cache starts: it registers its informers at once.

    Args:
        client: uncached reads and writes.
        cache: the manager's.
        clock: the manager's.
        settings: the manager's.
        recorder: for refusals, as events on Groups; None publishes none.
        namespace: the pool's namespace; None serves all, with group ids `<namespace>/<name>`.
        options: how to listen.
        registry: where metrics go.
    """

    def __init__(  # noqa: PLR0917 - collaborators, each of its own type
        self,
        client: Client,
        cache: Cache,
        clock: Clock,
        settings: Settings,
        recorder: EventRecorder | None,
        namespace: str | None,
        options: ProviderOptions,
        *,
        registry: CollectorRegistry | None = None,
    ) -> None:
        self.options = options
        self.index = PoolIndex()
        self.pool = Pool(self.index, clock, settings, namespace, watching=options.watching)
        self.scaler = Scaler(client, self.pool, clock, settings)
        self.label = LeaderLabel.from_environment(client)
        self.contact = Contact(clock)
        self._client = client
        self._clock = clock
        self._recorder = recorder
        self._feed = Feed(cache, self.index, namespace)
        self._metrics = ProviderMetrics(registry)
        self._source = None if options.plaintext else self._certificate_source()
        self._credentials: RotatingCredentials | None = None
        self._connections = ConnectionTracker(clock)
        self._expiry: dict[str, datetime] = {}
        self._serving = threading.Event()
        self.port = 0
        """The port that the server listens on, or 0 before it has started."""

    def expiry(self) -> dict[str, datetime]:
        """Role and end of each certificate in use; none before the start, and without TLS."""
        return self._expiry

    def wait_serving(self, timeout: float) -> bool:
        """Wait until calls are answered; real seconds. For tests and for starting things in order."""
        return self._serving.wait(timeout)

    def run(self, stop: StopSignal) -> None:
        """Serve until stopped.

        Raises:
            ProviderError: the address cannot be listened on, or the certificates cannot be used.
        """
        if not self._feed.wait_for_sync(stop, _SYNC_PATIENCE, self._clock):
            if stop.is_set():
                return
            raise ProviderError(f"the pool could not be read within {_SYNC_PATIENCE:.0f} s: see the log of the cache")
        executor = ThreadPoolExecutor(self.options.threads, thread_name_prefix="provider-call")
        server = grpc.server(
            executor, options=list(_SERVER_OPTIONS.items()), maximum_concurrent_rpcs=MAX_CONCURRENT_CALLS
        )
        health_service = self._add_services(server)
        self.port = self._bind(server)
        server.start()
        try:
            self.label.claim()
            for name in (health.OVERALL_HEALTH, SERVICE_NAME):
                health_service.set(name, health_pb2.HealthCheckResponse.SERVING)
            tls = not self.options.plaintext
            log.info("serving the autoscaler", address=self.options.address, port=self.port, tls=tls)
            self._serving.set()
            self._maintain_tls(stop)
        finally:
            self._serving.clear()
            health_service.enter_graceful_shutdown()
            self.label.clear()
            # A handler that is still running delays the stop event beyond the grace period.
            server.stop(_STOP_GRACE).wait(_STOP_GRACE + 1)
            executor.shutdown(wait=False)

    def _add_services(self, server: grpc.Server) -> health.HealthServicer:
        """Register the provider, health and reflection services, and return the health service."""
        clients = self.options.clients
        if clients is None:
            clients = () if self.options.certificate or self.options.plaintext else (CLIENT_NAME,)
        service = CloudProviderService(
            self._client,
            self.pool,
            self.scaler,
            self._metrics,
            self._complain,
            clock=self._clock,
            connections=self._connections,
            allowed=clients,
            answer_within=self.options.answer_within,
            heard=self.contact.heard,
        )
        pb_grpc.add_CloudProviderServicer_to_server(service, server)  # type: ignore[no-untyped-call]  # generated
        health_service = health.HealthServicer()
        health_pb2_grpc.add_HealthServicer_to_server(health_service, server)
        reflection.enable_server_reflection((SERVICE_NAME, health.SERVICE_NAME, reflection.SERVICE_NAME), server)
        return health_service

    def _bind(self, server: grpc.Server) -> int:
        """Load the certificates, bind the address and return the port."""
        address = self.options.address
        try:
            host, port = parse_address(address)
        except ValueError as error:
            raise ProviderError(str(error)) from error
        # grpcio needs a host. With "[::]" it serves IPv4 and IPv6, or only IPv4 if the node has no IPv6.
        target = address if host else f"[::]:{port}"
        credentials = self._load_credentials()
        try:
            if credentials is None:
                return server.add_insecure_port(target)
            return server.add_secure_port(target, credentials)
        except RuntimeError as error:
            raise ProviderError(
                f"cannot listen on {address} for the autoscaler: the address is in use or is not this machine's; "
                f"choose another provider address ({error})"
            ) from error

    def _load_credentials(self) -> grpc.ServerCredentials | None:
        address = self.options.address
        if self._source is None:
            log.warning(
                "PLAINTEXT: whoever reaches this port can switch machines on and off; use TLS for anything but "
                "an experiment",
                address=address,
            )
            return None
        try:
            bundle = self._source.load()
        except (CertificateError, ApiError) as error:
            raise ProviderError(f"no usable certificate for the autoscaler's port {address}: {error}") from error
        self._credentials = RotatingCredentials(bundle, self._connections)
        self._expiry = bundle.expiry
        self._metrics.certificates(self._expiry)
        return self._credentials.for_server()

    def _maintain_tls(self, stop: StopSignal) -> None:
        """Report failed connections and renew certificates until stopped."""
        interval = self.options.certificate_check
        next_renewal = self._clock.monotonic() + interval
        while not self._clock.sleep(min(HANDSHAKE_TIMEOUT, interval), stop):
            if unused := self._connections.pop_unused():
                self._metrics.add_unused_connections(unused)
                log.warning(
                    "TLS connections made no call: the client has no certificate from the provider's CA, does not "
                    "trust that CA, or only probed the port. In the cloud-config of Cluster Autoscaler, set cert, "
                    "key and cacert to the files of the client Secret",
                    connections=unused,
                )
            if self._clock.monotonic() >= next_renewal:
                next_renewal = self._clock.monotonic() + interval
                self.renew_certificates()

    def renew_certificates(self) -> None:
        """Reload the certificates for new connections. On failure, keep the current ones."""
        if self._source is None or self._credentials is None:
            return
        try:
            bundle = self._source.load()
        except (CertificateError, ApiError) as error:
            log.exception("the provider's certificates could not be checked; the present ones stay", error=str(error))
            return
        if self._credentials.update(bundle):
            log.info("certificate renewed for new connections")
        self._expiry = bundle.expiry
        self._metrics.certificates(self._expiry)

    def _certificate_source(self) -> MutualTlsSource:
        options = self.options
        if options.certificate and options.key and options.client_authority:
            return MutualTlsFiles(options.certificate, options.key, options.client_authority)
        namespace = options.secrets_namespace
        return MutualTlsSecrets(
            self._client, self._clock, namespace, options.service, options.hosts, client_name=CLIENT_NAME
        )

    def _complain(self, group: Group, reason: str, text: str) -> None:
        if self._recorder is not None:
            self._recorder.event(group, "Warning", reason, text)
