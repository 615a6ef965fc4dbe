"""The informer, which caches one kind and notifies event handlers of changes."""

import threading
from typing import TYPE_CHECKING

from homelab_api.meta import JsonObject, KubeObject
from homelab_autoscaler.runtime.cache.event import CreateEvent, DeleteEvent, Event, UpdateEvent
from homelab_autoscaler.runtime.cache.reflector import Reflector, ReflectorOptions, key_of
from homelab_autoscaler.runtime.cache.registration import Handler, Registration
from homelab_autoscaler.runtime.cache.store import Lister, Store, Transform
from homelab_autoscaler.runtime.client.decoding import UnreadableObserver, to_model
from homelab_autoscaler.runtime.client.objects import is_older

if TYPE_CHECKING:
    import random
    from collections.abc import Callable, Collection, Iterable, Mapping, Sequence

    from homelab_autoscaler.runtime.cache.indexers import Indexer
    from homelab_autoscaler.runtime.cache.listwatch import ListWatch
    from homelab_autoscaler.runtime.clock import Clock
    from homelab_autoscaler.runtime.stop import StopSignal

_MIN_RESYNC_SECONDS = 1.0
START_TIMEOUT = 5.0
"""Seconds for which a read through the lister waits for the informer to start."""


class Informer[T: KubeObject]:
    """Keeps a store in sync with the API server and notifies handlers of changes.

    Guarantees:
      - The store is updated before any handler is notified.
      - Each handler receives one event at a time, and the events of one object in order.
      - A deletion that the watch missed is delivered as a `DeleteEvent` with `state_unknown`.
      - A watch event that is older than the stored object is ignored.

    Limits:
      - The store lags behind the server. `seconds_since_contact` shows how long it has received nothing.
      - There is no order between different objects or different informers.
      - Several changes can be delivered as one. A delete and re-create can become one update with a new UID.

    Unlike in client-go, there is no DeltaFIFO. The reflector's thread applies each event to the store directly.

    An informer runs only once. Handlers and indexes can be added at any time until it stops.

    Args:
        kind: The model class of the objects.
        source: Lists and watches the objects.
        clock: Used for backoff and resyncs.
        namespace: The namespace that `source` covers, or None for all. It does not filter anything itself.
        options: The options of the reflector.
        on_error: Called after each failed list or watch.
        unreadable_observers: Called with each object that could not be read completely.
        rng: The source of jitter.
        resync_factor: Multiplies every resync period, so that informers do not all resync at the same time.
    """

    def __init__(
        self,
        kind: type[T],
        source: ListWatch,
        clock: Clock,
        *,
        namespace: str | None = None,
        options: ReflectorOptions | None = None,
        on_error: Callable[[Exception], None] | None = None,
        unreadable_observers: Sequence[UnreadableObserver] = (),
        rng: random.Random | None = None,
        resync_factor: float = 1.0,
    ) -> None:
        self.kind = kind
        self._resync_factor = resync_factor
        self.namespace = namespace
        self.store: Store[T] = Store(kind)
        self.lister: Lister[T] = Lister(self.store, self._await_start)
        self._clock = clock
        self._transform: Transform | None = None
        self._reflector = Reflector(source, self, kind.resource, clock, options=options, on_error=on_error, rng=rng)
        # Serializes store updates and handler registration, so that a new handler gets each event exactly once.
        self._lock = threading.RLock()
        self._state_changed = threading.Condition()
        self._has_synced = False
        self._started = threading.Event()
        self._registrations: list[Registration[T]] = []
        self._threads: list[threading.Thread] = []
        self._stop: StopSignal | None = None
        self._stopped = False
        self._unreadable_observers = unreadable_observers

    def run(self, stop: StopSignal) -> None:
        """List, watch and deliver events until `stop` is set, then wait for the handler threads.

        Raises:
            RuntimeError: The informer was already started.
        """
        with self._lock:
            if self._stop is not None:
                raise RuntimeError(f"the informer of {self.kind.resource.group_resource} was already started")
            self._stop = stop
            self._started.set()
            self._wake()
            for registration in self._registrations:
                self._start_handler_thread(registration, stop)
        try:
            self._reflector.run(stop)
        finally:
            with self._lock:
                self._stopped = True
                threads = list(self._threads)
            for thread in threads:
                thread.join()

    def _await_start(self) -> bool:
        """Wait a few seconds for the informer to start, and return whether it has."""
        return self._started.is_set() or self._wait_for(self._started.is_set, START_TIMEOUT)

    def has_synced(self) -> bool:
        """Return whether the initial list is in the store. Handlers may not have received it yet."""
        return self._has_synced

    def wait_for_sync(self, stop: StopSignal, timeout: float) -> bool:
        """Wait for `has_synced`. Return False if stopped or after `timeout` seconds."""
        unsubscribe = stop.on_set(self._wake)
        try:
            self._wait_for(lambda: self._has_synced or stop.is_set(), timeout)
            return self._has_synced and not stop.is_set()
        finally:
            unsubscribe()

    def _wait_for(self, condition: Callable[[], bool], timeout: float) -> bool:
        deadline = self._clock.monotonic() + timeout
        with self._state_changed:
            while not condition():
                remaining = deadline - self._clock.monotonic()
                if remaining <= 0:
                    return False
                self._clock.wait(self._state_changed, remaining)
            return True

    @property
    def seconds_since_contact(self) -> float:
        """Seconds since the API server last sent anything for this kind."""
        return self._reflector.seconds_since_contact

    @property
    def position(self) -> tuple[str, int]:
        """The cache's resourceVersion, and how often an etcd restore has set that version back."""
        return self.store.version, self.store.rewinds

    @property
    def pending(self) -> int:
        """The number of undelivered events, summed over all handlers."""
        with self._lock:
            return sum(registration.pending for registration in self._registrations)

    def set_transform(self, transform: Transform) -> None:
        """Set the function that is applied to each object before it is decoded and stored.

        The function must be idempotent and keep the metadata.

        Raises:
            ValueError: A different transform is already set, or the informer has started.
        """
        with self._lock:
            if self._transform is transform:
                return
            resource = self.kind.resource.group_resource
            if self._transform is not None:
                raise ValueError(f"the informer of {resource} already has a different transform")
            if self._started.is_set():
                raise ValueError(f"cannot set a transform: the informer of {resource} was already started")
            self._transform = transform

    def add_indexers(self, indexers: Mapping[str, Indexer[T]]) -> None:
        """Add indexes and fill them with the stored objects. Raises ValueError if a name is in use."""
        self.store.add_indexers(indexers)

    def add_handler(
        self,
        handler: Handler[T],
        *,
        name: str = "handler",
        resync_period: float | None = None,
        direct: bool = False,
    ) -> Registration[T]:
        """Register an event handler. It first receives an initial `CreateEvent` for each stored object.

        Args:
            handler: Called in its own thread, and should be fast. If it raises, the event is not retried.
            name: Used in logs.
            resync_period: Seconds between resyncs, at least 1. A resync sends an unchanged `UpdateEvent` per object.
            direct: Call the handler in the informer's thread. It then blocks store updates and all other handlers.
                It must be very fast, and must not take a lock that is held by code that uses this informer.

        Raises:
            RuntimeError: The informer has stopped.
        """
        period = None if resync_period is None else max(_MIN_RESYNC_SECONDS, resync_period)
        registration = Registration(name, handler, self._clock, period, direct=direct)
        if period is not None:
            registration.next_resync = self._clock.monotonic() + self._resync_factor * period
        with self._lock:
            if self._stopped:
                raise RuntimeError(f"the informer of {self.kind.resource.group_resource} has stopped")
            self._registrations.append(registration)
            if self._has_synced:
                for obj in self.store.list():
                    registration.push(CreateEvent(obj, initial=True))
                registration.end_initial_list()
            if self._stop is not None:
                self._start_handler_thread(registration, self._stop)
        return registration

    def remove_handler(self, registration: Registration[T]) -> None:
        """Unregister an event handler. Safe to call more than once."""
        with self._lock:
            if registration in self._registrations:
                self._registrations.remove(registration)
        registration.remove()

    def seconds_until_resync(self) -> float | None:
        """Return the seconds until the next resync, or None if no handler has a resync period."""
        now = self._clock.monotonic()
        with self._lock:
            times = [r.next_resync for r in self._registrations if r.next_resync is not None]
        return max(0.0, min(times) - now) if times else None

    def resync(self) -> None:
        """Send the stored objects again to each handler whose resync is due. No API request is made."""
        now = self._clock.monotonic()
        with self._lock:
            due = [r for r in self._registrations if r.next_resync is not None and r.next_resync <= now]
            if not due:
                return
            objects = self.store.list()
            for registration in due:
                registration.next_resync = now + self._resync_factor * (
                    registration.resync_period or _MIN_RESYNC_SECONDS
                )
                registration.replay(objects)

    def _start_handler_thread(self, registration: Registration[T], stop: StopSignal) -> None:
        if registration.direct:
            return
        thread = threading.Thread(
            target=registration.run,
            args=(stop,),
            name=f"informer/{self.kind.resource.plural}/{registration.name}",
            daemon=True,
        )
        self._threads = [*(other for other in self._threads if other.is_alive()), thread]
        thread.start()

    def _wake(self) -> None:
        with self._state_changed:
            self._state_changed.notify_all()

    # The reflector's thread calls the following methods, which implement `Sink`.

    def trimmed(self, obj: JsonObject) -> JsonObject:
        """Apply the transform.

        A listed object is trimmed twice: by the reflector while it collects the list, and again before it is stored.
        """
        return obj if self._transform is None else self._transform(obj)

    def replace(self, keys: Collection[str], objects: Iterable[JsonObject], resource_version: str) -> None:
        """Replace the contents of the store. Deletions are delivered before new and changed objects.

        `keys` are the keys of `objects`. They are passed separately because `objects` may be produced lazily.
        """
        initial = not self._has_synced
        present = set(keys)
        with self._lock:
            for key in [key for key in self.store.keys() if key not in present]:  # noqa: SIM118 - a copy, not a view
                old = self.store.drop(key)
                if old is not None:
                    self._notify_handlers(DeleteEvent(old, state_unknown=True))
            for obj in objects:
                self._put(obj, initial=initial, from_list=True)
            self.store.set_version(resource_version, authoritative=True)
            if initial:
                for registration in self._registrations:
                    registration.end_initial_list()
                with self._state_changed:
                    self._has_synced = True
                    self._state_changed.notify_all()

    def upsert(self, obj: JsonObject) -> None:
        """Add or update an object."""
        with self._lock:
            self._put(obj, initial=False, from_list=False)
            self.store.set_version(obj["metadata"].get("resourceVersion", ""))

    def remove(self, obj: JsonObject) -> None:
        """Remove an object, unless the store has a newer version of it."""
        with self._lock:
            key = key_of(obj)
            version = obj["metadata"].get("resourceVersion", "")
            stored_version = self.store.version_of(key)
            if stored_version is not None and not is_older(version, stored_version):
                old = self.store.drop(key)
                final_state = to_model(self.kind, obj)
                if old is not None:
                    self._notify_handlers(DeleteEvent(final_state or old))
            self.store.set_version(version)

    def bookmark(self, resource_version: str) -> None:
        """Advance the store's resourceVersion."""
        self.store.set_version(resource_version)

    def _put(self, obj: JsonObject, *, initial: bool, from_list: bool) -> None:
        """Store an object and notify the handlers.

        Args:
            obj: The object as received.
            initial: The object is part of the informer's first list.
            from_list: The object is part of any list. It then replaces even a newer version, because an etcd restore
                sets versions back.
        """
        key = key_of(obj)
        version = obj["metadata"].get("resourceVersion", "")
        stored_version = self.store.version_of(key)
        if stored_version is not None and not from_list and is_older(version, stored_version):
            return
        if version and stored_version == version:
            current = self.store.get(key)
            if current is not None and current.uid == obj["metadata"].get("uid", ""):
                # The object is unchanged, so do not decode it again. Handlers without resyncs drop this event.
                if any(registration.resync_period is not None for registration in self._registrations):
                    self._notify_handlers(UpdateEvent(current, current))
                return
        model = to_model(self.kind, self.trimmed(obj), self._unreadable_observers)
        if model is None:
            return  # The store keeps the last valid state.
        old = self.store.put(key, model)
        if old is None:
            self._notify_handlers(CreateEvent(model, initial=initial))
        else:
            self._notify_handlers(UpdateEvent(old, model))

    def _notify_handlers(self, event: Event[T]) -> None:
        for registration in self._registrations:
            registration.push(event)
