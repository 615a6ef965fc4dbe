"""The watches of pods and their volumes, which run only for wake on demand, kept Nodes and standalone machines."""

import threading
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from homelab_api.core import CoreNode, PersistentVolume, PersistentVolumeClaim
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.apps.app import APP_KINDS, AppKey, app_of_pod
from homelab_autoscaler.apps.following import Following
from homelab_autoscaler.demand.cluster import POOL_KINDS, VIEW_KINDS, WORKLOAD_KINDS, ClusterView
from homelab_autoscaler.demand.machine_needs import may_need_machine
from homelab_autoscaler.demand.pod_fit.device_summaries import DEVICE_KINDS, SliceSummary
from homelab_autoscaler.demand.pod_fit.devices import drivers_on
from homelab_autoscaler.demand.pod_fit.pods import PodSummary, trim_pod
from homelab_autoscaler.lifecycle.drain.eviction import unfinished_pods_selector
from homelab_autoscaler.runtime import ApiError, ForbiddenError, KindNotServedError

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from homelab_api.meta import KubeObject
    from homelab_autoscaler.runtime import Manager
    from homelab_autoscaler.runtime.cache.dynamic import DynamicWatch

_TRANSFORMS: Final[dict[type[KubeObject], Any]] = {PodSummary: trim_pod}
_MOUNT_KINDS: Final[tuple[type[KubeObject], ...]] = (PodSummary, PersistentVolumeClaim, PersistentVolume)
_UNAVAILABLE_RETRY_SECONDS: Final = 240.0
"""The minimum time between two attempts to watch a DRA kind that is not served or is denied."""


class _Watch(NamedTuple):
    watch: DynamicWatch[Any]
    started_at: float
    earlier_error: Exception | None
    """The error of the previous watch, if that never synced."""
    is_optional: bool

    @property
    def error(self) -> Exception | None:
        return self.watch.error or (None if self.watch.is_current else self.earlier_error)

    @property
    def is_unavailable(self) -> bool:
        """Whether the operator works without this kind, because it is not served or is denied."""
        return self.is_optional and isinstance(self.error, KindNotServedError | ForbiddenError)


