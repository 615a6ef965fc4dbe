"""Find the claims of a slot without using the cache, and find the slot that an object refers to.

A claim belongs to a slot through `spec.slotRef.name`. Selecting by that field keeps the cost of a read independent
of the number of slots. Field selectors on custom resources need Kubernetes 1.31, so older servers are asked for the
full list.
"""

from typing import TYPE_CHECKING, Final, Protocol

from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.meta import KubeObject
from homelab_api.v2alpha1 import Node, NodeClaim, NodeReclaim
from homelab_autoscaler.runtime.errors import BadRequestError

if TYPE_CHECKING:
    from collections.abc import Collection


SLOT_FIELD: Final = "spec.slotRef.name"
"""The CRD declares this field in `selectableFields`."""


class _ListResult[T: KubeObject](Protocol):
    @property
    def items(self) -> list[T]: ...


class ClaimReader(Protocol):
    """The method of `runtime.Client` needed to list claims."""

    def list[T: KubeObject](
        self, kind: type[T], namespace: str | None = None, *, field_selector: str | None = None
    ) -> _ListResult[T]:
        """List objects from the API server."""
        ...


def list_claims_for_slots(reader: ClaimReader, namespace: str, slots: Collection[str]) -> list[NodeClaim]:
    """List the claims that name any of the slots, bypassing the cache.

    Args:
        reader: Called once, or twice if the server does not support the field selector.
        namespace: The namespace of the claims and slots.
        slots: Slot names. With more than one, all claims are listed in one request, so that the result is consistent.

    Raises:
        ApiError: The request failed.
    """
    selector = f"{SLOT_FIELD}={min(slots)}" if len(slots) == 1 else None
    try:
        claims = reader.list(NodeClaim, namespace, field_selector=selector).items
    except BadRequestError:  # The API server does not support selectable fields.
        claims = reader.list(NodeClaim, namespace).items
    return [claim for claim in claims if claim.slot_name in slots]


def related_slot_name(obj: KubeObject) -> str | None:
    """Return the name of the slot that the object is or refers to, or None if there is none."""
    if isinstance(obj, NodeClaim | NodeReclaim):
        return obj.slot_name
    if isinstance(obj, ScheduledMachine) and obj.spec.slot_ref is not None:
        return obj.spec.slot_ref.name
    return obj.name if isinstance(obj, Node) else None
