"""Runs the operator's real controllers in one thread, with simple replacements for caches, queues and timers."""

import contextlib
from dataclasses import dataclass, field
from functools import cache, partial
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

import orjson

from homelab_api.core import CoreNode, Job
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.partial import from_stored_json
from homelab_api.spotschedules import v1alpha1 as spotschedules
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.controllers.setup import setup_controllers
from homelab_autoscaler.demand.cluster import WORKLOAD_KINDS
from homelab_autoscaler.demand.pod_fit.device_summaries import DEVICE_KINDS
from homelab_autoscaler.lifecycle.lock import LockHeldError
from homelab_autoscaler.runtime import ApiError, Client, ConflictError, KindNotServedError, Request
from homelab_autoscaler.runtime.cache.event import CreateEvent, DeleteEvent, UpdateEvent
from homelab_autoscaler.runtime.client.decoding import parse_document
from homelab_autoscaler.runtime.recorder.recorder import DEDUPE_WINDOW

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from datetime import datetime

    from homelab_api.meta import JsonObject, KubeObject
    from homelab_autoscaler.controllers.dependencies import ControllerOptions
    from homelab_autoscaler.runtime.controller.controller import ControllerSpec
    from homelab_autoscaler.settings import Settings
    from kube_sandbox.apiserver.store import Store

WATCHED_KINDS = (Node, Group, NodeClaim, NodeReclaim, ScheduledMachine, CoreNode, Job, *spotschedules.KINDS)
_MAX_RECONCILES_PER_TICK = 2000
"""More reconciles than this without time passing indicate a hot loop."""
_IMMEDIATE_SECONDS = 0.05
"""A requeue after this delay or less counts as immediate."""
_MAX_IMMEDIATE_REQUEUES = 200
"""This many consecutive immediate requeues for one object indicate a hot loop."""


@cache
def collection_name(kind: type[KubeObject]) -> str:
    """Return the name under which the API server stores a kind."""
    return f"{kind.resource.group}/{kind.resource.plural}"


class OperatorKilled(BaseException):
    """Simulates a crash. It is a BaseException so that operator code does not catch it."""


@dataclass(frozen=True)
class RecordedEvent:
    """A Kubernetes Event that the operator recorded."""

    at: Any
    kind: str
    name: str
    type: str
    reason: str
    message: str
    once: tuple[str, ...] | None = None


@dataclass
class FakeLeadership:
    """A leader election state in which this operator is always the leader."""

    identity: str
    transitions: int
    since: datetime
    vacant_since: datetime | None = None
    lease_uid: str = "lease-of-the-pool"

    def is_leader(self) -> bool:
        return True

    def check(self) -> None:
        return None


class FakeEventRecorder:
    """Appends Events to a list, with the same deduplication as the real recorder."""

    def __init__(self, clock: Any, events: list[RecordedEvent]) -> None:
        self._clock = clock
        self._events = events
        self._last: dict[tuple[str, ...], float] = {}

    def event(
        self,
        obj: KubeObject,
        type_: str,
        reason: str,
        message: str,
        *,
        dedupe: Sequence[str] | None = None,
        dedupe_window: float = DEDUPE_WINDOW,
        once: str | None = None,
    ) -> None:
        once_key = None if once is None else (obj.uid, reason, once)
        if once_key is not None and any(event.once == once_key for event in self._events):
            return
        if dedupe is not None:
            key, now = (obj.uid, type_, reason, *dedupe), self._clock.monotonic()
            if now - self._last.get(key, -dedupe_window) < dedupe_window:
                return
            self._last[key] = now
        self._events.append(
            RecordedEvent(self._clock.now(), type(obj).__name__, obj.name, type_, reason, message, once_key)
        )


@dataclass
class FakeInformer:
    """The cached objects of one kind. Indexes are computed on demand."""

    kind: type[KubeObject]
    objects: dict[tuple[str, str], Any] = field(default_factory=dict)
    indexers: dict[str, Callable[[Any], Any]] = field(default_factory=dict)
    transform: Callable[[JsonObject], JsonObject] | None = None
    namespace: str | None = None
    position: tuple[str, int] = ("", 0)

    def store(self, key: tuple[str, str], body: JsonObject) -> Any:
        """Transform an object, store it and return it."""
        body = parse_document(self.kind, orjson.dumps(body))
        self.objects[key] = from_stored_json(self.kind, self.transform(body) if self.transform else body)
        return self.objects[key]

    def changes(self, store: Store) -> Iterator[Any]:
        """Update the cache from the API server's store, and yield an event after each change."""
        self.position = (str(store.revision), 0)
        collection = store.collection(collection_name(self.kind))
        stored = {tuple(entry.key): entry for entry in collection.items(self.namespace)}
        for key in [key for key in self.objects if key not in stored]:
            yield DeleteEvent(self.objects.pop(key))
        for key, entry in stored.items():
            cached = self.objects.get(key)
            if cached is not None and cached.metadata.resource_version == str(entry.revision):
                continue
            obj = self.store(key, entry.load())
            yield CreateEvent(obj) if cached is None else UpdateEvent(cached, obj)

    def get(self, name: str, namespace: str | None = None) -> Any:
        return self.objects.get((namespace or "", name))

    def list(self, namespace: str | None = None) -> list[Any]:
        return [obj for key, obj in sorted(self.objects.items()) if namespace in {None, key[0]}]

    def index_values(self, index: str) -> list[str]:
        return list(dict.fromkeys(value for obj in self.list() for value in self.indexers[index](obj)))

    def by_index(self, index: str, value: str) -> list[Any]:
        return [obj for _, obj in sorted(self.objects.items()) if value and value in self.indexers[index](obj)]