class Workloads:
    """Provides a `ClusterView` from caches. The watches run while a controller uses them. This is thread-safe.

    Args:
        retry_seconds: The minimum time between two starts of a kind's watch.
        has_apps: The manager's cache has the `APP_KINDS`.
    """

    def __init__(self, manager: Manager, retry_seconds: float, *, has_apps: bool = False) -> None:
        self._client, self._cache, self._clock = manager.client, manager.cache, manager.clock
        self._retry_seconds = retry_seconds
        self._app_kinds = APP_KINDS if has_apps else ()
        self._lock = threading.Lock()
        self._watches: dict[type[KubeObject], _Watch] = {}
        self._users: dict[str, Sequence[type[KubeObject]]] = {}
        self._listing_lock = threading.Lock()
        self._listed: tuple[float, dict[type[KubeObject], Sequence[Any]]] | None = None
        self._deleted_apps: set[AppKey] = set()
        """The apps that have pods, but that the API server did not have when it was asked."""
        self._subscribers: list[Callable[[KubeObject | None], None]] = []

    def subscribe(self, on_change: Callable[[KubeObject | None], None]) -> None:
        """Register a fast callback for each added, changed or deleted object, and for None if all may have changed."""
        self._subscribers.append(on_change)

    @property
    def is_running(self) -> bool:
        """Whether the watches have been started."""
        return bool(self._watches)

    def is_used_by(self, user: str) -> bool:
        """Return whether the controller with this name has started the watches."""
        return user in self._users

    def start(self, user: str, *, with_devices: bool) -> None:
        """Start the watches that are not running, unless one has only just failed. `with_devices` adds DRA."""
        with self._lock:
            self._users[user] = (*DEVICE_KINDS, *WORKLOAD_KINDS) if with_devices else WORKLOAD_KINDS
            for kind in self._users[user]:
                old, now = self._watches.get(kind), self._clock.monotonic()
                delay = _UNAVAILABLE_RETRY_SECONDS if old and old.is_unavailable else self._retry_seconds
                if old is None or (old.watch.error and now - old.started_at >= delay):
                    if old is not None:
                        old.watch.discard()
                    watch = self._cache.start_watch(kind, None, self.notify, transform=_TRANSFORMS.get(kind))
                    # An error after a long time is routine, for example an expired resourceVersion.
                    is_repeated = old is not None and (old.is_unavailable or now - old.started_at < 3 * delay)
                    earlier_error = old.watch.error if old and is_repeated else None
                    self._watches[kind] = _Watch(watch, now, earlier_error, kind in DEVICE_KINDS)

    def stop(self, user: str) -> None:
        """Stop the watches that no other controller uses, and drop their objects."""
        with self._lock:
            self._users.pop(user, None)
            for kind in set(self._watches).difference(*self._users.values()):
                self._watches.pop(kind).watch.discard()

    def find_failure(self) -> tuple[type[KubeObject], Exception] | None:
        """Return a kind that cannot be watched and the error, or None."""
        with self._lock:
            for kind, entry in self._watches.items():
                if (error := entry.error) and not entry.is_unavailable:
                    return kind, error
        return None

    def is_syncing(self) -> bool:
        """Return whether `view` returns None although no watch has failed, as just after a restart."""
        watches = self._usable_watches().values()
        return not (watches and all(watch.is_current for watch in watches)) and self.find_failure() is None

    def view(self) -> ClusterView | None:
        """Return the cached objects, or None unless every watch has synced and is still running."""
        watches = self._usable_watches()
        if not watches or not all(watch.is_current for watch in watches.values()):
            return None
        kinds = {*VIEW_KINDS, *watches, *self._app_kinds}
        objects = {kind: (watches.get(kind) or self._cache.lister(kind)).list() for kind in kinds}
        # A watch that has just been discarded may have returned only some of its objects.
        if not all(watch.is_current for watch in watches.values()):
            return None
        return self._with_new_apps(ClusterView(objects)) if self._app_kinds else ClusterView(objects)

    def _with_new_apps(self, view: ClusterView) -> ClusterView:
        """Add the apps whose pods have reached the cache first, so that a new follower's pods wake nothing."""
        pods = (pod for pod in view.all(PodSummary) if may_need_machine(pod) or not pod.state.node_name)
        owners = {key for pod in pods if not pod.deleting and (key := app_of_pod(pod))}
        missing = owners - {app.key for kind in self._app_kinds for app in view.all(kind)}
        deleted = self._deleted_apps & missing
        for key in missing - deleted:
            kind = next(kind for kind in self._app_kinds if kind.resource.kind == key.kind)
            with suppress(ApiError):  # Its pods then count as ordinary pods, which is safe.
                if found := self._client.list(kind, key.namespace, field_selector=f"metadata.name={key.name}").items:
                    view = view.replacing({kind: [*view.all(kind), *found]})
                else:
                    deleted.add(key)
        self._deleted_apps = deleted
        return view

    def drivers_on(self, node_name: str) -> dict[str, int] | None:
        """Return a node's number of devices for each DRA driver, or None if the ResourceSlices are not known."""
        entry = self._watches.get(SliceSummary)
        slices = entry.watch.list() if entry and entry.watch.is_current else None
        return drivers_on(node_name, slices) if entry and slices is not None and entry.watch.is_current else None

    def _usable_watches(self) -> dict[type[KubeObject], DynamicWatch[Any]]:
        with self._lock:
            has_devices = not any(entry.is_unavailable for entry in self._watches.values())
            return {kind: entry.watch for kind, entry in self._watches.items() if has_devices or not entry.is_optional}

    def with_current_pods(self, view: ClusterView, node_name: str) -> ClusterView:
        """Return the view with the node's unfinished pods read from the API server.

        Raises:
            ApiError: The pods could not be listed completely.
        """
        if not node_name:
            return view
        current = self._client.list_bounded(PodSummary, unfinished_pods_selector(node_name)).items
        uids = {pod.uid for pod in current}
        others = (pod for pod in view.all(PodSummary) if pod.ended or pod.state.node_name != node_name)
        return view.replacing({PodSummary: [*(pod for pod in others if pod.uid not in uids), *current]})

    def uncached_view(self) -> ClusterView | None:
        """Return the view with all pods and volumes read from the API server, or None if they cannot be read."""
        if (view := self.view()) is None:
            return None
        try:
            return view.replacing({kind: self._client.list(kind, known=view.all(kind)).items for kind in _MOUNT_KINDS})
        except ApiError:
            return None

    def listed_mounts(self, *, uncached: bool) -> ClusterView | None:
        """Return a view with only the pools, Nodes, pods and volumes, or None after an error. This needs no watch.

        Unless `uncached` is set, the lists are reused for `retry_seconds`.
        """
        with self._listing_lock:  # After a start, all workers ask at the same time.
            listed = self._listed
            if listed is None or uncached or self._clock.monotonic() - listed[0] >= self._retry_seconds:
                objects: dict[type[KubeObject], Sequence[Any]]
                try:
                    objects = {kind: self._client.list(kind).items for kind in _MOUNT_KINDS}
                except ApiError:
                    return None
                objects[PodSummary] = list(filter(may_need_machine, objects[PodSummary]))
                listed = self._listed = self._clock.monotonic(), objects
        cached: tuple[type[KubeObject], ...] = (*POOL_KINDS, CoreNode)
        return ClusterView({kind: self._cache.lister(kind).list() for kind in cached}).replacing(listed[1])

    def following(self) -> Following:
        """Return the apps that follow a machine. This needs no watch of pods."""
        apps = [app for kind in self._app_kinds for app in self._cache.lister(kind).list()]
        return Following(apps, self._cache.lister(Node).list() if self._app_kinds else ())

    def node_names(self) -> list[str]:
        """Return the names of all Nodes. This needs no watch of workloads."""
        return [node.name for node in self._cache.lister(CoreNode).list()]

    def notify(self, obj: KubeObject | None) -> None:
        """Call the subscribers."""
        for on_change in self._subscribers:
            on_change(obj)
