"""The provider's in-memory index of all pools' objects and the relations between them.

It is updated by watch events, and also by the responses to the provider's own writes and uncached reads. A gRPC call
therefore sees the writes of all earlier calls without a request to the API server. Writes by other clients appear when
their watch event arrives. See `store` for how the two sources are merged.

A group's *view* is the cached `GroupView` with everything that the provider reports about that pool. The index keeps a
*revision* number per group, and a view is rebuilt when that number has changed.
"""

from __future__ import annotations

import itertools
import threading
from functools import partial
from typing import TYPE_CHECKING, Any, TypeVar

from homelab_api.core import CoreNode, Job
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.meta import KubeObject
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.lifecycle.snapshot_readers import node_name_of_slot
from homelab_autoscaler.phase import has_lasting_cordon
from homelab_autoscaler.provider.state.store import ObjectKey, OverlayStore, WatchPosition, key_of
from homelab_autoscaler.runtime.cache.event import CreateEvent, DeleteEvent, UpdateEvent
from homelab_autoscaler.runtime.client.objects import is_older
from homelab_autoscaler.slot.device_conflicts import INDEX_POWER_DEVICE, device_index_keys, find_device_conflicts
from homelab_autoscaler.slot.job_identity import job_slot_name
from homelab_autoscaler.slot.node_slots import is_standalone_pool, node_slots
from homelab_autoscaler.slot.reclaim_request import pending_reclaim_request, read_reclaim_request

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.provider.state.store import StoreChange
    from homelab_autoscaler.runtime.cache import Cache, Informer
    from homelab_autoscaler.runtime.cache.event import Event
    from homelab_autoscaler.runtime.clock import Clock
    from homelab_autoscaler.runtime.stop import StopSignal

T = TypeVar("T", bound=KubeObject)


# Index functions. Each returns the values under which an object can be looked up, for example a claim's slot.


def _slot_group(slot: Node) -> list[ObjectKey]:
    return [ObjectKey(slot.namespace, slot.group)] if slot.group else []


def _claim_slot(claim: NodeClaim) -> list[ObjectKey]:
    return [ObjectKey(claim.namespace, claim.slot_name)]


def _claim_node(claim: NodeClaim) -> list[str]:
    return [claim.status.node_name] if claim.status.node_name and claim.active else []


def _reclaim_slot(reclaim: NodeReclaim) -> list[ObjectKey]:
    return [ObjectKey(reclaim.namespace, reclaim.slot_name)]


def _job_slot(job: Job) -> list[ObjectKey]:
    slot = job_slot_name(job)
    return [ObjectKey(job.namespace, slot)] if slot else []


def _schedule_slot(schedule: ScheduledMachine) -> list[ObjectKey]:
    return [ObjectKey(schedule.namespace, schedule.spec.slot_ref.name)] if schedule.spec.slot_ref else []


def _provider_id(node: CoreNode) -> list[str]:
    return [node.spec.provider_id] if node.spec.provider_id else []


