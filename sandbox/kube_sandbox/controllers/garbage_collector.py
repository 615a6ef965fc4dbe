"""The garbage collector, which deletes objects whose owners are gone and completes foreground and orphan deletions."""

import asyncio
import contextlib
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, override

import structlog

from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.apimachinery.status import ApiStatusError
from kube_sandbox.client import MERGE_PATCH, ApiClient, ignore_not_found
from kube_sandbox.controllers.owner_graph import (
    FOREGROUND_FINALIZER,
    ORPHAN_FINALIZER,
    GraphEntry,
    ObjectIdentity,
    OwnerGraph,
)
from kube_sandbox.framework.controller import Controller
from kube_sandbox.framework.discovery import Discovery
from kube_sandbox.framework.informer import Informer

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject, ResourceInfo
    from kube_sandbox.clock import SandboxClock
    from kube_sandbox.framework.informer import InformerSet

log = structlog.get_logger(__name__)

_DISCOVERY_INTERVAL: Final = 30.0
_MAX_DISCOVERY_INTERVAL: Final = 3600.0
_UNKNOWN_KIND_RETRY: Final = 5.0
_CACHE_SYNC_TIMEOUT: Final = 5.0
_IGNORED_RESOURCES: Final = frozenset({"events", "events.events.k8s.io"})


@dataclass(frozen=True)
class _Monitor:
    """The informer of one resource, and the task that runs it."""

    informer: Informer
    task: asyncio.Task[None]


