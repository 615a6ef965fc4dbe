"""The data source of the web UI: the caches of the operator, or those of the `dashboard` command."""

import contextlib
import threading
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final, Protocol

from homelab_autoscaler.runtime import ApiError
from homelab_autoscaler.runtime.deadline import time_limit
from homelab_autoscaler.runtime.errors import DeadlineExceededError
from homelab_autoscaler.views.operator import OperatorReading, OperatorStatus, read_operator
from homelab_autoscaler.views.snapshot import PoolSnapshot, snapshot_from_cache

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from datetime import datetime

    from homelab_autoscaler.runtime import Cache, Client, Clock
    from homelab_autoscaler.runtime.recorder import EventRecorder
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.web.events import RecentEvent

_OPERATOR_CHECK_INTERVAL: Final = 5.0
"""Seconds for which all users share one reading of the leader Lease. RBAC lets them list it, but not watch it."""
_OPERATOR_CHECK_TIME_LIMIT: Final = 5.0


class EventHistory(Protocol):
    """Provides recent events, newest first."""

    @property
    def since(self) -> datetime | None:
        """The start of the period that is covered, or None if all events that the API server retains are covered."""

    def latest(self) -> list[RecentEvent]:
        """Return the events of all objects."""

    def of_slot(self, namespace: str, name: str) -> list[RecentEvent]:
        """Return the events of one slot and of the objects that belong to it."""


@dataclass(frozen=True, slots=True)
class DataStatus:
    """How complete and how current the data is.

    Attributes:
        leading: Whether this replica is the leader. None in the `dashboard` command.
        left_out: Resources that could not be listed.
        stale: Resources whose last list or watch failed, so that their data may be out of date.
        operator: Whether an operator acts on the objects, and keeps their statuses current.
    """

    leading: bool | None
    left_out: tuple[str, ...]
    stale: tuple[str, ...]
    operator: OperatorStatus

    @property
    def is_current(self) -> bool:
        """Whether a page may say what the machines are doing, and what happens next."""
        return not self.operator.are_statuses_outdated


@dataclass(slots=True)
class _OperatorCheck:
    reading: OperatorReading | None = None
    lock: threading.Lock = field(default_factory=threading.Lock)
    expires_at: float = float("-inf")


@dataclass(frozen=True)
class DataSource:
    """Everything that the web UI reads.

    Attributes:
        client: For the few objects that are not cached.
        events: None if events could not be listed.
        is_leader: Returns whether this replica is the leader, or None in the `dashboard` command.
        left_out: Resources that could not be listed.
        recorder: Records the users' actions as Kubernetes Events. None in the `dashboard` command.
    """

    cache: Cache
    client: Client
    clock: Clock
    settings: Settings
    events: EventHistory | None
    is_leader: Callable[[], bool | None] = lambda: None
    left_out: tuple[str, ...] = ()
    recorder: EventRecorder | None = None
    _listeners: list[Callable[[], None]] = field(default_factory=list, init=False)
    _operator: _OperatorCheck = field(default_factory=_OperatorCheck, init=False)

    def __post_init__(self) -> None:
        self.cache.add_error_observer(lambda _kind, _error: self.notify_listeners())

    def data_status(self) -> DataStatus:
        """Return how complete and how current the data is. This can wait for the API server."""
        return DataStatus(self.is_leader(), self.left_out, tuple(self.cache.stale()), self._read_operator().status)

    def snapshot(self) -> PoolSnapshot:
        """Return the cached objects of all namespaces. This can wait for the API server."""
        operator = self._read_operator()
        return snapshot_from_cache(self.cache, self.clock.now()).with_operator(operator)

    def _read_operator(self) -> OperatorReading:
        if self.is_leader():  # A leader that loses the API server exits when its Lease expires.
            return OperatorReading(OperatorStatus.RUNNING)
        check = self._operator
        if check.reading and check.lock.locked():  # Other threads use the last answer while one waits for the next.
            return check.reading
        with check.lock:
            if check.reading is None or self.clock.monotonic() >= check.expires_at:
                try:
                    with time_limit(self.clock, _OPERATOR_CHECK_TIME_LIMIT):
                        check.reading = read_operator(self.client, self.clock)
                except ApiError, DeadlineExceededError:
                    if check.reading is None or not check.reading.status.is_down:
                        check.reading = OperatorReading(OperatorStatus.NO_ANSWER)
                check.expires_at = self.clock.monotonic() + _OPERATOR_CHECK_INTERVAL
            return check.reading

    def notify_listeners(self) -> None:
        """Notify the listeners of a change that no informer reports, such as a new event or a failed watch."""
        for listener in tuple(self._listeners):
            listener()

    @contextlib.contextmanager
    def subscribe(self, listener: Callable[[], None]) -> Iterator[None]:
        """Call `listener` on each change while the context is open.

        The listener runs in the thread that made the change and must not block.
        """
        with contextlib.ExitStack() as stack:
            self._listeners.append(listener)
            stack.callback(self._listeners.remove, listener)
            for informer in self.cache.informers():
                with contextlib.suppress(RuntimeError):  # The informer has stopped because the process is exiting.
                    registration = informer.add_handler(lambda _: listener(), name="web-ui", direct=True)
                    stack.callback(informer.remove_handler, registration)
            yield
