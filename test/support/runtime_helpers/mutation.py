"""Detects code that modifies cached objects, like client-go's cache mutation detector."""

from typing import TYPE_CHECKING, Any

from homelab_autoscaler.runtime.cache.event import CreateEvent, UpdateEvent

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject, KubeObject
    from homelab_autoscaler.runtime.cache.cache import Cache
    from homelab_autoscaler.runtime.cache.event import Event
    from homelab_autoscaler.runtime.cache.informer import Informer


class MutationError(AssertionError):
    """A cached object was modified."""


class MutationDetector:
    """Takes a JSON snapshot of each object that enters a cache, for comparison later.

    Models are frozen, but the lists and dicts inside them are not.

    Args:
        cache: Only its existing informers are checked. Create the detector before they start.
    """

    def __init__(self, cache: Cache) -> None:
        self._snapshots = [_Snapshots(informer) for informer in cache.informers()]

    def check(self) -> None:
        """Compare the cached objects with their snapshots.

        Raises:
            MutationError: An object differs. The message names it and its changed top-level fields.
        """
        for snapshots in self._snapshots:
            snapshots.check()


class _Snapshots:
    """The snapshots of one informer's objects, by UID and resourceVersion."""

    def __init__(self, informer: Informer[Any]) -> None:
        self._informer = informer
        self._originals: dict[tuple[str, str], JsonObject] = {}
        # `direct` takes the snapshot at once, in the informer's thread. A late snapshot could include a modification.
        informer.add_handler(self._on_event, name="mutations", direct=True)

    def _on_event(self, event: Event[KubeObject]) -> None:
        match event:
            case CreateEvent():
                self._snapshot(event.object)
            case UpdateEvent():
                self._snapshot(event.new)
            case _:
                pass

    def _snapshot(self, obj: KubeObject) -> None:
        # Keep the first snapshot. If the same version is delivered again, it may have been modified by then.
        self._originals.setdefault((obj.uid, obj.metadata.resource_version), obj.to_json())

    def check(self) -> None:
        for obj in self._informer.store.list():
            current = obj.to_json()
            original = self._originals.get((obj.uid, obj.metadata.resource_version))
            if original is not None and current != original:
                fields = sorted(
                    name for name in current.keys() | original.keys() if current.get(name) != original.get(name)
                )
                kind = self._informer.kind.resource.kind
                raise MutationError(f"{kind} {obj.name} was changed in the cache: {', '.join(fields)}")
