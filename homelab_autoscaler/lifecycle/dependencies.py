"""What the lifecycle functions share: API access, the clock, settings and the state that is kept in memory."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from datetime import timedelta
from functools import partial
from typing import TYPE_CHECKING, Protocol

from homelab_api.core import CoreNode, Job
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.claim.status import ClaimStatusWriter
from homelab_autoscaler.lifecycle.api_denials import ApiDenials
from homelab_autoscaler.lifecycle.jobs.client import JobClient
from homelab_autoscaler.lifecycle.jobs.command import INDEX_LAN
from homelab_autoscaler.lifecycle.jobs.pods import JobPodInspector
from homelab_autoscaler.lifecycle.jobs.spec import JobOptions
from homelab_autoscaler.lifecycle.jobs.stopper import JobStopper
from homelab_autoscaler.lifecycle.lock import SlotLocks
from homelab_autoscaler.lifecycle.node.heartbeat import HeartbeatTracker
from homelab_autoscaler.lifecycle.node.identity import IdentityChecker
from homelab_autoscaler.lifecycle.node.retention import NodeRetention
from homelab_autoscaler.lifecycle.node.writer import NodeWriter
from homelab_autoscaler.lifecycle.other_controllers import HOMECLUSTER, ControllerDetector
from homelab_autoscaler.lifecycle.power_status.condition import DeviceCooldown, PowerConditionTracker
from homelab_autoscaler.lifecycle.shutdown.drain import ShutdownDrainer
from homelab_autoscaler.lifecycle.shutdown.eviction import PodEvictor
from homelab_autoscaler.lifecycle.shutdown.node_deletion import NodeDeleter
from homelab_autoscaler.lifecycle.shutdown.volumes import VolumeReader
from homelab_autoscaler.lifecycle.snapshot_readers import INDEX_NODE_NAME, CachedSnapshotReader, UncachedSnapshotReader
from homelab_autoscaler.lifecycle.startup.cancel import StartupCanceller, UnlaunchedStartups
from homelab_autoscaler.lifecycle.startup.throttle import StartupThrottle
from homelab_autoscaler.lifecycle.status.metering import Metering
from homelab_autoscaler.lifecycle.status.writer import SlotStatusWriter
from homelab_autoscaler.slot.device_conflicts import INDEX_POWER_DEVICE
from homelab_autoscaler.slot.node_protection import NodeProtection

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from homelab_autoscaler.claim.create import ClaimRequest
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.runtime import Manager
    from homelab_autoscaler.settings import Settings


@dataclass(frozen=True, slots=True, kw_only=True)
class LifecycleOptions:
    """Installation-specific options of the lifecycle. Timeouts and limits are in `Settings`.

    Attributes:
        namespace: The only namespace whose pools are watched. None watches all namespaces.
        jobs: Defaults for lifecycle Jobs.
        own_node: The node that runs this manager, which must not be powered off.
        own_pod: This manager's pod as `<namespace>/<name>`, or "" if unknown.
        allowed_nodes: Shell patterns of the node names that the operator may manage. Empty allows all.
        allow_control_plane: Whether slots may use `spec.allowControlPlane`.
        dry_run: Report what would be done without touching any machine.
    """

    namespace: str | None = None
    jobs: JobOptions = field(default_factory=JobOptions)
    own_node: str = ""
    own_pod: str = ""
    allowed_nodes: tuple[str, ...] = ()
    allow_control_plane: bool = False
    dry_run: bool = False


class ScheduleLookup(Protocol):
    """What the lifecycle needs to know about a slot's schedule, without importing the `schedule` package."""

    def requires_machine(self, slot: Node) -> bool:
        """Return whether a schedule currently requests the slot's machine."""

    def is_claim_due(self, slot: Node) -> bool:
        """Return whether a schedule is about to create a claim for the slot."""

    def due_request(self, snapshot: SlotSnapshot) -> ClaimRequest | None:
        """Return the claim with which a schedule requests the machine now, or None."""

    def objection_to(self, snapshot: SlotSnapshot, claim: NodeClaim | None) -> str:
        """Return why a schedule releases this claim, or a new one for None. "" if none does."""


class SuccessorLookup(Protocol):
    """Requests the handover of a running machine whose claim ends. See `lifecycle/handover.py`."""

    def __call__(self, snapshot: SlotSnapshot, /, *, uncached: bool) -> ClaimRequest | None:
        """Return the claim with which the source requests the machine now, or None. This must not write.

        `uncached` is set before a step that cannot be undone, such as an eviction.
        """


