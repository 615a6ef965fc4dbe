"""The cache, which creates and runs all informers of a process."""

import random
import threading
from typing import TYPE_CHECKING, Any

import structlog

from homelab_api.meta import KubeObject
from homelab_autoscaler.runtime.cache.dynamic import DynamicWatch
from homelab_autoscaler.runtime.cache.informer import Informer
from homelab_autoscaler.runtime.cache.listwatch import INACTIVITY_TIMEOUT, ApiListWatch

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from homelab_autoscaler.runtime.cache.indexers import Indexer
    from homelab_autoscaler.runtime.cache.listwatch import ListWatch
    from homelab_autoscaler.runtime.cache.reflector import ReflectorOptions
    from homelab_autoscaler.runtime.cache.store import Lister, Transform
    from homelab_autoscaler.runtime.client import Transport
    from homelab_autoscaler.runtime.client.decoding import UnreadableObserver
    from homelab_autoscaler.runtime.clock import Clock
    from homelab_autoscaler.runtime.stop import StopSignal

_log = structlog.get_logger("homelab_autoscaler.runtime.cache")
_RESYNC_CHECK_INTERVAL = 30.0
"""The longest sleep of the resync loop in seconds, so that it notices informers and handlers that are added later."""
RESYNC_JITTER = 0.1
"""The jitter of each informer's resync period, as a fraction of the requested period."""


