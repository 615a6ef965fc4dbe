"""What the lifecycle functions share: API access, the clock, settings and the state that is kept in memory."""

import threading
from dataclasses import dataclass, field, replace
from datetime import timedelta
from functools import partial
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_autoscaler.claim.status import ClaimStatusWriter
from homelab_autoscaler.lifecycle.api_errors import observe_response
from homelab_autoscaler.lifecycle.drain.drainer import ShutdownDrainer
from homelab_autoscaler.lifecycle.drain.eviction import PodEvictor
from homelab_autoscaler.lifecycle.drain.node_deletion import NodeDeleter
from homelab_autoscaler.lifecycle.drain.volumes import VolumeReader
from homelab_autoscaler.lifecycle.guards.operator_state import RunningOperatorState
from homelab_autoscaler.lifecycle.job_stopper import JobStopper
from homelab_autoscaler.lifecycle.jobs.client import JobClient
from homelab_autoscaler.lifecycle.jobs.command import INDEX_LAN, PowerCommand
from homelab_autoscaler.lifecycle.jobs.pods import JobPodInspector
from homelab_autoscaler.lifecycle.jobs.spec import JobOptions, build_job
from homelab_autoscaler.lifecycle.lock import SlotLocks
from homelab_autoscaler.lifecycle.node.retention import NodeRetention
from homelab_autoscaler.lifecycle.node.writer import NodeWriter
from homelab_autoscaler.lifecycle.observation.cached_objects import CachedObjects
from homelab_autoscaler.lifecycle.observation.heartbeat import HeartbeatTracker
from homelab_autoscaler.lifecycle.observation.identity import IdentityChecker
from homelab_autoscaler.lifecycle.observation.snapshot_readers import (
    INDEX_NODE_NAME,
    CachedSnapshotReader,
    ProbedSlots,
    UncachedSnapshotReader,
)
from homelab_autoscaler.lifecycle.power_status.condition import PowerConditionTracker
from homelab_autoscaler.lifecycle.rules.overdue import OverdueStartups
from homelab_autoscaler.lifecycle.status.metering import Metering
from homelab_autoscaler.lifecycle.status.writer import SlotStatusWriter
from homelab_autoscaler.saved.keeper import SettingsKeeper
from homelab_autoscaler.saved.store import Store
from homelab_autoscaler.slot.node_protection import NodeProtection
from homelab_autoscaler.slot.tolerations import OWN_TOLERATIONS

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from datetime import datetime

    from homelab_api.core import CoreNode
    from homelab_api.meta import JsonObject
    from homelab_api.v2alpha1 import Node, NodeClaim
    from homelab_autoscaler.lifecycle.api_errors import LastError
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.lifecycle.rules.requests import ScheduleLookup, SourceRow
    from homelab_autoscaler.runtime import Manager, Reconciler, Request
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.slot.tolerations import TaintToleration


@dataclass(frozen=True, slots=True, kw_only=True)
class LifecycleOptions:
    """Installation-specific options of the lifecycle. Timeouts and limits are in `Settings`.

    Attributes:
        namespace: The only namespace whose pools are watched. None watches all namespaces.
        jobs: Defaults for lifecycle Jobs.
        own_namespace: The namespace of the operator, which holds the saved settings.
        own_node: The node that runs this manager, which must not be powered off.
        own_pod: This manager's pod as `<namespace>/<name>`, or "" if unknown.
        own_tolerations: Returns the tolerations of that pod.
        allowed_nodes: Shell patterns of the node names that the operator may manage. Empty allows all.
        allow_control_plane: Whether slots may use `spec.allowControlPlane`.
    """

    namespace: str | None = None
    jobs: JobOptions = field(default_factory=JobOptions)
    own_namespace: str = names.DEFAULT_NAMESPACE
    own_node: str = ""
    own_pod: str = ""
    own_tolerations: Callable[[], Sequence[TaintToleration]] = lambda: OWN_TOLERATIONS
    allowed_nodes: tuple[str, ...] = ()
    allow_control_plane: bool = False


