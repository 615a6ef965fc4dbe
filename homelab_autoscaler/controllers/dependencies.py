"""The options and objects that the controllers share. They extend those in `lifecycle.dependencies`."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeReclaim
from homelab_autoscaler.claim.create import ClaimFactory
from homelab_autoscaler.controllers.api_denials import DenialReporter, DenialReportingReconciler, node_denial_key
from homelab_autoscaler.controllers.demand.workloads import Workloads
from homelab_autoscaler.controllers.mappers import EventMappers
from homelab_autoscaler.controllers.slot.conditions import SlotConditionWriter
from homelab_autoscaler.demand.trigger import Trigger
from homelab_autoscaler.lifecycle.api_denials import DenialKey
from homelab_autoscaler.lifecycle.dependencies import Dependencies, LifecycleOptions
from homelab_autoscaler.lifecycle.node.identity import IdentityChangeTracker
from homelab_autoscaler.lifecycle.snapshot_readers import INDEX_GROUP, INDEX_MACHINE_NODE
from homelab_autoscaler.reclaim.agent_config import AgentConfigWriter
from homelab_autoscaler.reclaim.auto_return import ScheduleDisabler
from homelab_autoscaler.reclaim.eject import Ejector
from homelab_autoscaler.reclaim.restore import Restorer
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.schedule.slot_schedule import CachedScheduleLookup
from homelab_autoscaler.slot.device_conflicts import creation_order
from homelab_autoscaler.slot.pod_policy import PodPolicy

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.provider.autoscaler_status import AutoscalerCallTracker
    from homelab_autoscaler.runtime import Manager, Reconciler, Request
    from homelab_autoscaler.schedule.shipped.prometheus import PrometheusServer
    from homelab_autoscaler.settings import Settings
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
        operator_namespace: The namespace of the installed operator. Slots in it are never taken over.
        agent_namespace: The namespace of the reclaim agents.
        autoscaler_calls: Tracks whether Cluster Autoscaler calls the provider. None if the provider is disabled.
        startup_taint_warning: A function that returns a warning if a Group has readiness taints that are missing from
            Cluster Autoscaler's `--startup-taint` flags, and "" otherwise. None if the flags are unknown.
        wake_trigger: Which pending pods may wake a machine.
        prometheus_servers: The servers that PrometheusSpotSchedules may query, by name.
        ups_reader: Reads the UPS of each pool. Without one, every UPS is unreachable.
    """

    pod_policy: PodPolicy = field(default_factory=PodPolicy)
    workers: int = 4
    cluster_api: bool = False
    workload_clusters: bool = False
    operator_namespace: str = names.DEFAULT_NAMESPACE
    agent_namespace: str = names.AGENT_NAMESPACE
    autoscaler_calls: AutoscalerCallTracker | None = None
    startup_taint_warning: Callable[[Group], str] | None = None
    wake_trigger: Trigger = field(default_factory=Trigger)
    prometheus_servers: Mapping[str, PrometheusServer] = field(default_factory=dict)
    ups_reader: UpsReader | None = None

    @property
    def schedule_namespace(self) -> str | None:
        """The only namespace whose ScheduledMachines are watched, or None for all namespaces."""
        return None if self.cluster_api else self.namespace


