"""The metrics of machines, fed by an operator on virtual time."""

from prometheus_client import CollectorRegistry

from homelab_api.core import Job
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.monitoring.activity import Activity
from homelab_autoscaler.monitoring.ends import Ends
from homelab_autoscaler.monitoring.fleet import Fleet, FleetCollector
from homelab_autoscaler.monitoring.pool_label import PoolLabel


class Metered:
    """Hears what the cluster's present operator hears."""

    def __init__(self, cluster, *, leads=True):
        operator = cluster.operator
        groups, slots, claims, jobs = map(operator.cache.lister, (Group, Node, NodeClaim, Job))
        activity = Activity()
        ends = Ends(
            activity=activity,
            label=PoolLabel(),
            leads=lambda: leads,
            groups=groups,
            slots=slots,
            claims=claims,
            jobs=jobs,
        )
        for kind, hear in {
            Group: ends.of_group,
            Node: ends.of_slot,
            NodeClaim: ends.of_claim,
            Job: ends.of_job,
        }.items():
            operator.handlers[kind].append(("metrics", None, hear))  # as a predicate that lets nothing pass
        self.registry = CollectorRegistry()
        self.registry.register(activity)
        self.registry.register(FleetCollector(lambda: Fleet(groups.list(), slots.list(), claims.list())))

    def samples(self):
        """One scrape."""
        return [sample for family in self.registry.collect() for sample in family.samples]

    def __getitem__(self, name):
        """The series of a metric that are not 0, by the values of their labels."""
        found = (sample for sample in self.samples() if sample.name == f"homelab_autoscaler_{name}")
        return {" ".join(sample.labels.values()): sample.value for sample in found if sample.value}