class FakeWatch(FakeInformer):
    """Replaces a `DynamicWatch`. It fails when the CRD of its kind is deleted."""

    def __init__(
        self, store: Store, kind: type[KubeObject], namespace: str | None, on_change: Any, transform: Any
    ) -> None:
        super().__init__(kind, namespace=namespace, transform=transform)
        self.error: Exception | None = None
        self.stopped = False
        self._store = store
        self._on_change = on_change
        self._seen_revision = store.revision
        list(self.changes(store))

    @property
    def is_current(self) -> bool:
        return not self.stopped

    def poll(self) -> None:
        if self._seen_revision == self._store.revision:
            return
        self._seen_revision = self._store.revision
        for event in self.changes(self._store):
            self._on_change(event.new if isinstance(event, UpdateEvent) else event.object)
        crds = self._store.collection("apiextensions.k8s.io/customresourcedefinitions")
        if (
            self.kind not in (*WORKLOAD_KINDS, *DEVICE_KINDS)
            and crds.get(("", self.kind.resource.group_resource)) is None
        ):
            self.fail(KindNotServedError("the server could not find the requested resource", status=404))

    def fail(self, error: Exception) -> None:
        self.error = error
        self.stop()
        self._on_change(None)

    def wait_for_sync(self, timeout: float) -> bool:
        del timeout
        return not self.stopped

    def discard(self) -> None:
        self.stop()
        self.objects.clear()

    def stop(self) -> None:
        self.stopped = True


class FakeCache:
    """Replaces the manager's cache."""

    def __init__(self, store: Store) -> None:
        self.of = {kind: FakeInformer(kind) for kind in WATCHED_KINDS}
        self._store = store
        self._watches: list[FakeWatch] = []

    @property
    def watches(self) -> list[FakeWatch]:
        """The dynamic watches that are running."""
        return [watch for watch in self._watches if not watch.stopped]

    def start_watch(
        self, kind: type[KubeObject], namespace: str | None, on_change: Any, *, transform: Any = None
    ) -> FakeWatch:
        self._watches.append(FakeWatch(self._store, kind, namespace, on_change, transform))
        return self._watches[-1]

    def informer(
        self, kind: type[KubeObject], *, namespace: str | None = None, indexers: Any = None, transform: Any = None
    ) -> FakeInformer:
        self.of.setdefault(kind, FakeInformer(kind))
        self.of[kind].namespace = namespace or self.of[kind].namespace
        self.of[kind].indexers.update(indexers or {})
        self.of[kind].transform = transform or self.of[kind].transform
        return self.of[kind]

    def lister(self, kind: type[KubeObject], *, namespace: str | None = None) -> FakeInformer:
        del namespace
        return self.of[kind]

    require_informer = lister


