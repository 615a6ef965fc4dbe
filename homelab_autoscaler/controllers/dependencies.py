"""The options and objects that the controllers share. They extend those in `lifecycle.dependencies`."""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_autoscaler.claim.create import ClaimFactory
from homelab_autoscaler.demand.trigger import Trigger
from homelab_autoscaler.lifecycle.dependencies import Dependencies, LifecycleOptions
from homelab_autoscaler.lifecycle.rules.requests import RequestInput, ScheduleLookup, SourceRow
from homelab_autoscaler.runtime import Result
from homelab_autoscaler.slot.pod_policy import PodPolicy

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from datetime import datetime

    from homelab_api.v2alpha1 import Group
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.provider.autoscaler_status import AutoscalerCallTracker
    from homelab_autoscaler.runtime import Manager
    from homelab_autoscaler.schedule.shipped.prometheus import PrometheusServer
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.slot.prober import Prober
    from homelab_autoscaler.ups.reading import UpsReader

MIN_REQUEUE_SECONDS: Final = 0.01
"""The delay for a requeue time that has already passed. A delay of zero would mean "do not requeue"."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ControllerOptions(LifecycleOptions):
    """Installation-specific options for the controllers. Timeouts and limits are in `Settings`.

    Attributes:
        pod_policy: Restricts what a slot may put into the pods of its lifecycle Jobs.
        workers: The number of concurrent reconciles per controller.
        cluster_api: Also manage ScheduledMachines backed by Cluster API, in all namespaces. This needs additional RBAC
            permissions.
        workload_clusters: Manage the nodes of Cluster API machines in the clusters of their kubeconfig Secrets.
        agent_namespace: The namespace of the reclaim agents.
        has_watcher: The watcher for `wakeOnConnection` is installed.
        following_apps: Watch Deployments and StatefulSets, and scale those that follow a machine.
        autoscaler_calls: Tracks whether Cluster Autoscaler calls the provider. None if the provider is disabled.
        startup_taint_warning: A function that returns a warning if a Group has readiness taints that are missing from
            Cluster Autoscaler's `--startup-taint` flags, and "" otherwise. None if the flags are unknown.
        wake_trigger: Which pending pods may wake a machine.
        prometheus_servers: The servers that PrometheusSpotSchedules may query, by name.
        ups_reader: Reads the UPS of each pool. Without one, every UPS is unreachable.
        prober: Starts one attempt of a slot's probes, without blocking. Without one, no address is allowed.
    """

    pod_policy: PodPolicy = field(default_factory=PodPolicy)
    workers: int = 4
    cluster_api: bool = False
    workload_clusters: bool = False
    agent_namespace: str = names.AGENT_NAMESPACE
    has_watcher: bool = False
    following_apps: bool = False
    autoscaler_calls: AutoscalerCallTracker | None = None
    startup_taint_warning: Callable[[Group], str] | None = None
    wake_trigger: Trigger = field(default_factory=Trigger)
    prometheus_servers: Mapping[str, PrometheusServer] = field(default_factory=dict)
    ups_reader: UpsReader | None = None
    prober: Prober | None = None

    @property
    def schedule_namespace(self) -> str | None:
        """The only namespace whose ScheduledMachines are watched, or None for all namespaces."""
        return None if self.cluster_api else self.namespace


class ControllerDependencies(Dependencies):
    """What the controllers share in addition to the lifecycle's dependencies.

    Attributes:
        claim_factory: Creates and releases claims.
    """

    options: ControllerOptions

    def __init__(
        self,
        manager: Manager,
        settings: Settings,
        options: ControllerOptions,
        schedules: ScheduleLookup,
        sources: Sequence[SourceRow],
    ) -> None:
        super().__init__(manager, settings, options, schedules, sources)
        self.claim_factory = ClaimFactory(self.client, self.clock, settings, self.cached.groups.get)

    def request_input(self, snapshot: SlotSnapshot, *, uncached: bool = False) -> RequestInput:
        """Return the input for finding a slot's requests. See `SourceState.uncached`."""
        return RequestInput(snapshot, self.settings, self.operator.with_uncached_reads() if uncached else self.operator)

    def requeue_by(self, at: datetime | None, now: datetime) -> Result:
        """Return the result that reconciles again at this time, or at the next resync if that comes first."""
        resync = self.settings.idle_resync
        return Result(requeue_after=max(MIN_REQUEUE_SECONDS, min(resync, (at - now).total_seconds() if at else resync)))
