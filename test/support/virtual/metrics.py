"""Collects the machine metrics of an operator on virtual time."""

from prometheus_client import CollectorRegistry

from homelab_api.core import CoreNode, Job
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.monitoring.activity import ActivityMetrics, ActivityRecorder
from homelab_autoscaler.monitoring.fleet import FleetCollector, FleetSnapshot, PoolLabel


class MetricsProbe:
    """A metrics registry that receives the watch events of the cluster's current operator."""

    def __init__(self, cluster, *, is_leader=True):
        operator = cluster.operator
        groups, slots, claims, jobs = map(operator.cache.lister, (Group, Node, NodeClaim, Job))
        nodes, schedules = map(operator.cache.lister, (CoreNode, ScheduledMachine))
        activity = ActivityMetrics()
        observer = ActivityRecorder(
            activity=activity,
            label=PoolLabel(),
            is_leader=lambda: is_leader,
            groups=groups,
            slots=slots,
            claims=claims,
            jobs=jobs,
        )
        for kind, handler in {
            Group: observer.on_group_event,
            Node: observer.on_slot_event,
            NodeClaim: observer.on_claim_event,
            Job: observer.on_job_event,
        }.items():
            operator.handlers[kind].append(("metrics", None, handler))  # A predicate that never enqueues.
        self.registry = CollectorRegistry()
        self.registry.register(activity)
        self.registry.register(
            FleetCollector(
                lambda: FleetSnapshot(
                    groups.list(),
                    slots.list(),
                    claims.list(),
                    nodes=nodes.list(),
                    schedules=schedules.list(),
                    at=operator.clock.now(),
                )
            )
        )

    def samples(self):
        """Return all samples of one scrape."""
        return [sample for family in self.registry.collect() for sample in family.samples]

    def __getitem__(self, name):
        """Return a metric's non-zero series, keyed by their space-separated label values."""
        matching = (sample for sample in self.samples() if sample.name == f"homelab_autoscaler_{name}")
        return {" ".join(sample.labels.values()): sample.value for sample in matching if sample.value}
