"""An audit log of committed writes, which tests use to check what a program changed.

Reads, rejected writes, dry runs and no-op writes are not recorded.
"""

from collections import deque
from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from datetime import datetime

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.store import Change, Key


@dataclass(frozen=True, slots=True)
class Write:
    """One committed write.

    Attributes:
        revision: The resourceVersion that the write created.
        time: The time on the sandbox clock.
        user: The name of the caller.
        agent: The client's User-Agent, up to the first slash.
        verb: create, update, patch, delete or deletecollection. An eviction is a create of subresource `eviction`.
        method: The HTTP method.
        group: The API group of the request. Empty for the core group.
        resource: The plural resource name of the request.
        subresource: The subresource, or empty for the object itself.
        key: The namespace and name of the object.
        change: The resulting change in the store.
    """

    revision: int
    time: datetime
    user: str
    agent: str
    verb: str
    method: str
    group: str
    resource: str
    subresource: str
    key: Key
    change: Change

    @property
    def type(self) -> str:
        """The event type: ADDED, MODIFIED or DELETED."""
        return self.change.type

    @property
    def namespace(self) -> str:
        """The object's namespace, or an empty string if it is cluster-scoped."""
        return self.key.namespace

    @property
    def name(self) -> str:
        """The object's name."""
        return self.key.name

    @property
    def before(self) -> JsonObject | None:
        """The object before the write, or None if the write created it."""
        return self.change.previous.load() if self.change.previous else None

    @property
    def after(self) -> JsonObject:
        """The object after the write. For a deletion, its last state."""
        return self.change.stored.load()

    @property
    def fields(self) -> tuple[str, ...]:
        """The dotted paths of the changed fields, except resourceVersion, generation and managedFields."""
        before = self.before if self.change.previous else {}
        return tuple(sorted(_changed_paths(before, self.after, path="")))

    def to_json(self) -> JsonObject:
        """Return the write in the format of GET /sandbox/writes."""
        return {
            "revision": self.revision,
            "time": self.time.isoformat(),
            "user": self.user,
            "agent": self.agent,
            "verb": self.verb,
            "method": self.method,
            "group": self.group,
            "resource": self.resource,
            "subresource": self.subresource,
            "namespace": self.namespace,
            "name": self.name,
            "type": self.type,
            "fields": list(self.fields),
        }


_IGNORED_FIELDS = {"metadata.resourceVersion", "metadata.managedFields", "metadata.generation"}


def _changed_paths(old: object, new: object, path: str) -> Iterator[str]:
    if isinstance(old, dict) and isinstance(new, dict):
        for key in old.keys() | new.keys():
            child_path = f"{path}.{key}" if path else key
            if child_path not in _IGNORED_FIELDS:
                yield from _changed_paths(old.get(key), new.get(key), child_path)
    elif old != new:
        yield path


class WriteLog:
    """A bounded log of the most recent writes, oldest first."""

    def __init__(self, size: int = 10_000) -> None:
        self._writes: deque[Write] = deque(maxlen=size)
        self._subscribers: list[Callable[[Write], None]] = []

    def __len__(self) -> int:
        return len(self._writes)

    def __iter__(self) -> Iterator[Write]:
        return iter(list(self._writes))

    def add(self, write: Write) -> None:
        """Record a write and notify the subscribers."""
        self._writes.append(write)
        for subscriber in self._subscribers:
            subscriber(write)

    def subscribe(self, callback: Callable[[Write], None]) -> None:
        """Register a callback for future writes. It runs on the server's loop before the response is sent."""
        self._subscribers.append(callback)

    def since(self, revision: int) -> list[Write]:
        """Return the writes after a revision."""
        return [write for write in self if write.revision > revision]
