"""Builds the webhook's handlers and connects them to the manager's caches.

The caches can be stale, for example when `kubectl apply` creates a slot and its claim together, or when a user replaces
a claim. A request that fails validation against the caches is therefore validated again with uncached reads, and that
result is final.
"""

from contextlib import suppress
from functools import cached_property, partial
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.claim.lookup import list_claims_for_slots
from homelab_autoscaler.lifecycle.observation.snapshot_readers import (
    INDEX_GROUP,
    INDEX_NODE_NAME,
    INDEX_SCHEDULED_SLOT,
    INDEX_SLOT,
    slot_of_scheduled_machine,
)
from homelab_autoscaler.runtime import ApiError, get_or_none
from homelab_autoscaler.runtime.webhook import NotReadyError, allow
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.schedule.slot_schedule import SlotSchedules
from homelab_autoscaler.slot.allowed_probes import AllowedProbes
from homelab_autoscaler.slot.device_conflicts import INDEX_POWER_DEVICE, index_by_device
from homelab_autoscaler.slot.leftovers import MIGRATE_HINT
from homelab_autoscaler.webhook.claims import ClaimValidator
from homelab_autoscaler.webhook.nodes import wait_for_taints
from homelab_autoscaler.webhook.reclaims import ReclaimValidator
from homelab_autoscaler.webhook.scheduled_machines import ScheduledMachineValidator, validate_time_based_schedule
from homelab_autoscaler.webhook.slots import GroupValidator, SlotValidator
from homelab_autoscaler.webhook.standalone import probe_errors

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from homelab_autoscaler.runtime import Client, Manager
    from homelab_autoscaler.runtime.cache import Cache
    from homelab_autoscaler.runtime.webhook import AdmissionHandler, AdmissionRequest, Decision
    from homelab_autoscaler.schedule.slot_schedule import ClosedSchedule
    from homelab_autoscaler.slot.device_conflicts import SlotsByDevice
    from homelab_autoscaler.slot.pod_policy import PodPolicy


PATH_CLAIMS: Final = "/validate-nodeclaims"
PATH_SLOTS: Final = "/validate-nodes"
PATH_NODE_TAINTS: Final = "/wait-for-taints"
PATH_GROUPS: Final = "/validate-groups"
PATH_RECLAIMS: Final = "/validate-nodereclaims"
PATH_SCHEDULED_MACHINES: Final = "/validate-scheduledmachines"
PATH_TIME_BASED_SCHEDULES: Final = "/validate-timebasedspotschedules"


def build_handlers(
    manager: Manager,
    policy: PodPolicy,
    watch_namespace: str | None = None,
    allowed_nodes: tuple[str, ...] = (),
    *,
    allowed_probes: AllowedProbes | None = None,
    cluster_api: bool = False,
) -> dict[str, AdmissionHandler]:
    """Return the admission handlers by URL path, for the runtime's WebhookServer.

    Args:
        manager: Its cache must have indexed informers for slots, Groups, claims, Nodes and ScheduledMachines.
        allowed_nodes: Shell patterns of the nodes that slots may name. Empty allows all.
        allowed_probes: The hosts that slots may probe. By default, none.
        policy: Restricts what the pods of a slot's lifecycle Jobs may refer to, such as Secrets.
        watch_namespace: The only namespace that the manager watches, or None for all.
        cluster_api: Whether the manager follows Cluster API ScheduledMachines, which can be in any namespace.
    """
    cached = _CachedReader(manager.cache)
    slot_schedules = SlotSchedules(ScheduleStateCache())

    def is_reclaimed(namespace: str, slot_name: str) -> bool:
        # This is only needed when a slot's node name changes, which is rare enough for an uncached read.
        return get_or_none(manager.client, NodeReclaim, slot_name, namespace) is not None

    def build_validators(reader: _CachedReader | _UncachedReader) -> dict[str, AdmissionHandler]:
        def closed_schedule_of_slot(namespace: str, slot_name: str) -> ClosedSchedule | None:
            slot, schedules = reader.get_slot(namespace, slot_name), reader.schedules_of_slot(namespace, slot_name)
            return slot_schedules.find_closed(slot, schedules, manager.clock.now())

        return {
            PATH_CLAIMS: ClaimValidator(
                reader.get_slot, reader.claims_of_slot, closed_schedule_of_slot, manager.clock.now, reader.get_group
            ),
            PATH_SLOTS: SlotValidator(
                reader.get_group,
                reader.slots_of_node,
                reader.claims_of_slot,
                policy,
                is_reclaimed,
                allowed_nodes=allowed_nodes,
                get_slot=reader.get_slot,
                device_index=reader.device_index,
                probe_errors=partial(probe_errors, allowed=allowed_probes or AllowedProbes(), list_nodes=reader.nodes),
            ),
            PATH_GROUPS: GroupValidator(reader.slots_of_group),
            PATH_RECLAIMS: ReclaimValidator(reader.get_slot),
            PATH_SCHEDULED_MACHINES: ScheduledMachineValidator(reader.get_slot, reader.schedules_of_slot),
        }

    def validate_uncached(path: str, request: AdmissionRequest) -> Decision:
        return build_validators(_UncachedReader(manager.client, watch_namespace))[path](request)

    handlers: dict[str, AdmissionHandler] = {
        path: _ConfirmingHandler(cached_validator, partial(validate_uncached, path), manager.cache, watch_namespace)
        for path, cached_validator in build_validators(cached).items()
    }
    in_watched_namespace = handlers[PATH_SCHEDULED_MACHINES]

    def validate_scheduled_machine(request: AdmissionRequest) -> Decision:
        if cluster_api and request.object is not None and request.decode(ScheduledMachine).spec.slot_ref is None:
            return validate_uncached(PATH_SCHEDULED_MACHINES, request)  # Without a slot, it reads no other objects.
        return in_watched_namespace(request)

    handlers[PATH_SCHEDULED_MACHINES] = validate_scheduled_machine
    handlers[PATH_NODE_TAINTS] = partial(
        wait_for_taints, manager.client, manager.clock, cached.slots_of_node, cached.get_group
    )
    return handlers | {PATH_TIME_BASED_SCHEDULES: validate_time_based_schedule}  # It reads no other objects.


