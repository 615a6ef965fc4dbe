"""Predicates, which filter the events that trigger a reconcile. They do not affect what the cache stores."""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from homelab_autoscaler.runtime.cache.event import UpdateEvent

if TYPE_CHECKING:
    from homelab_autoscaler.runtime.cache.event import Event

type Predicate = Callable[[Event[Any]], bool]


def any_of(*predicates: Predicate) -> Predicate:
    """Return a predicate that passes an event if at least one of the predicates does."""
    return lambda event: any(predicate(event) for predicate in predicates)


def objects(test: Callable[[Any], bool]) -> Predicate:
    """Return a predicate that tests the object. An update passes if the old or the new object passes."""

    def predicate(event: Event[Any]) -> bool:
        if isinstance(event, UpdateEvent):
            return test(event.old) or test(event.new)
        return test(event.object)

    return predicate


def changed(*parts: Callable[[Any], object]) -> Predicate:
    """Return a predicate that drops an update unless one of these parts of the object changed.

    Each part is a function that extracts a value from the object. Creates and deletes always pass. So does an update
    that changes the UID, which means that the object was deleted and recreated.
    """

    def predicate(event: Event[Any]) -> bool:
        if not isinstance(event, UpdateEvent):
            return True
        return event.old.uid != event.new.uid or any(part(event.old) != part(event.new) for part in parts)

    return predicate


labels_changed: Predicate = changed(lambda obj: obj.metadata.labels)
"""Drops updates that do not change the labels."""
annotations_changed: Predicate = changed(lambda obj: obj.metadata.annotations)
"""Drops updates that do not change the annotations."""
