"""Register the operator's informers and controllers with a manager, and build their dependencies."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from datetime import timedelta
from functools import cached_property, partial
from typing import TYPE_CHECKING, TypeVar

from homelab_api import names
from homelab_api.core import CoreNode, Job
from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.claim.create import ClaimFactory
from homelab_autoscaler.claim.status import ClaimStatusWriter
from homelab_autoscaler.controllers.after_rush import AfterRush
from homelab_autoscaler.controllers.api_denials import (
    DenialReporter,
    DenialReportingReconciler,
    group_denial_key,
    node_denial_key,
    schedule_denial_key,
    slot_denial_key,
)
from homelab_autoscaler.controllers.claim import ClaimReconciler
from homelab_autoscaler.controllers.duplicate_provider_ids import (
    INDEX_PROVIDER_ID,
    DuplicateProviderIds,
    index_by_provider_id,
)
from homelab_autoscaler.controllers.group import GroupReconciler
from homelab_autoscaler.controllers.job_monitor import MAX_RETRY_DELAY, MIN_RETRY_DELAY, JobMonitorReconciler
from homelab_autoscaler.controllers.mappers import EventMappers
from homelab_autoscaler.controllers.observation import ObservationReconciler
from homelab_autoscaler.controllers.power_cycle_test import PowerCycleTestReconciler
from homelab_autoscaler.controllers.reclaim.agent import AgentReconciler
from homelab_autoscaler.controllers.reclaim.controller import ReclaimReconciler
from homelab_autoscaler.controllers.reclaim.request import ReclaimRequestReconciler
from homelab_autoscaler.controllers.schedule import ScheduledMachineReconciler
from homelab_autoscaler.controllers.slot.conditions import SlotConditionWriter, find_config_error, find_older_slot
from homelab_autoscaler.controllers.slot.controller import SlotReconciler
from homelab_autoscaler.controllers.slot.finalizer import SlotFinalizer
from homelab_autoscaler.controllers.slot.pending_shutdown import PendingShutdownTracker
from homelab_autoscaler.controllers.transforms import trim_job, trim_node
from homelab_autoscaler.energy.metering import Metering
from homelab_autoscaler.lifecycle.api_denials import GLOBAL_KEY, ApiDenials, SlotKey
from homelab_autoscaler.lifecycle.dry_run import enforce_dry_run
from homelab_autoscaler.lifecycle.jobs.client import JobClient
from homelab_autoscaler.lifecycle.jobs.command import INDEX_LAN, lan_of_node
from homelab_autoscaler.lifecycle.jobs.pods import JobPodInspector
from homelab_autoscaler.lifecycle.jobs.spec import JobOptions
from homelab_autoscaler.lifecycle.jobs.tampering import TamperedJobCleaner
from homelab_autoscaler.lifecycle.jobs.unsuspend import JobUnsuspender
from homelab_autoscaler.lifecycle.lock import SlotLocks
from homelab_autoscaler.lifecycle.monitor import OperationMonitor
from homelab_autoscaler.lifecycle.node.heartbeat import HeartbeatTracker
from homelab_autoscaler.lifecycle.node.identity import (
    INDEX_RECORDED_IDENTITY,
    INDEX_REPORTED_ID,
    DuplicateIdTracker,
    MachineIdentifier,
    identity_of_slot,
    ids_of_node,
)
from homelab_autoscaler.lifecycle.node.patches import NodeWriter
from homelab_autoscaler.lifecycle.node.sleep import SuspendedConditionWriter
from homelab_autoscaler.lifecycle.power_status.condition import (
    INDEX_DEVICE,
    DeviceCooldown,
    PowerConditionTracker,
    devices_of_job,
)
from homelab_autoscaler.lifecycle.power_status.probes import INDEX_PROBE_SLOT, PowerProber, slot_of_probe
from homelab_autoscaler.lifecycle.shutdown.drain import ShutdownDrainer
from homelab_autoscaler.lifecycle.shutdown.eviction import PodEvictor
from homelab_autoscaler.lifecycle.shutdown.launch import Shutdown
from homelab_autoscaler.lifecycle.shutdown.monitor import ShutdownMonitor
from homelab_autoscaler.lifecycle.shutdown.node_deletion import NodeDeleter
from homelab_autoscaler.lifecycle.shutdown.volumes import VolumeReader
from homelab_autoscaler.lifecycle.slot_writes import SlotWrites
from homelab_autoscaler.lifecycle.snapshot_readers import (
    INDEX_GROUP,
    INDEX_MACHINE_NODE,
    INDEX_NODE_NAME,
    INDEX_SCHEDULED_SLOT,
    INDEX_SLOT,
    CachedSnapshotReader,
    UncachedSnapshotReader,
    group_of_slot,
    node_name_of_slot,
    node_of_scheduled_machine,
    slot_of_claim,
    slot_of_job,
    slot_of_scheduled_machine,
)
from homelab_autoscaler.lifecycle.startup.cancel import StartupCanceller, UnlaunchedStartups
from homelab_autoscaler.lifecycle.startup.launch import Startup
from homelab_autoscaler.lifecycle.startup.readiness import ReadinessGate
from homelab_autoscaler.lifecycle.startup.throttle import INDEX_CIRCUIT, StartupThrottle, circuit_of_slot
from homelab_autoscaler.lifecycle.status import SlotStatusWriter
from homelab_autoscaler.pod_policy import PodPolicy
from homelab_autoscaler.reclaim.agent_config import AgentConfigWriter
from homelab_autoscaler.reclaim.auto_return import ScheduleDisabler
from homelab_autoscaler.reclaim.eject import Ejector, ReclaimProtection
from homelab_autoscaler.reclaim.leave_job import LeaveJobRunner
from homelab_autoscaler.reclaim.manual_power_on import ManualPowerOn
from homelab_autoscaler.reclaim.restore import Restorer
from homelab_autoscaler.runtime import ControllerBuilder, Request, ServerClock
from homelab_autoscaler.runtime.controller.predicate import annotations_changed, any_of, labels_changed, objects
from homelab_autoscaler.runtime.queue import ExponentialLimiter
from homelab_autoscaler.schedule.backend.capi.backend import CapiBackend
from homelab_autoscaler.schedule.backend.not_installed import NotInstalledBackend
from homelab_autoscaler.schedule.backend.slot import SlotBackend
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.schedule.five_spot import FiveSpotDetector
from homelab_autoscaler.schedule.grace import drain_timeout
from homelab_autoscaler.schedule.rush import Rush
from homelab_autoscaler.schedule.slot_schedule import SlotSchedules
from homelab_autoscaler.schedule.stagger import StartupStagger
from homelab_autoscaler.slot.reclaim_request import is_reclaimable

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.provider.autoscaler_status import AutoscalerHeartbeat
    from homelab_autoscaler.runtime import Manager, Reconciler
    from homelab_autoscaler.settings import Settings

T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class ControllerOptions:
    """Installation-specific options for the controllers. Timeouts and limits are in `Settings`.

    Attributes:
        namespace: The only namespace whose pools are watched. None watches all namespaces.
        jobs: Defaults for lifecycle Jobs.
        policy: What the Jobs of slots may use.
        own_node: The node that runs this manager, which must not be powered off.
        workers: The number of concurrent reconciles per controller.
        cluster_api: Also manage ScheduledMachines backed by Cluster API, in all namespaces. This needs additional RBAC
            permissions.
        agent_namespace: The namespace of the reclaim agents.
        own_pod: This manager's pod as `<namespace>/<name>`, or "" if unknown.
        contact: Tracks whether Cluster Autoscaler calls the provider. None if it cannot call.
        unknown_taints: Returns a message about a Group's readiness taints that are missing from Cluster Autoscaler's
            flags. None if the flags are unknown.
        dry_run: Report what would be done without touching any machine.
    """

    namespace: str | None = None
    jobs: JobOptions = field(default_factory=JobOptions)
    policy: PodPolicy = field(default_factory=PodPolicy)
    own_node: str = ""
    workers: int = 4
    cluster_api: bool = False
    agent_namespace: str = names.AGENT_NAMESPACE
    own_pod: str = ""
    contact: AutoscalerHeartbeat | None = None
    unknown_taints: Callable[[Group], str] | None = None
    dry_run: bool = False

    @property
    def schedule_namespace(self) -> str | None:
        """The only namespace whose ScheduledMachines are watched, or None for all namespaces."""
        return None if self.cluster_api else self.namespace


def setup_controllers(manager: Manager, settings: Settings, options: ControllerOptions) -> None:
    """Register all informers and controllers with the manager.

    In dry run mode the reclaim and power cycle test controllers are left out, because they would start work that they
    are not allowed to finish.
    """
    if options.dry_run:
        manager.client.before_request(enforce_dry_run)
    _register_informers(manager, options.namespace, options.schedule_namespace)
    deps = Dependencies(manager, settings, options)
    _setup_slot_controller(manager, settings, options, deps)
    _setup_job_monitor_controller(manager, options, deps)
    _setup_claim_controller(manager, settings, options, deps)
    _setup_observation_controller(manager, settings, options, deps)
    _setup_group_controller(manager, settings, options, deps)
    _setup_schedule_controller(manager, settings, options, deps)
    if not options.dry_run:
        _setup_reclaim_controllers(manager, settings, options, deps)
        _setup_power_cycle_test_controller(manager, settings, options, deps)


def _register_informers(manager: Manager, namespace: str | None, schedule_namespace: str | None) -> None:
    cache = manager.cache
    slot_indexers = {
        INDEX_NODE_NAME: node_name_of_slot,
        INDEX_GROUP: group_of_slot,
        INDEX_CIRCUIT: circuit_of_slot,
        INDEX_RECORDED_IDENTITY: identity_of_slot,
    }
    cache.informer(Node, namespace=namespace, indexers=slot_indexers)
    cache.informer(Group, namespace=namespace)
    cache.informer(NodeClaim, namespace=namespace, indexers={INDEX_SLOT: slot_of_claim})
    cache.informer(NodeReclaim, namespace=namespace)
    cache.informer(
        ScheduledMachine,
        namespace=schedule_namespace,
        indexers={INDEX_SCHEDULED_SLOT: slot_of_scheduled_machine, INDEX_MACHINE_NODE: node_of_scheduled_machine},
    )
    node_indexers = {INDEX_REPORTED_ID: ids_of_node, INDEX_LAN: lan_of_node}
    cache.informer(CoreNode, transform=trim_node, indexers=node_indexers)
    job_indexers = {INDEX_SLOT: slot_of_job, INDEX_DEVICE: devices_of_job, INDEX_PROBE_SLOT: slot_of_probe}
    cache.informer(Job, namespace=namespace, transform=trim_job, indexers=job_indexers)


class Dependencies:
    """The objects that the controllers share, each created once."""

    def __init__(self, manager: Manager, settings: Settings, options: ControllerOptions) -> None:
        client, clock, recorder = manager.client, manager.clock, manager.recorder
        self.slots = manager.cache.lister(Node)
        self.groups = manager.cache.lister(Group)
        self.claims = manager.cache.lister(NodeClaim)
        self.reclaims = manager.cache.lister(NodeReclaim)
        self.scheduled_machines = manager.cache.lister(ScheduledMachine)
        self.denials = ApiDenials(clock, settings.finalizer_poll, settings.idle_resync)
        client.on_answer(self.denials.observe)
        manager.cache.on_failure(self.denials.observe_watch_error)
        self.client, self.clock, self._own_node = client, clock, options.own_node
        self.nodes = manager.cache.lister(CoreNode)
        self.schedule_evaluator = ScheduleStateCache()
        self.heartbeats = HeartbeatTracker(client, clock, settings.lease_silence)
        identities = MachineIdentifier.from_cache(manager.cache)
        is_dry_run = options.dry_run
        self.snapshots = CachedSnapshotReader(
            manager.cache, self.heartbeats, clock, settings.off_settle, identities, dry_run=is_dry_run
        )
        self.slot_conditions = SlotConditionWriter(client, clock, recorder)
        pods = self.pods = JobPodInspector(client, settings)
        self.metering = Metering(manager.cache, pods, manager.leadership)
        self.claim_status = ClaimStatusWriter(client, recorder, clock, self.metering.claim_energy)
        self.denial_reporter = DenialReporter(
            denials=self.denials,
            slots=self.slots,
            claims=self.claims,
            slot_conditions=self.slot_conditions,
            claim_status=self.claim_status,
            recorder=recorder,
        )
        self.locks = SlotLocks(client, clock, manager.leadership, settings.lock_timeout, settings.lock_hold_limit)
        self.jobs = JobClient(client, clock, settings)
        self.power_status = PowerConditionTracker(pods)
        self.node_patcher = NodeWriter(client)
        self.schedule_disabler = ScheduleDisabler(client, recorder)
        self.manual_power_on = ManualPowerOn(client, recorder)
        self.restorer = Restorer(client, self.node_patcher, self.jobs, settings.return_grace)
        self.agent_config = AgentConfigWriter(client, options.agent_namespace)
        self.protection = ReclaimProtection(options.own_node, options.own_pod, self.nodes.list)
        self.slot_status = SlotStatusWriter(client, settings, self.metering, SlotWrites(clock))
        volumes = VolumeReader(client)
        self.node_deleter = NodeDeleter(self.node_patcher, volumes, recorder, settings)
        self.drainer = PodEvictor(client, clock, settings.drain_pass)
        node_drain = ShutdownDrainer(
            self.node_patcher, self.drainer, volumes, recorder, settings, operator_node=options.own_node
        )
        uncached_snapshots = UncachedSnapshotReader(
            client, self.heartbeats, clock, settings.off_settle, identities, dry_run=is_dry_run
        )
        self.startup_throttle = StartupThrottle(manager.cache, client, options.namespace, self.claim_status, settings)
        devices = DeviceCooldown(manager.cache.lister(Job), settings.device_pause)
        unsuspender = JobUnsuspender(
            uncached_snapshots,
            self.jobs,
            self.locks,
            node_drain,
            self.startup_throttle,
            devices,
            options.jobs.driver_image,
        )
        gate = ReadinessGate(
            client=client,
            claims=self.claim_status,
            locks=self.locks,
            nodes=self.node_patcher,
            identifier=identities,
            heartbeats=self.heartbeats,
            status_writer=self.slot_status,
            recorder=recorder,
            settings=settings,
            is_scheduled=self.is_requested_by_schedule,
        )
        unsent_startups = UnlaunchedStartups()
        self.startup_job_options = replace(options.jobs, lans=partial(self.nodes.index_values, INDEX_LAN))
        self.startup = Startup(
            client=client,
            claims=self.claim_status,
            locks=self.locks,
            jobs=self.jobs,
            unsuspender=unsuspender,
            nodes=self.node_patcher,
            heartbeats=self.heartbeats,
            gate=gate,
            recorder=recorder,
            settings=settings,
            options=self.startup_job_options,
            pool_nodes=self.pool_node_names,
            pods=pods,
            denials=self.denials,
            unlaunched=unsent_startups,
            power_condition=self.power_status,
        )
        self.shutdown_monitor = ShutdownMonitor(
            client=client,
            locks=self.locks,
            jobs=self.jobs,
            recorder=recorder,
            settings=settings,
            pods=pods,
            power_condition=self.power_status,
        )
        self.shutdown = Shutdown(
            claims=self.claim_status,
            locks=self.locks,
            jobs=self.jobs,
            unsuspender=unsuspender,
            nodes=self.node_patcher,
            drainer=node_drain,
            recorder=recorder,
            settings=settings,
            options=options.jobs,
            pool_nodes=self.pool_node_names,
            denials=self.denials,
            pods=pods,
        )
        self.startup_canceller = StartupCanceller(self.jobs, self.locks, pods, unsent_startups)
        monitor = OperationMonitor(self.snapshots, self.startup, self.shutdown_monitor)
        self.job_monitor = JobMonitorReconciler(monitor, clock, settings.monitor_poll)
        duplicate_nodes = DuplicateIdTracker(identities, partial(self.slots.by_index, INDEX_NODE_NAME))
        self.mappers = EventMappers(self.slots, self.claims, self.scheduled_machines, duplicate_nodes)

    def with_denial_reporting(
        self, inner: Reconciler, controller: str, key_for: Callable[[Request], SlotKey]
    ) -> DenialReportingReconciler:
        """Wrap a reconciler so that requests denied by the API server are reported and retried with backoff."""
        return DenialReportingReconciler(
            inner=inner,
            controller=controller,
            key_for=key_for,
            denials=self.denials,
            reporter=self.denial_reporter,
            clock=self.clock,
        )

    @cached_property
    def rush(self) -> Rush:
        """Tracks bursts of claims created by schedules."""
        return Rush(self.clock)

    def with_burst_delay(self, inner: Reconciler, controller: str, key_for: Callable[[Request], SlotKey]) -> AfterRush:
        """Wrap a reconciler like `with_denial_reporting`, and also delay it during a burst of new claims."""
        rush = self.rush
        return AfterRush(
            self.with_denial_reporting(inner, controller, key_for), lambda request: rush.holds_back(key_for(request))
        )

    def denial_key_for_claim(self, request: Request) -> SlotKey:
        """Return the key of the slot that a claim names."""
        claim = self.claims.get(request.name, request.namespace)
        return GLOBAL_KEY if claim is None else SlotKey(claim.namespace, claim.slot_name)

    def denial_key_for_node(self, request: Request) -> SlotKey:
        """Return the key of the node's slot, where users look for denials, or else the node's own key."""
        slot = next(iter(self.slots.by_index(INDEX_NODE_NAME, request.name)), None)
        return node_denial_key(request) if slot is None else SlotKey(slot.namespace, slot.name)

    def group_requeue_callback(self, enqueue: Callable[[Request], None]) -> Callable[[SlotKey], None]:
        """Return a callback that enqueues all Groups when a denial unrelated to any slot starts or ends."""

        def on_denial_change(key: SlotKey) -> None:
            if key == GLOBAL_KEY:
                for group in self.groups.list():
                    enqueue(Request(group.namespace, group.name))

        return on_denial_change

    def schedule_requeue_callback(self, enqueue: Callable[[Request], None]) -> Callable[[float], None]:
        """Return a callback that enqueues all ScheduledMachines when the clock jumps.

        Their requeue delays can be days long and were computed with the old time.
        """

        def on_clock_step(_: float) -> None:
            for machine in self.scheduled_machines.list():
                enqueue(Request(machine.namespace, machine.name))

        return on_clock_step

    def build_cluster_api_backend(self, settings: Settings) -> CapiBackend:
        """Build the backend for ScheduledMachines that are managed through Cluster API instead of a slot."""
        return CapiBackend(
            client=self.client,
            clock=self.clock,
            node_patcher=self.node_patcher,
            drainer=self.drainer,
            get_node=self.nodes.get,
            drain_timeout=drain_timeout,
            disabler=self.schedule_disabler,
            agent_config=self.agent_config,
            protection=self.protection,
            managed_by_slot=self._is_reclaimed_through_slot,
            force_after=timedelta(seconds=settings.eject_force_after),
        )

    def _is_reclaimed_through_slot(self, node: CoreNode) -> bool:
        """Return whether a slot, rather than the Cluster API backend, handles reclaims of this node."""
        node_slots = self.slots.by_index(INDEX_NODE_NAME, node.name)
        if any(self.reclaims.get(slot.name, slot.namespace) for slot in node_slots):
            return True
        return any(
            is_reclaimable(slot, self._schedules_for(slot))
            for slot in node_slots
            if find_older_slot(slot, node_slots) is None
        )

    def is_requested_by_schedule(self, slot: Node) -> bool:
        """Return whether a schedule currently requests the slot's machine."""
        return SlotSchedules(self.schedule_evaluator).requires_machine(self._schedules_for(slot), self.clock.now())

    def is_schedule_claim_due(self, slot: Node) -> bool:
        """Return whether a schedule is about to create a claim for the slot."""
        return SlotSchedules(self.schedule_evaluator).is_claim_due(self._schedules_for(slot), self.clock.now())

    def _schedules_for(self, slot: Node) -> list[ScheduledMachine]:
        return self.scheduled_machines.by_index(INDEX_SCHEDULED_SLOT, f"{slot.namespace}/{slot.name}")

    def pool_node_names(self) -> list[str]:
        """Return the nodes that may be powered off, which lifecycle Jobs must avoid.

        The manager's node is left out if it is protected. It may be the only node where Jobs can run.
        """
        own_node_stays_on = all(map(self.hosts_manager, self.slots.by_index(INDEX_NODE_NAME, self._own_node)))
        return [
            name
            for name in self.slots.index_values(INDEX_NODE_NAME)
            if not (own_node_stays_on and name == self._own_node)
        ]

    def hosts_manager(self, slot: Node) -> bool:
        """Return whether the slot's machine is protected from shutdown because this manager runs on it."""
        return slot.spec.kubernetes_node_name == self._own_node and not slot.spec.allow_control_plane


