"""Delivers an informer's events to one handler, in order and one at a time.

Each handler has its own buffer and thread, so a slow handler cannot block the informer or other handlers. A
"direct" handler is called in the informer's thread instead, which avoids a thread switch for very fast handlers.
"""

import threading
from collections import deque
from collections.abc import Callable
from typing import TYPE_CHECKING

import structlog

from homelab_api.meta import KubeObject
from homelab_autoscaler.runtime.cache.event import CreateEvent, Event, UpdateEvent

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_autoscaler.runtime.clock import Clock
    from homelab_autoscaler.runtime.stop import StopSignal

type Handler[T: KubeObject] = Callable[[Event[T]], None]
_PAUSE_AFTER_ERROR_SECONDS = 1.0
_log = structlog.get_logger("homelab_autoscaler.runtime.informer")


class Registration[T: KubeObject]:
    """An event handler that is registered with an informer.

    The buffer is unbounded, so a handler should do no more than compute keys and enqueue them.

    Attributes:
        name: Used in logs and as the thread name.
        resync_period: Seconds between resyncs for this handler, or None for no resyncs.
        direct: Whether the handler is called in the informer's thread, without a buffer.
        next_resync: The monotonic time of the next resync, or None for no resyncs. The informer sets it.
    """

    def __init__(
        self, name: str, handler: Handler[T], clock: Clock, resync_period: float | None, *, direct: bool = False
    ) -> None:
        self.name = name
        self.resync_period = resync_period
        self.direct = direct
        self._handler = handler
        self._clock = clock
        self._condition = threading.Condition()
        self._buffer: deque[Event[T]] = deque()
        self._pushed = 0
        self._delivered = 0
        self._initial_count: int | None = None  # The number of events in the initial list, once it has ended.
        self._removed = False
        self.next_resync: float | None = None

    def has_synced(self) -> bool:
        """Return whether all objects of the initial list have been delivered to this handler.

        A controller waits for this before it starts its workers. The informer's own `has_synced` is true earlier.
        """
        with self._condition:
            return self._initial_count is not None and self._delivered >= self._initial_count

    def wait_for_sync(self, stop: StopSignal, timeout: float) -> bool:
        """Wait for `has_synced`. Return False if stopped or after `timeout` seconds."""
        deadline = self._clock.monotonic() + timeout
        unsubscribe = stop.on_set(self._wake)
        try:
            with self._condition:
                while self._initial_count is None or self._delivered < self._initial_count:
                    remaining = deadline - self._clock.monotonic()
                    if stop.is_set() or self._removed or remaining <= 0:
                        return False
                    self._clock.wait(self._condition, remaining)
                return True
        finally:
            unsubscribe()

    def push(self, event: Event[T]) -> None:
        """Add an event to the buffer, or call a direct handler. Without a `resync_period`, resyncs are dropped."""
        if self.resync_period is None and isinstance(event, UpdateEvent) and event.unchanged:
            return
        if self.direct:
            if not self._removed:
                self._try_handler(event)
            return
        with self._condition:
            if self._removed:
                return
            self._buffer.append(event)
            self._pushed += 1
            self._condition.notify_all()

    def replay(self, objects: Iterable[T]) -> None:
        """Send a resync event for each object, unless the buffer already has a newer event for it."""
        with self._condition:
            buffered_keys = {_key(event) for event in self._buffer}
        for obj in objects:
            if (obj.namespace, obj.name) not in buffered_keys:
                self.push(UpdateEvent(obj, obj))

    def end_initial_list(self) -> None:
        """Record that all events of the initial list have been pushed."""
        with self._condition:
            if self._initial_count is None:
                self._initial_count = self._pushed
                self._condition.notify_all()

    def remove(self) -> None:
        """Stop delivering events. A call in progress is not interrupted. Safe to call more than once."""
        with self._condition:
            self._removed = True
            self._buffer.clear()
            self._condition.notify_all()

    @property
    def removed(self) -> bool:
        """Whether `remove` was called."""
        return self._removed

    @property
    def pending(self) -> int:
        """The number of events that are buffered or being delivered."""
        with self._condition:
            return self._pushed - self._delivered

    def run(self, stop: StopSignal) -> None:
        """Deliver events until `stop` is set or the handler is removed."""
        unsubscribe = stop.on_set(self._wake)
        try:
            while True:
                with self._condition:
                    while not self._buffer and not self._removed and not stop.is_set():
                        self._clock.wait(self._condition, None)
                    if self.removed or stop.is_set():
                        return
                    batch = list(self._buffer)
                    self._buffer.clear()
                for event in batch:
                    if self._removed or stop.is_set():
                        return
                    self._deliver(event, stop)
        finally:
            unsubscribe()

    def _deliver(self, event: Event[T], stop: StopSignal) -> None:
        if not self._try_handler(event):
            self._clock.sleep(_PAUSE_AFTER_ERROR_SECONDS, stop)
        with self._condition:
            self._delivered += 1
            if self._initial_count == self._delivered:
                self._condition.notify_all()

    def _try_handler(self, event: Event[T]) -> bool:
        """Call the handler. Return False if it raised an exception."""
        try:
            self._handler(event)
        except Exception:  # noqa: BLE001 - a bug in one handler must not end the delivery
            _log.exception("event handler failed, dropping the event", handler=self.name, initial=_is_initial(event))
            return False
        return True

    def _wake(self) -> None:
        with self._condition:
            self._condition.notify_all()


def _key[T: KubeObject](event: Event[T]) -> tuple[str, str]:
    obj = event.new if isinstance(event, UpdateEvent) else event.object
    return obj.namespace, obj.name


def _is_initial[T: KubeObject](event: Event[T]) -> bool:
    return isinstance(event, CreateEvent) and event.initial