class PoolIndex:
    """The objects of all pools, with a revision per group that changes whenever the group's view may change.

    Thread-safe. Hold `lock` around several queries that must see the same state.
    """

    def __init__(self) -> None:
        self.lock = threading.RLock()
        self.groups: OverlayStore[Group] = OverlayStore({})
        self.slots: OverlayStore[Node] = OverlayStore(
            {
                "group": _slot_group,
                "node": lambda slot: list(node_name_of_slot(slot)),
                INDEX_POWER_DEVICE: device_index_keys,
            }
        )
        self.claims: OverlayStore[NodeClaim] = OverlayStore({"slot": _claim_slot, "node": _claim_node})
        self.reclaims: OverlayStore[NodeReclaim] = OverlayStore({"slot": _reclaim_slot})
        self.schedules: OverlayStore[ScheduledMachine] = OverlayStore({"slot": _schedule_slot})
        self.jobs: OverlayStore[Job] = OverlayStore({"slot": _job_slot})
        self.nodes: OverlayStore[CoreNode] = OverlayStore({"provider-id": _provider_id})
        self._stores: dict[type[KubeObject], OverlayStore[Any]] = {
            Group: self.groups,
            Node: self.slots,
            NodeClaim: self.claims,
            NodeReclaim: self.reclaims,
            ScheduledMachine: self.schedules,
            Job: self.jobs,
            CoreNode: self.nodes,
        }
        self._revisions: dict[ObjectKey, int] = {}
        self._revision_counter = itertools.count(1)

    def revision(self, group: ObjectKey) -> int:
        """Return the group's revision. Revisions are never reused."""
        return self._revisions.get(group, 0)

    def set_watch_position_source(self, kind: type[KubeObject], source: Callable[[], WatchPosition]) -> None:
        """Set the function that reports how far the kind's watch has advanced.

        Without one, the index uses the highest resourceVersion in the kind's events.
        """
        self._stores[kind].position_source = source

    def put(self, obj: KubeObject, *, from_watch: bool = True) -> None:
        """Add or update an object. `from_watch` is False if it came from the response to a read or write."""
        with self.lock:
            store = self._stores[type(obj)]
            if from_watch:
                self._invalidate_views(store.apply_event(obj))
            else:
                self._invalidate_views([*store.prune_overlay(), store.apply_response(obj)])

    def remove(self, obj: KubeObject, *, from_watch: bool = True) -> None:
        """Remove the object with this UID. `from_watch` is False if a read or write showed that it is gone."""
        with self.lock:
            store = self._stores[type(obj)]
            # The affected groups are found through the slot or node itself, so look them up before removing it.
            groups = self._affected_groups(obj)
            if from_watch:
                changes = store.apply_delete_event(obj)
            else:
                changes = [*store.prune_overlay(), store.apply_delete_response(obj)]
            if any(change.before is not change.after for change in changes):
                self._bump_revisions(groups)
            self._invalidate_views(changes)

    def replace(self, kind: type[T], namespace: str | None, items: Iterable[T], resource_version: str) -> None:
        """Apply an uncached list. Objects that it does not contain are removed, unless they are newer than the list."""
        with self.lock:
            store = self._stores[kind]
            items = list(items)
            listed_uids = {item.uid for item in items}
            for indexed in list(store.objects.values()):
                in_namespace = namespace is None or indexed.namespace == namespace
                newer_than_list = is_older(resource_version, indexed.metadata.resource_version)
                if in_namespace and indexed.uid not in listed_uids and not newer_than_list:
                    self.remove(indexed, from_watch=False)
            for item in items:
                self.put(item, from_watch=False)

    def prune_overlay(self) -> None:
        """Drop the results of reads and writes (the overlay, see `store`) that the watches have caught up with."""
        with self.lock:
            for store in self._stores.values():
                self._invalidate_views(store.prune_overlay())

    def prune_deleted_groups(self) -> None:
        """Drop the revisions of deleted groups."""
        with self.lock:
            for group in [group for group in self._revisions if group not in self.groups.objects]:
                del self._revisions[group]

    def unconfirmed(self) -> list[KubeObject]:
        """Return the objects seen in a response but not yet in a watch event. They may have been deleted since."""
        with self.lock:
            return [obj for store in self._stores.values() for obj in store.unconfirmed.values()]

    def get_if_unchanged(self, kind: type[T], metadata: JsonObject) -> T | None:
        """Return the indexed object with the UID and resourceVersion in `metadata`, or None.

        An uncached list uses this to avoid parsing objects that have not changed.
        """
        with self.lock:
            indexed: T | None = self._stores[kind].objects.get(
                ObjectKey(metadata.get("namespace") or "", metadata["name"])
            )
        if indexed is None or indexed.uid != metadata.get("uid"):
            return None
        return indexed if indexed.metadata.resource_version == metadata.get("resourceVersion") else None

    def slots_of(self, group: ObjectKey) -> list[Node]:
        """Return the slots that have the group's label, sorted by name and without standalone machines."""
        return node_slots(self.slots.by_index("group", group))

    def is_standalone_pool(self, group: ObjectKey) -> bool:
        """Return whether the group has only standalone machines."""
        return is_standalone_pool(list(self.slots.by_index("group", group)))

    def slots_of_device(self, key: str) -> Iterable[Node]:
        """Return the slots that have this key in `INDEX_POWER_DEVICE`."""
        return self.slots.by_index(INDEX_POWER_DEVICE, key)

    def claims_of(self, slot: ObjectKey) -> list[NodeClaim]:
        """Return all claims for the slot, including finished ones."""
        return list(self.claims.by_index("slot", slot))

    def is_reclaimed(self, slot: ObjectKey) -> bool:
        """Return whether the slot has a NodeReclaim, or its node has a reclaim request that is not handled yet."""
        if any(True for _ in self.reclaims.by_index("slot", slot)):
            return True
        slot_object = self.slots.objects.get(slot)
        if slot_object is None:
            return False
        node = self.node(slot_object.spec.kubernetes_node_name)
        return pending_reclaim_request(node, slot_object, self.schedules.by_index("slot", slot)) is not None

    def schedules_of(self, slot: ObjectKey) -> list[ScheduledMachine]:
        """Return the ScheduledMachines that refer to the slot."""
        return list(self.schedules.by_index("slot", slot))

    def jobs_of(self, slot: ObjectKey) -> list[Job]:
        """Return the slot's lifecycle Jobs."""
        return list(self.jobs.by_index("slot", slot))

    def node(self, name: str) -> CoreNode | None:
        """Return the Kubernetes Node with this name, or None."""
        return self.nodes.objects.get(ObjectKey("", name)) if name else None

    def slot_of_claim(self, claim: NodeClaim) -> Node | None:
        """Return the claim's slot, or None if it does not exist."""
        return self.slots.objects.get(ObjectKey(claim.namespace, claim.slot_name))

    def node_name_of_claim(self, claim: NodeClaim) -> str:
        """Return the node name in the claim's status, or else the one in its slot's spec, or else an empty string."""
        slot = self.slot_of_claim(claim)
        return claim.status.node_name or (slot.spec.kubernetes_node_name if slot else "")

    def slots_of_node(self, node_name: str) -> list[Node]:
        """Return the slots of a node: first those whose active claim names it, then those whose spec names it."""
        recorded = (self.slot_of_claim(claim) for claim in self.claims.by_index("node", node_name))
        found = {key_of(slot): slot for slot in recorded if slot is not None}
        for slot in self.slots.by_index("node", node_name):
            found.setdefault(key_of(slot), slot)
        return list(found.values())

    def _invalidate_views(self, changes: Iterable[StoreChange[Any]]) -> None:
        """Give a new revision to every group that these changes affect. The stores already contain the changes."""
        for before, after in changes:
            if before is after:
                continue
            if isinstance(before, CoreNode) and isinstance(after, CoreNode) and _is_equivalent_node(before, after):
                continue
            for obj in (before, after):
                if obj is not None:
                    self._bump_revisions(self._affected_groups(obj))

    def _bump_revisions(self, groups: Iterable[ObjectKey]) -> None:
        for group in groups:
            self._revisions[group] = next(self._revision_counter)

    def _affected_groups(self, obj: KubeObject) -> set[ObjectKey]:
        """Return the groups whose view may depend on the object."""
        if isinstance(obj, Group):
            return {key_of(obj)}
        if isinstance(obj, Node):
            # Two slots with the same node or power device affect each other, even across groups.
            same_node = self.slots.by_index("node", obj.spec.kubernetes_node_name)
            same_device = (conflict.other for conflict in find_device_conflicts(obj, self.slots_of_device))
            return {group for slot in (obj, *same_node, *same_device) for group in _slot_group(slot)}
        if isinstance(obj, CoreNode):
            return {group for slot in self.slots_of_node(obj.name) for group in _slot_group(slot)}
        slot_keys: list[ObjectKey] = []
        if isinstance(obj, NodeClaim):
            slot_keys = _claim_slot(obj)
        elif isinstance(obj, NodeReclaim):
            slot_keys = _reclaim_slot(obj)
        elif isinstance(obj, Job):
            slot_keys = _job_slot(obj)
        elif isinstance(obj, ScheduledMachine):
            slot_keys = _schedule_slot(obj)
        slots = (self.slots.objects.get(key) for key in slot_keys)
        return {group for slot in slots if slot is not None for group in _slot_group(slot)}


