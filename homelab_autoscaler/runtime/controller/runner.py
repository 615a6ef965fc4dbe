"""Runs a controller: event handlers fill the work queue, and workers call the reconciler.

| Outcome of a reconcile | Effect on the queue | `result` label |
|---|---|---|
| `requeue_after` > 0 | Reset the backoff and requeue after that time | requeue_after |
| Any other `Result` | Reset the backoff | success |
| `TerminalError` | Do not requeue | error |
| `ConflictError` | Requeue with backoff, and log at debug level because conflicts are normal | error |
| `NotFoundError` | The same, but log a warning if it keeps occurring | error |
| Any other exception | Requeue with backoff at the same priority | error |

The `result` label is that of the reconcile counter. An exception that indicates a bug, such as AssertionError or
TypeError, also increments the panic counter, which is the equivalent of a Go panic in controller-runtime.
"""

import random
import threading
from typing import TYPE_CHECKING, Any

import structlog

from homelab_autoscaler.runtime import deadline
from homelab_autoscaler.runtime.cache.event import CreateEvent, UpdateEvent
from homelab_autoscaler.runtime.controller.handler import enqueue_self
from homelab_autoscaler.runtime.controller.reconcile import LOW_PRIORITY, Reconciler, Request, Result, TerminalError
from homelab_autoscaler.runtime.errors import ApiError, ConflictError, DeadlineExceededError, NotFoundError
from homelab_autoscaler.runtime.queue import PriorityQueue, QueueMetrics, QueueShutDown

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.runtime.cache import Cache, Informer, Registration
    from homelab_autoscaler.runtime.cache.event import Event
    from homelab_autoscaler.runtime.clock import Clock
    from homelab_autoscaler.runtime.controller.consistency import ConsistencyGate
    from homelab_autoscaler.runtime.controller.controller import ControllerSpec
    from homelab_autoscaler.runtime.controller.handler import EventMapper
    from homelab_autoscaler.runtime.controller.predicate import Predicate
    from homelab_autoscaler.runtime.metrics import Metrics
    from homelab_autoscaler.runtime.stop import StopSignal

STALE_CACHE_DELAY = 0.1
"""Seconds by which a reconcile is postponed while the cache lacks the previous reconcile's writes."""
DEFAULT_SYNC_TIMEOUT = 120.0
# No reconcile has the result "requeue". It is exported as 0 because controller-runtime dashboards add it to the others.
_RESULTS = ("success", "error", "requeue", "requeue_after")
_QUIET_NOT_FOUND_RETRIES = 8
"""With the default backoff, the cache has about a second to notice that an object was deleted."""
_BUG_ERRORS = (ArithmeticError, AssertionError, AttributeError, LookupError, NameError, RecursionError, TypeError)
_log = structlog.get_logger("homelab_autoscaler.runtime.controller")


class CacheSyncError(Exception):
    """The informers did not sync in time. The message lists their resources."""


