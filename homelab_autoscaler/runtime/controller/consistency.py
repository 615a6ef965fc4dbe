"""Read-your-writes consistency: delays a reconcile until the cache contains the previous one's writes.

With a stale cache, a reconcile could create an object twice or undo its own change. `ConsistencyGate` records the
resourceVersion of each write, and the next reconcile of the same object waits until the informer has reached it.
"""

import threading
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, NamedTuple, Self

from homelab_autoscaler.runtime.cache import object_key
from homelab_autoscaler.runtime.client.objects import is_older

if TYPE_CHECKING:
    from contextvars import Token

    from homelab_api.meta import KubeObject
    from homelab_autoscaler.runtime.cache import Cache, Informer
    from homelab_autoscaler.runtime.client import Client, Write
    from homelab_autoscaler.runtime.controller.reconcile import Request


class _ActiveReconcile(NamedTuple):
    gate: ConsistencyGate
    request: Request


_active_reconcile: ContextVar[_ActiveReconcile | None] = ContextVar("reconciling", default=None)


class Recording:
    """The context manager that `ConsistencyGate.recording` returns."""

    __slots__ = ("_active", "_token")

    def __init__(self, active: _ActiveReconcile) -> None:
        self._active = active

    def __enter__(self) -> Self:
        self._token: Token[_ActiveReconcile | None] = _active_reconcile.set(self._active)
        return self

    def __exit__(self, *_: object) -> None:
        _active_reconcile.reset(self._token)


class _AwaitedVersion(NamedTuple):
    """A resourceVersion that an informer must reach.

    Attributes:
        version: The resourceVersion of the write.
        rewinds: How often the informer's version had gone backwards before the write. If this count changes, for
            example after an etcd restore, `version` may never be reached and the wait ends.
    """

    version: str
    rewinds: int


@dataclass(slots=True)
class _PendingWrites:
    """What the cache must still observe before an object is reconciled again.

    Attributes:
        uid: The UID of the reconciled object.
        versions: The latest write, by kind and namespace.
        deleted: The UIDs of objects that the reconcile deleted, by kind and object key. These deletes returned no
            resourceVersion, so the cache has observed one when it drops the object or shows it as being deleted.
    """

    uid: str
    versions: dict[tuple[type[KubeObject], str], _AwaitedVersion] = field(default_factory=dict)
    deleted: dict[tuple[type[KubeObject], str], str] = field(default_factory=dict)


class ConsistencyGate:
    """Tracks the writes of one controller that the cache has not observed yet.

    The gate is closed for an object while an informer is behind a write from that object's reconcile. It opens when
    the informer receives a watch event or bookmark with that resourceVersion or a later one. Writes by other processes,
    by other objects' reconciles or to uncached kinds do not close it, and neither does a resourceVersion that is not a
    number.

    Pending writes are dropped when the reconciled object is deleted or re-created, or when etcd is restored.

    Args:
        cache: The cache that the controller reads.
        kind: The kind that the controller reconciles. With None, deletion and re-creation are not detected.
    """

    def __init__(self, cache: Cache, kind: type[KubeObject] | None = None) -> None:
        self._cache = cache
        self._kind = kind
        self._lock = threading.Lock()
        self._pending: dict[Request, _PendingWrites] = {}

    def recording(self, request: Request) -> Recording:
        """Return a context manager that attributes the writes inside it to this request."""
        return Recording(_ActiveReconcile(self, request))

    def is_open_for(self, request: Request) -> bool:
        """Return whether the cache contains all writes from earlier reconciles of this object.

        This also drops the pending writes that the cache has observed by now.
        """
        if not self._pending:
            return True
        with self._lock:
            pending = self._pending.get(request)
            if pending is None:
                return True
            if pending.uid != self._cached_uid(request):  # The object was deleted or re-created.
                del self._pending[request]
                return True
            self._drop_observed(pending)
            if pending.versions or pending.deleted:
                return False
            del self._pending[request]
            return True

    @property
    def pending_count(self) -> int:
        """The number of objects with pending writes."""
        return len(self._pending)

    def forget(self, request: Request) -> None:
        """Drop the pending writes of an object."""
        with self._lock:
            self._pending.pop(request, None)

    def record_write(self, request: Request, write: Write) -> None:
        """Record a write from a reconcile of this object.

        A write that the cache already contains is ignored. So is any write after the reconciled object was deleted,
        because no later reconcile would remove the record.
        """
        informer = self._cache.find_informer(write.kind, write.namespace)
        if informer is None or _has_reached(informer, write.resource_version):
            return
        with self._lock:
            pending = self._pending.get(request)
            uid = self._cached_uid(request)
            if self._kind is not None and not uid:
                self._pending.pop(request, None)
                return
            if pending is None or pending.uid != uid:
                pending = self._pending[request] = _PendingWrites(uid)
            if write.deleted and not write.resource_version:
                if write.uid:
                    pending.deleted[(write.kind, object_key(write.namespace, write.name))] = write.uid
            elif write.resource_version.isdigit():
                key = (write.kind, write.namespace)
                known = pending.versions.get(key)
                if known is None or is_older(known.version, write.resource_version):
                    pending.versions[key] = _AwaitedVersion(write.resource_version, informer.store.rewinds)

    def _drop_observed(self, pending: _PendingWrites) -> None:
        for (kind, namespace), (version, rewinds) in list(pending.versions.items()):
            informer = self._cache.find_informer(kind, namespace)
            if informer is None or informer.store.rewinds != rewinds or _has_reached(informer, version):
                del pending.versions[(kind, namespace)]
        for (kind, key), uid in list(pending.deleted.items()):
            namespace, _, _ = key.rpartition("/")
            informer = self._cache.find_informer(kind, namespace)
            cached = None if informer is None else informer.store.get(key)
            if cached is None or cached.uid != uid or cached.deleting:
                del pending.deleted[(kind, key)]

    def _cached_uid(self, request: Request) -> str:
        """Return the UID of the reconciled object, or "" if the cache does not have the object."""
        if self._kind is None:
            return ""
        informer = self._cache.find_informer(self._kind, request.namespace)
        if informer is None:
            return ""
        return informer.store.uid_of(object_key(request.namespace, request.name)) or ""


def _has_reached(informer: Informer[Any], version: str) -> bool:
    """Return whether the informer has reached a version. False for an empty version."""
    return bool(version and informer.store.version) and not is_older(informer.store.version, version)


def report_writes_to_gates(client: Client) -> None:
    """Report each write of a client to the gate of the reconcile that makes it."""

    def observe(write: Write) -> None:
        active = _active_reconcile.get()
        if active is not None:
            active.gate.record_write(active.request, write)

    client.on_write(observe)
