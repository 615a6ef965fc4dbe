"""ProviderServer: the gRPC server as a part of the manager.

It serves only while it leads, since its answers come from the caches of the process that acts on claims, and since
two providers at once would be two opinions on one pool.
"""

from __future__ import annotations

import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

import structlog
from grpclib.health.check import ServiceStatus
from grpclib.health.service import OVERALL, Health

from homelab_autoscaler.provider.calls import Caller, Methods
from homelab_autoscaler.provider.certificates import CertificateError
from homelab_autoscaler.provider.certs import CLIENT_NAME, FileMaterial, SecretMaterial
from homelab_autoscaler.provider.contact import Contact
from homelab_autoscaler.provider.feed import Feed
from homelab_autoscaler.provider.index import PoolIndex
from homelab_autoscaler.provider.leader import LeaderLabel
from homelab_autoscaler.provider.listener import GrpcServer
from homelab_autoscaler.provider.metrics import ProviderMetrics
from homelab_autoscaler.provider.pool import Pool
from homelab_autoscaler.provider.reflection import ReflectedHandlers
from homelab_autoscaler.provider.scale import Scaler
from homelab_autoscaler.provider.service import SERVICE, WAITING, CloudProviderService
from homelab_autoscaler.provider.tls import Credentials
from homelab_autoscaler.runtime.errors import ApiError
from homelab_autoscaler.runtime.http import listen, parse_address

if TYPE_CHECKING:
    import socket
    from collections.abc import Callable, Mapping
    from datetime import datetime

    from grpclib.const import Handler
    from prometheus_client import CollectorRegistry

    from homelab_api.v2alpha1 import Group
    from homelab_autoscaler.provider.certs import MaterialSource
    from homelab_autoscaler.runtime.cache import Cache
    from homelab_autoscaler.runtime.client import Client
    from homelab_autoscaler.runtime.clock import Clock
    from homelab_autoscaler.runtime.recorder import EventRecorder
    from homelab_autoscaler.runtime.stop import StopSignal
    from homelab_autoscaler.settings import Settings

log = structlog.get_logger(__name__)

DEFAULT_ADDRESS: Final = ":50051"
_SYNC_PATIENCE: Final = 120.0
_STOP_GRACE: Final = 2.0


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
        threads: calls at once that wait for the API server; all others are answered from memory.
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
    threads: int = 8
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
        self._source = None if options.plaintext else self._material_source()
        self._credentials: Credentials | None = None
        self._expiry: dict[str, datetime] = {}
        self._serving = threading.Event()
        self._server: GrpcServer | None = None
        self._health = ServiceStatus()

    @property
    def port(self) -> int:
        """The port that is listened on, 0 before that."""
        return 0 if self._server is None else self._server.port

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
        # Its threads begin with the first call that waits.
        pool = ThreadPoolExecutor(self.options.threads, thread_name_prefix="provider-call")
        credentials = self._credentials_now()
        self._server = server = GrpcServer(
            self._listen(), self._services(pool), credentials, self._metrics.silent_connections
        )
        server.start()
        self.label.claim()
        server.call_soon(lambda: self._health.set(True))
        log.info("serving the autoscaler", address=self.options.address, port=server.port, tls=credentials is not None)
        self._serving.set()
        try:
            while not self._clock.sleep(self.options.certificate_check, stop):
                self.renew_certificates()
        finally:
            self._serving.clear()
            server.call_soon(lambda: self._health.set(False))
            self.label.clear()
            server.stop(_STOP_GRACE)
            pool.shutdown(wait=False)

    def _services(self, pool: ThreadPoolExecutor) -> Callable[[Caller], dict[str, Handler]]:
        """What is served to a caller: the autoscaler's calls, health and reflection."""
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
            allowed=clients,
            answer_within=self.options.answer_within,
            heard=self.contact.heard,
        )
        methods = Methods(SERVICE, service, pool, WAITING)
        ours = _Named(methods.table(Caller("")))
        health = Health({ours: [self._health], OVERALL: [self._health]})
        return lambda caller: ReflectedHandlers({**methods.table(caller), **health.__mapping__()}, [ours, health])

    def _credentials_now(self) -> Credentials | None:
        address = self.options.address
        if self._source is None:
            log.warning(
                "PLAINTEXT: whoever reaches this port can switch machines on and off; use TLS for anything but "
                "an experiment",
                address=address,
            )
            return None
        try:
            self._credentials = Credentials(self._source.load())
        except (CertificateError, ApiError) as error:
            raise ProviderError(f"no usable certificate for the autoscaler's port {address}: {error}") from error
        self._expiry = self._credentials.material.expiry
        self._metrics.certificates(self._expiry)
        return self._credentials

    def _listen(self) -> list[socket.socket]:
        address = self.options.address
        try:
            return listen(*parse_address(address))
        except ValueError as error:
            raise ProviderError(str(error)) from error
        except OSError as error:
            raise ProviderError(
                f"cannot listen on {address} for the autoscaler: the address is in use or is not this machine's; "
                f"choose another provider address ({error})"
            ) from error

    def renew_certificates(self) -> None:
        """Take up renewed certificates for new connections; a failure keeps the present ones."""
        if self._source is None or self._credentials is None:
            return
        try:
            material = self._source.load()
            renewed = self._credentials.renew(material)
        except (CertificateError, ApiError) as error:
            log.exception("the provider's certificates could not be checked; the present ones stay", error=str(error))
            return
        if renewed:
            log.info("certificate renewed for new connections")
        self._expiry = material.expiry
        self._metrics.certificates(self._expiry)

    def _material_source(self) -> MaterialSource:
        options = self.options
        if options.certificate and options.key and options.client_authority:
            return FileMaterial(options.certificate, options.key, options.client_authority)
        return SecretMaterial(self._client, self._clock, options.secrets_namespace, options.service, options.hosts)

    def _complain(self, group: Group, reason: str, text: str) -> None:
        if self._recorder is not None:
            self._recorder.event(group, "Warning", reason, text)


@dataclass(frozen=True, eq=False)
class _Named:
    """The service as grpclib's health and reflection know one: they take its name from its paths."""

    table: Mapping[str, Handler]

    def __mapping__(self) -> Mapping[str, Handler]:
        return self.table