class Dependencies:
    """The API access and the state that all lifecycle functions share. A manager creates this once.

    What only one feature uses belongs to that feature. A function that only reads takes only what it reads.

    Attributes:
        cached: The objects in the informer caches.
        operator: What guards and sources of requests read in addition to a snapshot.
        protection: Decides which nodes must not be changed or powered off.
        saved: Saves and restores modes, freezes and schedule overrides.
        last_errors: The API error of the last reconcile, if any, by controller and reconcile request.
        pods: Inspects the pods of lifecycle Jobs. Workload pods are handled by `drainer`.
        node_deleter: Decides whether the Node of a machine that is off is kept, and otherwise deletes it.
    """

    def __init__(
        self,
        manager: Manager,
        settings: Settings,
        options: LifecycleOptions,
        schedules: ScheduleLookup,
        sources: Sequence[SourceRow],
    ) -> None:
        client, cache, clock, recorder = manager.client, manager.cache, manager.clock, manager.recorder
        self.client, self.clock, self.recorder, self.settings = client, clock, recorder, settings
        self.cached = CachedObjects(cache)
        # Wake-on-LAN Jobs are placed by the Nodes' LAN labels. These can change, so `lans` is a function.
        lans = partial(self.cached.nodes.index_values, INDEX_LAN)
        self.options = replace(options, jobs=replace(options.jobs, lans=lans))
        self.protection = NodeProtection(
            allowed_nodes=options.allowed_nodes,
            allow_control_plane=options.allow_control_plane,
            own_node=options.own_node,
            own_pod=options.own_pod,
            own_tolerations=options.own_tolerations,
            nodes=self.cached.nodes.list,
            slots_for_node=self.cached.slots_for_node,
        )
        self.saved = SettingsKeeper(client, clock, Store(client, options.own_namespace))

        # Observations that are kept in memory. A restart loses them, which can delay an operation but is safe.
        self.last_errors: dict[tuple[Reconciler, Request], LastError] = {}
        client.on_response(observe_response)
        self.heartbeats = HeartbeatTracker(client, clock, settings.heartbeat_timeout)
        self.probed_slots: ProbedSlots = {}
        self.pods = JobPodInspector(client, settings)
        self.power_status = PowerConditionTracker(client, self.pods)
        self.overdue_startups = OverdueStartups(client, settings)
        # Startups on circuits begin one at a time. Otherwise two could each keep waiting for the other's Job.
        self.circuit_lock = threading.Lock()

        # Readers.
        reader_args = (self.heartbeats, clock, settings, IdentityChecker.from_cache(cache))
        self.snapshots = CachedSnapshotReader(cache, *reader_args, probed_slots=self.probed_slots, saved=self.saved)
        self.uncached_snapshots = UncachedSnapshotReader(
            client, *reader_args, cached_slots=self.cached.slots, probed_slots=self.probed_slots, saved=self.saved
        )
        self.operator = RunningOperatorState(self, options.namespace, schedules, sources)

        # Writers.
        metering = Metering(cache, self.pods, manager.leadership)
        self.claim_status = ClaimStatusWriter(client, recorder, clock, metering.claim_energy)
        self.slot_status = SlotStatusWriter(client, recorder, clock, settings, metering)
        self.locks = SlotLocks(client, clock, manager.leadership, settings.lock_timeout, settings.lock_hold_limit)
        self.jobs = JobClient(client, clock, settings)
        self.job_stopper = JobStopper(self.jobs, self.pods)
        self.node_writer = NodeWriter(client, self.protection.reason)
        volumes, evictor = VolumeReader(client), self.new_evictor(self.protection.reason)
        self.drainer = ShutdownDrainer(self.node_writer, evictor, volumes, recorder, settings)
        self.node_deleter = NodeDeleter(
            client,
            nodes=self.node_writer,
            retention=NodeRetention(client, clock),
            volumes=volumes,
            recorder=recorder,
            settings=settings,
        )

    def after_requeue_delay(self, now: datetime) -> datetime:
        """Return the requeue time for a change that is expected shortly. Its watch event normally comes first."""
        return now + timedelta(seconds=self.settings.requeue_delay)

    def after_retry_interval(self, now: datetime) -> datetime:
        """Return the requeue time for a change that may cause no watch event."""
        return now + timedelta(seconds=self.settings.retry_interval)

    def build_job(
        self, name: str, job_type: str, slot: Node, claim: NodeClaim | None, command: PowerCommand
    ) -> JsonObject:
        """Return the manifest of a Job that avoids the nodes that may be powered off. See `jobs.spec.build_job`.

        A protected node that a slot names by mistake is allowed, because it may be the only node where Jobs can run.
        """
        named = self.cached.slots.index_values(INDEX_NODE_NAME)
        avoided = [node for node in named if not self.protection.may_run_jobs(node, self.cached.nodes.get(node))]
        return build_job(name, job_type, slot, claim, command, self.options.jobs, avoided)

    def protection_reason(self, snapshot: SlotSnapshot) -> str:
        """Return why the slot's node must not be changed or powered off, or "" if it is not protected."""
        return self.protection.reason(snapshot.node_name, snapshot.node, snapshot.slot)

    def new_evictor(self, protection_reason: Callable[[str, CoreNode | None], str]) -> PodEvictor:
        """Return an evictor that leaves a node alone if there is a reason to protect it."""

        def is_protected(node_name: str) -> bool:
            return bool(protection_reason(node_name, self.cached.nodes.get(node_name)))

        return PodEvictor(self.client, self.clock, self.settings.drain_interval, is_protected)
