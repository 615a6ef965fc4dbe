"""Predicates: which events are worth a pass. They do not reduce what the cache stores.

A predicate is asked before the handler; several are combined with `any_of`. Hiding an event
never hides the state: the next event of the object shows it.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, TypeAlias

from homelab_autoscaler.runtime.event import UpdateEvent

if TYPE_CHECKING:
    from homelab_autoscaler.runtime.event import Event

Predicate: TypeAlias = Callable[["Event[Any]"], bool]


def any_of(*predicates: Predicate) -> Predicate:
    """True when one is; with none, never."""
    return lambda event: any(predicate(event) for predicate in predicates)


def objects(test: Callable[[Any], bool]) -> Predicate:
    """By the object: of an update either state suffices, so that an object that begins or ceases to match passes."""

    def predicate(event: Event[Any]) -> bool:
        if isinstance(event, UpdateEvent):
            return test(event.old) or test(event.new)
        return test(event.object)

    return predicate


def changed(*parts: Callable[[Any], object]) -> Predicate:
    """Updates in which one of these parts of the object differs; every other event.

    Another uid under the same name always counts: nothing of the new object was seen before.
    """

    def predicate(event: Event[Any]) -> bool:
        if not isinstance(event, UpdateEvent):
            return True
        return event.old.uid != event.new.uid or any(part(event.old) != part(event.new) for part in parts)

    return predicate


def labels_changed(event: Event[Any]) -> bool:
    """Updates of labels, and every other event."""
    return _labels(event)


_labels = changed(lambda obj: obj.metadata.labels)


def annotations_changed(event: Event[Any]) -> bool:
    """Updates of annotations, and every other event."""
    return _annotations(event)


_annotations = changed(lambda obj: obj.metadata.annotations)
