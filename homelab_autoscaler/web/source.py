"""The data source of the web UI: the caches of the operator, or those of the `dashboard` command."""

import contextlib
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final, Protocol

from homelab_autoscaler.runtime import ApiError
from homelab_autoscaler.runtime.deadline import time_limit
from homelab_autoscaler.runtime.errors import DeadlineExceededError
from homelab_autoscaler.views.operator import why_operator_stopped

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from datetime import datetime

    from homelab_autoscaler.runtime import Cache, Client, Clock
    from homelab_autoscaler.runtime.recorder import EventRecorder
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.web.events import RecentEvent

_OPERATOR_CHECK_INTERVAL: Final = 5.0
"""Seconds for which all users share one reading of the leader Lease. RBAC lets them list it, but not watch it."""
_OPERATOR_CHECK_TIME_LIMIT: Final = 2.0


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
        operator_stopped: The warning that the operator is not running, or "".
    """

    leading: bool | None
    left_out: tuple[str, ...]
    stale: tuple[str, ...]
    operator_stopped: str


@dataclass(slots=True)
class _OperatorCheck:
    warning: str = ""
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
        leading, check, now = self.is_leader(), self._operator, self.clock.monotonic()
        if not leading and now >= check.expires_at:
            check.expires_at = now + _OPERATOR_CHECK_INTERVAL  # Other threads use the last answer meanwhile.
            with (
                contextlib.suppress(ApiError, DeadlineExceededError),
                time_limit(self.clock, _OPERATOR_CHECK_TIME_LIMIT),
            ):
                check.warning = why_operator_stopped(self.client, self.clock)
        return DataStatus(leading, self.left_out, tuple(self.cache.stale()), "" if leading else check.warning)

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