class _CachedReader:
    """Reads the objects that the validators need from the manager's cache."""

    def __init__(self, cache: Cache) -> None:
        self._slots = cache.lister(Node)
        self._groups = cache.lister(Group)
        self._claims = cache.lister(NodeClaim)
        self._schedules = cache.lister(ScheduledMachine)
        self._nodes = cache.lister(CoreNode)

    def nodes(self) -> Iterable[CoreNode]:
        return self._nodes.list()

    def get_slot(self, namespace: str, name: str) -> Node | None:
        return self._slots.get(name, namespace)

    def get_group(self, namespace: str, name: str) -> Group | None:
        return self._groups.get(name, namespace)

    def claims_of_slot(self, namespace: str, slot_name: str) -> Iterable[NodeClaim]:
        return self._claims.by_index(INDEX_SLOT, f"{namespace}/{slot_name}")

    def slots_of_node(self, node_name: str) -> Iterable[Node]:
        return self._slots.by_index(INDEX_NODE_NAME, node_name)

    def device_index(self) -> SlotsByDevice:
        return partial(self._slots.by_index, INDEX_POWER_DEVICE)

    def slots_of_group(self, namespace: str, group_name: str) -> Iterable[Node]:
        return self._slots.by_index(INDEX_GROUP, f"{namespace}/{group_name}")

    def schedules_of_slot(self, namespace: str, slot_name: str) -> Iterable[ScheduledMachine]:
        return self._schedules.by_index(INDEX_SCHEDULED_SLOT, f"{namespace}/{slot_name}")


class _UncachedReader:
    """Reads the same objects as `_CachedReader`, but from the API server. Use one for each request."""

    def __init__(self, client: Client, watch_namespace: str | None) -> None:
        self._client = client
        self._watch_namespace = watch_namespace

    def get_slot(self, namespace: str, name: str) -> Node | None:
        return get_or_none(self._client, Node, name, namespace)

    def get_group(self, namespace: str, name: str) -> Group | None:
        return get_or_none(self._client, Group, name, namespace)

    def nodes(self) -> Iterable[CoreNode]:
        return self._client.list(CoreNode).items

    def claims_of_slot(self, namespace: str, slot_name: str) -> Iterable[NodeClaim]:
        return list_claims_for_slots(self._client, namespace, {slot_name})

    def slots_of_node(self, node_name: str) -> Iterable[Node]:
        return [slot for slot in self._slots if slot.spec.kubernetes_node_name == node_name]

    def device_index(self) -> SlotsByDevice:
        return index_by_device(self._slots)

    def slots_of_group(self, namespace: str, group_name: str) -> Iterable[Node]:
        return [slot for slot in self._client.list(Node, namespace).items if slot.group == group_name]

    def schedules_of_slot(self, namespace: str, slot_name: str) -> Iterable[ScheduledMachine]:
        schedules = self._client.list(ScheduledMachine, namespace).items
        slot_key = f"{namespace}/{slot_name}"
        # `slot_of_scheduled_machine` is the cache's index function, so it returns a tuple of keys.
        return [schedule for schedule in schedules if slot_key in slot_of_scheduled_machine(schedule)]

    @cached_property
    def _slots(self) -> Sequence[Node]:
        return self._client.list(Node, self._watch_namespace).items


class _ConfirmingHandler:
    """Validates against the caches and confirms every rejection with uncached reads.

    Stale data therefore causes a rejection only if those reads fail. It can let an invalid request through, so the
    controllers enforce the rules as well. Requests in a namespace that the manager does not watch are allowed with a
    warning.
    """

    def __init__(
        self,
        cached_validator: AdmissionHandler,
        uncached_validator: AdmissionHandler,
        cache: Cache,
        watch_namespace: str | None,
    ) -> None:
        self._cached_validator = cached_validator
        self._uncached_validator = uncached_validator
        self._cache = cache
        self._namespace = watch_namespace

    def __call__(self, request: AdmissionRequest) -> Decision:
        """Validate an admission request.

        Raises:
            NotReadyError: The caches have not synced yet.
        """
        if self._namespace is not None and request.namespace != self._namespace:
            fix = (
                f'Use namespace "{self._namespace}", or set the Helm value allNamespaces.enabled=true (Kustomize '
                "component all-namespaces)"
            )
            return allow(
                f'the operator manages only namespace "{self._namespace}" and ignores objects in '
                f'"{request.namespace}". {MIGRATE_HINT if request.namespace == names.DEFAULT_NAMESPACE else fix}'
            )
        unsynced = self._cache.unsynced()
        if unsynced:
            raise NotReadyError(f"caches have not synced yet: {', '.join(unsynced)}")
        decision = self._cached_validator(request)
        if not decision.allowed:
            with suppress(ApiError):
                return self._uncached_validator(request)
        return decision
