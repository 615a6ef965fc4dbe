"""The description of a controller, separate from the threads and queues that run it."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from homelab_api.meta import KubeObject
    from homelab_autoscaler.runtime.controller.handler import EventMapper
    from homelab_autoscaler.runtime.controller.predicate import Predicate
    from homelab_autoscaler.runtime.controller.reconcile import Request
    from homelab_autoscaler.runtime.queue import ExponentialLimiter

DEFAULT_RESYNC = 10 * 3600.0
"""The default resync period in seconds, as in controller-runtime."""


@dataclass(frozen=True, slots=True)
class WatchSpec:
    """One watched kind and how its events become requests. `ControllerBuilder.watches` describes the fields."""

    kind: type[KubeObject]
    mapper: EventMapper
    predicate: Predicate | None
    namespace: str | None
    quick: bool = False


@dataclass(slots=True)
class ControllerSpec:
    """What a controller watches, and its options. `ControllerBuilder.with_options` describes the options.

    `ControllerBuilder` fills it in and passes it to `Manager.add_controller`. Tests pass their own manager, with
    their own `add_controller`, to run the same controllers without threads.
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
