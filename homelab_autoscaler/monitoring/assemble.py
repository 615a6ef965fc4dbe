"""Puts the metrics of machines into a manager."""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api.core import Job
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.monitoring.activity import Activity
from homelab_autoscaler.monitoring.ends import Ends
from homelab_autoscaler.monitoring.fleet import Fleet, FleetCollector
from homelab_autoscaler.monitoring.pool_label import PoolLabel

if TYPE_CHECKING:
    from homelab_autoscaler.runtime import Manager


def add_machine_metrics(manager: Manager, namespace: str | None) -> None:
    """Only the leader tells of machines, so that a sum over all replicas is right. No thread, no request.

    Args:
        manager: with the controllers' caches, not started yet.
        namespace: of its pools; None for all.
    """
    cache, label = manager.cache, PoolLabel(qualified=namespace is None)
    groups, slots = cache.registered(Group), cache.registered(Node)
    claims, jobs = cache.registered(NodeClaim), cache.registered(Job)

    def read() -> Fleet:
        # Without an election a process leads from its start, and half a list would look like machines that are gone.
        if not (manager.leadership.is_leader() and groups.has_synced() and slots.has_synced() and claims.has_synced()):
            return Fleet()
        led = manager.leadership.since, manager.clock.now()
        return Fleet(groups.lister.list(), slots.lister.list(), claims.lister.list(), label, led)

    ends = Ends(
        activity=Activity(),
        label=label,
        leads=manager.leadership.is_leader,
        groups=groups.lister,
        slots=slots.lister,
        claims=claims.lister,
        jobs=jobs.lister,
    )
    groups.add_handler(ends.of_group, name="metrics", direct=True)
    slots.add_handler(ends.of_slot, name="metrics", direct=True)
    claims.add_handler(ends.of_claim, name="metrics", direct=True)
    jobs.add_handler(ends.of_job, name="metrics", direct=True)
    manager.metrics.registry.register(ends.activity)
    manager.metrics.registry.register(FleetCollector(read))
