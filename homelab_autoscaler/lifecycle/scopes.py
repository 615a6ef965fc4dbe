"""Where scopes come from: the caches for a pass, the API server for the second read before a power command.

Both give the same `SlotScope`, so that the same question is asked of both.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Protocol, TypeVar

from homelab_api.core import CoreNode, Job
from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from homelab_api.meta import KubeObject
from homelab_api.v2alpha1 import ClaimPhase, Group, Node, NodeClaim, NodeReclaim, PowerState
from homelab_autoscaler.claim.job_identity import slot_name
from homelab_autoscaler.claim.of_slot import claims_of_slots
from homelab_autoscaler.claim.owner_request import request_of
from homelab_autoscaler.lifecycle.pulse import KubeletPulse, Pulse
from homelab_autoscaler.lifecycle.scope import SlotScope, accountable, recorded_node_name
from homelab_autoscaler.lifecycle.slot_jobs import jobs_of_slot, recorded_names
from homelab_autoscaler.phase import owning_claim, power
from homelab_autoscaler.runtime import KindNotServedError, NotFoundError

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_autoscaler.lifecycle.which_machine import Machines
    from homelab_autoscaler.runtime import Cache, Client, Clock

T = TypeVar("T", bound=KubeObject)

INDEX_SLOT: Final = "slot"
"""Index of claims and Jobs: `<namespace>/<slot>`."""
INDEX_NODE_NAME: Final = "kubernetes-node-name"
"""Index of slots: the Kubernetes node that a slot names."""
INDEX_MACHINE_NODE: Final = "machine-node"
"""Index of ScheduledMachines without a slot: the node that was last seen of their machine. A hint, and no proof."""
INDEX_SCHEDULED_SLOT: Final = "scheduled-slot"
"""Index of ScheduledMachines: `<namespace>/<slot>`."""
INDEX_GROUP: Final = "group"
"""Index of slots: `<namespace>/<group>`."""


def slot_of_claim(claim: NodeClaim) -> Iterable[str]:
    """Index key of a claim: the slot that its spec names, and nothing else."""
    return (f"{claim.namespace}/{claim.slot_name}",)


def slot_of_job(job: Job) -> Iterable[str]:
    """Index key of a lifecycle Job; other people's Jobs have none."""
    slot = slot_name(job)
    return (f"{job.namespace}/{slot}",) if slot else ()


def slot_of_machine(machine: ScheduledMachine) -> Iterable[str]:
    """Index key of a ScheduledMachine: the slot that it names; one of Cluster API has none."""
    return (f"{machine.namespace}/{machine.spec.slot_ref.name}",) if machine.spec.slot_ref else ()


def node_of_machine(machine: ScheduledMachine) -> Iterable[str]:
    """Index key of a ScheduledMachine without a slot: its machine's node, as far as that is known."""
    known = machine.status.node_ref
    return (known.name,) if machine.spec.slot_ref is None and known is not None else ()


def node_name_of_slot(slot: Node) -> Iterable[str]:
    """Index key of a slot: the Kubernetes node it names."""
    return (slot.spec.kubernetes_node_name,)


def group_of_slot(slot: Node) -> Iterable[str]:
    """Index key of a slot: its group."""
    return (f"{slot.namespace}/{slot.group}",) if slot.group else ()


class Scopes(Protocol):
    """A source of scopes."""

    def read(self, namespace: str, name: str) -> SlotScope | None:
        """The scope of a slot; None if there is no such slot."""


def read_pulse(pulse: KubeletPulse, owner: NodeClaim | None, node: CoreNode | None) -> Pulse:
    """The kubelet is asked only where somebody looks at the answer: nobody wants the machine, or a ready claim does.

    Never where the node is Ready. A machine that is off and nobody's has no request at rest.
    """
    if power(node) is PowerState.ON:
        return Pulse.UNKNOWN
    if owner is not None and owner.wants_machine and owner.phase is not ClaimPhase.READY:
        return Pulse.UNKNOWN
    return pulse.read(node, closely=owner is not None)


