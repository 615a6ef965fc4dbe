"""The garbage collector's in-memory graph of owner references. It makes no API calls."""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from kube_sandbox.apimachinery import objects

if TYPE_CHECKING:
    from collections.abc import Iterable

    from kube_sandbox.apimachinery.types import JsonObject

FOREGROUND_FINALIZER: Final = "foregroundDeletion"
ORPHAN_FINALIZER: Final = "orphan"


@dataclass(frozen=True, slots=True)
class ObjectIdentity:
    """Identifies one object in the API."""

    uid: str
    api_version: str
    kind: str
    namespace: str
    name: str


@dataclass(frozen=True, slots=True)
class GraphEntry:
    """The metadata of one object that matters for garbage collection. `owners` holds its owner references."""

    identity: ObjectIdentity
    owners: tuple[JsonObject, ...] = ()
    deleting: bool = False
    finalizers: frozenset[str] = field(default_factory=frozenset)

    @property
    def is_deleting_dependents(self) -> bool:
        """Whether the object is being deleted and waits for its dependents to be deleted first."""
        return self.deleting and FOREGROUND_FINALIZER in self.finalizers

    @property
    def is_orphaning(self) -> bool:
        """Whether the object is being deleted and waits for its dependents to be orphaned."""
        return self.deleting and ORPHAN_FINALIZER in self.finalizers

    def reference_to(self, uid: str) -> JsonObject | None:
        """Return the owner reference with the given UID, or None."""
        return next((reference for reference in self.owners if reference.get("uid") == uid), None)


def graph_entry(obj: JsonObject) -> GraphEntry:
    """Build a graph entry from an object, which must include `kind` and `apiVersion`."""
    identity = ObjectIdentity(
        uid=objects.uid(obj),
        api_version=str(obj.get("apiVersion") or ""),
        kind=str(obj.get("kind") or ""),
        namespace=objects.namespace(obj),
        name=objects.name(obj),
    )
    return GraphEntry(
        identity=identity,
        owners=tuple(objects.owners(obj)),
        deleting=objects.is_deleting(obj),
        finalizers=frozenset(objects.finalizers(obj)),
    )


class OwnerGraph:
    """Objects and their dependents, by UID. Dependents are also tracked for owners that were never seen."""

    def __init__(self) -> None:
        self._entries: dict[str, GraphEntry] = {}
        self._dependents: dict[str, set[str]] = {}

    def __len__(self) -> int:
        return len(self._entries)

    def get(self, uid: str) -> GraphEntry | None:
        """Return the entry for a UID, or None."""
        return self._entries.get(uid)

    def dependents(self, uid: str) -> list[GraphEntry]:
        """Return the objects that have an owner reference to this UID."""
        return [self._entries[dependent] for dependent in sorted(self._dependents.get(uid, ()))]

    def blocking_dependents(self, uid: str) -> list[GraphEntry]:
        """Return the dependents that block a foreground deletion of this UID."""
        blockers = []
        for dependent in self.dependents(uid):
            reference = dependent.reference_to(uid)
            if reference is not None and reference.get("blockOwnerDeletion"):
                blockers.append(dependent)
        return blockers

    def put(self, obj: JsonObject) -> set[str]:
        """Add or update an object, and return the UIDs that the garbage collector must check again.

        These are the object's waiting owners, and the object itself if its owners changed or it waits for dependents.
        """
        entry = graph_entry(obj)
        uid = entry.identity.uid
        old = self._entries.get(uid)
        self._entries[uid] = entry
        old_owner_uids = {str(reference["uid"]) for reference in old.owners} if old else set()
        owner_uids = {str(reference["uid"]) for reference in entry.owners}
        for owner in old_owner_uids - owner_uids:
            self._unlink(owner, uid)
        for owner in owner_uids - old_owner_uids:
            self._dependents.setdefault(owner, set()).add(uid)
        to_sync: set[str] = set()
        if owner_uids and (old is None or old.owners != entry.owners):
            to_sync.add(uid)
        if entry.is_deleting_dependents or entry.is_orphaning:
            to_sync.add(uid)
        to_sync |= self._waiting_owners(old_owner_uids | owner_uids)
        return to_sync

    def remove(self, uid: str) -> set[str]:
        """Remove an object, and return the UIDs that need a sync: its dependents and any owners waiting for it."""
        entry = self._entries.pop(uid, None)
        if entry is None:
            return set()
        to_sync = set(self._dependents.get(uid, ()))
        owners = {str(reference["uid"]) for reference in entry.owners}
        for owner in owners:
            self._unlink(owner, uid)
        return to_sync | self._waiting_owners(owners)

    def _unlink(self, owner: str, uid: str) -> None:
        dependents = self._dependents.get(owner)
        if dependents is not None:
            dependents.discard(uid)
            if not dependents:
                del self._dependents[owner]

    def _waiting_owners(self, owners: Iterable[str]) -> set[str]:
        """Return the UIDs of those owners whose deletion is waiting for their dependents."""
        waiting = set()
        for owner in owners:
            entry = self._entries.get(owner)
            if entry is not None and (entry.is_deleting_dependents or entry.is_orphaning):
                waiting.add(owner)
        return waiting
