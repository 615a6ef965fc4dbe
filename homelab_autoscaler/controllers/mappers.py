"""Map watch events to reconcile requests for related objects. All lookups use cache indexes."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, TypeVar

from homelab_api import names
from homelab_api.v2alpha1 import GroupCondition
from homelab_autoscaler.claim.attempts import needs_summary
from homelab_autoscaler.lifecycle.observation.snapshot_readers import INDEX_SLOT, node_name_of_slot
from homelab_autoscaler.runtime import Request
from homelab_autoscaler.runtime.controller.predicate import any_of, changed
from homelab_autoscaler.slot.depends_on import INDEX_HOST
from homelab_autoscaler.slot.device_conflicts import find_device_conflicts
from homelab_autoscaler.slot.job_identity import job_slot_name, slot_of_probe
from homelab_autoscaler.slot.power_cut import find_power_cut

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.core import CoreNode, Job
    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
    from homelab_autoscaler.lifecycle.observation.cached_objects import CachedObjects

T = TypeVar("T")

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

    def with_related(self, mapper: Callable[[T], list[Request]]) -> Callable[[T], list[Request]]:
        """Wrap a mapper to slots, so that it also returns their hosts and dependents."""

        def extended_mapper(obj: T) -> list[Request]:
            requests = mapper(obj)
            slots = filter(None, (self._cached.slots.get(entry.name, entry.namespace) for entry in requests))
            return [*requests, *(related for slot in slots for related in self.related_slots(slot))]

        return extended_mapper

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

    def claims_of_slot(self, slot: Node | NodeReclaim) -> list[Request]:
        """Map a slot or its NodeReclaim to the slot's claims."""
        return self._claims_of([Request(slot.namespace, slot.name)])

    def claims_of_node(self, node: CoreNode) -> list[Request]:
        """Map a node to the claims of its slots."""
        return self._claims_of(self.slots_of_node(node))

    def claims_of_job(self, job: Job) -> list[Request]:
        """Map a lifecycle Job to the claims of its slot."""
        return self._claims_of(self.slot_of_job(job))

    def claims_of_group(self, group: Group) -> list[Request]:
        """Map a Group to the claims of its slots."""
        return self._claims_of(self.slots_of_group(group))

    def group_of_slot(self, slot: Node) -> list[Request]:
        """Map a slot to its Group."""
        return [Request(slot.namespace, slot.group)] if slot.group else []

    def group_of_claim(self, claim: NodeClaim) -> list[Request]:
        """Map a claim to the Group of its slot."""
        slot = self._cached.slots.get(claim.slot_name, claim.namespace)
        return self.group_of_slot(slot) if slot else []

    def groups_of_node(self, node: CoreNode) -> list[Request]:
        """Map a node to the Groups of its slots."""
        slots = self._cached.slots_for_node(node.name)
        return [Request(slot.namespace, slot.group) for slot in slots if slot.group]

    def nodes_of_slot(self, slot: Node) -> list[Request]:
        """Map a slot to its Kubernetes node."""
        return [Request(namespace="", name=name) for name in node_name_of_slot(slot)]

    def nodes_of_reclaim(self, reclaim: NodeReclaim) -> list[Request]:
        """Map a NodeReclaim to the Kubernetes node of its slot."""
        slot = self._cached.slots.get(reclaim.name, reclaim.namespace)
        return self.nodes_of_slot(slot) if slot else []

    def nodes_of_schedule(self, machine: ScheduledMachine) -> list[Request]:
        """Map a ScheduledMachine to the node of its slot or, if it has no slot, to its last known node."""
        if machine.spec.slot_ref is None:
            return [Request(namespace="", name=machine.status.node_ref.name)] if machine.status.node_ref else []
        slot = self._cached.slots.get(machine.spec.slot_ref.name, machine.namespace)
        return self.nodes_of_slot(slot) if slot else []

    def schedules_of_slot(self, slot: Node | NodeReclaim) -> list[Request]:
        """Map a slot or its NodeReclaim to the ScheduledMachines that name the slot."""
        return self._schedules_of([Request(slot.namespace, slot.name)])

    def schedules_of_group(self, group: Group) -> list[Request]:
        """Map a Group to the ScheduledMachines of its slots."""
        return self._schedules_of(self.slots_of_group(group))

    def schedules_of_same_slot(self, machine: ScheduledMachine) -> list[Request]:
        """Map a ScheduledMachine to the others for its slot, so that one of them owns the slot after its deletion."""
        siblings = self._schedules_of(self.slot_of_schedule(machine))
        return [other for other in siblings if other.name != machine.name]

    def schedules_of_claim(self, claim: NodeClaim) -> list[Request]:
        """Map a claim to the ScheduledMachines of its slot."""
        return self._schedules_of(self.slot_of_claim(claim))

    def schedules_of_node(self, node: CoreNode) -> list[Request]:
        """Map a node to its ScheduledMachines, whether they use a slot or Cluster API."""
        return [*self._schedules_of(self.slots_of_node(node)), *self.cluster_api_schedules_of_node(node.name)]

    def cluster_api_schedules_of_node(self, node_name: str) -> list[Request]:
        """Map a node name to the ScheduledMachines that use Cluster API and last had that node."""
        machines = self._cached.cluster_api_schedules(node_name)
        return [Request(machine.namespace, machine.name) for machine in machines]

    def schedules_of_job(self, job: Job) -> list[Request]:
        """Map a lifecycle Job to the ScheduledMachines of its slot."""
        return self._schedules_of(self.slot_of_job(job))

    def _schedules_of(self, slots: list[Request]) -> list[Request]:
        return [
            Request(machine.namespace, machine.name)
            for slot in slots
            for machine in self._cached.schedules_of_slot(slot.namespace, slot.name)
        ]

    def _claims_of(self, slots: list[Request]) -> list[Request]:
        """Map slots to their claims, except for terminal claims that only wait to be deleted after their TTL.

        Those have their own requeue timer, and a busy slot has dozens of them. A terminal claim is still included while
        it has the finalizer or has yet to be summarized in the slot's `status.lastClaim`.
        """
        requests = []
        for request in slots:
            slot = self._cached.slots.get(request.name, request.namespace)
            last_claim = slot.status.last_claim if slot else None
            requests += [
                Request(claim.namespace, claim.name)
                for claim in self._cached.claims.by_index(INDEX_SLOT, f"{request.namespace}/{request.name}")
                if claim.holds_machine or needs_summary(claim, last_claim)
            ]
        return requests