class VirtualOperator:
    """One operator process, from its start until it is killed.

    Attributes:
        paused_kinds: Kinds whose watch events are currently withheld.
        reconcile_counts: The number of reconciles by controller name.
        bugs: Unexpected exceptions and hot loops, as text.
    """

    def __init__(
        self,
        store: Store,
        client: Client,
        clock: Any,
        settings: Settings,
        options: ControllerOptions,
        leadership: FakeLeadership,
        events: list[RecordedEvent],
    ) -> None:
        self.client = client
        self.clock = clock
        self.cache = FakeCache(store)
        self.recorder = FakeEventRecorder(clock, events)
        self.leadership = leadership
        self.reconcilers: dict[str, Any] = {}
        self.handlers: dict[type[KubeObject], list[Any]] = {kind: [] for kind in WATCHED_KINDS}
        self.paused_kinds: set[type[KubeObject]] = set()
        self.reconcile_counts: dict[str, int] = {}
        self.bugs: list[str] = []
        self._store = store
        self._skipped_paused = False
        self._seen_revisions: dict[type[KubeObject], int] = {}
        self._queue: dict[tuple[str, Request], None] = {}
        self._timers: dict[tuple[str, Request], float] = {}
        self._failures: dict[tuple[str, Request], int] = {}
        self._immediate_requeues: dict[tuple[str, Request], int] = {}
        self.dependencies, self.nodes_without_agent = setup_controllers(self, settings, options)  # type: ignore[arg-type]

    def add_controller(self, spec: ControllerSpec, reconciler: Any) -> SimpleNamespace:
        """Implement `Manager.add_controller`: run the reconciler from this loop instead of from worker threads."""
        self.reconcilers[spec.name] = reconciler
        for watch in spec.watches:
            self.cache.of.setdefault(watch.kind, FakeInformer(watch.kind, namespace=watch.namespace))
            self.handlers.setdefault(watch.kind, []).append(
                (spec.name, watch.mapper, watch.predicate or (lambda _: True))
            )
        return SimpleNamespace(enqueue=partial(self.enqueue, spec.name))

    def add(self, runnable: Any) -> None:
        """Implement `Manager.add`. The runnable is not run, because it would need a thread."""

    def enqueue(self, controller: str, request: Request) -> None:
        """Queue a reconcile request for a controller."""
        self._queue[controller, request] = None

    def tick(self) -> float | None:
        """Process watch events and run all due reconciles. Return the seconds until the next timer, or None."""
        for _ in range(_MAX_RECONCILES_PER_TICK):
            self._poll_store()
            key = self._next_due()
            if key is None:
                break
            self._timers.pop(key, None)
            self._process(key)
        else:
            raise AssertionError(f"the reconciles never end: {dict(self.reconcile_counts)}")
        now = self.clock.monotonic()
        return None if not self._timers else max(0.0, min(self._timers.values()) - now)

    @property
    def has_work(self) -> bool:
        """Whether requests are queued, or events of a paused kind have not been processed yet."""
        return bool(self._queue) or self._skipped_paused

    def sync_caches(self) -> None:
        """Update the caches and queue requests without reconciling."""
        self._poll_store()

    def resync(self) -> None:
        """Send a create event for every cached object, as an initial list does."""
        for kind in self.cache.of:
            for obj in self.cache.of[kind].list():
                self._dispatch(kind, CreateEvent(obj))

    def _next_due(self) -> tuple[str, Request] | None:
        for key in self._queue:
            del self._queue[key]
            return key
        now = self.clock.monotonic()
        due = [(at, key) for key, at in self._timers.items() if at <= now]
        return min(due)[1] if due else None

    def _poll_store(self) -> None:
        self._skipped_paused = bool(self.paused_kinds)
        for kind in self.cache.of:
            if kind in self.paused_kinds or self._seen_revisions.get(kind) == self._store.revision:
                continue
            self._seen_revisions[kind] = self._store.revision
            for event in self.cache.of[kind].changes(self._store):
                self._dispatch(kind, event)
        for watch in self.cache.watches:
            if watch.kind not in self.paused_kinds:
                watch.poll()

    def _dispatch(self, kind: type[KubeObject], event: Any) -> None:
        for controller, handler, predicate in self.handlers[kind]:
            if predicate(event):
                for request in handler(event):
                    self._queue[controller, request] = None

    def _process(self, key: tuple[str, Request]) -> None:
        controller, request = key
        self.reconcile_counts[controller] = self.reconcile_counts.get(controller, 0) + 1
        try:
            wait = self._reconcile(controller, request)
            self._failures.pop(key, None)
            self._detect_hot_loop(key, wait)
        except ConflictError:
            self._failures[key] = self._failures.get(key, 0) + 1
            wait = min(60.0, max(_IMMEDIATE_SECONDS, 0.005 * 2.0 ** self._failures[key]))
        except LockHeldError as rejection:
            wait = max(_IMMEDIATE_SECONDS, (rejection.until - self.clock.now()).total_seconds())
        except ApiError:
            self._failures[key] = self._failures.get(key, 0) + 1
            wait = min(60.0, 0.5 * 2.0 ** self._failures[key])  # Exponential backoff.
        except Exception as error:  # noqa: BLE001 - the real runtime also continues after any exception
            self.bugs.append(f"{controller} {request}: {error!r}")
            wait = 1.0
        if wait is not None:
            due = self.clock.monotonic() + wait
            self._timers[key] = min(due, self._timers.get(key, due))

    def _detect_hot_loop(self, key: tuple[str, Request], wait: float | None) -> None:
        """Report a reconciler that keeps requeueing immediately, which means that it waits for a time in the past."""
        is_immediate = wait is not None and wait <= _IMMEDIATE_SECONDS
        count = self._immediate_requeues.get(key, 0) + 1 if is_immediate else 0
        self._immediate_requeues[key] = count
        if count == _MAX_IMMEDIATE_REQUEUES:
            self.bugs.append(f"{key[0]} {key[1]}: requeues immediately in an endless loop")

    def _reconcile(self, controller: str, request: Request) -> float | None:
        return self.reconcilers[controller].reconcile(request).requeue_after


@contextlib.contextmanager
def pause_watch_events(operator: VirtualOperator, *kinds: type[KubeObject]):
    """Withhold the watch events of these kinds. After the block, the operator catches up as if by a relist."""
    operator.paused_kinds.update(kinds)
    try:
        yield
    finally:
        operator.paused_kinds.difference_update(kinds)
