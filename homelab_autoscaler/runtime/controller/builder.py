"""A builder that defines which kind a controller reconciles and which events trigger it."""

from typing import TYPE_CHECKING

from homelab_api.meta import KubeObject
from homelab_autoscaler.runtime.controller.controller import DEFAULT_RESYNC, ControllerSpec, WatchSpec
from homelab_autoscaler.runtime.controller.handler import enqueue_mapped, enqueue_owner, enqueue_self

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from homelab_autoscaler.runtime.controller.controller import Controller
    from homelab_autoscaler.runtime.controller.predicate import Predicate
    from homelab_autoscaler.runtime.controller.reconcile import Reconciler, Request
    from homelab_autoscaler.runtime.manager import Manager
    from homelab_autoscaler.runtime.queue import ExponentialLimiter


class ControllerBuilder:
    """Builds one controller and adds it to a manager.

    Args:
        manager: The manager that runs the controller.
        name: A unique controller name, used in metrics and logs.
    """

    def __init__(self, manager: Manager, name: str) -> None:
        self._manager = manager
        self._spec = ControllerSpec(name)

    def for_[T: KubeObject](
        self, kind: type[T], predicate: Predicate | None = None, *, namespace: str | None = None
    ) -> ControllerBuilder:
        """Set the kind to reconcile. An event for an object of this kind enqueues that object.

        Raises:
            ValueError: The kind was already set.
        """
        if self._spec.kind is not None:
            raise ValueError(f"controller {self._spec.name}: for_() was already called with {self._spec.kind.__name__}")
        self._spec.kind = kind
        self._spec.watches.append(WatchSpec(kind, enqueue_self, predicate, namespace))
        return self

    def owns(
        self,
        kind: type[KubeObject],
        *,
        owner: type[KubeObject] | None = None,
        controller_only: bool = True,
        predicate: Predicate | None = None,
        namespace: str | None = None,
    ) -> ControllerBuilder:
        """Watch dependent objects, and enqueue their owners when they change.

        Args:
            kind: The kind of the dependents.
            owner: The kind of the owner. Defaults to the reconciled kind.
            controller_only: Enqueue only the owner whose reference has `controller: true`.
            predicate: Filters the events.
            namespace: Watch only this namespace.

        Raises:
            ValueError: There is no `owner`, and `for_` was not called.
        """
        owner = owner or self._spec.kind
        if owner is None:
            raise ValueError(f"controller {self._spec.name}: call for_() before owns(), or pass `owner`")
        mapper = enqueue_owner(owner, controller_only=controller_only)
        self._spec.watches.append(WatchSpec(kind, mapper, predicate, namespace))
        return self

    def watches[T: KubeObject](
        self,
        kind: type[T],
        map_object: Callable[[T], Iterable[Request]],
        predicate: Predicate | None = None,
        *,
        namespace: str | None = None,
        in_informer_thread: bool = False,
    ) -> ControllerBuilder:
        """Watch another kind, and enqueue the requests that `map_object` returns for a changed object.

        Args:
            kind: The kind to watch.
            map_object: Maps an object to requests. For an update, it is called with the old and the new object.
            predicate: Filters the events.
            namespace: Watch only this namespace.
            in_informer_thread: Call `map_object` and `predicate` in the informer's thread, which saves a thread and an
                event buffer. Both functions then block cache updates, so they may do no more than an index lookup.
        """
        self._spec.watches.append(WatchSpec(kind, enqueue_mapped(map_object), predicate, namespace, in_informer_thread))
        return self

    def with_options(
        self,
        *,
        workers: int = 1,
        reconcile_timeout: float | None = 60.0,
        rate_limiter: ExponentialLimiter[Request] | None = None,
        needs_leader: bool = True,
        resync_period: float | None = DEFAULT_RESYNC,
        read_your_writes: bool | None = None,
    ) -> ControllerBuilder:
        """Set the options of the controller. Durations are in seconds.

        Args:
            workers: The maximum number of concurrent reconciles, each for a different object.
            reconcile_timeout: After this time, a reconcile can send no more API requests. None disables the limit.
            rate_limiter: The backoff after a failed reconcile. The default doubles from 5 ms to 60 s.
            needs_leader: Run the controller only on the leader.
            resync_period: How often to enqueue all objects at low priority, with 10% jitter. None disables it.
            read_your_writes: Delay an object's reconcile until the cache contains the writes of its previous
                reconcile. None uses the manager's option.
        """
        self._spec.workers = workers
        self._spec.reconcile_timeout = reconcile_timeout
        self._spec.rate_limiter = rate_limiter
        self._spec.needs_leader = needs_leader
        self._spec.resync_period = resync_period
        self._spec.read_your_writes = read_your_writes
        return self

    def complete(self, reconciler: Reconciler) -> Controller:
        """Create the controller, register its informers and add it to the manager.

        Raises:
            ValueError: The controller watches nothing, or its name is already in use.
        """
        if not self._spec.watches:
            raise ValueError(f"controller {self._spec.name} watches nothing: call for_(), owns() or watches()")
        return self._manager.add_controller(self._spec, reconciler)
