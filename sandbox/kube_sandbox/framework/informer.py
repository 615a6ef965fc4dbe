"""Informers, which keep a local cache of a collection up to date with list and watch.

This implementation is deliberately minimal and separate from the operator's runtime. The simulated components must not
share code with the program that they are used to test.
"""

import asyncio
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Final

import structlog

from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.apimachinery.status import ApiStatusError
from kube_sandbox.apimachinery.types import JsonObject, ResourceInfo

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.objects import ObjectKey
    from kube_sandbox.client import ApiClient
    from kube_sandbox.clock import SandboxClock

ChangeHandler = Callable[[JsonObject | None, JsonObject | None], None]
"""Called with (None, new) on add, (old, new) on update and (old, None) on delete. Must not block."""

log = structlog.get_logger(__name__)

_INITIAL_BACKOFF: Final = 0.05
_MAX_BACKOFF: Final = 5.0
_WATCH_TIMEOUT_SECONDS: Final = 290


class Informer:
    """A cache of one collection, keyed by (namespace, name).

    After `wait_synced` the cache holds one full list. Later states of an object arrive in order, but some may be
    skipped, because a relist shows only the latest state. Handlers run on the event loop between watch events.
    """

    def __init__(
        self,
        client: ApiClient,
        clock: SandboxClock,
        resource: ResourceInfo,
        *,
        query: Mapping[str, str] | None = None,
        transform: Callable[[JsonObject], JsonObject] | None = None,
    ) -> None:
        """Create an informer. Call `run` to start it.

        Args:
            client: Lists and watches the collection.
            clock: Times the backoff between attempts.
            resource: The kind to watch, across all namespaces.
            query: Selectors, for example `{"fieldSelector": "spec.nodeName=n1"}`.
            transform: Trims each object before it is cached. By default objects are cached whole.
        """
        self._client = client
        self._clock = clock
        self.resource = resource
        self.path = resources.path(resource)
        self._query = dict(query or {})
        self._transform = transform
        self._objects: dict[ObjectKey, JsonObject] = {}
        self._handlers: list[ChangeHandler] = []
        self._synced = asyncio.Event()
        self._watch_revision = -1  # The highest revision from a list or watch. It never goes back.
        self._resource_version = ""  # Where the next watch starts. "" forces a new list.

    def on_change(self, handler: ChangeHandler) -> None:
        """Register a handler, and call it at once for every cached object as if the object were new."""
        self._handlers.append(handler)
        for obj in list(self._objects.values()):
            handler(None, obj)

    def get(self, key: ObjectKey) -> JsonObject | None:
        """Return the cached object, or None."""
        return self._objects.get(key)

    def items(self) -> list[JsonObject]:
        """Return all cached objects. They are shared, so never modify them."""
        return list(self._objects.values())

    def where(self, predicate: Callable[[JsonObject], bool]) -> list[JsonObject]:
        """Return the cached objects that match a predicate."""
        return [obj for obj in self._objects.values() if predicate(obj)]

    async def wait_synced(self) -> None:
        """Wait for the first full list."""
        await self._synced.wait()

    def observe(self, obj: JsonObject) -> None:
        """Cache an object from an API response, so that the next reconcile does not act on an older state.

        The object is ignored if the watch has already reached its revision.
        """
        if objects.revision(obj) > self._watch_revision:
            self._put(obj)

    async def run(self) -> None:
        """List and watch until cancelled. Failures are retried with exponential backoff."""
        backoff = _INITIAL_BACKOFF
        while True:
            try:
                if not self._resource_version:
                    await self._relist()
                await self._watch()
                backoff = _INITIAL_BACKOFF
            except ApiStatusError as error:
                if error.code != 410:
                    log.warning("watch failed", path=self.path, error=str(error))
                self._resource_version = ""
            except (ConnectionError, TimeoutError, OSError) as error:
                log.debug("watch disconnected", path=self.path, error=repr(error))
            await self._clock.sleep(backoff)
            backoff = min(backoff * 2, _MAX_BACKOFF)

    async def _relist(self) -> None:
        listing = await self._client.list(self.path, **self._query)
        version = str(listing["metadata"]["resourceVersion"])
        self._watch_revision = max(self._watch_revision, int(version) if version.isdecimal() else -1)
        present = {objects.key(item): _with_type_meta(item, listing) for item in listing.get("items") or []}
        for key in [key for key in self._objects if key not in present]:
            self._remove(key)
        for item in present.values():
            self._put(item)
        self._resource_version = version
        self._synced.set()

    async def _watch(self) -> None:
        query = {**self._query, "allowWatchBookmarks": "true", "timeoutSeconds": str(_WATCH_TIMEOUT_SECONDS)}
        async for event in self._client.watch(self.path, resource_version=self._resource_version, query=query):
            obj: JsonObject = event["object"]
            if event["type"] == "ERROR":
                raise ApiStatusError(obj)
            self._resource_version = str(objects.metadata(obj).get("resourceVersion") or self._resource_version)
            self._watch_revision = max(self._watch_revision, objects.revision(obj))
            if event["type"] == "DELETED":
                # `observe` can put the cache ahead of the watch, so the cached object may be a newer one.
                cached = self._objects.get(objects.key(obj))
                if cached is not None and objects.revision(cached) <= objects.revision(obj):
                    self._remove(objects.key(obj))
            elif event["type"] != "BOOKMARK":
                self._put(obj)

    def _put(self, obj: JsonObject) -> None:
        key = objects.key(obj)
        old = self._objects.get(key)
        if self._transform is not None:
            obj = self._transform(obj)
        if old is not None:
            if objects.uid(old) == objects.uid(obj) and 0 <= objects.revision(obj) <= objects.revision(old):
                return  # Nothing new. A negative revision is unknown and counts as new.
            if objects.uid(old) != objects.uid(obj):
                # The object was deleted and recreated. Report a delete and an add, not an update.
                if objects.revision(obj) < objects.revision(old):
                    return
                self._remove(key)
                old = None
        self._objects[key] = obj
        self._notify(old, obj)

    def _remove(self, key: ObjectKey) -> None:
        old = self._objects.pop(key)
        self._notify(old, None)

    def _notify(self, old: JsonObject | None, new: JsonObject | None) -> None:
        for handler in self._handlers:
            try:
                handler(old, new)
            except Exception:
                # A failing handler must not stop the other handlers.
                log.exception("handler failed", path=self.path)


def _with_type_meta(item: JsonObject, listing: JsonObject) -> JsonObject:
    """Add `kind` and `apiVersion` to a list item. Lists of built-in kinds omit them, but watch events do not."""
    if "kind" in item:
        return item
    kind = str(listing.get("kind") or "").removesuffix("List")
    return {"kind": kind, "apiVersion": listing.get("apiVersion"), **item}


class InformerSet:
    """Informers shared between controllers, so that each object is decoded and cached only once."""

    def __init__(self, client: ApiClient, clock: SandboxClock) -> None:
        """Create an empty set.

        Args:
            client: Used by all informers to list and watch.
            clock: Times the backoff between attempts.
        """
        self._client = client
        self._clock = clock
        self._informers: dict[str, Informer] = {}

    def get(self, resource: ResourceInfo) -> Informer:
        """Return the informer for a kind, creating it on first use. The first use must precede `run`."""
        path = resources.path(resource)
        if path not in self._informers:
            self._informers[path] = Informer(self._client, self._clock, resource)
        return self._informers[path]

    async def run(self) -> None:
        """Run all informers until cancelled."""
        async with asyncio.TaskGroup() as group:
            for informer in self._informers.values():
                group.create_task(informer.run(), name=f"informer {informer.path}")
