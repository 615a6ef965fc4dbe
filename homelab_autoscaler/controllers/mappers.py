"""Map watch events to reconcile requests for related objects. All lookups use cache indexes."""

from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.v2alpha1 import GroupCondition, Node
from homelab_autoscaler.claim.attempts import needs_summary
from homelab_autoscaler.lifecycle.observation.snapshot_readers import INDEX_SLOT, node_name_of_slot
from homelab_autoscaler.runtime import Request, ServerClock
from homelab_autoscaler.runtime.controller.predicate import any_of, changed
from homelab_autoscaler.slot.depends_on import INDEX_HOST
from homelab_autoscaler.slot.device_conflicts import find_device_conflicts
from homelab_autoscaler.slot.job_identity import job_slot_name, slot_of_probe
from homelab_autoscaler.slot.power_cut import find_power_cut

if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

    from homelab_api.core import CoreNode, Job
    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_api.v2alpha1 import Group, NodeClaim, NodeReclaim
    from homelab_autoscaler.lifecycle.observation.cached_objects import CachedObjects
    from homelab_autoscaler.runtime import Lister, Manager

type Mapper[T] = Callable[[T], list[Request]]

freeze_or_power_cut_changed = changed(
    lambda group: group.metadata.annotations,
    find_power_cut,
    lambda group: find_power_cut(group) and group.status.conditions,  # They show when a freeze stops blocking shedding.
)
"""Drops updates of a Group that affect neither its freeze nor its power cut."""
_WAIT_CONDITIONS: Final = (GroupCondition.FROZEN, GroupCondition.MASS_FAILURE)
"""Nothing else signals that a freeze has expired, or that the other machines are back after a mass failure."""
pool_changed = any_of(
    freeze_or_power_cut_changed,
    changed(
        lambda group: (group.spec, group.deleting, group.status.manager_outages),
        lambda group: [entry for entry in group.status.conditions if entry.type in _WAIT_CONDITIONS],
    ),
)
"""Drops updates of a Group that no decision about its slots depends on. Its counters change with every boot."""


