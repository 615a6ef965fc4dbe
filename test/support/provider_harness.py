"""Runs a `ProviderServer` on a free loopback port, backed by a `MemoryStore`."""

import threading
from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, cast

import grpc

from homelab_api.core import Secret
from homelab_api.externalgrpc import externalgrpc_pb2_grpc as pb_grpc
from homelab_autoscaler.controllers.setup import register_informers
from homelab_autoscaler.provider.server import SERVICE, ProviderOptions, ProviderServer
from homelab_autoscaler.runtime.cache.store import Lister, Store, object_key
from homelab_autoscaler.runtime.clock import SystemClock
from homelab_autoscaler.runtime.stop import StopSignal
from homelab_autoscaler.settings import Settings

if TYPE_CHECKING:
    from collections.abc import Iterator

    from memory_store import MemoryStore

    from homelab_api.meta import KubeObject
    from homelab_autoscaler.runtime.cache import Cache
    from homelab_autoscaler.runtime.client import Client
    from homelab_autoscaler.runtime.clock import Clock

_STOP_TIMEOUT = 60.0
NAMESPACE = "homelab-autoscaler-system"


class MemoryCache:
    """A fake cache that receives a `MemoryStore`'s changes immediately, unless `paused` is set."""

    def __init__(self, store: MemoryStore) -> None:
        self.paused = False
        self.position = (store.version, 0)
        self._source = store
        self._stores: dict[type[KubeObject], Store[Any]] = {}
        register_informers(cast("Cache", self), None, None)
        self.resume()
        store.listeners.append(self._apply)

    def informer(self, kind: type[KubeObject], *, indexers: Any = None, **_: object) -> None:
        self._stores[kind] = Store(kind, indexers)

    def require_informer(self, _kind: type[KubeObject]) -> MemoryCache:
        """Return the object that has the informer's `position`, which is the same for all kinds."""
        return self

    def lister(self, kind: type[KubeObject]) -> Lister[Any]:
        return Lister(self._stores[kind])

    def resume(self) -> None:
        """End the pause, and list all objects again."""
        self.paused = False
        for kind, store in self._stores.items():
            self.informer(kind, indexers=store.indexers())
            for obj in self._source.all(kind):
                self._apply("ADDED", obj)
        self.position = (self._source.version, 0)

    def _apply(self, change: str, obj: KubeObject) -> None:
        if self.paused or type(obj) not in self._stores:
            return
        store, key = self._stores[type(obj)], object_key(obj.namespace, obj.name)
        if change == "DELETED":
            store.drop(key)
        else:
            store.put(key, obj)
        self.position = (self._source.version, 0)


@dataclass(frozen=True, slots=True)
class RunningProvider:
    """A running provider, with helpers to connect to it."""

    server: ProviderServer
    store: MemoryStore
    address: str
    stop: StopSignal

    def channel(self) -> grpc.Channel:
        """Open a channel as Cluster Autoscaler does, with the client Secret's certificate unless TLS is off."""
        return grpc.secure_channel(self.address, self.credentials())

    def credentials(self, *, role: str = "client") -> grpc.ChannelCredentials:
        """Return credentials from the Secret of a role: `client` or `server`."""
        secret = self.store.get(Secret, f"{SERVICE}-{role}", NAMESPACE)
        return grpc.ssl_channel_credentials(
            secret.decode_entry("ca.crt"), secret.decode_entry("tls.key"), secret.decode_entry("tls.crt")
        )

    @contextmanager
    def stub(self) -> Iterator[pb_grpc.CloudProviderStub]:
        """Yield a client for the CloudProvider service."""
        with self.channel() as channel:
            yield pb_grpc.CloudProviderStub(channel)  # type: ignore[no-untyped-call]  # generated


@contextmanager
def serve(
    store: MemoryStore,
    *,
    options: ProviderOptions | None = None,
    namespace: str | None = "pool",
    settings: Settings | None = None,
    clock: Clock | None = None,
) -> Iterator[RunningProvider]:
    """Run a provider for the duration of the block. Errors during startup are raised in the caller's thread."""
    options = options or ProviderOptions(address="127.0.0.1:0", secrets_namespace=NAMESPACE)
    server = ProviderServer(
        cast("Client", store),
        cast("Cache", MemoryCache(store)),
        clock or SystemClock(),
        settings or Settings(),
        None,
        namespace,
        options,
    )
    stop = StopSignal()
    failures: list[BaseException] = []

    def run() -> None:
        try:
            server.run(stop)
        except BaseException as error:  # noqa: BLE001 - passed on to the caller's thread
            failures.append(error)

    thread = threading.Thread(target=run, name="provider-under-test", daemon=True)
    thread.start()
    try:
        while not server.wait_serving(0.05):
            if failures:
                raise failures[0]
            if not thread.is_alive():
                raise RuntimeError("the provider ended before it served")
        host = options.address.rpartition(":")[0] or "127.0.0.1"
        yield RunningProvider(server, store, f"{host}:{server.port}", stop)
    finally:
        stop.set()
        thread.join(_STOP_TIMEOUT)
