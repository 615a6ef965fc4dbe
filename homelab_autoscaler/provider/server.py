"""Runs the provider's gRPC server as part of the manager.

Only the leader serves. Responses must come from the cache of the process that acts on the claims, and two providers
could give conflicting answers about one pool.
"""

import ssl
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

import structlog
from grpc_health.v1 import health, health_pb2, health_pb2_grpc
from grpc_reflection.v1alpha import reflection

from homelab_api.externalgrpc import externalgrpc_pb2_grpc as pb_grpc
from homelab_autoscaler.provider.autoscaler_status import AutoscalerCallTracker
from homelab_autoscaler.provider.gateway import CLIENT_NAME, Gateway
from homelab_autoscaler.provider.leader import LeaderLabel
from homelab_autoscaler.provider.limits import WORKERS, limited_server
from homelab_autoscaler.provider.metrics import ProviderMetrics
from homelab_autoscaler.provider.scale import Scaler
from homelab_autoscaler.provider.service import SERVICE_NAME, CloudProviderService
from homelab_autoscaler.provider.state.pool import PoolState
from homelab_autoscaler.runtime.certs import CertificateError, MutualTlsSecrets, server_context
from homelab_autoscaler.runtime.errors import ApiError
from homelab_autoscaler.runtime.stop import StopSignal

if TYPE_CHECKING:
    from datetime import datetime

    import grpc
    from prometheus_client import CollectorRegistry

    from homelab_autoscaler.runtime.cache import Cache
    from homelab_autoscaler.runtime.client import Client
    from homelab_autoscaler.runtime.clock import Clock
    from homelab_autoscaler.runtime.recorder import EventRecorder
    from homelab_autoscaler.settings import Settings

log = structlog.get_logger(__name__)

SERVICE: Final = "homelab-autoscaler-grpc"
"""The name of the Service, and the prefix of the certificate Secrets."""
_STOP_GRACE: Final = 2.0
_REJECTION_REPORT_INTERVAL: Final = 10.0


class ProviderError(Exception):
    """The provider cannot start. The message gives the cause and the fix."""


@dataclass(frozen=True, slots=True)
class ProviderOptions:
    """Settings of the gRPC server.

    Attributes:
        address: `host:port` or `:port`. Port 0 selects a free port.
        secrets_namespace: Namespace of the certificate Secrets, which is the operator's own.
        call_timeout: Seconds allowed for a call that uses the API server. The autoscaler waits 5 by default.
        certificate_check_interval: Seconds between certificate checks.
    """

    address: str
    secrets_namespace: str = "homelab-autoscaler-system"
    call_timeout: float = 4.0
    certificate_check_interval: float = 3600.0