def _setup_slot_controller(
    manager: Manager, settings: Settings, options: ControllerOptions, deps: Dependencies
) -> None:
    reconciler = SlotReconciler(
        client=manager.client,
        clock=manager.clock,
        settings=settings,
        recorder=manager.recorder,
        snapshots=deps.snapshots,
        slots=deps.slots,
        claims=deps.claims,
        claim_status=deps.claim_status,
        factory=ClaimFactory(manager.client, manager.clock, settings),
        locks=deps.locks,
        jobs=deps.jobs,
        node_deleter=deps.node_deleter,
        policy=options.policy,
        startup=deps.startup,
        shutdown=deps.shutdown,
        shutdown_monitor=deps.shutdown_monitor,
        shutdown_tracker=PendingShutdownTracker(manager.client, manager.clock, settings, manager.recorder),
        job_tampering=TamperedJobCleaner(deps.jobs, deps.claim_status, deps.shutdown_monitor, manager.recorder),
        job_monitor=deps.job_monitor,
        slot_status=deps.slot_status,
        denials=deps.denials,
        startup_canceller=deps.startup_canceller,
        finalizer=SlotFinalizer(
            client=manager.client,
            clock=manager.clock,
            settings=settings,
            recorder=manager.recorder,
            snapshots=deps.snapshots,
            jobs=deps.jobs,
            node_patcher=deps.node_patcher,
        ),
        is_schedule_claim_due=deps.is_schedule_claim_due,
        hosts_manager=deps.hosts_manager,
        sleep=SuspendedConditionWriter(manager.client),
        power_status=deps.power_status,
        pods=deps.pods,
        probes=PowerProber(
            client=manager.client,
            jobs=deps.jobs,
            job_lister=manager.cache.lister(Job),
            power_condition=deps.power_status,
            recorder=manager.recorder,
            settings=settings,
            options=deps.startup_job_options,
            pool_nodes=deps.pool_node_names,
        ),
        manual_power_on=deps.manual_power_on,
        startup_throttle=deps.startup_throttle,
        restorer=deps.restorer,
    )
    mappers, namespace = deps.mappers, options.namespace
    (
        ControllerBuilder(manager, "slot")
        .for_(Node, namespace=namespace)
        .watches(NodeClaim, mappers.slot_of_claim, namespace=namespace, quick=True)
        .watches(NodeClaim, deps.startup_throttle.slots_to_requeue, namespace=namespace, quick=True)
        .watches(CoreNode, mappers.slots_of_node_and_duplicates, quick=True)
        .watches(Job, mappers.slot_of_job_or_probe, namespace=namespace, quick=True)
        .watches(NodeReclaim, mappers.slot_of_reclaim, namespace=namespace, quick=True)
        .watches(Group, mappers.slots_of_group, namespace=namespace)
        .with_options(workers=options.workers)
        .complete(deps.with_burst_delay(reconciler, "slot", slot_denial_key))
    )


