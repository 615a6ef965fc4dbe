"""The event recorder, which writes Kubernetes Events in the background."""

import random
import threading
from collections import deque
from typing import TYPE_CHECKING, Literal, Protocol

import structlog

from homelab_api.conditions import sanitize_message
from homelab_autoscaler.runtime.errors import (
    ApiError,
    InternalServerError,
    ServerTimeoutError,
    TooManyRequestsError,
    TransportError,
    UnavailableError,
)
from homelab_autoscaler.runtime.recorder.correlator import LruTable, RecordedEvent
from homelab_autoscaler.runtime.recorder.model import ObjectReference

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from homelab_api.meta import KubeObject
    from homelab_autoscaler.runtime.clock import Clock
    from homelab_autoscaler.runtime.stop import StopSignal

EventType = Literal["Normal", "Warning"]
QUEUE_SIZE = 1000
MAX_ATTEMPTS = 12
RETRY_INTERVAL = 10.0
"""Seconds between attempts to write an event."""
DEDUPE_WINDOW = 120.0
DEDUPE_BY_REASON: tuple[str, ...] = ()
"""Pass this as `dedupe` to record one event per object, type and reason in each window, whatever its message."""
_DEDUPE_TABLE_SIZE = 4096
_RETRIABLE_ERRORS = (TransportError, TooManyRequestsError, InternalServerError, UnavailableError, ServerTimeoutError)
_log = structlog.get_logger("homelab_autoscaler.runtime.recorder")


class EventSink(Protocol):
    """The destination of recorded events. `CoreSink` writes them to the API server."""

    def write(self, event: RecordedEvent) -> bool:
        """Write an event. Return False if it was dropped as spam, because its object exceeded the rate limit.

        After an ApiError, this may be called again with the same event.
        """
        ...


