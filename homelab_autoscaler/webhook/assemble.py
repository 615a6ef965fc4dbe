"""The webhook's handlers by path, over the manager's caches.

A cache may lag behind: `kubectl apply` sends a slot and its claim in one breath, and a person deletes a claim and makes
the next one. So what the caches refuse is judged once more by what the API server has now, and only that counts.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, TypeVar

from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from homelab_api.meta import KubeObject
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.claim.of_slot import claims_of_slots
from homelab_autoscaler.lifecycle.scopes import INDEX_SCHEDULED_SLOT, slot_of_machine
from homelab_autoscaler.runtime import NotFoundError
from homelab_autoscaler.runtime.webhook import NotReadyError, allow
from homelab_autoscaler.schedule.of_slot import SlotHours
from homelab_autoscaler.schedule.reading import Readings
from homelab_autoscaler.webhook.claims import ClaimAdmission
from homelab_autoscaler.webhook.machines import ScheduledMachineAdmission
from homelab_autoscaler.webhook.reclaims import ReclaimAdmission
from homelab_autoscaler.webhook.slots import GroupAdmission, SlotAdmission

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from homelab_autoscaler.pod_policy import PodPolicy
    from homelab_autoscaler.runtime import Client, Manager
    from homelab_autoscaler.runtime.cache import Cache
    from homelab_autoscaler.runtime.webhook import AdmissionHandler, AdmissionRequest, Decision

T = TypeVar("T", bound=KubeObject)

CONFIGURATION: Final = "homelab-autoscaler"
"""Name of the ValidatingWebhookConfiguration."""
PATH_CLAIMS: Final = "/validate-nodeclaims"
PATH_SLOTS: Final = "/validate-nodes"
PATH_GROUPS: Final = "/validate-groups"
PATH_RECLAIMS: Final = "/validate-nodereclaims"
PATH_MACHINES: Final = "/validate-scheduledmachines"


def handlers(
    manager: Manager,
    policy: PodPolicy,
    manager_user: str,
    served: str | None = None,
    *,
    by_slot: str,
    by_node: str,
    by_group: str,
) -> dict[str, AdmissionHandler]:
    """The handlers, to be served by the runtime's WebhookServer.

    Args:
        manager: its caches must have informers for slots, groups and claims.
        policy: what pods of slots may name.
        manager_user: the user that the manager acts as.
        served: the only namespace that the manager serves; None for all.
        by_slot: name of the claims' index by `<namespace>/<slot>`.
        by_node: name of the slots' index by Kubernetes node.
        by_group: name of the slots' index by `<namespace>/<group>`.
    """
    slots, groups, claims = manager.cache.lister(Node), manager.cache.lister(Group), manager.cache.lister(NodeClaim)
    machines = manager.cache.lister(ScheduledMachine)
    cached = _Facts(
        slot=lambda namespace, name: slots.get(name, namespace),
        group_of=lambda namespace, name: groups.get(name, namespace),
        claims_of=lambda namespace, name: claims.by_index(by_slot, f"{namespace}/{name}"),
        slots_of_node=lambda node: slots.by_index(by_node, node),
        slots_of_group=lambda namespace, name: slots.by_index(by_group, f"{namespace}/{name}"),
        machines_of=lambda namespace, name: machines.by_index(INDEX_SCHEDULED_SLOT, f"{namespace}/{name}"),
    )
    client = manager.client
    live = _Facts(
        slot=lambda namespace, name: _present(client, Node, namespace, name),
        group_of=lambda namespace, name: _present(client, Group, namespace, name),
        claims_of=lambda namespace, name: claims_of_slots(client, namespace, {name}),
        slots_of_node=lambda node: (
            slot for slot in client.list(Node, served).items if slot.spec.kubernetes_node_name == node
        ),
        slots_of_group=lambda namespace, name: (
            slot for slot in client.list(Node, namespace).items if slot.group == name
        ),
        machines_of=lambda namespace, name: (
            machine
            for machine in client.list(ScheduledMachine, namespace).items
            if f"{namespace}/{name}" in slot_of_machine(machine)
        ),
    )

    hours = SlotHours(Readings())

    def held(namespace: str, name: str) -> bool:
        # Asked only when a slot is to name another node, which is rare enough for the API server.
        return _present(client, NodeReclaim, namespace, name) is not None

    def judges(facts: _Facts) -> dict[str, AdmissionHandler]:
        return {
            PATH_CLAIMS: ClaimAdmission(
                facts.slot,
                facts.claims_of,
                lambda namespace, name: hours.closed(facts.machines_of(namespace, name), manager.clock.now()),
                manager_user,
                manager.clock.now,
            ),
            PATH_SLOTS: SlotAdmission(facts.group_of, facts.slots_of_node, facts.claims_of, policy, held),
            PATH_GROUPS: GroupAdmission(facts.slots_of_group),
            PATH_RECLAIMS: ReclaimAdmission(client, facts.slot, manager_user),
            PATH_MACHINES: ScheduledMachineAdmission(facts.slot, facts.machines_of, manager_user),
        }

    by_server = judges(live)
    return {path: _Careful(judge, by_server[path], manager.cache, served) for path, judge in judges(cached).items()}


@dataclass(frozen=True, slots=True)
class _Facts:
    """What the judges look up, from one source.

    Attributes:
        slot: the slot of a namespace and name, None if there is none.
        group_of: the Group of a namespace and name, if there is one.
        claims_of: every claim that names the slot of a namespace and name.
        slots_of_node: every slot that names a Kubernetes node.
        slots_of_group: every slot of the Group of a namespace and name.
        machines_of: every ScheduledMachine that names the slot of a namespace and name.
    """

    slot: Callable[[str, str], Node | None]
    group_of: Callable[[str, str], Group | None]
    claims_of: Callable[[str, str], Iterable[NodeClaim]]
    slots_of_node: Callable[[str], Iterable[Node]]
    slots_of_group: Callable[[str, str], Iterable[Node]]
    machines_of: Callable[[str, str], Iterable[ScheduledMachine]]


def _present(client: Client, kind: type[T], namespace: str, name: str) -> T | None:
    try:
        return client.get(kind, name, namespace)
    except NotFoundError:
        return None


class _Careful:
    """Judges only what the caches can tell: not before their first list, and not for namespaces without one.

    Guarantee: nothing is refused for a fact that the API server does not have at that moment. Non-guarantee: something
    may be let through that the server knows better about; the controllers hold the rules as well.
    """

    def __init__(
        self, judge: AdmissionHandler, by_server: AdmissionHandler, cache: Cache, namespace: str | None
    ) -> None:
        self._judge = judge
        self._by_server = by_server
        self._cache = cache
        self._namespace = namespace

    def __call__(self, request: AdmissionRequest) -> Decision:
        """One review.

        Raises:
            NotReadyError: the first lists are not there yet.
        """
        if self._namespace is not None and request.namespace != self._namespace:
            return allow(
                f'the manager serves namespace "{self._namespace}" only: in "{request.namespace}" nothing will happen'
            )
        missing = self._cache.unsynced()
        if missing:
            raise NotReadyError(f"not listed yet: {', '.join(missing)}")
        decision = self._judge(request)
        return decision if decision.allowed else self._by_server(request)
