"""Functions that map an informer event to the reconcile requests to enqueue."""

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any

from homelab_autoscaler.runtime.cache.event import UpdateEvent
from homelab_autoscaler.runtime.controller.reconcile import Request

if TYPE_CHECKING:
    from homelab_api.meta import KubeObject
    from homelab_autoscaler.runtime.cache.event import Event

type EventMapper = Callable[[Event[Any]], Iterable[Request]]


def request_for(obj: KubeObject) -> Request:
    """Return the reconcile request for an object."""
    return Request(obj.namespace, obj.name)


def enqueue_self(event: Event[Any]) -> Iterable[Request]:
    """Map an event to a request for the object itself."""
    obj = event.new if isinstance(event, UpdateEvent) else event.object
    return (request_for(obj),)


def enqueue_owner(owner: type[KubeObject], *, controller_only: bool = False) -> EventMapper:
    """Return a mapper that enqueues the owners of an object. For an update, it enqueues old and new owners.

    Args:
        owner: The kind of the owner. The group and kind of the reference must match, but not the version.
        controller_only: Enqueue only the owner whose reference has `controller: true`.
    """
    resource = owner.resource

    def owners(obj: KubeObject) -> list[Request]:
        return [
            Request(obj.namespace if resource.namespaced else "", reference.name)
            for reference in obj.metadata.owner_references
            if reference.kind == resource.kind
            and _api_group(reference.api_version) == resource.group
            and (reference.controller or not controller_only)
        ]

    return enqueue_mapped(owners)


def _api_group(api_version: str) -> str:
    group, _, _version = api_version.rpartition("/")
    return group


def enqueue_mapped(map_object: Callable[[Any], Iterable[Request]]) -> EventMapper:
    """Return a mapper that calls `map_object` and removes duplicate requests.

    For an update, `map_object` is called for both the old and the new object. It must be fast, so it should look up
    related objects through a cache index.
    """

    def requests(event: Event[Any]) -> Iterable[Request]:
        if isinstance(event, UpdateEvent):
            return dict.fromkeys([*map_object(event.old), *map_object(event.new)])
        return dict.fromkeys(map_object(event.object))

    return requests
