"""The options of a manager, and the `Runnable` interface."""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, NoReturn, Protocol

from homelab_autoscaler.runtime.clock import Clock, SystemClock

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.runtime.cache import ReflectorOptions
    from homelab_autoscaler.runtime.client.config import ClientConfig
    from homelab_autoscaler.runtime.leaderelection import LeaderElectionOptions
    from homelab_autoscaler.runtime.stop import StopSignal


class Runnable(Protocol):
    """A component that runs until it is asked to stop.

    It may return early. If it raises, the manager stops and re-raises the error.
    """

    def run(self, stop: StopSignal) -> None:
        """Run until `stop` is set."""
        ...


@dataclass(frozen=True, slots=True)
class ManagerOptions:
    """The options of a `Manager`. Durations are in seconds.

    Attributes:
        config: The server address and the credentials.
        clock: The clock of all components.
        name: The component name in Events, and the user agent.
        field_manager: The field manager of all writes. Defaults to `name`.
        leader_election: The leader election options, or None to disable it.
        health_address: The address of the probe endpoints, such as `:8081`, or None to disable them.
        metrics_address: The address of the metrics endpoint, or None. It may equal `health_address`.
        graceful_timeout: How long to wait for shutdown. 0 does not wait, and a negative value waits forever.
        cache_sync_timeout: How long to wait for the informers to sync.
        cache_max_silence: Readiness fails if an informer receives nothing for this long.
        pool_size: The maximum number of idle API server connections. Requests and watches each have a connection pool
            of this size, so it should exceed both the number of workers and the number of watches.
        reflector: The options of the reflectors, which list and watch for the informers.
        read_your_writes: Delay a reconcile until the cache contains the previous reconcile's writes.
        before_leading: Called on the leader before its runnables start. If it raises, the manager stops.
        on_leadership_lost: Called from the leader election thread. It must exit the process. If None, `Manager.run`
            raises `LeadershipLost` without a graceful shutdown.
    """

    config: ClientConfig
    clock: Clock = field(default_factory=SystemClock)
    name: str = "homelab-autoscaler"
    field_manager: str | None = None
    leader_election: LeaderElectionOptions | None = None
    health_address: str | None = None
    metrics_address: str | None = None
    graceful_timeout: float = 30.0
    cache_sync_timeout: float = 120.0
    cache_max_silence: float = 180.0
    pool_size: int = 64
    reflector: ReflectorOptions | None = None
    read_your_writes: bool = True
    before_leading: Callable[[], None] | None = None
    on_leadership_lost: Callable[[Exception], NoReturn] | None = None