def _setup_job_monitor_controller(manager: Manager, options: ControllerOptions, deps: Dependencies) -> None:
    mappers, namespace, if_tracked = deps.mappers, options.namespace, deps.job_monitor.only_tracked
    controller = (
        ControllerBuilder(manager, "operation")
        .watches(Node, if_tracked(mappers.slot), namespace=namespace, quick=True)
        .watches(NodeClaim, if_tracked(mappers.slot_of_claim), namespace=namespace, quick=True)
        .watches(CoreNode, if_tracked(mappers.slots_of_node), quick=True)
        .watches(Job, if_tracked(mappers.slot_of_job), namespace=namespace, quick=True)
        .watches(NodeReclaim, if_tracked(mappers.slot_of_reclaim), namespace=namespace, quick=True)
        .with_options(workers=options.workers, rate_limiter=ExponentialLimiter(MIN_RETRY_DELAY, MAX_RETRY_DELAY))
        .complete(deps.with_denial_reporting(deps.job_monitor, "operation", slot_denial_key))
    )
    deps.job_monitor.attach(controller.enqueue)


def _setup_claim_controller(
    manager: Manager, settings: Settings, options: ControllerOptions, deps: Dependencies
) -> None:
    reconciler = ClaimReconciler(
        client=manager.client,
        clock=manager.clock,
        settings=settings,
        snapshots=deps.snapshots,
        claims=deps.claims,
        slots=deps.slots,
        claim_status=deps.claim_status,
        factory=ClaimFactory(manager.client, manager.clock, settings),
        slot_conditions=deps.slot_conditions,
        node_deleter=deps.node_deleter,
        policy=options.policy,
        denials=deps.denials,
        locks=deps.locks,
    )
    mappers, namespace = deps.mappers, options.namespace
    (
        ControllerBuilder(manager, "claim")
        .for_(NodeClaim, namespace=namespace)
        .watches(Node, mappers.claims_of_slot, namespace=namespace, quick=True)
        .watches(CoreNode, mappers.claims_of_node, quick=True)
        .watches(Job, mappers.claims_of_job, namespace=namespace, quick=True)
        .watches(NodeReclaim, mappers.claims_of_reclaim, namespace=namespace, quick=True)
        .watches(Group, mappers.claims_of_group, predicate=annotations_changed, namespace=namespace)
        .with_options(workers=options.workers)
        .complete(deps.with_burst_delay(reconciler, "claim", deps.denial_key_for_claim))
    )


