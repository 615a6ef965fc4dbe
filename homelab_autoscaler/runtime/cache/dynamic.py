"""A watch of a kind that is only known at run time and whose CRD may disappear."""

from dataclasses import replace
from typing import TYPE_CHECKING

from homelab_api.meta import KubeObject
from homelab_autoscaler.runtime.cache.event import UpdateEvent
from homelab_autoscaler.runtime.cache.informer import Informer
from homelab_autoscaler.runtime.cache.reflector import ReflectorOptions

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.runtime.cache.event import Event
    from homelab_autoscaler.runtime.cache.listwatch import ListWatch
    from homelab_autoscaler.runtime.cache.store import Transform
    from homelab_autoscaler.runtime.clock import Clock
    from homelab_autoscaler.runtime.stop import StopSignal


class DynamicWatch[T: KubeObject]:
    """An informer that belongs to its caller and ends at its first error. `Cache.start_watch` creates it.

    After an error, the kind may be gone or served in other versions, so the caller must look it up again and start a
    new watch. The watch does not affect the readiness of the process.

    Args:
        kind: The model class of the objects.
        source: Lists and watches the objects.
        clock: Used for timeouts.
        options: The options of the reflector.
        stop: Ends the watch. The watch sets it too, so it must not be shared.
        on_change: Called with each added, changed or deleted object, and with None after an error. It runs in the
            informer's thread, so it must be fast.
        transform: Applied to each object before it is stored.

    Attributes:
        error: The error that ended the watch, or None.
    """

    def __init__(
        self,
        kind: type[T],
        source: ListWatch,
        clock: Clock,
        *,
        options: ReflectorOptions | None,
        stop: StopSignal,
        on_change: Callable[[T | None], None],
        transform: Transform | None = None,
    ) -> None:
        self.error: Exception | None = None
        self._stop = stop
        self._on_change = on_change
        # The kind can have thousands of large objects, such as pods, so they must be listed in pages.
        options = replace(options or ReflectorOptions(), consistent_first_list=True, may_be_unavailable=True)
        self.informer = Informer(kind, source, clock, options=options, on_error=self._fail)
        if transform is not None:
            self.informer.set_transform(transform)
        self.informer.add_handler(self._handle_event, direct=True)

    def wait_for_sync(self, timeout: float) -> bool:
        """Wait up to `timeout` seconds for the first list. Return False on a timeout or if the watch has ended."""
        return self.informer.wait_for_sync(self._stop, timeout)

    def get(self, name: str, namespace: str) -> T | None:
        """Return a cached object, or None. The result is only meaningful after `wait_for_sync` has returned True."""
        return self.informer.lister.get(name, namespace)

    @property
    def is_current(self) -> bool:
        """Whether the first list is complete and the watch has not ended."""
        return self.informer.has_synced() and not self._stop.is_set()

    def list(self) -> list[T]:
        """Return the cached objects. The result is only meaningful if `is_current` is true before and after."""
        return self.informer.store.list()

    def stop(self) -> None:
        """End the watch. Safe to call more than once."""
        self._stop.set()

    def discard(self) -> None:
        """End the watch and free its objects now. Otherwise reference cycles keep them until a garbage collection."""
        self.stop()
        for key in self.informer.store.keys():  # noqa: SIM118 - not a dict
            self.informer.store.drop(key)

    def _handle_event(self, event: Event[T]) -> None:
        self._on_change(event.new if isinstance(event, UpdateEvent) else event.object)

    def _fail(self, error: Exception) -> None:
        self.error = error
        self.stop()
        self._on_change(None)
