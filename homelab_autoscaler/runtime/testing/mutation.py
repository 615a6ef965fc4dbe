"""Mutation detector: finds code that changed a cached object."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from homelab_autoscaler.runtime.event import CreateEvent, UpdateEvent

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject, KubeObject
    from homelab_autoscaler.runtime.cache.cache import Cache
    from homelab_autoscaler.runtime.cache.informer import Informer
    from homelab_autoscaler.runtime.event import Event


class MutationError(AssertionError):
    """A cached object was changed by a reader."""


class MutationDetector:
    """Notes every object as it comes into a cache, to compare later. For tests: it writes each out as JSON.

    Models are frozen, but a list or a dict inside one is not.

    Args:
        cache: its informers of now are watched; make the detector when all are there, and best before they start.
    """

    def __init__(self, cache: Cache) -> None:
        self._notes = [_Notes(informer) for informer in cache.informers()]

    def check(self) -> None:
        """Compare what the cache holds now with what came.

        Raises:
            MutationError: naming the object and the fields at its top level that differ.
        """
        for notes in self._notes:
            notes.check()


class _Notes:
    """What came through one informer: each object's version, and what it said."""

    def __init__(self, informer: Informer[Any]) -> None:
        self._informer = informer
        self._came: dict[tuple[str, str], JsonObject] = {}
        # Heard in the thread of the watch, so before any reader in a thread of its own has the object.
        informer.add_handler(self._take, name="mutations", direct=True)

    def _take(self, event: Event[KubeObject]) -> None:
        match event:
            case CreateEvent():
                self._note(event.object)
            case UpdateEvent():
                self._note(event.new)
            case _:
                pass

    def _note(self, obj: KubeObject) -> None:
        # Told again it may have been changed since: the first word counts.
        self._came.setdefault((obj.uid, obj.metadata.resource_version), obj.to_json())

    def check(self) -> None:
        for obj in self._informer.store.list():
            now, came = obj.to_json(), self._came.get((obj.uid, obj.metadata.resource_version))
            if came is not None and now != came:
                fields = sorted(name for name in now.keys() | came.keys() if now.get(name) != came.get(name))
                kind = self._informer.kind.resource.kind
                raise MutationError(f"{kind} {obj.name} was changed in the cache: {', '.join(fields)}")
