"""The events that an informer delivers to its handlers."""

from dataclasses import dataclass

from homelab_api.meta import KubeObject


@dataclass(frozen=True, slots=True)
class CreateEvent[T: KubeObject]:
    """An object was added to the informer's cache.

    Attributes:
        initial: The event belongs to the initial list of existing objects, so the object is probably not new.
    """

    object: T
    initial: bool = False


@dataclass(frozen=True, slots=True)
class UpdateEvent[T: KubeObject]:
    """A cached object was updated or resynced.

    The UIDs differ if the watch missed that the object was deleted and created again.
    """

    old: T
    new: T

    @property
    def unchanged(self) -> bool:
        """Whether this is a resync, in which the resourceVersion is the same."""
        return self.old.metadata.resource_version == self.new.metadata.resource_version


@dataclass(frozen=True, slots=True)
class DeleteEvent[T: KubeObject]:
    """An object was deleted.

    Attributes:
        object: The last known state of the object.
        state_unknown: The watch missed the deletion and a relist found it, so `object` may be stale.
    """

    object: T
    state_unknown: bool = False


type Event[T: KubeObject] = CreateEvent[T] | UpdateEvent[T] | DeleteEvent[T]
