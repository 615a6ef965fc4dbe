"""Registers the machine and pool metrics with a manager."""

from typing import TYPE_CHECKING

from homelab_api.core import CoreNode, Job
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.monitoring.activity import ActivityMetrics, ActivityRecorder
from homelab_autoscaler.monitoring.fleet import FleetCollector, FleetSnapshot, PoolLabel

if TYPE_CHECKING:
    from homelab_autoscaler.runtime import Manager


def add_machine_metrics(manager: Manager, namespace: str | None, nodes_without_agent: set[str]) -> None:
    """Register the machine metrics. They use the informer caches and need no thread or API request.

    Only the leader reports machines, so that a sum over all replicas is correct.

    Args:
        manager: A manager that has the controllers' informers and has not started yet.
        namespace: The pools' namespace, or None for all namespaces.
        nodes_without_agent: The nodes that have no ready reclaim agent. The agent controller keeps the set up to date.
    """
    cache = manager.cache
    # Pools in different namespaces can have the same name.
    pool_label = PoolLabel(qualified=namespace is None)
    groups = cache.require_informer(Group)
    slots = cache.require_informer(Node)
    claims = cache.require_informer(NodeClaim)
    nodes = cache.require_informer(CoreNode)
    jobs = cache.require_informer(Job)
    schedules = cache.require_informer(ScheduledMachine)

    def read_fleet() -> FleetSnapshot:
        if not manager.leadership.is_leader():
            return FleetSnapshot()
        # Without leader election, a process counts as the leader before its caches have synced. A partial list would
        # look as if machines had disappeared.
        if not (groups.has_synced() and slots.has_synced() and claims.has_synced()):
            return FleetSnapshot()
        leader_period = (manager.leadership.since, manager.clock.now())  # From becoming the leader until now.
        return FleetSnapshot(
            groups.lister.list(),
            slots.lister.list(),
            claims.lister.list(),
            pool_label,
            leader_period,
            nodes.lister.list(),
            tuple(nodes_without_agent),
            schedules.lister.list(),
            at=manager.clock.now(),
        )

    recorder = ActivityRecorder(
        activity=ActivityMetrics(),
        label=pool_label,
        is_leader=manager.leadership.is_leader,
        groups=groups.lister,
        slots=slots.lister,
        claims=claims.lister,
        jobs=jobs.lister,
    )
    # `direct=True` runs a handler in the informer's thread instead of its own, so these handlers must stay fast.
    groups.add_handler(recorder.on_group_event, name="metrics", direct=True)
    slots.add_handler(recorder.on_slot_event, name="metrics", direct=True)
    claims.add_handler(recorder.on_claim_event, name="metrics", direct=True)
    jobs.add_handler(recorder.on_job_event, name="metrics", direct=True)
    manager.metrics.registry.register(recorder.activity)
    manager.metrics.registry.register(FleetCollector(read_fleet))
