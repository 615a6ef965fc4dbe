"""The records of the store: object keys, stored objects and changes.

A collection holds all objects of one resource. As in etcd, a revision is a resourceVersion as an integer.
"""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Literal, NamedTuple

import orjson

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject


# Shared by all objects without labels, to save memory.
_NO_LABELS: dict[str, str] = {}


class Key(NamedTuple):
    """The key of an object within its collection. The namespace is empty for cluster-scoped objects.

    Keys sort in list order: by namespace, then by name.
    """

    namespace: str
    name: str


@dataclass(slots=True, eq=False)
class StoredObject:
    """An object at one revision, kept as JSON bytes.

    Unlike dictionaries, bytes are immutable, need a fifth of the memory and can be sent to clients directly. Parsing an
    object of 1 KB takes about 3 microseconds.
    """

    key: Key
    revision: int
    raw: bytes
    labels: dict[str, str]
    uid: str

    def load(self) -> JsonObject:
        """Return a parsed copy of the object, which the caller may modify."""
        loaded: JsonObject = orjson.loads(self.raw)
        return loaded

    @classmethod
    def from_body(cls, key: Key, revision: int, body: JsonObject) -> StoredObject:
        """Encode an object. Its metadata.resourceVersion must already be set to `revision`."""
        metadata = body["metadata"]
        # orjson returns an oversized buffer. Copy the content so that the buffer can be freed.
        raw = bytes(memoryview(orjson.dumps(body)))
        return cls(key, revision, raw, metadata.get("labels") or _NO_LABELS, metadata.get("uid", ""))


ChangeType = Literal["ADDED", "MODIFIED", "DELETED"]


@dataclass(slots=True, eq=False)
class Change:
    """The effect of one commit on one object.

    `stored` is the new state. For DELETED it is the last state, with the revision of the deletion. `previous` is the
    state before the change, or None for ADDED. Watches use both to detect objects that start or stop matching a
    selector. Older revisions are reconstructed from `previous`.
    """

    revision: int
    type: ChangeType
    collection: str
    stored: StoredObject
    previous: StoredObject | None
    # Cache of encoded watch events by event type, API version and response form, shared by all watchers.
    encoded_events: dict[Any, bytes] = field(default_factory=dict)
