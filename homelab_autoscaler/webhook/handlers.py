"""Builds the webhook's handlers and connects them to the manager's caches.

The caches can be stale, for example when `kubectl apply` creates a slot and its claim together, or when a user replaces
a claim. A request that fails validation against the caches is therefore validated again with uncached reads, and that
result is final.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, TypeVar

from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from homelab_api.meta import KubeObject
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.claim.lookup import list_claims_for_slots
from homelab_autoscaler.lifecycle.snapshot_readers import INDEX_SCHEDULED_SLOT, slot_of_scheduled_machine
from homelab_autoscaler.runtime import NotFoundError
from homelab_autoscaler.runtime.webhook import NotReadyError, allow
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.schedule.slot_schedule import SlotSchedules
from homelab_autoscaler.webhook.claims import ClaimValidator
from homelab_autoscaler.webhook.reclaims import ReclaimValidator
from homelab_autoscaler.webhook.scheduled_machines import ScheduledMachineValidator
from homelab_autoscaler.webhook.slots import GroupValidator, SlotValidator

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from homelab_autoscaler.pod_policy import PodPolicy
    from homelab_autoscaler.runtime import Client, Manager
    from homelab_autoscaler.runtime.cache import Cache
    from homelab_autoscaler.runtime.webhook import AdmissionHandler, AdmissionRequest, Decision

T = TypeVar("T", bound=KubeObject)

WEBHOOK_CONFIGURATION_NAME: Final = "homelab-autoscaler"
"""Name of the ValidatingWebhookConfiguration."""
PATH_CLAIMS: Final = "/validate-nodeclaims"
PATH_SLOTS: Final = "/validate-nodes"
PATH_GROUPS: Final = "/validate-groups"
PATH_RECLAIMS: Final = "/validate-nodereclaims"
PATH_MACHINES: Final = "/validate-scheduledmachines"


def build_handlers(
    manager: Manager,
    policy: PodPolicy,
    manager_user: str,
    watch_namespace: str | None = None,
    *,
    by_slot: str,
    by_node: str,
    by_group: str,
) -> dict[str, AdmissionHandler]:
    """Return the admission handlers by URL path, for the runtime's WebhookServer.

    Args:
        manager: Its cache must have informers for slots, Groups, claims and ScheduledMachines.
        policy: Restricts what the pods of a slot may refer to.
        manager_user: The manager's user name on the API server.
        watch_namespace: The only namespace that the manager watches, or None for all.
        by_slot: Name of the claim index keyed by `<namespace>/<slot>`.
        by_node: Name of the slot index keyed by Kubernetes node name.
        by_group: Name of the slot index keyed by `<namespace>/<group>`.
    """
    slots, groups, claims = manager.cache.lister(Node), manager.cache.lister(Group), manager.cache.lister(NodeClaim)
    machines = manager.cache.lister(ScheduledMachine)
    cached = _Lookups(
        get_slot=lambda namespace, name: slots.get(name, namespace),
        get_group=lambda namespace, name: groups.get(name, namespace),
        claims_of_slot=lambda namespace, name: claims.by_index(by_slot, f"{namespace}/{name}"),
        slots_of_node=lambda node: slots.by_index(by_node, node),
        slots_of_group=lambda namespace, name: slots.by_index(by_group, f"{namespace}/{name}"),
        schedules_of_slot=lambda namespace, name: machines.by_index(INDEX_SCHEDULED_SLOT, f"{namespace}/{name}"),
    )
    client = manager.client
    uncached = _Lookups(
        get_slot=lambda namespace, name: _get_or_none(client, Node, namespace, name),
        get_group=lambda namespace, name: _get_or_none(client, Group, namespace, name),
        claims_of_slot=lambda namespace, name: list_claims_for_slots(client, namespace, {name}),
        slots_of_node=lambda node: (
            slot for slot in client.list(Node, watch_namespace).items if slot.spec.kubernetes_node_name == node
        ),
        slots_of_group=lambda namespace, name: (
            slot for slot in client.list(Node, namespace).items if slot.group == name
        ),
        schedules_of_slot=lambda namespace, name: (
            machine
            for machine in client.list(ScheduledMachine, namespace).items
            if f"{namespace}/{name}" in slot_of_scheduled_machine(machine)
        ),
    )

    schedules = SlotSchedules(ScheduleStateCache())

    def is_reclaimed(namespace: str, name: str) -> bool:
        # Only needed when a slot's node name changes, which is rare enough for an uncached read.
        return _get_or_none(client, NodeReclaim, namespace, name) is not None

    def validators(lookups: _Lookups) -> dict[str, AdmissionHandler]:
        return {
            PATH_CLAIMS: ClaimValidator(
                lookups.get_slot,
                lookups.claims_of_slot,
                lambda namespace, name: schedules.closed_reason(
                    lookups.schedules_of_slot(namespace, name), manager.clock.now()
                ),
                manager_user,
                manager.clock.now,
            ),
            PATH_SLOTS: SlotValidator(
                lookups.get_group, lookups.slots_of_node, lookups.claims_of_slot, policy, is_reclaimed
            ),
            PATH_GROUPS: GroupValidator(lookups.slots_of_group),
            PATH_RECLAIMS: ReclaimValidator(client, lookups.get_slot, manager_user),
            PATH_MACHINES: ScheduledMachineValidator(lookups.get_slot, lookups.schedules_of_slot, manager_user),
        }

    uncached_validators = validators(uncached)
    return {
        path: _ConfirmingHandler(validator, uncached_validators[path], manager.cache, watch_namespace)
        for path, validator in validators(cached).items()
    }


@dataclass(frozen=True, slots=True)
class _Lookups:
    """The lookup functions that the validators use, either all cached or all uncached.

    Attributes:
        get_slot: Returns a slot by namespace and name, or None.
        get_group: Returns a Group by namespace and name, or None.
        claims_of_slot: Returns the claims of a slot, given its namespace and name.
        slots_of_node: Returns the slots that refer to a Kubernetes node name.
        slots_of_group: Returns the slots of a Group, given its namespace and name.
        schedules_of_slot: Returns the ScheduledMachines of a slot, given its namespace and name.
    """

    get_slot: Callable[[str, str], Node | None]
    get_group: Callable[[str, str], Group | None]
    claims_of_slot: Callable[[str, str], Iterable[NodeClaim]]
    slots_of_node: Callable[[str], Iterable[Node]]
    slots_of_group: Callable[[str, str], Iterable[Node]]
    schedules_of_slot: Callable[[str, str], Iterable[ScheduledMachine]]


def _get_or_none(client: Client, kind: type[T], namespace: str, name: str) -> T | None:
    try:
        return client.get(kind, name, namespace)
    except NotFoundError:
        return None


class _ConfirmingHandler:
    """Validates against the caches and confirms every rejection with uncached reads.

    Stale data therefore never causes a rejection. It can let an invalid request through, so the controllers enforce the
    rules as well. Requests in a namespace that the manager does not watch are allowed with a warning.
    """

    def __init__(
        self,
        cached_validator: AdmissionHandler,
        uncached_validator: AdmissionHandler,
        cache: Cache,
        namespace: str | None,
    ) -> None:
        self._cached_validator = cached_validator
        self._uncached_validator = uncached_validator
        self._cache = cache
        self._namespace = namespace

    def __call__(self, request: AdmissionRequest) -> Decision:
        """Validate an admission request.

        Raises:
            NotReadyError: The caches have not synced yet.
        """
        if self._namespace is not None and request.namespace != self._namespace:
            return allow(
                f'the manager serves namespace "{self._namespace}" only: in "{request.namespace}" nothing will happen'
            )
        unsynced = self._cache.unsynced()
        if unsynced:
            raise NotReadyError(f"not listed yet: {', '.join(unsynced)}")
        decision = self._cached_validator(request)
        return decision if decision.allowed else self._uncached_validator(request)