def _setup_observation_controller(
    manager: Manager, settings: Settings, options: ControllerOptions, deps: Dependencies
) -> None:
    manager.cache.informer(CoreNode, indexers={INDEX_PROVIDER_ID: index_by_provider_id})
    duplicate_ids = DuplicateProviderIds(manager.cache.lister(CoreNode), deps.slots)
    reconciler = ObservationReconciler(
        deps.snapshots, deps.slot_status, deps.heartbeats, duplicate_ids, settings.drain_pass
    )
    (
        ControllerBuilder(manager, "observation")
        .for_(Node, namespace=options.namespace)
        .watches(CoreNode, duplicate_ids.including_duplicates(deps.mappers.slots_of_node), quick=True)
        .complete(deps.with_denial_reporting(reconciler, "observation", slot_denial_key))
    )


def _setup_group_controller(
    manager: Manager, settings: Settings, options: ControllerOptions, deps: Dependencies
) -> None:
    reconciler = GroupReconciler(
        client=manager.client,
        clock=manager.clock,
        settings=settings,
        recorder=manager.recorder,
        groups=deps.groups,
        slots=deps.slots,
        claims=deps.claims,
        nodes=manager.cache.lister(CoreNode),
        denials=deps.denials,
        absences=deps.metering.operator_outages,
        contact=options.contact,
        unknown_taints=options.unknown_taints,
        dry_run=options.dry_run,
    )
    mappers, namespace = deps.mappers, options.namespace
    wrapped = deps.with_denial_reporting(
        reconciler, "group", lambda request: group_denial_key(request.namespace, request.name)
    )
    controller = (
        ControllerBuilder(manager, "group")
        .for_(Group, namespace=namespace)
        .watches(Node, mappers.group_of_slot, namespace=namespace, quick=True)
        .watches(NodeClaim, mappers.group_of_claim, namespace=namespace, quick=True)
        .watches(CoreNode, mappers.groups_of_node, quick=True)
        .complete(AfterRush(wrapped, lambda _: deps.rush.lasts()))
    )
    deps.denials.on_change = deps.group_requeue_callback(controller.enqueue)