class ControllerDependencies(Dependencies):
    """The objects that a manager creates once and passes to the `setup` function of every controller.

    Attributes:
        options: The installation's options.
        reclaims: The cached NodeReclaims.
        scheduled_machines: The cached ScheduledMachines.
        schedule_states: Evaluates a schedule, for example whether its window is open, and caches the result.
        mappers: Functions that map a watch event to the objects to reconcile.
        claim_factory: Creates and releases claims.
        enqueue_slot: Requests a reconcile of a slot. The slot controller's `setup` sets it.
        workloads: The cached pods and volumes, while wake on demand is in use.
        slot_conditions: Writes single conditions of a slot, outside the slot controller's status update.
        returned_machine_restorer: Lets a machine rejoin its pool when its reclaim ends.
        schedule_disabler: Disables a machine's schedule when the owner requests a reclaim.
        agent_config: Writes the node label and the ConfigMap for the reclaim agent.
        nodes_without_agent: The names of the nodes that should have a ready reclaim agent and have none.
        ejector: Removes the workloads from a reclaimed machine.
    """

    def __init__(self, manager: Manager, settings: Settings, options: ControllerOptions) -> None:
        self.scheduled_machines = manager.cache.lister(ScheduledMachine)
        self.schedule_states = ScheduleStateCache()
        schedules = CachedScheduleLookup(self.scheduled_machines, self.schedule_states, manager.clock)
        super().__init__(manager, settings, options, schedules)
        client, recorder = self.client, self.recorder
        self.options = options
        self.reclaims = self.cache.lister(NodeReclaim)
        identity_tracker = IdentityChangeTracker(self.identity_checker, self.slots_for_node)
        self.mappers = EventMappers(self.slots, self.claims, self.scheduled_machines, identity_tracker)
        self.enqueue_slot: Callable[[Request], None] = lambda _: None
        self.workloads = Workloads(self.cache, self.clock, settings.retry_interval)
        self.claim_factory = ClaimFactory(client, self.clock, settings, self.groups.get)
        self.slot_conditions = SlotConditionWriter(client, self.clock, recorder)
        self._denial_reporter = DenialReporter(
            denials=self.denials,
            slots=self.slots,
            claims=self.claims,
            slot_conditions=self.slot_conditions,
            claim_status=self.claim_status,
            recorder=recorder,
        )

        # Parts of reclaiming that more than one controller uses.
        self.returned_machine_restorer = Restorer(client, self.node_writer, self.jobs, settings.return_grace)
        self.schedule_disabler = ScheduleDisabler(client, recorder)
        self.agent_config = AgentConfigWriter(client, self.removal_writer, options.agent_namespace, options.namespace)
        self.nodes_without_agent: set[str] = set()
        self.ejector = Ejector(self, self.schedule_disabler, self.agent_config)

    def with_denial_reporting(
        self, inner: Reconciler, controller: str, key_for: Callable[[Request], DenialKey]
    ) -> DenialReportingReconciler:
        """Wrap a reconciler so that requests denied by the API server are reported and retried with backoff.

        Args:
            inner: The reconciler to wrap.
            controller: The controller's name.
            key_for: Returns the key under which to report the denials of a reconcile request.
        """
        return DenialReportingReconciler(
            inner=inner,
            controller=controller,
            key_for=key_for,
            denials=self.denials,
            reporter=self._denial_reporter,
            clock=self.clock,
        )

    def denial_key_for_node(self, request: Request) -> DenialKey:
        """Return the key under which to report API requests that are denied while a Kubernetes Node is reconciled.

        This is the key of the Node's slot, because users look there. A Node without a slot has a key of its own.
        """
        slot = next(iter(self.slots_for_node(request.name)), None)
        return node_denial_key(request) if slot is None else DenialKey(slot.namespace, slot.name)

    def pool_snapshots(self, group: Group) -> list[SlotSnapshot]:
        """Return the cached snapshots of the pool's slots."""
        slots = self.slots.by_index(INDEX_GROUP, f"{group.namespace}/{group.name}")
        return [snapshot for slot in slots if (snapshot := self.snapshots.read(slot.namespace, slot.name))]

    def oldest_slot_for_node(self, node_name: str) -> Node | None:
        """Return the slot that manages this Kubernetes Node. If several slots name the Node, that is the oldest."""
        return min(self.slots_for_node(node_name), key=creation_order, default=None)

    def cluster_api_schedules(self, node_name: str) -> list[ScheduledMachine]:
        """Return the ScheduledMachines whose Cluster API machine is this Kubernetes Node."""
        return self.scheduled_machines.by_index(INDEX_MACHINE_NODE, node_name)