class ProviderServer:
    """A Runnable that serves Cluster Autoscaler from the manager's cache. Requires leadership.

    Args:
        client: Makes uncached reads and writes.
        cache: The manager's cache. It must have synced before `run` is called.
        clock: The manager's clock.
        settings: The operator's settings.
        recorder: Publishes rejected calls as events on Groups. None disables the events.
        namespace: The namespace whose pools are served. With None, all are, and group IDs are `<namespace>/<name>`.
        options: The server's settings.
        registry: The registry for the provider's metrics.
    """

    def __init__(  # noqa: PLR0917 - injected dependencies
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
        self.pool = PoolState(client, cache, clock, settings, namespace)
        self.scaler = Scaler(client, self.pool, clock, settings)
        self.leader_label = LeaderLabel.from_environment(client)
        self.call_tracker = AutoscalerCallTracker(clock)
        """Tracks when Cluster Autoscaler last called."""
        self._client = client
        self._clock = clock
        self._recorder = recorder
        self._metrics = ProviderMetrics(registry)
        self._tls_source = MutualTlsSecrets(client, clock, options.secrets_namespace, SERVICE, client_name=CLIENT_NAME)
        self._tls_context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)  # Without a certificate, it accepts no client.
        self._expiry: dict[str, datetime] = {}
        self._serving = threading.Event()
        self.port = 0
        """The port that the server listens on, or 0 before it has started."""

    def expiry(self) -> dict[str, datetime]:
        """Return the expiry time of each certificate by role (`ca`, `server`, `client`). Empty until TLS is set up."""
        return self._expiry

    def wait_serving(self, timeout: float) -> bool:
        """Wait until the server accepts calls. Return False after `timeout` seconds of real time."""
        return self._serving.wait(timeout)

    def run(self, stop: StopSignal) -> None:
        """Serve until stopped.

        Raises:
            ProviderError: The address cannot be bound, or the certificates are unusable.
        """
        try:
            self._load_certificates()
        except (CertificateError, ApiError) as error:
            raise ProviderError(f"cannot load the TLS certificate for the gRPC provider: {error}") from error
        # Only this user can open the directory, so no client can bypass the gateway.
        with tempfile.TemporaryDirectory(prefix="provider-") as directory:
            self._serve(f"{directory}/socket", stop)

    def _serve(self, socket_path: str, stop: StopSignal) -> None:
        executor = ThreadPoolExecutor(WORKERS, thread_name_prefix="provider-call")
        server = limited_server(executor)
        health_service = self._add_services(server)
        gateway = self._bind(socket_path)
        self.port = gateway.port
        server.add_insecure_port(f"unix:{socket_path}")
        server.start()
        stop_gateway = StopSignal()  # The gateway stops last, so that running calls can finish.
        gateway_thread = threading.Thread(
            target=gateway.run, args=(stop_gateway,), name="provider-gateway", daemon=True
        )
        gateway_thread.start()
        try:
            self.leader_label.acquire()  # The gRPC Service selects the pod with this label.
            for name in (health.OVERALL_HEALTH, SERVICE_NAME):
                health_service.set(name, health_pb2.HealthCheckResponse.SERVING)
            log.info("gRPC provider started", address=self.options.address, port=self.port)
            self._serving.set()
            self._maintain_tls(gateway, stop)
        finally:
            self._serving.clear()
            health_service.enter_graceful_shutdown()
            self.leader_label.clear()
            # Limit the wait, because a running handler can keep the server from stopping within `_STOP_GRACE`.
            server.stop(_STOP_GRACE).wait(_STOP_GRACE + 1)
            executor.shutdown(wait=False)
            stop_gateway.set()
            gateway_thread.join()

    def _add_services(self, server: grpc.Server) -> health.HealthServicer:
        """Register the provider, health and reflection services, and return the health service."""
        service = CloudProviderService(
            self._client,
            self.pool,
            self.scaler,
            self._metrics,
            self._recorder,
            clock=self._clock,
            call_timeout=self.options.call_timeout,
            on_refresh=self.call_tracker.record_call,
        )
        pb_grpc.add_CloudProviderServicer_to_server(service, server)  # type: ignore[no-untyped-call]  # generated
        health_service = health.HealthServicer()
        health_pb2_grpc.add_HealthServicer_to_server(health_service, server)
        reflection.enable_server_reflection((SERVICE_NAME, health.SERVICE_NAME, reflection.SERVICE_NAME), server)
        return health_service

    def _bind(self, socket_path: str) -> Gateway:
        address = self.options.address
        try:
            return Gateway(address, socket_path, lambda: self._tls_context)
        except ValueError as error:
            raise ProviderError(str(error)) from error
        except OSError as error:
            raise ProviderError(
                f"cannot listen on {address} for Cluster Autoscaler: the address is in use or is not local. Set "
                f"another --grpc-address ({error})"
            ) from error

    def _load_certificates(self) -> None:
        bundle = self._tls_source.load()
        context = server_context(bundle.server, bundle.client_ca)
        context.set_alpn_protocols(["h2"])
        self._tls_context = context
        self._expiry = bundle.expiry
        self._metrics.set_certificate_expiry(self._expiry)

    def _maintain_tls(self, gateway: Gateway, stop: StopSignal) -> None:
        """Report rejected connections and renew certificates. Blocks until `stop` is set."""
        interval = self.options.certificate_check_interval
        next_renewal = self._clock.monotonic() + interval
        while not self._clock.sleep(min(_REJECTION_REPORT_INTERVAL, interval), stop):
            count, reason = gateway.pop_rejections()
            if count:
                self._metrics.add_rejected_connections(count)
                log.warning(
                    "rejected gRPC connections. If they are from Cluster Autoscaler, give it the client certificate: "
                    "set cert, key and cacert in its cloud-config to the files of the client Secret",
                    connections=count,
                    last_reason=reason,
                )
            if self._clock.monotonic() >= next_renewal:
                next_renewal = self._clock.monotonic() + interval
                self.renew_certificates()

    def renew_certificates(self) -> None:
        """Reload the certificates for new connections. On failure, keep the current ones."""
        try:
            self._load_certificates()
        except (CertificateError, ApiError) as error:
            log.exception("failed to reload the provider's certificates; keeping the current ones", error=str(error))