class CachedScopes:
    """Scopes from the caches: what a pass works with. May lag behind the API server."""

    def __init__(
        self,
        cache: Cache,
        pulse: KubeletPulse,
        clock: Clock,
        off_settle: float,
        machines: Machines,
        *,
        watching: bool = False,
    ) -> None:
        self._watching = watching
        self._machines = machines
        self._slots = cache.lister(Node)
        self._groups = cache.lister(Group)
        self._claims = cache.lister(NodeClaim)
        self._reclaims = cache.lister(NodeReclaim)
        self._nodes = cache.lister(CoreNode)
        self._jobs = cache.lister(Job)
        self._schedules = cache.lister(ScheduledMachine)
        self._pulse = pulse
        self._clock = clock
        self._off_settle = off_settle

    def read(self, namespace: str, name: str) -> SlotScope | None:
        """See Scopes."""
        slot = self._slots.get(name, namespace)
        if slot is None:
            return None
        claims = tuple(self._claims.by_index(INDEX_SLOT, f"{namespace}/{name}"))
        owner = accountable(owning_claim(claims))
        node = self._nodes.get(recorded_node_name(owner, slot))
        return SlotScope(
            slot=slot,
            group=self._groups.get(slot.group, namespace) if slot.group else None,
            claims=claims,
            reclaim=self._reclaims.get(name, namespace),
            node=node,
            jobs=tuple(self._jobs.by_index(INDEX_SLOT, f"{namespace}/{name}")),
            pulse=read_pulse(self._pulse, owner, node),
            now=self._clock.now(),
            off_settle=self._off_settle,
            which=self._machines.judge(slot, node),
            schedules=tuple(self._schedules.by_index(INDEX_SCHEDULED_SLOT, f"{namespace}/{name}")),
            watching=self._watching,
        )

    def orphan(self, namespace: str, name: str) -> NodeReclaim | None:
        """The NodeReclaim of this name, of a slot that is not there; None where there is the slot, or no veto."""
        return self._reclaims.get(name, namespace) if self._slots.get(name, namespace) is None else None


class LiveScopes:
    """Scopes from the API server itself: the second read. Costs a handful of requests; used before power commands.

    Args:
        client: to read with.
        pulse: of kubelets.
        clock: the manager's.
        off_settle: see SlotScope.
        machines: what is known of the machines of all slots, which no single read tells.
        watching: see SlotScope.
    """

    def __init__(
        self,
        client: Client,
        pulse: KubeletPulse,
        clock: Clock,
        off_settle: float,
        machines: Machines,
        *,
        watching: bool = False,
    ) -> None:
        self._watching = watching
        self._client = client
        self._machines = machines
        self._pulse = pulse
        self._clock = clock
        self._off_settle = off_settle

    def read(self, namespace: str, name: str) -> SlotScope | None:
        """See Scopes. The reclaim is read last: one that was created before that moment is seen."""
        slot = self._optional(Node, name, namespace)
        if slot is None:
            return None
        claims = tuple(claims_of_slots(self._client, namespace, {name}))
        owner = accountable(owning_claim(claims))
        node = self._optional(CoreNode, recorded_node_name(owner, slot), None)
        jobs = jobs_of_slot(self._client, slot, recorded_names(slot, claims))
        asked = request_of(node) is not None and not slot.spec.kill_if_commands
        return SlotScope(
            slot=slot,
            group=self._optional(Group, slot.group, namespace) if slot.group else None,
            claims=claims,
            node=node,
            jobs=tuple(jobs),
            pulse=read_pulse(self._pulse, owner, node),
            reclaim=self._optional(NodeReclaim, name, namespace),
            now=self._clock.now(),
            off_settle=self._off_settle,
            which=self._machines.judge(slot, node),
            schedules=tuple(self._schedules_of(slot)) if asked else (),
            watching=self._watching,
        )

    def _schedules_of(self, slot: Node) -> list[ScheduledMachine]:
        """Asked for only where a schedule alone can say whether the request on the node counts."""
        try:
            found = self._client.list(ScheduledMachine, slot.namespace).items
        except KindNotServedError:
            return []
        return [machine for machine in found if f"{slot.namespace}/{slot.name}" in slot_of_machine(machine)]

    def _optional(self, kind: type[T], name: str, namespace: str | None) -> T | None:
        try:
            return self._client.get(kind, name, namespace)
        except NotFoundError:
            return None