class EventMappers:
    """Mapping functions for `ControllerBuilder.watches`.

    In the type hints, `Node` is a slot and `CoreNode` is a Kubernetes node.
    """

    def __init__(self, cached: CachedObjects) -> None:
        self._cached = cached

    def slot(self, obj: Node | NodeReclaim) -> list[Request]:
        """Map a slot to itself, or a NodeReclaim to its slot, which has the same name."""
        return [Request(obj.namespace, obj.name)]

    def conflicting_slots(self, slot: Node) -> list[Request]:
        """Map a slot to the slots with the same node name or power device, which is a configuration error."""
        others = [conflict.other for conflict in find_device_conflicts(slot, self._cached.slots_for_device)]
        others += self._cached.slots_for_node(slot.spec.kubernetes_node_name)
        return [Request(other.namespace, other.name) for other in others if other.uid != slot.uid]

    def related_slots(self, slot: Node) -> list[Request]:
        """Map a slot to its hosts and its dependents."""
        dependents = self._cached.slots.by_index(INDEX_HOST, f"{slot.namespace}/{slot.name}")
        return [Request(slot.namespace, name) for name in (*slot.spec.depends_on, *(obj.name for obj in dependents))]

    def with_related[T](self, mapper: Mapper[T]) -> Mapper[T]:
        """Wrap a mapper to slots, so that it also returns their hosts and dependents."""
        return lambda obj: [
            *mapper(obj),
            *(other for slot in self._slots(obj, mapper) for other in self.related_slots(slot)),
        ]

    def slot_of_claim(self, claim: NodeClaim) -> list[Request]:
        """Map a claim to its slot."""
        return [Request(claim.namespace, claim.slot_name)]

    def slots_of_node(self, node: CoreNode) -> list[Request]:
        """Map a node to the slots that name it. More than one is a configuration error."""
        slots = self._cached.slots_for_node(node.name)
        return [Request(slot.namespace, slot.name) for slot in slots]

    def slot_of_job(self, job: Job) -> list[Request]:
        """Map a lifecycle Job to its slot. Probe Jobs are left out."""
        slot = job_slot_name(job)
        return [Request(job.namespace, slot)] if slot else []

    def slot_of_job_or_probe(self, job: Job) -> list[Request]:
        """Map a lifecycle Job, a probe, an activity check or a wake to its slot."""
        job_types = (names.JOB_TYPE_PROBE, names.JOB_TYPE_ACTIVITY, names.JOB_TYPE_WAKE)
        keys = [key for job_type in job_types for key in slot_of_probe(job, job_type)]
        probed = [Request(*key.split("/")) for key in keys]  # A key is `<namespace>/<name>`.
        return probed or self.slot_of_job(job)

    def slot_of_schedule(self, machine: ScheduledMachine) -> list[Request]:
        """Map a ScheduledMachine to its slot, if it has one."""
        return [Request(machine.namespace, machine.spec.slot_ref.name)] if machine.spec.slot_ref else []

    def slots_of_group(self, group: Group) -> list[Request]:
        """Map a Group to its slots."""
        slots = self._cached.slots_of_pool(group.namespace, group.name)
        return [Request(slot.namespace, slot.name) for slot in slots]

    def to_groups[T](self, mapper: Mapper[T]) -> Mapper[T]:
        """Wrap a mapper to slots, so that it returns their Groups."""
        return lambda obj: [Request(slot.namespace, slot.group) for slot in self._slots(obj, mapper) if slot.group]

    def to_nodes[T](self, mapper: Mapper[T]) -> Mapper[T]:
        """Wrap a mapper to slots, so that it returns their Kubernetes nodes."""
        return lambda obj: [Request("", name) for slot in self._slots(obj, mapper) for name in node_name_of_slot(slot)]

    def to_schedules[T](self, mapper: Mapper[T]) -> Mapper[T]:
        """Wrap a mapper to slots, so that it returns the ScheduledMachines that name them."""
        return lambda obj: [
            Request(machine.namespace, machine.name)
            for slot in mapper(obj)
            for machine in self._cached.schedules_of_slot(slot.namespace, slot.name)
        ]

    def to_claims[T](self, mapper: Mapper[T]) -> Mapper[T]:
        """Wrap a mapper to slots, so that it returns their claims, except those that only wait for their TTL.

        Those have their own requeue timer, and a busy slot has dozens of them.
        """
        return lambda obj: [claim for slot in mapper(obj) for claim in self._open_claims(slot)]

    def nodes_of_schedule(self, machine: ScheduledMachine) -> list[Request]:
        """Map a ScheduledMachine to the node of its slot or, if it has no slot, to its last known node."""
        if machine.spec.slot_ref is None:
            return [Request("", machine.status.node_ref.name)] if machine.status.node_ref else []
        return self.to_nodes(self.slot_of_schedule)(machine)

    def schedules_of_node(self, node: CoreNode) -> list[Request]:
        """Map a node to its ScheduledMachines, whether they use a slot or Cluster API."""
        of_cluster_api = (Request(obj.namespace, obj.name) for obj in self._cached.cluster_api_schedules(node.name))
        return [*self.to_schedules(self.slots_of_node)(node), *of_cluster_api]

    def _slots[T](self, obj: T, mapper: Mapper[T]) -> list[Node]:
        """Return the mapper's slots. The cache no longer has the pool and the node of a changed or deleted slot."""
        slots = (self._cached.slots.get(request.name, request.namespace) for request in mapper(obj))
        return [obj] if isinstance(obj, Node) else list(filter(None, slots))

    def _open_claims(self, request: Request) -> list[Request]:
        slot = self._cached.slots.get(request.name, request.namespace)
        claims = self._cached.claims.by_index(INDEX_SLOT, f"{request.namespace}/{request.name}")
        last_claim = slot.status.last_claim if slot else None
        return [Request(c.namespace, c.name) for c in claims if c.holds_machine or needs_summary(c, last_claim)]


def requeue_on_clock_jump(manager: Manager, objects: Lister[Any], enqueue: Callable[[Request], None]) -> None:
    """Reconcile all objects when the clock jumps. Their requeue delays can be days long, and used the old time."""

    def requeue_all(_: float) -> None:
        for obj in objects.list():
            enqueue(Request(obj.namespace, obj.name))

    if isinstance(manager.clock, ServerClock):
        manager.clock.on_jump(requeue_all)