class IndexUpdater:
    """Keeps a `PoolIndex` up to date from the informers of all kinds that the provider's responses depend on.

    Args:
        cache: The manager's cache. Its watches are shared with the controllers.
        index: The index to update.
        namespace: The pool's namespace, or None for all namespaces.
    """

    def __init__(self, cache: Cache, index: PoolIndex, namespace: str | None) -> None:
        self._index = index
        pool_kinds: tuple[type[KubeObject], ...] = (Group, Node, NodeClaim, NodeReclaim, Job)
        informers = [cache.informer(kind, namespace=namespace) for kind in pool_kinds]
        informers.append(cache.informer(CoreNode))
        # With Cluster API enabled, ScheduledMachines may already be watched in all namespaces. Reuse that informer.
        schedule_informer = cache.find_informer(ScheduledMachine, namespace or "")
        informers.append(schedule_informer or cache.informer(ScheduledMachine, namespace=namespace))
        self._registrations = []
        for informer in informers:
            index.set_watch_position_source(informer.kind, partial(_watch_position, informer))
            # `direct` runs the handler in the watch thread, so that the index never lags behind the informer.
            self._registrations.append(informer.add_handler(self._handle_event, name="provider", direct=True))

    def wait_for_sync(self, stop: StopSignal, timeout: float, clock: Clock) -> bool:
        """Wait until all existing objects are indexed. Return False if stopped or after `timeout` seconds."""
        deadline = clock.monotonic() + timeout
        return all(handler.wait_for_sync(stop, deadline - clock.monotonic()) for handler in self._registrations)

    def _handle_event(self, event: Event[T]) -> None:
        match event:
            case CreateEvent():
                self._index.put(event.object)
            case UpdateEvent():
                if event.old.uid != event.new.uid:  # The object was deleted and re-created with the same name.
                    self._index.remove(event.old)
                self._index.put(event.new)
            case DeleteEvent():
                self._index.remove(event.object)


def _watch_position(informer: Informer[Any]) -> WatchPosition:
    version, rewinds = informer.position
    return WatchPosition(version, rewinds)


def _is_equivalent_node(before: CoreNode, after: CoreNode) -> bool:
    """Return whether two versions of a node give the same view. Heartbeats must not invalidate views."""
    return (
        before.uid == after.uid
        and before.spec == after.spec
        and before.metadata.labels == after.metadata.labels
        and before.deleting == after.deleting
        and has_lasting_cordon(before) == has_lasting_cordon(after)
        and before.status.capacity == after.status.capacity
        and before.status.allocatable == after.status.allocatable
        and _readiness(before) == _readiness(after)
        and read_reclaim_request(before) == read_reclaim_request(after)
    )


def _readiness(node: CoreNode) -> tuple[str, str]:
    ready = node.condition("Ready")
    return (ready.status, ready.reason) if ready else ("", "")
