"""Treats a machine that its owner powered on manually as reclaimed, so that it is not powered off.

The reclaim lasts until the machine is off again, the owner returns it, or a schedule claims it for a new window. See
docs/design/reclaim.md, and "Why emergency reclaim exists" in the documentation of https://github.com/finos/5-spot.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.meta import ObjectMeta
from homelab_api.v2alpha1 import Node, NodeReclaim, NodeReclaimSpec, ReclaimSource, SlotRef
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.runtime import AlreadyExistsError, MergePatch, NotFoundError

if TYPE_CHECKING:
    from homelab_autoscaler.runtime import Client, EventRecorder


class PowerButtonReclaims:
    """Creates and ends reclaims with the source PowerButton."""

    def __init__(self, client: Client, recorder: EventRecorder) -> None:
        self._client = client
        self._events = recorder

    def create(self, slot: Node) -> None:
        """Create a NodeReclaim for the slot, unless one exists already."""
        reason = "the machine was powered on manually"
        spec = NodeReclaimSpec(slot_ref=SlotRef(name=slot.name), reason=reason, source=ReclaimSource.POWER_BUTTON)
        try:
            self._client.create(NodeReclaim(metadata=ObjectMeta(name=slot.name, namespace=slot.namespace), spec=spec))
        except AlreadyExistsError:
            return
        text = (
            f"{reason}, so it is treated as reclaimed by its owner and stays on. To return it to its pool, run "
            f"`homelab-autoscaler return {slot.name}`"
        )
        self._events.event(slot, "Normal", events.POWERED_ON_BY_OWNER, text)

    def end(self, reclaim: NodeReclaim) -> None:
        """Delete the NodeReclaim although the owner has not returned the machine. An annotation records that first.

        Raises:
            ConflictError: The NodeReclaim has changed since it was read.
        """
        annotations = {names.ANNOTATION_ENDED_BY_OPERATOR: "true"}
        body = {"metadata": {"annotations": annotations, "resourceVersion": reclaim.metadata.resource_version}}
        with suppress(NotFoundError):
            if not is_ended_by_operator(reclaim):
                self._client.patch(NodeReclaim, reclaim.name, reclaim.namespace, MergePatch(body))
            self._client.delete(NodeReclaim, reclaim.name, reclaim.namespace, uid=reclaim.uid)


def is_ended_by_operator(reclaim: NodeReclaim | None) -> bool:
    """Return whether the operator, and not the machine's owner, ends the reclaim."""
    return reclaim is not None and names.ANNOTATION_ENDED_BY_OPERATOR in reclaim.metadata.annotations
