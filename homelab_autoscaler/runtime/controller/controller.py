"""The interface of a controller, and the spec that describes what it watches. The implementation is in `runner.py`."""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from homelab_api.meta import KubeObject
    from homelab_autoscaler.runtime.controller.handler import EventMapper
    from homelab_autoscaler.runtime.controller.predicate import Predicate
    from homelab_autoscaler.runtime.controller.reconcile import Request
    from homelab_autoscaler.runtime.queue import ExponentialLimiter
    from homelab_autoscaler.runtime.stop import StopSignal

DEFAULT_RESYNC = 10 * 3600.0
"""The default resync period in seconds, as in controller-runtime."""


class Controller(Protocol):
    """Calls a reconciler for changed objects, never concurrently for one object, and retries with backoff."""

    name: str

    def enqueue(self, request: Request, *, priority: int = 0) -> None:
        """Enqueue a request from any thread. Use it for triggers outside the API, such as timers."""
        ...

    def run(self, stop: StopSignal) -> None:
        """Process requests until `stop` is set. The manager calls this."""
        ...


@dataclass(frozen=True, slots=True)
class WatchSpec:
    """One watched kind and how its events become requests. `ControllerBuilder.watches` describes the fields."""

    kind: type[KubeObject]
    mapper: EventMapper
    predicate: Predicate | None
    namespace: str | None
    in_informer_thread: bool = False


@dataclass(slots=True)
class ControllerSpec:
    """What a controller watches, and its options. `ControllerBuilder.with_options` describes the options.

    `ControllerBuilder` fills it in and passes it to `Manager.add_controller`. Tests use a manager with a different
    `add_controller` to run the same controllers without threads. `kind` is the reconciled kind, which
    `ControllerBuilder.for_` sets.
    """

    name: str
    kind: type[KubeObject] | None = None
    watches: list[WatchSpec] = field(default_factory=list)
    workers: int = 1
    reconcile_timeout: float | None = 60.0
    rate_limiter: ExponentialLimiter[Request] | None = None
    needs_leader: bool = True
    resync_period: float | None = DEFAULT_RESYNC
    read_your_writes: bool | None = None
