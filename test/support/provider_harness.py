"""Runs a `ProviderServer` on a free loopback port, backed by a `MemoryStore`."""

from __future__ import annotations

import threading
from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, cast

import grpc

from homelab_api.core import Secret
from homelab_api.externalgrpc import externalgrpc_pb2_grpc as pb_grpc
from homelab_autoscaler.provider.server import ProviderOptions, ProviderServer
from homelab_autoscaler.runtime.cache.event import CreateEvent, DeleteEvent, UpdateEvent
from homelab_autoscaler.runtime.clock import SystemClock
from homelab_autoscaler.runtime.stop import StopSignal
from homelab_autoscaler.settings import Settings

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from memory_store import MemoryStore

    from homelab_api.meta import KubeObject
    from homelab_autoscaler.runtime.cache import Cache
    from homelab_autoscaler.runtime.client import Client
    from homelab_autoscaler.runtime.clock import Clock

_STOP_TIMEOUT = 60.0
NAMESPACE = "homelab-autoscaler-system"


class MemoryCache:
    """A fake cache whose informers deliver a `MemoryStore`'s changes synchronously."""

    def __init__(self, store: MemoryStore) -> None:
        self._store = store
        self._objects: dict[str, KubeObject] = {}
        self._handlers: list[tuple[type[KubeObject], Callable[[Any], None]]] = []
        self.version = store.version
        store.listeners.append(self._dispatch)

    def informer(self, kind: type[KubeObject], *, namespace: str | None = None) -> _MemoryInformer:
        """Return an informer for the kind. It covers all namespaces."""
        del namespace
        return _MemoryInformer(self, kind)

    def find_informer(self, kind: type[KubeObject], namespace: str) -> _MemoryInformer:
        """Return the same informer as `informer`."""
        return self.informer(kind, namespace=namespace)

    def add(self, kind: type[KubeObject], handler: Callable[[Any], None]) -> None:
        """Send the existing objects to the handler, then every change."""
        for obj in self._store.all(kind):
            self._objects[obj.uid] = obj
            handler(CreateEvent(obj, initial=True))
        self._handlers.append((kind, handler))

    def _dispatch(self, change: str, obj: KubeObject) -> None:
        before = self._objects.get(obj.uid)
        event: CreateEvent[Any] | UpdateEvent[Any] | DeleteEvent[Any]
        if change == "DELETED":
            self._objects.pop(obj.uid, None)
            event = DeleteEvent(obj)
        else:
            self._objects[obj.uid] = obj
            event = CreateEvent(obj) if before is None else UpdateEvent(before, obj)
        for kind, handler in self._handlers:
            if isinstance(obj, kind):
                handler(event)
        self.version = self._store.version


class _MemoryInformer:
    def __init__(self, cache: MemoryCache, kind: type[KubeObject]) -> None:
        self._cache = cache
        self.kind = kind

    @property
    def position(self) -> tuple[str, int]:
        return self._cache.version, 0

    def add_handler(self, handler: Callable[[Any], None], *, name: str, direct: bool = False) -> _Synced:
        del name, direct
        self._cache.add(self.kind, handler)
        return _Synced()


class _Synced:
    def wait_for_sync(self, _stop: StopSignal, _timeout: float) -> bool:
        return True


@dataclass(frozen=True, slots=True)
class RunningProvider:
    """A running provider, with helpers to connect to it."""

    server: ProviderServer
    store: MemoryStore
    address: str
    stop: StopSignal

    def channel(self) -> grpc.Channel:
        """Open a channel as Cluster Autoscaler does, with the client Secret's certificate unless TLS is off."""
        if self.server.options.plaintext:
            return grpc.insecure_channel(self.address)
        return grpc.secure_channel(self.address, self.credentials())

    def credentials(self, *, role: str = "client") -> grpc.ChannelCredentials:
        """Return credentials from the Secret of a role: `client` or `server`."""
        secret = self.store.get(Secret, f"{self.server.options.service}-{role}", NAMESPACE)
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