def _setup_schedule_controller(
    manager: Manager, settings: Settings, options: ControllerOptions, deps: Dependencies
) -> None:
    slot_backend = SlotBackend(
        client=manager.client,
        clock=manager.clock,
        settings=settings,
        snapshots=deps.snapshots,
        slots=deps.slots,
        machines=deps.scheduled_machines,
        factory=ClaimFactory(manager.client, manager.clock, settings),
        stagger=StartupStagger(settings.start_spread),
        rush=deps.rush,
        node_patcher=deps.node_patcher,
        manual_power_on=deps.manual_power_on,
        validate_slot=lambda snapshot: find_config_error(
            snapshot, deps.slots.by_index(INDEX_NODE_NAME, snapshot.slot.spec.kubernetes_node_name), options.policy
        ),
    )
    reconciler = ScheduledMachineReconciler(
        client=manager.client,
        clock=manager.clock,
        recorder=manager.recorder,
        machines=deps.scheduled_machines,
        evaluator=deps.schedule_evaluator,
        slot_backend=slot_backend,
        cluster_api_backend=deps.build_cluster_api_backend(settings)
        if options.cluster_api and not options.dry_run
        else NotInstalledBackend(),
        upstream_controller=FiveSpotDetector(manager.client),
    )
    mappers, namespace = deps.mappers, options.namespace
    controller = (
        ControllerBuilder(manager, "schedule")
        .for_(ScheduledMachine, namespace=options.schedule_namespace)
        .watches(ScheduledMachine, mappers.schedules_of_same_slot, namespace=options.schedule_namespace, quick=True)
        .watches(Node, mappers.schedules_of_slot, namespace=namespace, quick=True)
        .watches(NodeClaim, mappers.schedules_of_claim, namespace=namespace, quick=True)
        .watches(CoreNode, mappers.schedules_of_node, quick=True)
        .watches(Job, mappers.schedules_of_job, namespace=namespace, quick=True)
        .watches(NodeReclaim, mappers.schedules_of_reclaim, namespace=namespace, quick=True)
        .with_options(workers=options.workers)
        .complete(deps.with_denial_reporting(reconciler, "schedule", schedule_denial_key))
    )
    if isinstance(manager.clock, ServerClock):
        manager.clock.on_step(deps.schedule_requeue_callback(controller.enqueue))