class Dependencies:
    """The objects that a manager creates once and passes to every lifecycle function.

    The manager's informers must be registered first, with the indexes that `controllers.setup` adds.

    Attributes:
        started_at: When this manager started.
        successor_lookups: The sources that may receive a handover, in order. A source adds itself in its `setup`.
        slots: Lists slots from the cache. `groups`, `claims` and `nodes` do the same for their kinds.
        denials: Tracks the requests that the API server denies, so that they can be reported.
        pods: Inspects the pods of lifecycle Jobs. Workload pods are handled by `evictor` and `drainer`.
        checked_ups: The namespace and name of each Group whose UPS this process has tried to read.
        unlaunched: The startups that have recorded a pending shutdown but have not created their Job.
        previous_controller: Detects a running controller of homecluster-dev/homelab-autoscaler.
        device_cooldown: Enforces the pause between two Jobs for the same power device.
        jobs: Creates and changes lifecycle Jobs.
        node_writer: Patches and deletes Kubernetes Nodes.
        evictor: Evicts the pods of a node.
        removal_writer: Like `node_writer`, for a machine that leaves the cluster without a shutdown.
        removal_evictor: Like `evictor`, for such a machine.
        protection: Decides which nodes these four leave alone.
        drainer: Runs the drain before a shutdown, using `evictor`.
        node_retention: Decides whether the Node of a machine that is off is kept.
        node_deleter: Deletes the Node of a machine that is off, after waiting for its volumes to detach.
    """

    def __init__(
        self, manager: Manager, settings: Settings, options: LifecycleOptions, schedules: ScheduleLookup
    ) -> None:
        client, cache, clock, recorder = manager.client, manager.cache, manager.clock, manager.recorder
        self.client, self.cache, self.clock, self.recorder = client, cache, clock, recorder
        self.settings, self.schedules, self.watch_namespace = settings, schedules, options.namespace
        self.started_at = clock.now()
        self.successor_lookups: list[SuccessorLookup] = []
        self.groups = cache.lister(Group)
        self.slots, self.claims, self.nodes = cache.lister(Node), cache.lister(NodeClaim), cache.lister(CoreNode)
        self.protection = NodeProtection(
            allowed_nodes=options.allowed_nodes,
            allow_control_plane=options.allow_control_plane,
            own_node=options.own_node,
            own_pod=options.own_pod,
            nodes=self.nodes.list,
            slots_for_node=self.slots_for_node,
        )
        # Wake-on-LAN Jobs are placed by the Nodes' LAN labels. These can change, so `lans` is a function.
        self.job_options = replace(options.jobs, lans=partial(self.nodes.index_values, INDEX_LAN))

        # Observations that are kept in memory. A restart loses them, which can delay an operation but is safe.
        self.denials = ApiDenials(clock, settings.retry_interval, settings.idle_resync)
        client.on_response(self.denials.observe)
        cache.add_error_observer(self.denials.observe_watch_error)
        self.heartbeats = HeartbeatTracker(client, clock, settings.heartbeat_timeout)
        self.pods = JobPodInspector(client, settings)
        self.power_status = PowerConditionTracker(client, self.pods)
        self.metering = Metering(cache, self.pods, manager.leadership)
        self.checked_ups: set[tuple[str, str]] = set()
        self.unlaunched = UnlaunchedStartups()
        self.previous_controller = ControllerDetector(client, HOMECLUSTER)

        # Readers.
        self.identity_checker = IdentityChecker.from_cache(cache)
        reader_args = (self.heartbeats, clock, settings.power_off_wait, self.identity_checker)
        self.snapshots = CachedSnapshotReader(cache, *reader_args, dry_run=options.dry_run)
        self.uncached_snapshots = UncachedSnapshotReader(client, *reader_args, dry_run=options.dry_run)
        self.device_cooldown = DeviceCooldown(cache.lister(Job), settings.device_pause)

        # Writers, one for each kind of object.
        self.claim_status = ClaimStatusWriter(client, recorder, clock, self.metering.claim_energy)
        self.slot_status = SlotStatusWriter(client, settings, self.metering)
        self.locks = SlotLocks(client, clock, manager.leadership, settings.lock_timeout, settings.lock_hold_limit)
        self.jobs = JobClient(client, clock, settings)
        self.node_writer = NodeWriter(client, self.protection.reason)
        self.removal_writer = NodeWriter(client, self.protection.removal_reason)
        self.evictor, self.removal_evictor = (
            PodEvictor(client, clock, settings.drain_interval, partial(self._is_protected, reason))
            for reason in (self.protection.reason, self.protection.removal_reason)
        )

        # Parts of startup and shutdown that more than one controller uses.
        volumes = VolumeReader(client)
        self.drainer = ShutdownDrainer(self.node_writer, self.evictor, volumes, recorder, settings)
        self.node_retention = NodeRetention(client, clock)
        self.node_deleter = NodeDeleter(
            client,
            nodes=self.node_writer,
            retention=self.node_retention,
            volumes=volumes,
            recorder=recorder,
            settings=settings,
        )
        self.startup_throttle = StartupThrottle(cache, client, options.namespace, settings)
        self.job_stopper = JobStopper(self.jobs, self.pods)
        self.startup_canceller = StartupCanceller(self.job_stopper, self.locks, self.pods, self.unlaunched)

    def after_requeue_delay(self, now: datetime) -> datetime:
        """Return the requeue time for a change that is expected shortly. Its watch event normally comes first."""
        return now + timedelta(seconds=self.settings.requeue_delay)

    def after_retry_interval(self, now: datetime) -> datetime:
        """Return the requeue time for a change that may cause no watch event."""
        return now + timedelta(seconds=self.settings.retry_interval)

    def slots_for_node(self, node_name: str) -> list[Node]:
        """Return the slots that name this Kubernetes Node."""
        return self.slots.by_index(INDEX_NODE_NAME, node_name)

    def slots_for_device(self, key: str) -> list[Node]:
        """Return the slots that have this key in `INDEX_POWER_DEVICE`."""
        return self.slots.by_index(INDEX_POWER_DEVICE, key)

    def pool_node_names(self) -> list[str]:
        """Return the nodes that may be powered off, which lifecycle Jobs must avoid.

        A protected node that a slot names by mistake is left out, because it may be the only node where Jobs can run.
        """
        named = self.slots.index_values(INDEX_NODE_NAME)
        return [name for name in named if not self.protection.may_run_jobs(name, self.nodes.get(name))]

    def protection_reason(self, snapshot: SlotSnapshot) -> str:
        """Return why the slot's node must not be changed or powered off, or "" if it is not protected."""
        return self.protection.reason(snapshot.node_name, snapshot.node, snapshot.slot)

    def _is_protected(self, reason: Callable[[str, CoreNode | None], str], node_name: str) -> bool:
        return bool(reason(node_name, self.nodes.get(node_name)))
