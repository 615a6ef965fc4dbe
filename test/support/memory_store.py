"""An in-memory fake of the runtime's `Client`, for tests that need no API server.

It implements UIDs, increasing resourceVersions, creation times in whole seconds, 404 and 409 errors, merge patches,
finalizers and deletion timestamps. Tests can inject errors before or after a write, run code between requests, and
listen for changes as a watch would.
"""

import itertools
import threading
import uuid
from dataclasses import dataclass
from typing import TYPE_CHECKING

from homelab_api.meta import KubeObject, format_time
from homelab_autoscaler.runtime.client.patch import MergePatch, merge
from homelab_autoscaler.runtime.errors import AlreadyExistsError, ApiError, ConflictError, NotFoundError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.runtime.client.patch import Patch
    from homelab_autoscaler.runtime.clock import Clock


@dataclass(frozen=True, slots=True)
class ListResult[T: KubeObject]:
    """The result of a list request."""

    items: list[T]
    resource_version: str


@dataclass(slots=True)
class Fault:
    """A fault to inject into the next matching requests.

    Attributes:
        error: The error to raise. With None, only `before` runs.
        verb: get, list, create, patch or delete. "" matches all verbs.
        kind: The object's class. None matches all kinds.
        committed: Apply the request before raising the error, which simulates a lost reply.
        before: Called before the request is applied and before the error is raised.
        times: The number of requests to affect.
    """

    error: ApiError | None = None
    verb: str = ""
    kind: type[KubeObject] | None = None
    committed: bool = False
    before: Callable[[], None] | None = None
    times: int = 1