def _setup_reclaim_controllers(
    manager: Manager, settings: Settings, options: ControllerOptions, deps: Dependencies
) -> None:
    client, clock, recorder, namespace, mappers = (
        manager.client,
        manager.clock,
        manager.recorder,
        options.namespace,
        deps.mappers,
    )
    ejection = Ejector(
        clock=clock,
        jobs=deps.jobs,
        node_patcher=deps.node_patcher,
        drainer=deps.drainer,
        claims=deps.claim_status,
        disabler=deps.schedule_disabler,
        volumes=VolumeReader(client),
        force_after=timedelta(seconds=settings.eject_force_after),
        agent_config=deps.agent_config,
        protection=deps.protection,
    )
    leave_jobs = LeaveJobRunner(
        client=client,
        jobs=deps.jobs,
        pods=deps.pods,
        recorder=recorder,
        locks=deps.locks,
        options=options.jobs,
        pool_nodes=deps.pool_node_names,
    )
    reclaim_lister = deps.reclaims
    reclaim_reconciler = ReclaimReconciler(
        client=client,
        clock=clock,
        recorder=recorder,
        reclaims=reclaim_lister,
        nodes=deps.nodes,
        snapshots=deps.snapshots,
        ejection=ejection,
        leave_jobs=leave_jobs,
        protection=deps.protection,
        restorer=deps.restorer,
    )

    def if_reclaimed(mapper: Callable[[T], list[Request]]) -> Callable[[T], list[Request]]:
        # Most machines are not reclaimed. Without this filter, each of their node updates would cause a reconcile.
        return lambda obj: [request for request in mapper(obj) if reclaim_lister.get(request.name, request.namespace)]

    (
        ControllerBuilder(manager, "reclaim")
        .for_(NodeReclaim, namespace=namespace)
        .watches(Node, if_reclaimed(mappers.slot), namespace=namespace, quick=True)
        .watches(CoreNode, if_reclaimed(mappers.slots_of_node), quick=True)
        .watches(Job, if_reclaimed(mappers.slot_of_job), namespace=namespace, quick=True)
        .watches(NodeClaim, if_reclaimed(mappers.slot_of_claim), namespace=namespace, quick=True)
        .with_options(workers=options.workers)
        .complete(deps.with_denial_reporting(reclaim_reconciler, "reclaim", slot_denial_key))
    )
    request_reconciler = ReclaimRequestReconciler(
        client=client,
        clock=clock,
        recorder=recorder,
        nodes=deps.nodes,
        slots=deps.slots,
        snapshots=deps.snapshots,
        cluster_api_schedules=partial(deps.scheduled_machines.by_index, INDEX_MACHINE_NODE),
        protection=deps.protection,
    )
    (
        ControllerBuilder(manager, "owner-request")
        .for_(CoreNode, predicate=objects(lambda node: names.ANNOTATION_RECLAIM_REQUESTED in node.metadata.annotations))
        .watches(NodeReclaim, mappers.nodes_of_reclaim, namespace=namespace, quick=True)
        .complete(deps.with_denial_reporting(request_reconciler, "owner-request", deps.denial_key_for_node))
    )
    agent_reconciler = AgentReconciler(
        recorder=recorder,
        nodes=deps.nodes,
        slots=deps.slots,
        snapshots=deps.snapshots,
        agent_config=deps.agent_config,
        cluster_api_schedules=partial(deps.scheduled_machines.by_index, INDEX_MACHINE_NODE),
        protection=deps.protection,
    )
    (
        ControllerBuilder(manager, "agent")
        .for_(CoreNode, predicate=any_of(labels_changed, annotations_changed))
        .watches(Node, mappers.nodes_of_slot, namespace=namespace, quick=True)
        .watches(ScheduledMachine, mappers.nodes_of_schedule, namespace=options.schedule_namespace, quick=True)
        .watches(NodeReclaim, mappers.nodes_of_reclaim, namespace=namespace, quick=True)
        .complete(deps.with_denial_reporting(agent_reconciler, "agent", deps.denial_key_for_node))
    )


def _setup_power_cycle_test_controller(
    manager: Manager, settings: Settings, options: ControllerOptions, deps: Dependencies
) -> None:
    reconciler = PowerCycleTestReconciler(manager.client, manager.clock, settings, deps.snapshots)
    is_under_test = objects(lambda slot: names.ANNOTATION_REHEARSAL in slot.metadata.annotations)
    (
        ControllerBuilder(manager, "rehearsal")
        .for_(Node, predicate=is_under_test, namespace=options.namespace)
        .complete(deps.with_denial_reporting(reconciler, "rehearsal", slot_denial_key))
    )