class ControllerRunner:
    """The work queue and the workers of one controller. The manager creates it from a `ControllerSpec`.

    Args:
        spec: The controller's name and options. Its watches are not read here. Add them with `watch`.
        reconciler: Called for each request.
        clock: The source of time.
        cache: Its informers must sync before the first reconcile.
        metrics: The manager's metrics.
        sync_timeout: Seconds to wait for the informers to sync.
        gate: Delays a reconcile until the cache contains the previous one's writes. None disables this.
    """

    def __init__(
        self,
        spec: ControllerSpec,
        reconciler: Reconciler,
        clock: Clock,
        cache: Cache,
        metrics: Metrics,
        *,
        sync_timeout: float = DEFAULT_SYNC_TIMEOUT,
        gate: ConsistencyGate | None = None,
    ) -> None:
        name, workers = spec.name, spec.workers
        if workers < 1:
            raise ValueError(f"controller {name}: workers must be at least 1, got {workers}")
        self.name = name
        self.workers = workers
        self._kind = spec.kind.resource.kind if spec.kind else ""
        self._reconciler = reconciler
        self._clock = clock
        self._cache = cache
        self._metrics = metrics
        self._timeout = spec.reconcile_timeout
        self._sync_timeout = sync_timeout
        self._gate = gate
        self._lock = threading.Lock()
        self._started = False
        self._threads: list[threading.Thread] = []
        self._busy_count = 0
        self._registrations: list[Registration[Any]] = []
        self._pending_registrations: list[Callable[[], Registration[Any]]] = []
        self._handlers_registered = False
        self.queue: PriorityQueue[Request] = PriorityQueue(
            clock, spec.rate_limiter, QueueMetrics(metrics.workqueue, name)
        )
        self._result_total = {result: metrics.reconcile_total.labels(name, result) for result in _RESULTS}
        self._duration = metrics.reconcile_time.labels(name)
        self._active_workers = metrics.active_workers.labels(name)
        self._error_total = metrics.reconcile_errors.labels(name)
        self._terminal_total = metrics.terminal_errors.labels(name)
        self._panic_total = metrics.reconcile_panics.labels(name)
        self._timeout_total = metrics.reconcile_timeouts.labels(name)
        self._stale_cache_total = metrics.stale_skips.labels(name)
        metrics.max_concurrent.labels(name).set(workers)

    def watch(
        self,
        informer: Informer[Any],
        mapper: EventMapper,
        predicate: Predicate | None = None,
        resync_period: float | None = None,
        *,
        in_informer_thread: bool = False,
    ) -> None:
        """Enqueue requests for the events of an informer.

        The event handler is registered by `warm_up`, or immediately if `warm_up` has already run. A custom mapper or
        predicate gets its own thread, so that it cannot block the informer, unless `in_informer_thread` is set.
        """
        direct = in_informer_thread or (predicate is None and mapper is enqueue_self)
        handler = self._handler(mapper, predicate)

        def register() -> Registration[Any]:
            return informer.add_handler(handler, name=self.name, resync_period=resync_period, direct=direct)

        with self._lock:
            if not self._handlers_registered:
                self._pending_registrations.append(register)
                return
        self._registrations.append(register())

    def _handler(self, mapper: EventMapper, predicate: Predicate | None) -> Callable[[Event[Any]], None]:
        def handler(event: Event[Any]) -> None:
            if predicate is not None and not predicate(event):
                return
            priority = _priority(event)
            for request in mapper(event):
                self.queue.add(request, priority=priority)

        return handler

    def enqueue(self, request: Request, *, priority: int = 0) -> None:
        """Add a request to the work queue."""
        self.queue.add(request, priority=priority)

    def warm_up(self, stop: StopSignal) -> None:
        """Start filling the queue and wait for the informers to sync, without starting workers.

        Raises:
            CacheSyncError: The informers did not sync in time.
        """
        with self._lock:
            if not self._handlers_registered:
                self._handlers_registered = True
                self._registrations = [register() for register in self._pending_registrations]
        deadline_at = self._clock.monotonic() + self._sync_timeout
        ready = all(
            registration.wait_for_sync(stop, deadline_at - self._clock.monotonic())
            for registration in self._registrations
        )
        if ready:
            ready = self._cache.wait_for_sync(stop, max(0.0, deadline_at - self._clock.monotonic()))
        if not ready and not stop.is_set():
            missing = ", ".join(self._cache.unsynced()) or "events not yet delivered"
            raise CacheSyncError(
                f"controller {self.name}: informers did not sync within {self._sync_timeout:g}s: {missing}"
            )

    def run(self, stop: StopSignal) -> None:
        """Process requests until `stop` is set, then wait for the running reconciles to finish.

        Raises:
            RuntimeError: The controller was already started.
            CacheSyncError: The informers did not sync in time.
        """
        with self._lock:
            if self._started:
                raise RuntimeError(f"controller {self.name} was already started")
            self._started = True
        self.warm_up(stop)
        unsubscribe = stop.on_set(self.queue.shut_down)
        try:
            self._keep_one_worker_idle(change=0)
            for thread in self._threads:  # A worker adds to the list only before it ends, so none is missed.
                thread.join()
        finally:
            unsubscribe()

    def _keep_one_worker_idle(self, change: int) -> None:
        """Add `change` to the number of busy workers. If all are busy, start another one, up to the limit."""
        with self._lock:
            self._busy_count += change
            if self._busy_count == len(self._threads) < self.workers:
                name = f"{self.name}/worker-{len(self._threads)}"
                thread = threading.Thread(target=self._run_worker, name=name, daemon=True)
                try:
                    thread.start()
                except RuntimeError:  # The process has reached its thread limit. The other workers continue.
                    if not self._threads:
                        raise
                else:
                    self._threads.append(thread)

    def _run_worker(self) -> None:
        structlog.contextvars.bind_contextvars(controller=self.name)
        while True:
            try:
                request, priority = self.queue.get()
            except QueueShutDown:
                return
            try:
                self._keep_one_worker_idle(change=1)
                self.process(request, priority)
            finally:
                self._keep_one_worker_idle(change=-1)
                self.queue.done(request)

    def process(self, request: Request, priority: int = 0) -> None:
        """Reconcile one request, record metrics and requeue it if necessary. Reconciler errors are not raised."""
        if self._gate is not None and not self._gate.is_open_for(request):
            self._stale_cache_total.inc()
            self.queue.add(request, after=STALE_CACHE_DELAY, priority=priority)
            return
        self._active_workers.inc()
        started = self._clock.monotonic()
        log_context_tokens = structlog.contextvars.bind_contextvars(object=str(request), reconcile_id=_reconcile_id())
        outcome = "error"
        try:
            outcome = self._reconcile(request, priority, started)
        finally:
            structlog.contextvars.reset_contextvars(**log_context_tokens)
            self._duration.observe(max(0.0, self._clock.monotonic() - started))
            self._active_workers.dec()
            self._result_total[outcome].inc()

    def _reconcile(self, request: Request, priority: int, started: float) -> str:
        """Call the reconciler, requeue the request if necessary, and return the `result` label for the metrics."""
        try:
            with deadline.time_limit(self._clock, self._timeout):
                if self._gate is None:
                    result = self._reconciler.reconcile(request)
                else:
                    with self._gate.recording(request):
                        result = self._reconciler.reconcile(request)
        except Exception as error:  # noqa: BLE001 - a failed reconcile must not end the worker
            self._report_if_timed_out(started, error)
            self._handle_error(request, priority, error)
            return "error"
        self._report_if_timed_out(started, error=None)
        return self._handle_result(request, priority, result)

    def _handle_result(self, request: Request, priority: int, result: Result | None) -> str:
        self.queue.forget(request)
        if result is not None and result.requeue_after is not None and result.requeue_after > 0:
            requeue_priority = priority if result.priority is None else result.priority
            self.queue.add(request, after=result.requeue_after, priority=requeue_priority)
            return "requeue_after"
        return "success"

    def _handle_error(self, request: Request, priority: int, error: Exception) -> None:
        self._error_total.inc()
        if isinstance(error, TerminalError):
            self._terminal_total.inc()
            _log.error(
                "reconcile failed with a terminal error", error=str(error), kind=self._kind, exc_info=error.__cause__
            )
            return
        is_just_deleted = isinstance(error, NotFoundError) and self.queue.retries(request) < _QUIET_NOT_FOUND_RETRIES
        if isinstance(error, ConflictError) or is_just_deleted:
            _log.debug("reconcile conflicted with another write", error=str(error), kind=self._kind)
        elif isinstance(error, ApiError):
            _log.warning("reconcile failed", error=str(error), kind=self._kind)
        else:
            if isinstance(error, _BUG_ERRORS):
                self._panic_total.inc()
            _log.error("reconcile failed with an unexpected error", error=str(error), kind=self._kind, exc_info=error)
        self.queue.add_rate_limited(request, priority=priority)

    def _report_if_timed_out(self, started: float, error: Exception | None) -> None:
        if self._timeout is None:
            return
        timed_out = self._clock.monotonic() - started >= self._timeout
        if timed_out or isinstance(error, DeadlineExceededError):
            self._timeout_total.inc()
            _log.warning("reconcile exceeded its timeout", limit=self._timeout, kind=self._kind)


def _reconcile_id() -> str:
    return f"{random.getrandbits(64):016x}"


def _priority(event: Event[Any]) -> int:
    """Return a low priority for the initial list and for resyncs, so that real changes are reconciled first."""
    if isinstance(event, CreateEvent):
        return LOW_PRIORITY if event.initial else 0
    if isinstance(event, UpdateEvent):
        return LOW_PRIORITY if event.unchanged else 0
    return 0