class MemoryStore:
    """A thread-safe fake API client that stores objects in a dictionary.

    Args:
        clock: Provides creation and deletion timestamps.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._lock = threading.RLock()
        self._objects: dict[tuple[type[KubeObject], str, str], JsonObject] = {}
        self._versions = itertools.count(1)
        self._last_version = 0
        self.faults: list[Fault] = []
        self.writes: list[tuple[str, str]] = []
        self.listeners: list[Callable[[str, KubeObject], None]] = []

    def get[T: KubeObject](self, kind: type[T], name: str, namespace: str | None = None) -> T:
        """Return the object, or raise NotFoundError."""
        with self._inject_fault("get", kind), self._lock:
            return kind.from_json(self._find(kind, name, namespace))

    def list[T: KubeObject](
        self,
        kind: type[T],
        namespace: str | None = None,
        *,
        label_selector: str | None = None,
        field_selector: str | None = None,
        known: Iterable[T] = (),
    ) -> ListResult[T]:
        """List objects. Only the selectors `label=value` and `path.to.field=value` are supported."""
        with self._inject_fault("list", kind), self._lock:
            found = [
                kind.from_json(body)
                for (stored, ns, _), body in sorted(self._objects.items(), key=lambda item: item[0][1:])
                if stored is kind
                and namespace in {None, ns}
                and (not field_selector or _matches_field_selector(body, field_selector))
            ]
            if label_selector:
                label, _, value = label_selector.partition("=")
                found = [obj for obj in found if obj.metadata.labels.get(label) == value]
            return ListResult(found, str(self._last_version))

    def create[T: KubeObject](self, obj: T) -> T:
        """Create the object, or raise AlreadyExistsError."""
        with self._inject_fault("create", type(obj)), self._lock:
            key = (type(obj), obj.namespace, obj.name)
            if key in self._objects:
                raise AlreadyExistsError(f'{type(obj).resource.group_resource} "{obj.name}" already exists', status=409)
            body = obj.to_json()
            body["metadata"] |= {"uid": str(uuid.uuid4()), "creationTimestamp": self._time()}
            return self._store("create", type(obj), key, body)

    def patch[T: KubeObject](
        self, kind: type[T], name: str, namespace: str | None, patch: Patch, *, subresource: str | None = None
    ) -> T:
        """Apply a merge patch. The status is patched like any other field."""
        if not isinstance(patch, MergePatch):
            raise TypeError(f"this store applies merge patches, not {type(patch).__name__}")
        with self._inject_fault("patch", kind), self._lock:
            body = self._find(kind, name, namespace)
            required = patch.body.get("metadata", {}).get("resourceVersion")
            if required is not None and required != body["metadata"]["resourceVersion"]:
                raise ConflictError(f'"{name}" has been modified', status=409)
            merged = merge(body, patch.body)
            assert isinstance(merged, dict)
            return self._store("patch", kind, (kind, namespace or "", name), merged)

    def delete[T: KubeObject](
        self,
        kind: type[T],
        name: str,
        namespace: str | None = None,
        *,
        uid: str | None = None,
        resource_version: str | None = None,
    ) -> None:
        """Delete the object, or only set its deletion timestamp if it has finalizers."""
        with self._inject_fault("delete", kind), self._lock:
            body = self._find(kind, name, namespace)
            preconditions = {"uid": uid, "resourceVersion": resource_version}
            for field, value in preconditions.items():
                if value is not None and body["metadata"][field] != value:
                    raise ConflictError(f'precondition failed: {field} of "{name}"', status=409)
            if body["metadata"].get("finalizers"):
                if "deletionTimestamp" not in body["metadata"]:
                    deleting = merge(body, {"metadata": {"deletionTimestamp": self._time()}})
                    assert isinstance(deleting, dict)
                    self._store("delete", kind, (kind, namespace or "", name), deleting)
                return
            self.erase(kind.from_json(body))

    # The methods below bypass faults. Tests use them to act as another client.

    def put[T: KubeObject](self, obj: T) -> T:
        """Store the object unconditionally, adding a UID and a creation time if they are missing."""
        with self._lock:
            body = obj.to_json()
            body["metadata"].setdefault("uid", str(uuid.uuid4()))
            body["metadata"].setdefault("creationTimestamp", self._time())
            return self._store("put", type(obj), (type(obj), obj.namespace, obj.name), body)

    def change[T: KubeObject](self, obj: T, patch: JsonObject) -> T:
        """Merge a patch into the stored object unconditionally."""
        with self._lock:
            key = (type(obj), obj.namespace, obj.name)
            merged = merge(self._objects[key], patch)
            assert isinstance(merged, dict)
            return self._store("put", type(obj), key, merged)

    def erase(self, obj: KubeObject) -> None:
        """Remove the object regardless of its finalizers."""
        with self._lock:
            del self._objects[(type(obj), obj.namespace, obj.name)]
            self._last_version = next(self._versions)
            self.writes.append(("delete", obj.name))
            self._notify("DELETED", obj)

    @property
    def version(self) -> str:
        """The resourceVersion of the latest change."""
        return str(self._last_version)

    def all[T: KubeObject](self, kind: type[T]) -> Sequence[T]:
        """Return all objects of a kind."""
        with self._lock:
            return [
                kind.from_json(body)
                for (stored, _, _), body in sorted(self._objects.items(), key=lambda item: item[0][1:])
                if stored is kind
            ]

    def _inject_fault(self, verb: str, kind: type[KubeObject]) -> _FaultScope:
        for fault in self.faults:
            if fault.times > 0 and fault.verb in {"", verb} and fault.kind in {None, kind}:
                fault.times -= 1
                return _FaultScope(fault)
        return _FaultScope(None)

    def _find(self, kind: type[KubeObject], name: str, namespace: str | None) -> JsonObject:
        body = self._objects.get((kind, namespace or "", name))
        if body is None:
            raise NotFoundError(f'{kind.resource.group_resource} "{name}" not found', status=404)
        return body

    def _store[T: KubeObject](
        self, verb: str, kind: type[T], key: tuple[type[KubeObject], str, str], body: JsonObject
    ) -> T:
        self._last_version = next(self._versions)
        metadata = {**body["metadata"], "resourceVersion": str(self._last_version)}
        self._objects[key] = {**body, "metadata": metadata}
        if verb != "put":
            self.writes.append((verb, key[2]))
        stored = kind.from_json(self._objects[key])
        self._notify("MODIFIED" if verb != "create" else "ADDED", stored)
        return stored

    def _notify(self, event_type: str, obj: KubeObject) -> None:
        for listener in self.listeners:
            listener(event_type, obj)

    def _time(self) -> str:
        return format_time(self._clock.now().replace(microsecond=0))


class _FaultScope:
    """Applies at most one fault around a request."""

    def __init__(self, fault: Fault | None) -> None:
        self._fault = fault

    def __enter__(self) -> None:
        if self._fault is None:
            return
        if self._fault.before is not None:
            self._fault.before()
        if self._fault.error is not None and not self._fault.committed:
            raise self._fault.error

    def __exit__(self, error_type: object, _error: object, _trace: object) -> None:
        if error_type is None and self._fault is not None and self._fault.error is not None and self._fault.committed:
            raise self._fault.error


def _matches_field_selector(body: JsonObject, selector: str) -> bool:
    path, _, value = selector.partition("=")
    found: object = body
    for key in path.split("."):
        found = found.get(key, "") if isinstance(found, dict) else ""
    return found == value
