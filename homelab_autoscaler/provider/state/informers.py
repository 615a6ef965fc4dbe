"""Keeps a `PoolIndex` up to date from the manager's informers."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, TypeVar

from homelab_api.core import CoreNode, Job
from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from homelab_api.meta import KubeObject
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.provider.state.store import WatchPosition
from homelab_autoscaler.runtime.cache.event import CreateEvent, DeleteEvent, UpdateEvent

if TYPE_CHECKING:
    from homelab_autoscaler.provider.state.index import PoolIndex
    from homelab_autoscaler.runtime.cache import Cache, Informer
    from homelab_autoscaler.runtime.cache.event import Event
    from homelab_autoscaler.runtime.clock import Clock
    from homelab_autoscaler.runtime.stop import StopSignal

T = TypeVar("T", bound=KubeObject)


class IndexUpdater:
    """Registers an event handler for every kind that the provider's responses depend on.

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
        # With Cluster API enabled, this kind is already watched in more namespaces. Reuse that informer.
        schedule_informer = cache.covering(ScheduledMachine, namespace or "")
        informers.append(schedule_informer or cache.informer(ScheduledMachine, namespace=namespace))
        self._registrations = []
        for informer in informers:
            index.set_watch_position_source(informer.kind, partial(_watch_position, informer))
            # Run in the watch thread, so that the index is never behind the informer's resourceVersion.
            self._registrations.append(informer.add_handler(self._handle_event, name="provider", direct=True))

    def wait_for_sync(self, stop: StopSignal, timeout: float, clock: Clock) -> bool:
        """Wait until all existing objects are indexed. Return False if stopped or after `timeout` seconds."""
        deadline = clock.monotonic() + timeout
        return all(entry.wait_for_sync(stop, deadline - clock.monotonic()) for entry in self._registrations)

    def _handle_event(self, event: Event[T]) -> None:
        match event:
            case CreateEvent():
                self._index.put(event.object)
            case UpdateEvent():
                if event.old.uid != event.new.uid:
                    self._index.remove(event.old)
                self._index.put(event.new)
            case DeleteEvent():
                self._index.remove(event.object)


def _watch_position(informer: Informer[Any]) -> WatchPosition:
    version, rewinds = informer.position
    return WatchPosition(version, rewinds)
