"""Saves and restores the settings of pools and schedules, and deletes expired ones. See docs/design/saved-settings.md.

The slot controller calls the keeper itself.
"""

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.formats.version import awaits_conversion
from homelab_autoscaler.runtime import ControllerBuilder, Manager, Request, Result
from homelab_autoscaler.runtime.cache.event import DeleteEvent
from homelab_autoscaler.saved.entry import Entry

if TYPE_CHECKING:
    from homelab_api.meta import KubeObject
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.runtime import Reconciler

_ALL_ENTRIES: Final = Request("", "all")


class WithSavedSettings:
    """Wraps the reconciler of a kind, so that it runs only after the object's setting is saved or restored."""

    def __init__(self, deps: ControllerDependencies, kind: type[KubeObject], inner: Reconciler) -> None:
        self._deps, self._objects, self._inner = deps, deps.cached.lister(kind), inner

    def reconcile(self, request: Request) -> Result:
        """Run the wrapped reconciler, unless the object was patched. That triggers the next reconcile."""
        obj = self._objects.get(request.name, request.namespace)
        if obj is None or not _is_saved_now(obj):
            return self._inner.reconcile(request)
        # An empty pool must not keep a user from uninstalling the operator.
        is_empty_pool = isinstance(obj, Group) and not self._deps.cached.slots_of_pool(obj.namespace, obj.name)
        if self._deps.saved.sync(obj, needs_finalizer=not is_empty_pool):
            return Result()
        result, interval = self._inner.reconcile(request), self._deps.settings.retry_interval
        if self._deps.saved.find_freeze(obj):  # No watch event shows that a user has deleted an unusable ConfigMap.
            return Result(min(interval, result.requeue_after or interval), result.priority)
        return result


def _is_saved_now(obj: KubeObject) -> bool:
    if isinstance(obj, ScheduledMachine):
        # A Cluster API schedule may return to 5-Spot's controller, which would not remove another finalizer.
        return obj.spec.slot_ref is not None
    return not awaits_conversion(obj)


class ExpiryReconciler:
    """Reconciles all entries whose object does not exist."""

    def __init__(self, deps: ControllerDependencies) -> None:
        self._deps = deps

    def reconcile(self, _request: Request) -> Result:
        """Delete the expired entries, and requeue for the next expiry."""
        store = self._deps.saved.store
        store.load()
        orphans = [entry for entry in store.known_entries() if self._is_orphan(entry)]
        remaining = [store.update(entry.subject, self._expire) for entry in orphans]
        expiries = [entry.expires_at for entry in remaining if isinstance(entry, Entry) and entry.expires_at]
        if not expiries:
            return Result()
        return Result(requeue_after=max(1.0, (min(expiries) - self._deps.clock.now()).total_seconds()))

    def _is_orphan(self, entry: Entry) -> bool:
        kind, namespace, name = entry.subject
        return self._deps.cached.lister(kind).get(name, namespace) is None

    def _expire(self, entry: Entry | None) -> Entry | None:
        if entry is None or not self._is_orphan(entry):
            return entry
        now = self._deps.clock.now().replace(microsecond=0)
        if entry.deleted_at is None:  # A user has removed the object's finalizer.
            return replace(entry, deleted_at=now)
        return None if entry.has_expired(now) else entry


def setup(manager: Manager, deps: ControllerDependencies) -> None:
    """Register the controller. It runs at the start, and after each deletion."""
    builder, options = ControllerBuilder(manager, "saved-settings"), deps.options
    watched = ((Node, options.namespace), (Group, options.namespace), (ScheduledMachine, options.schedule_namespace))
    for kind, namespace in watched:
        builder.watches(
            kind,
            lambda _: [_ALL_ENTRIES],
            lambda event: isinstance(event, DeleteEvent),
            namespace=namespace,
            in_informer_thread=True,
        )
    builder.complete(ExpiryReconciler(deps)).enqueue(_ALL_ENTRIES)
