"""The slot's finalizer, which keeps a deleted slot until its Jobs, Node and claims are cleaned up."""

from typing import TYPE_CHECKING

from homelab_api import names

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import Node


def with_finalizer(slot: Node) -> list[str] | None:
    """Return the slot's finalizers including the operator's, or None if the slot already has it."""
    if names.FINALIZER_SLOT in slot.metadata.finalizers:
        return None
    return [*slot.metadata.finalizers, names.FINALIZER_SLOT]


def without_finalizer(slot: Node) -> list[str]:
    """Return the slot's finalizers without the operator's."""
    return [finalizer for finalizer in slot.metadata.finalizers if finalizer != names.FINALIZER_SLOT]
