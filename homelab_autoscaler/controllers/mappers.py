"""Which slots, claims and groups an event of another object wakes. Every look-up goes through an index."""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_autoscaler.claim.attempts import undigested
from homelab_autoscaler.claim.job_identity import slot_name
from homelab_autoscaler.lifecycle.probes import slot_of_probe
from homelab_autoscaler.lifecycle.scopes import (
    INDEX_GROUP,
    INDEX_MACHINE_NODE,
    INDEX_NODE_NAME,
    INDEX_SCHEDULED_SLOT,
    INDEX_SLOT,
    slot_of_machine,
)
from homelab_autoscaler.runtime import Request

if TYPE_CHECKING:
    from homelab_api.core import CoreNode, Job
    from homelab_api.fivespot.v1alpha1 import ScheduledMachine
    from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
    from homelab_autoscaler.lifecycle.which_machine import Twins
    from homelab_autoscaler.runtime import Lister


class Mappers:
    """Functions from objects to requests, for the builder."""

    def __init__(
        self, slots: Lister[Node], claims: Lister[NodeClaim], machines: Lister[ScheduledMachine], twins: Twins
    ) -> None:
        self._slots = slots
        self._claims = claims
        self._machines = machines
        self._twins = twins

    # --- to slots -------------------------------------------------------------------------------------------------

    def slot(self, slot: Node) -> list[Request]:
        """A slot itself."""
        return [Request(slot.namespace, slot.name)]

    def slot_of_claim(self, claim: NodeClaim) -> list[Request]:
        """The slot that a claim names."""
        return [Request(claim.namespace, claim.slot_name)]

    def slots_of_node(self, node: CoreNode) -> list[Request]:
        """The slots that name a node: one, unless somebody made a mistake."""
        found = self._slots.by_index(INDEX_NODE_NAME, node.name)
        return [Request(slot.namespace, slot.name) for slot in found]

    def slots_of_node_and_twins(self, node: CoreNode) -> list[Request]:
        """The same, and those of another node that has just begun or ceased to look like the same machine."""
        twins = sorted(self._twins.of(node))
        found = [slot for name in twins for slot in self._slots.by_index(INDEX_NODE_NAME, name)]
        return [*self.slots_of_node(node), *(Request(slot.namespace, slot.name) for slot in found)]

    def slot_of_job(self, job: Job) -> list[Request]:
        """The slot of a lifecycle Job."""
        slot = slot_name(job)
        return [Request(job.namespace, slot)] if slot else []

    def slot_of_any_job(self, job: Job) -> list[Request]:
        """The slot of a lifecycle Job, or of one that asks its device."""
        probed = [Request(*key.split("/")) for key in slot_of_probe(job)]
        return probed or self.slot_of_job(job)

    def slot_of_reclaim(self, reclaim: NodeReclaim) -> list[Request]:
        """The slot that is held."""
        return [Request(reclaim.namespace, reclaim.name)]

    def slots_of_group(self, group: Group) -> list[Request]:
        """The slots of a pool."""
        found = self._slots.by_index(INDEX_GROUP, f"{group.namespace}/{group.name}")
        return [Request(slot.namespace, slot.name) for slot in found]

    # --- to claims ------------------------------------------------------------------------------------------------

    def claims_of_slot(self, slot: Node) -> list[Request]:
        """The claims of a slot."""
        return self._claims_of([Request(slot.namespace, slot.name)])

    def claims_of_node(self, node: CoreNode) -> list[Request]:
        """The claims behind a node."""
        return self._claims_of(self.slots_of_node(node))

    def claims_of_job(self, job: Job) -> list[Request]:
        """The claims of a Job's slot."""
        return self._claims_of(self.slot_of_job(job))

    def claims_of_reclaim(self, reclaim: NodeReclaim) -> list[Request]:
        """The claims of a held slot."""
        return self._claims_of([Request(reclaim.namespace, reclaim.name)])

    def claims_of_group(self, group: Group) -> list[Request]:
        """The claims of a pool."""
        return self._claims_of(self.slots_of_group(group))

    # --- to groups ------------------------------------------------------------------------------------------------

    def group_of_slot(self, slot: Node) -> list[Request]:
        """The pool of a slot."""
        return [Request(slot.namespace, slot.group)] if slot.group else []

    def group_of_claim(self, claim: NodeClaim) -> list[Request]:
        """The pool whose numbers a claim changes."""
        slot = self._slots.get(claim.slot_name, claim.namespace)
        return self.group_of_slot(slot) if slot else []

    def groups_of_node(self, node: CoreNode) -> list[Request]:
        """The pool whose numbers a node changes."""
        found = self._slots.by_index(INDEX_NODE_NAME, node.name)
        return [Request(slot.namespace, slot.group) for slot in found if slot.group]

    # --- to nodes -------------------------------------------------------------------------------------------------

    def nodes_of_slot(self, slot: Node) -> list[Request]:
        """The Kubernetes node that a slot names."""
        return [Request("", slot.spec.kubernetes_node_name)]

    def nodes_of_reclaim(self, reclaim: NodeReclaim) -> list[Request]:
        """The node of a held slot."""
        slot = self._slots.get(reclaim.name, reclaim.namespace)
        return self.nodes_of_slot(slot) if slot else []

    def nodes_of_machine(self, machine: ScheduledMachine) -> list[Request]:
        """The node of the slot that a ScheduledMachine names; without a slot, the one that it had last."""
        if machine.spec.slot_ref is None:
            return [Request("", machine.status.node_ref.name)] if machine.status.node_ref else []
        slot = self._slots.get(machine.spec.slot_ref.name, machine.namespace)
        return self.nodes_of_slot(slot) if slot else []

    # --- to ScheduledMachines -------------------------------------------------------------------------------------

    def machines_of_slot(self, slot: Node) -> list[Request]:
        """The ScheduledMachines that name a slot."""
        return self._machines_of([Request(slot.namespace, slot.name)])

    def machines_of_same_slot(self, machine: ScheduledMachine) -> list[Request]:
        """Those that name the same slot: when one goes, it is the next one's."""
        found = [
            other for key in slot_of_machine(machine) for other in self._machines.by_index(INDEX_SCHEDULED_SLOT, key)
        ]
        return [Request(other.namespace, other.name) for other in found if other.name != machine.name]

    def machines_of_claim(self, claim: NodeClaim) -> list[Request]:
        """The ScheduledMachines of a claim's slot."""
        return self._machines_of(self.slot_of_claim(claim))

    def machines_of_node(self, node: CoreNode) -> list[Request]:
        """The ScheduledMachines behind a node, with a slot and without one."""
        return [*self._machines_of(self.slots_of_node(node)), *self.machines_without_slot(node.name)]

    def machines_without_slot(self, node: str) -> list[Request]:
        """The ScheduledMachines of Cluster API whose machine was last seen as that node."""
        found = self._machines.by_index(INDEX_MACHINE_NODE, node)
        return [Request(machine.namespace, machine.name) for machine in found]

    def machines_of_job(self, job: Job) -> list[Request]:
        """The ScheduledMachines of a Job's slot."""
        return self._machines_of(self.slot_of_job(job))

    def machines_of_reclaim(self, reclaim: NodeReclaim) -> list[Request]:
        """The ScheduledMachines of a held slot."""
        return self._machines_of(self.slot_of_reclaim(reclaim))

    def _machines_of(self, slots: list[Request]) -> list[Request]:
        return [
            Request(machine.namespace, machine.name)
            for slot in slots
            for machine in self._machines.by_index(INDEX_SCHEDULED_SLOT, f"{slot.namespace}/{slot.name}")
        ]

    def _claims_of(self, slots: list[Request]) -> list[Request]:
        """Not those that only wait to be collected: each has its timer, and a busy slot has dozens of them."""
        woken = []
        for request in slots:
            slot = self._slots.get(request.name, request.namespace)
            last = slot.status.last_claim if slot else None
            woken += [
                Request(claim.namespace, claim.name)
                for claim in self._claims.by_index(INDEX_SLOT, f"{request.namespace}/{request.name}")
                if claim.live or claim.committed or undigested(claim, last)
            ]
        return woken
