"""The Job monitor controller: follows each running startup or shutdown until it ends.

It only reconciles slots that the slot controller has passed to `track`. Watch events trigger it, with polling as a
fallback. The set of tracked slots is its only in-memory state. After a restart, the slot controller reconciles
every slot and so rebuilds that set, and running operations resume.

It is a separate controller so that running operations do not queue behind thousands of idle slots. See
docs/design/state-machine.md.
"""

import threading
from functools import partial
from typing import TYPE_CHECKING, Final

from homelab_api.core import CoreNode, Job
from homelab_api.meta import KubeObject
from homelab_api.v2alpha1 import Node, NodeClaim, NodeReclaim
from homelab_autoscaler.controllers.error_reporter import ErrorReporter
from homelab_autoscaler.controllers.mappers import EventMappers
from homelab_autoscaler.lifecycle.lock import LockHeldError
from homelab_autoscaler.lifecycle.monitor import monitor_operation
from homelab_autoscaler.runtime import ControllerBuilder, Manager, Request, Result
from homelab_autoscaler.runtime.queue import ExponentialLimiter

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable
    from datetime import datetime

    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.runtime import Clock


MIN_RETRY_DELAY: Final = 0.05
"""Seconds before the first retry after a conflict. The cache needs a moment to see the other write."""
MAX_RETRY_DELAY: Final = 5.0
"""Maximum seconds between retries while API requests fail. A watch event usually comes sooner."""


class JobMonitorReconciler:
    """Reconciles the slots that have an operation in progress.

    Args:
        monitor: Checks the operation of the slot with this namespace and name. Returns when to check again, or None.
        clock: The manager's clock.
        poll_interval: Maximum seconds between two checks of an operation.
    """

    enqueue: Callable[[Request], None]

    def __init__(self, monitor: Callable[[str, str], datetime | None], clock: Clock, poll_interval: float) -> None:
        self._monitor = monitor
        self._clock = clock
        self._poll_interval = poll_interval
        self._lock = threading.Lock()
        self._tracked: set[Request] = set()

    def track(self, namespace: str, name: str) -> None:
        """Start tracking the slot's operation and reconcile it now."""
        request = Request(namespace, name)
        with self._lock:
            self._tracked.add(request)
        self.enqueue(request)

    def only_tracked[T: KubeObject](self, mapper: Callable[[T], Iterable[Request]]) -> Callable[[T], list[Request]]:
        """Wrap an event mapper so that it returns only tracked slots."""

        def filtered_mapper(obj: T) -> list[Request]:
            requests_for_object = mapper(obj)
            with self._lock:
                return [request for request in requests_for_object if request in self._tracked]

        return filtered_mapper

    def reconcile(self, request: Request) -> Result:
        """Advance the slot's operation, and stop tracking the slot when the operation is over.

        The slot is added to the tracked set here too, because the previous reconcile may have removed it just after a
        concurrent `track` call.
        """
        with self._lock:
            self._tracked.add(request)
        try:
            requeue_at = self._monitor(request.namespace, request.name)
        except LockHeldError as error:
            return self._requeue_at(error.until)
        if requeue_at is not None:
            return self._requeue_at(requeue_at)
        with self._lock:
            self._tracked.discard(request)
        return Result()

    def _requeue_at(self, at: datetime) -> Result:
        seconds = (at - self._clock.now()).total_seconds()
        return Result(requeue_after=min(self._poll_interval, max(MIN_RETRY_DELAY, seconds)))


def new_reconciler(deps: ControllerDependencies) -> JobMonitorReconciler:
    """Return the Job monitor. It is created before `setup`, because the slot controller calls its `track` method."""
    return JobMonitorReconciler(partial(monitor_operation, deps), deps.clock, deps.settings.monitor_poll)


def setup(manager: Manager, deps: ControllerDependencies, reconciler: JobMonitorReconciler) -> None:
    """Register the Job monitor controller with the manager."""
    mappers, namespace = EventMappers(deps.cached), deps.options.namespace
    only_tracked = reconciler.only_tracked
    controller = (
        ControllerBuilder(manager, "operation")
        .watches(Node, only_tracked(mappers.slot), namespace=namespace, in_informer_thread=True)
        .watches(NodeClaim, only_tracked(mappers.slot_of_claim), namespace=namespace, in_informer_thread=True)
        .watches(CoreNode, only_tracked(mappers.slots_of_node), in_informer_thread=True)
        .watches(Job, only_tracked(mappers.slot_of_job), namespace=namespace, in_informer_thread=True)
        .watches(NodeReclaim, only_tracked(mappers.slot), namespace=namespace, in_informer_thread=True)
        .with_options(workers=deps.options.workers, rate_limiter=ExponentialLimiter(MIN_RETRY_DELAY, MAX_RETRY_DELAY))
        .complete(ErrorReporter(deps, reconciler))
    )
    reconciler.enqueue = controller.enqueue