class EventRecorder:
    """Puts events on a bounded queue, from which one thread writes them to the API server.

    `event()` never blocks and never raises API errors. After a temporary error, a write is tried up to 12 times,
    about 10 s apart. Events are best effort: they are dropped if the queue is full, the object exceeds its rate limit,
    the server denies them or the process exits. Never base a decision on them.

    Args:
        sink: Writes the events.
        clock: The source of time.
        on_dropped: Called with the cause of each dropped event: `queue full`, `spam`, `refused` or `gave up`.
        queue_size: The capacity of the queue.
        rng: The source of jitter for the first retry.
    """

    def __init__(
        self,
        sink: EventSink,
        clock: Clock,
        *,
        on_dropped: Callable[[str], None] | None = None,
        queue_size: int = QUEUE_SIZE,
        rng: random.Random | None = None,
    ) -> None:
        self._sink = sink
        self._clock = clock
        self._on_dropped = on_dropped
        self._queue_size = queue_size
        self._rng = rng or random.Random()  # noqa: S311 - only used for jitter
        self._condition = threading.Condition()
        self._queue: deque[RecordedEvent] = deque()
        self._last_recorded_at: LruTable[float] = LruTable(_DEDUPE_TABLE_SIZE)
        self._busy = False  # True while an event has left the queue and is still being written.
        self._closed = False
        self._listeners: list[Callable[[KubeObject, RecordedEvent], None]] = []

    def on_event(self, listener: Callable[[KubeObject, RecordedEvent], None]) -> None:
        """Register a callback for each event that passes deduplication, even if the event is dropped later.

        The callback runs in the thread that calls `event()`, so it must be fast.
        """
        self._listeners.append(listener)

    def event(
        self,
        obj: KubeObject,
        type_: EventType,
        reason: str,
        message: str,
        *,
        dedupe: Sequence[str] | None = None,
        dedupe_window: float = DEDUPE_WINDOW,
        once: str | None = None,
    ) -> None:
        """Record an event for an object.

        Args:
            obj: The object. Events for cluster-scoped objects are stored in the `default` namespace.
            type_: Normal, or Warning if the event needs attention.
            reason: A machine-readable reason in CamelCase.
            message: A human-readable message. It becomes one printable line of at most 1,024 characters.
            dedupe: Extra values for the deduplication key, besides the object, type and reason. The event is dropped
                if one with the same key was recorded within `dedupe_window`. `DEDUPE_BY_REASON` adds no values. None
                disables deduplication.
            dedupe_window: The deduplication window in seconds.
            once: Store only one Event for this value, the object and the reason, even across restarts. The Event's name
                is derived from them, so the API server rejects a repeat for as long as it keeps the first.
        """
        reference = ObjectReference(
            api_version=obj.resource.api_version,
            kind=obj.resource.kind,
            namespace=obj.namespace or None,
            name=obj.name,
            uid=obj.uid or None,
            resource_version=obj.metadata.resource_version or None,
        )
        event = RecordedEvent(reference, type_, reason, sanitize_message(message), self._clock.now(), once)
        with self._condition:
            if self._closed:
                return
            if dedupe is not None:
                dedupe_key = hash((obj.uid or obj.name, type_, reason, *dedupe))
                if not self._remember_if_new(dedupe_key, dedupe_window):
                    return
            full = len(self._queue) >= self._queue_size
            if not full:
                self._queue.append(event)
                self._condition.notify_all()
        if full:
            self._report_dropped("queue full", event)
        for listener in self._listeners:
            try:
                listener(obj, event)
            except Exception:  # noqa: BLE001 - a bug in a listener must not fail the reconcile
                _log.exception("event listener failed", reason=reason)

    def _remember_if_new(self, key: int, window: float) -> bool:
        """Remember `key` and return True, unless it was already remembered within the last `window` seconds."""
        now = self._clock.monotonic()
        last = self._last_recorded_at.get(key)
        if last is not None and now - last < window:
            return False
        self._last_recorded_at.put(key, now)
        return True

    def run(self, stop: StopSignal) -> None:
        """Write events until `stop` is set. Events that are still queued then get one attempt each."""
        unsubscribe = stop.on_set(self._wake)
        try:
            while (event := self._take_next_event(stop)) is not None:
                self._write(event, stop)
        finally:
            unsubscribe()
            with self._condition:
                self._closed = True

    def _take_next_event(self, stop: StopSignal) -> RecordedEvent | None:
        """Wait for an event and remove it from the queue. Return None once the queue is empty and `stop` is set."""
        with self._condition:
            while not self._queue:
                if stop.is_set():
                    return None
                self._clock.wait(self._condition, None)
            return self._queue.popleft()

    def _write(self, event: RecordedEvent, stop: StopSignal) -> None:
        for attempt in range(1, MAX_ATTEMPTS + 1):
            try:
                written = self._sink.write(event)
            except _RETRIABLE_ERRORS as error:
                if attempt == MAX_ATTEMPTS or stop.is_set():
                    _log.warning("dropping event after retries", reason=event.reason, error=str(error))
                    break
                # Only the first delay is random, which is enough to spread out the retries of several processes.
                wait = RETRY_INTERVAL * self._rng.random() if attempt == 1 else RETRY_INTERVAL
                self._clock.sleep(wait, stop)
            except ApiError as error:
                # No warning is needed if the Event already exists, or if its namespace is gone or being deleted.
                is_expected = error.reason in {"AlreadyExists", "NotFound"} or error.namespace_terminating
                log = _log.debug if is_expected else _log.warning
                log("API server rejected event", reason=event.reason, error=str(error))
                if event.once is None or error.reason != "AlreadyExists":
                    self._report_dropped("refused", event)
                return
            except Exception:  # noqa: BLE001 - a bug in a sink must not end the recorder
                _log.exception("dropping event after an unexpected error", reason=event.reason)
                self._report_dropped("refused", event)
                return
            else:
                if not written:
                    self._report_dropped("spam", event)
                return
        self._report_dropped("gave up", event)

    def _report_dropped(self, cause: str, event: RecordedEvent) -> None:
        if cause == "queue full":
            _log.warning("dropping event because the queue is full", reason=event.reason)
        if self._on_dropped is not None:
            self._on_dropped(cause)

    def _wake(self) -> None:
        with self._condition:
            self._condition.notify_all()