class Cache:
    """Holds one shared informer for each kind and namespace.

    Informers must be registered explicitly. Reading any other kind raises an error, so that a read cannot start a
    cluster-wide watch by accident.

    Args:
        transport: The connections to the API server. May be None if `make_source` is given.
        clock: The clock of all informers.
        options: The options of all reflectors.
        make_source: Returns the `ListWatch` for a kind and namespace. Tests use it to inject fakes.
        on_error: Called with the kind and the error after each failed list or watch.
        inactivity: Seconds without data after which a watch is reopened.
        rng: The source of jitter.
    """

    def __init__(
        self,
        transport: Transport | None,
        clock: Clock,
        *,
        options: ReflectorOptions | None = None,
        make_source: Callable[[type[KubeObject], str | None], ListWatch] | None = None,
        on_error: Callable[[type[KubeObject], Exception], None] | None = None,
        inactivity: float = INACTIVITY_TIMEOUT,
        rng: random.Random | None = None,
    ) -> None:
        self._transport = transport
        self._clock = clock
        self._options = options
        self._make_source = make_source or self._api_source
        self._error_observers = [] if on_error is None else [on_error]
        self._unreadable_observers: list[UnreadableObserver] = []
        self._inactivity_timeout = inactivity
        self._rng = rng or random.Random()  # noqa: S311 - only used for jitter
        self._lock = threading.Lock()
        # By kind and namespace. The namespace None stands for all namespaces.
        self._informers: dict[tuple[type[KubeObject], str | None], Informer[Any]] = {}
        self._failed_at: dict[type[KubeObject], float] = {}
        self._threads: list[threading.Thread] = []
        self._stop: StopSignal | None = None  # None until `run` is called.

    def informer[T: KubeObject](
        self,
        kind: type[T],
        *,
        namespace: str | None = None,
        indexers: Mapping[str, Indexer[T]] | None = None,
        transform: Transform | None = None,
    ) -> Informer[T]:
        """Return the informer of a kind, creating it if necessary. In a running cache, a new one starts at once.

        Args:
            kind: The kind to watch.
            namespace: The namespace to watch, or None for all.
            indexers: Indexes to add. Passing the same function under the same name again has no effect.
            transform: Applied to each object before it is stored. Any caller can set it before the informer starts.

        Raises:
            ValueError: An index name or the transform conflicts with an earlier call, or a new transform is given
                after the informer has started.
        """
        with self._lock:
            key = (kind, namespace)
            is_new = key not in self._informers
            informer: Informer[T] = self._create_informer(kind, namespace) if is_new else self._informers[key]
            if transform is not None:
                informer.set_transform(transform)
            existing, requested = informer.store.indexers(), indexers or {}
            informer.add_indexers({name: func for name, func in requested.items() if existing.get(name) is not func})
            self._informers[key] = informer
            if is_new and self._stop is not None:
                self._start(informer, self._stop)
            return informer

    def _create_informer[T: KubeObject](self, kind: type[T], namespace: str | None) -> Informer[T]:
        return Informer(
            kind,
            self._make_source(kind, namespace),
            self._clock,
            namespace=namespace,
            options=self._options,
            on_error=lambda error: self._notify_error(kind, error),
            unreadable_observers=self._unreadable_observers,
            rng=random.Random(self._rng.random()),  # noqa: S311 - only used for jitter
            resync_factor=self._rng.uniform(1 - RESYNC_JITTER, 1 + RESYNC_JITTER),
        )

    def start_watch[T: KubeObject](
        self,
        kind: type[T],
        namespace: str | None,
        on_change: Callable[[T | None], None],
        *,
        transform: Transform | None = None,
    ) -> DynamicWatch[T]:
        """Start a watch that is not shared. It runs until it is stopped, it fails or the cache stops.

        Raises:
            RuntimeError: The cache has not been started.
        """
        with self._lock:
            if self._stop is None:
                raise RuntimeError("the cache has not been started")
            source, stop = self._make_source(kind, namespace), self._stop.child()
            watch = DynamicWatch(
                kind, source, self._clock, options=self._options, stop=stop, on_change=on_change, transform=transform
            )
            self._start(watch.informer, stop)
            return watch

    def add_error_observer(self, observer: Callable[[type[KubeObject], Exception], None]) -> None:
        """Register a callback for each failed list or watch. It runs in the informer's thread."""
        self._error_observers.append(observer)

    def on_unreadable(self, observer: UnreadableObserver) -> None:
        """Register a callback for each object that could not be read completely. It runs in the informer's thread."""
        self._unreadable_observers.append(observer)

    def _notify_error(self, kind: type[KubeObject], error: Exception) -> None:
        self._failed_at[kind] = self._clock.monotonic()
        for observer in self._error_observers:
            observer(kind, error)

    def lister[T: KubeObject](self, kind: type[T], *, namespace: str | None = None) -> Lister[T]:
        """Return the lister of a registered kind. `namespace` selects one of several informers.

        Raises:
            LookupError: The kind has no informer, or it has several and `namespace` selects none.
        """
        return self.require_informer(kind, namespace=namespace).lister

    def require_informer[T: KubeObject](self, kind: type[T], *, namespace: str | None = None) -> Informer[T]:
        """Return the existing informer of a kind. Raises LookupError in the same cases as `lister`."""
        with self._lock:
            if (kind, namespace) in self._informers:
                return self._informers[(kind, namespace)]
            # Without a namespace, the kind's only informer is used, whichever namespace it watches.
            found = [
                informer
                for informer in self._informers.values()
                if informer.kind is kind and namespace in {None, informer.namespace}
            ]
        name = kind.resource.group_resource
        if not found:
            raise LookupError(
                f"no informer is registered for {name}: call cache.informer({kind.__name__}) before reading it"
            )
        if len(found) > 1:
            raise LookupError(f"{name} is watched in several namespaces: pass `namespace` to select one")
        return found[0]

    def find_informer(self, kind: type[KubeObject], namespace: str | None) -> Informer[Any] | None:
        """Return the informer that watches this kind in all namespaces or else in this one, or None."""
        with self._lock:
            return self._informers.get((kind, None)) or self._informers.get((kind, namespace))

    def informers(self) -> list[Informer[Any]]:
        """Return all informers."""
        with self._lock:
            return list(self._informers.values())

    def wait_for_sync(self, stop: StopSignal, timeout: float) -> bool:
        """Wait until every informer has synced. Return False if stopped or after `timeout` seconds."""
        deadline = self._clock.monotonic() + timeout
        return all(informer.wait_for_sync(stop, deadline - self._clock.monotonic()) for informer in self.informers())

    def unsynced(self) -> list[str]:
        """Return the names of the resources whose informers have not synced yet."""
        return [informer.kind.resource.group_resource for informer in self.informers() if not informer.has_synced()]

    def stale(self) -> list[str]:
        """Return the names of the resources for which nothing was received since their last failed list or watch."""
        now = self._clock.monotonic()
        return [
            informer.kind.resource.group_resource
            for informer in self.informers()
            if informer.kind in self._failed_at
            and now - self._failed_at[informer.kind] < informer.seconds_since_contact
        ]

    def seconds_since_contact(self) -> float:
        """Return the longest time, in seconds, since any informer last received data from the API server."""
        return max((informer.seconds_since_contact for informer in self.informers()), default=0.0)

    def run(self, stop: StopSignal) -> None:
        """Run all informers until `stop` is set, then wait for their threads.

        Raises:
            RuntimeError: The cache was already started.
        """
        with self._lock:
            if self._stop is not None:
                raise RuntimeError("the cache was already started")
            self._stop = stop
            for informer in self._informers.values():
                self._start(informer, stop)
        self._run_resync_loop(stop)
        with self._lock:
            threads = list(self._threads)
        for thread in threads:
            thread.join()

    def _run_resync_loop(self, stop: StopSignal) -> None:
        while not stop.is_set():
            delays = [_RESYNC_CHECK_INTERVAL, *(informer.seconds_until_resync() for informer in self.informers())]
            stopped = self._clock.sleep(min(delay for delay in delays if delay is not None), stop)
            if stopped:
                return
            for informer in self.informers():
                informer.resync()

    def _start(self, informer: Informer[Any], stop: StopSignal) -> None:
        thread = threading.Thread(
            target=informer.run, args=(stop,), name=f"informer/{informer.kind.resource.plural}", daemon=True
        )
        self._threads = [*(other for other in self._threads if other.is_alive()), thread]
        thread.start()

    def _api_source(self, kind: type[KubeObject], namespace: str | None) -> ListWatch:
        if self._transport is None:
            raise ValueError("a cache without a transport needs make_source")
        return ApiListWatch(
            self._transport, self._clock, kind, namespace=namespace, inactivity=self._inactivity_timeout
        )
