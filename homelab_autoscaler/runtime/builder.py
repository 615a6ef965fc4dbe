"""ControllerBuilder: says in a few lines which objects a controller reconciles and what wakes it."""

from __future__ import annotations

from typing import TYPE_CHECKING, TypeVar

from homelab_api.meta import KubeObject
from homelab_autoscaler.runtime.controller.spec import DEFAULT_RESYNC, ControllerSpec, Watch
from homelab_autoscaler.runtime.handler import enqueue_mapped, enqueue_owner, enqueue_self

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from homelab_autoscaler.runtime.controller import Controller
    from homelab_autoscaler.runtime.manager import Manager
    from homelab_autoscaler.runtime.predicate import Predicate
    from homelab_autoscaler.runtime.queue import ExponentialLimiter
    from homelab_autoscaler.runtime.reconcile import Reconciler, Request

T = TypeVar("T", bound=KubeObject)


class ControllerBuilder:
    """Builds one controller and adds it to a manager.

    Args:
        manager: runs it.
        name: unique in the process; label in metrics and logs.
    """

    def __init__(self, manager: Manager, name: str) -> None:
        self._manager = manager
        self._spec = ControllerSpec(name)

    def for_(
        self, kind: type[T], predicate: Predicate | None = None, *, namespace: str | None = None
    ) -> ControllerBuilder:
        """The kind that is reconciled: its own events wake it.

        Raises:
            ValueError: called twice.
        """
        if self._spec.kind is not None:
            raise ValueError(f"controller {self._spec.name}: for_ was called before, with {self._spec.kind.__name__}")
        self._spec.kind = kind
        self._spec.watches.append(Watch(kind, enqueue_self, predicate, namespace))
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
        """Dependants that wake their owner.

        Args:
            kind: of the dependants.
            owner: kind of the owner; None for the reconciled kind.
            controller_only: only the owner that is marked as controller.
            predicate: which events count.
            namespace: watch only there.

        Raises:
            ValueError: no owner was given and `for_` was not called.
        """
        owner = owner or self._spec.kind
        if owner is None:
            raise ValueError(f"controller {self._spec.name}: owns needs an owner, or for_ before it")
        mapper = enqueue_owner(owner, controller_only=controller_only)
        self._spec.watches.append(Watch(kind, mapper, predicate, namespace))
        return self

    def watches(
        self,
        kind: type[T],
        map_object: Callable[[T], Iterable[Request]],
        predicate: Predicate | None = None,
        *,
        namespace: str | None = None,
        quick: bool = False,
    ) -> ControllerBuilder:
        """Other objects that wake whatever `map_object` names; asked for both states of an update.

        Args:
            kind: of the other objects.
            map_object: from one of them to what it wakes.
            predicate: which events count.
            namespace: watch only there.
            quick: `map_object` and `predicate` look into indexes at most and take microseconds: they get no thread,
                and no events wait in a buffer for them, each with two states of its object.
        """
        self._spec.watches.append(Watch(kind, enqueue_mapped(map_object), predicate, namespace, quick))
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
        """Options of the controller; times in seconds.

        Args:
            workers: passes at the same time, of different objects.
            reconcile_timeout: after which a pass sends nothing more; None for no limit.
            rate_limiter: back-off of failing objects; by default 5 ms doubling to 1000 s.
            needs_leader: run only while leading.
            resync_period: wake everything so often, give or take a tenth, behind real changes: a safety net, not a
                poller, ten hours by default; None for never.
            read_your_writes: see ConsistencyGate; None takes the manager's option.
        """
        self._spec.workers = workers
        self._spec.reconcile_timeout = reconcile_timeout
        self._spec.rate_limiter = rate_limiter
        self._spec.needs_leader = needs_leader
        self._spec.resync_period = resync_period
        self._spec.read_your_writes = read_your_writes
        return self

    def complete(self, reconciler: Reconciler) -> Controller:
        """Make the controller, register its informers and add it to the manager.

        Raises:
            ValueError: it watches nothing, or its name is taken.
        """
        if not self._spec.watches:
            raise ValueError(f"controller {self._spec.name} watches nothing: call for_, owns or watches")
        return self._manager.add_controller(self._spec, reconciler)