class GarbageCollector(Controller[str]):
    """Deletes dependents of deleted owners. The queue keys are UIDs.

    The owner graph is a cache of all owner references, so it only identifies candidates. The owners are always checked
    on the API server before a delete.

    An owner in another namespace counts as missing, as upstream, but no Event is recorded for it.
    """

    component = "garbage-collector-controller"

    def __init__(self, client: ApiClient, clock: SandboxClock, informers: InformerSet) -> None:
        super().__init__(client, clock, informers)
        self._discovery = Discovery(client)
        self._graph = OwnerGraph()
        self._monitors: dict[ResourceInfo, _Monitor] = {}
        self._graph_synced = asyncio.Event()
        self._rediscover = asyncio.Event()
        self.informer(resources.CRDS).on_change(lambda _, __: self._rediscover.set())

    @override
    async def background(self) -> None:
        """Watch every resource that supports list, watch and delete, including those that are added later."""
        delay = _DISCOVERY_INTERVAL
        try:
            while True:
                # Discovery can lag behind a CRD change, so it is repeated. The interval grows while no CRD changes,
                # so that a test that simulates hours makes few requests.
                delay = _DISCOVERY_INTERVAL if self._rediscover.is_set() else min(4 * delay, _MAX_DISCOVERY_INTERVAL)
                self._rediscover.clear()
                await self._discover()
                with contextlib.suppress(TimeoutError):
                    timer = asyncio.ensure_future(self.clock.sleep(delay))
                    wake = asyncio.ensure_future(self._rediscover.wait())
                    try:
                        await asyncio.wait({timer, wake}, return_when=asyncio.FIRST_COMPLETED)
                    finally:
                        timer.cancel()
                        wake.cancel()
        finally:
            for monitor in self._monitors.values():
                monitor.task.cancel()

    async def _discover(self) -> None:
        """Start informers for new resources, stop those of removed resources, and restart those that failed."""
        try:
            discovered = {
                info
                for info in await self._discovery.deletable_resources()
                if info.group_resource not in _IGNORED_RESOURCES
            }
        except (ApiStatusError, OSError) as error:
            log.warning("discovery failed", error=str(error))
            self._rediscover.set()
            await self.clock.sleep(1.0)
            return
        broken = [info for info, monitor in self._monitors.items() if monitor.task.done()]
        for info in [info for info in self._monitors if info not in discovered or info in broken]:
            monitor = self._monitors.pop(info)
            monitor.task.cancel()
            for obj in monitor.informer.items():
                self._enqueue(self._graph.remove(objects.uid(obj)))
        started: list[Informer] = []
        for info in discovered - set(self._monitors):
            informer = Informer(self.client, self.clock, info, transform=_metadata_only)
            informer.on_change(self._object_changed)
            task = asyncio.get_running_loop().create_task(informer.run(), name=f"gc {info.group_resource}")
            task.add_done_callback(self._watch_ended)
            self._monitors[info] = _Monitor(informer, task)
            started.append(informer)
        if started:
            # Block `sync` until the new informers have filled their caches. Otherwise an owner in foreground deletion
            # could appear to have no dependents.
            self._graph_synced.clear()
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(_CACHE_SYNC_TIMEOUT):
                    for informer in started:
                        await informer.wait_synced()
        self._graph_synced.set()

    def _watch_ended(self, task: asyncio.Task[None]) -> None:
        if not task.cancelled():
            log.error("garbage collector watch stopped", watch=task.get_name(), error=repr(task.exception()))
            self._rediscover.set()

    def _object_changed(self, old: JsonObject | None, new: JsonObject | None) -> None:
        if new is not None:
            self._enqueue(self._graph.put(new))
        elif old is not None:
            self._enqueue(self._graph.remove(objects.uid(old)))

    def _enqueue(self, uids: set[str]) -> None:
        for uid in uids:
            self.queue.add(uid)

    @override
    async def sync(self, key: str) -> float | None:
        """Complete an object's pending deletion, or delete the object if its owners are gone."""
        await self._graph_synced.wait()
        entry = self._graph.get(key)
        if entry is None:
            return None
        if entry.is_orphaning:
            await self._orphan_dependents(entry)
        elif entry.is_deleting_dependents:
            await self._process_foreground_deletion(entry)
        elif not entry.deleting and entry.owners:
            return await self._delete_if_unowned(entry)
        return None

    async def _orphan_dependents(self, entry: GraphEntry) -> None:
        for dependent in self._graph.dependents(entry.identity.uid):
            await self._remove_owner_references(dependent.identity, {entry.identity.uid})
        await self._remove_finalizer(entry.identity, ORPHAN_FINALIZER)

    async def _process_foreground_deletion(self, entry: GraphEntry) -> None:
        """Queue the blocking dependents, whose own sync deletes them. Remove the finalizer when none is left."""
        blocking = self._graph.blocking_dependents(entry.identity.uid)
        if not blocking:
            await self._remove_finalizer(entry.identity, FOREGROUND_FINALIZER)
        self._enqueue({dependent.identity.uid for dependent in blocking if not dependent.deleting})

    async def _delete_if_unowned(self, entry: GraphEntry) -> float | None:
        """Delete an object if each of its owners is gone or in foreground deletion.

        If another owner remains, keep the object and remove only its references to the gone and deleting owners.
        Return a retry delay in seconds, or None.
        """
        live = await self._get_live(entry.identity)
        if live is None or objects.is_deleting(live):
            return None
        remaining_owners: list[JsonObject] = []
        waiting_owners = missing_owners = 0
        for reference in objects.owners(live):
            try:
                owner = await self._get_owner(entry.identity, reference)
            except LookupError as error:
                # The kind may be served later. Never delete while the owner's existence is unknown.
                log.debug("owner of unknown kind", error=str(error))
                return _UNKNOWN_KIND_RETRY
            if owner is None:
                missing_owners += 1
            elif objects.is_deleting(owner) and FOREGROUND_FINALIZER in objects.finalizers(owner):
                waiting_owners += 1
            else:
                remaining_owners.append(reference)
        if not objects.owners(live) or (remaining_owners and not waiting_owners and not missing_owners):
            return None
        if remaining_owners:
            stale_uids = {str(reference["uid"]) for reference in objects.owners(live)} - {
                str(ref["uid"]) for ref in remaining_owners
            }
            await self._remove_owner_references(entry.identity, stale_uids)
            return None
        await self._delete(entry, live, owner_is_waiting=waiting_owners > 0)
        return None

    async def _delete(self, entry: GraphEntry, live: JsonObject, *, owner_is_waiting: bool) -> None:
        """Delete an object. `owner_is_waiting` means that one of its owners is in foreground deletion."""
        policy = "Background"
        dependents = self._graph.dependents(entry.identity.uid)
        if owner_is_waiting and dependents:
            if any(dependent.is_deleting_dependents for dependent in dependents):
                await self._unblock_owners(entry.identity)
                live = await self.client.get(self._path(entry.identity))
            policy = "Foreground"  # The owner must also wait for the dependents of this object.
        elif ORPHAN_FINALIZER in objects.finalizers(live):
            policy = "Orphan"
        elif FOREGROUND_FINALIZER in objects.finalizers(live):
            policy = "Foreground"
        preconditions = {"uid": entry.identity.uid, "resourceVersion": objects.metadata(live)["resourceVersion"]}
        options = {"propagationPolicy": policy, "preconditions": preconditions}
        await ignore_not_found(self.client.delete(self._path(entry.identity), options))

    async def _unblock_owners(self, identity: ObjectIdentity) -> None:
        """Clear `blockOwnerDeletion` on an object's owner references, to break a cycle of foreground deletions."""
        live = await self._get_live(identity)
        if live is None:
            return
        references = [{**reference, "blockOwnerDeletion": False} for reference in objects.owners(live)]
        await self._patch_metadata(identity, live, {"ownerReferences": references})

    async def _get_owner(self, dependent: ObjectIdentity, reference: JsonObject) -> JsonObject | None:
        """Read an owner from the API server. Return None if no object has the reference's name and UID.

        Raises:
            LookupError: The server does not serve the owner's kind.
        """
        info = await self._discovery.resource(str(reference.get("apiVersion")), str(reference.get("kind")))
        namespace = dependent.namespace if info.namespaced else None
        if info.namespaced and not namespace:
            return None  # A cluster-scoped object cannot have a namespaced owner.
        owner = await ignore_not_found(self.client.get(resources.path(info, namespace, str(reference.get("name")))))
        return owner if owner is not None and objects.uid(owner) == reference.get("uid") else None

    async def _get_live(self, identity: ObjectIdentity) -> JsonObject | None:
        """Read an object from the API server. Return None if it is gone, even if a new object has its name."""
        obj = await ignore_not_found(self.client.get(self._path(identity)))
        return obj if obj is not None and objects.uid(obj) == identity.uid else None

    def _path(self, identity: ObjectIdentity) -> str:
        info = self._discovery.cached_resource(identity.api_version, identity.kind)
        return resources.path(info, identity.namespace, identity.name)

    async def _remove_owner_references(self, identity: ObjectIdentity, stale_uids: set[str]) -> None:
        live = await self._get_live(identity)
        if live is None:
            return
        remaining = [reference for reference in objects.owners(live) if str(reference.get("uid")) not in stale_uids]
        if len(remaining) != len(objects.owners(live)):
            await self._patch_metadata(identity, live, {"ownerReferences": remaining or None})

    async def _remove_finalizer(self, identity: ObjectIdentity, finalizer: str) -> None:
        live = await self._get_live(identity)
        if live is None or finalizer not in objects.finalizers(live):
            return
        remaining = [item for item in objects.finalizers(live) if item != finalizer]
        await self._patch_metadata(identity, live, {"finalizers": remaining or None})

    async def _patch_metadata(self, identity: ObjectIdentity, live: JsonObject, change: JsonObject) -> None:
        meta = objects.metadata(live)
        body = {"metadata": {"uid": meta["uid"], "resourceVersion": meta["resourceVersion"], **change}}
        await ignore_not_found(self.client.patch(self._path(identity), body, MERGE_PATCH))


def _metadata_only(obj: JsonObject) -> JsonObject:
    kept = ("name", "namespace", "uid", "resourceVersion", "deletionTimestamp", "finalizers", "ownerReferences")
    meta = objects.metadata(obj)
    return {
        "apiVersion": obj.get("apiVersion"),
        "kind": obj.get("kind"),
        "metadata": {field: meta[field] for field in kept if field in meta},
    }
