"""Recognize slots and claims that come from homecluster-dev/homelab-autoscaler and are not taken over yet.

Such an object was either left in place by that project's controller, or created from the output of `manifests migrate`.
`controllers/slot/takeover.py` takes it over. See docs/design/takeover.md.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.v2alpha1 import Group
from homelab_autoscaler.slot.freeze import FreezeCause

if TYPE_CHECKING:
    from homelab_api.core import CoreNode
    from homelab_api.v2alpha1 import Node, NodeClaim

TAKEOVER: Final = "Takeover"
"""The reason of the Waiting condition while the operator cannot take a slot over."""
MOVE_HINT: Final = (
    "Move the pools and their Secrets with `homelab-autoscaler manifests migrate`, as described in "
    "docs/integrations/migrate-from-homelab-autoscaler.md."
)
"""The fix for inherited slots in the operator's namespace."""


def takeover_wait(slot: Node) -> str:
    """Return the operator's message about why it has not taken the slot over, or ""."""
    reasons = (TAKEOVER, FreezeCause.DRY_RUN) if is_inherited_slot(slot) else (TAKEOVER,)
    return next((entry.message for entry in slot.status.conditions if entry.reason in reasons), "")


def is_inherited_slot(slot: Node) -> bool:
    """Return whether the slot has traces of the previous controller, and no status from this operator."""
    status = slot.status
    if (status.observed_generation or 0) > 0 or status.display_status is not None:
        return False
    is_owned_by_group = any(owner.kind == Group.resource.kind for owner in slot.metadata.owner_references)
    has_status = status.phase is not None or status.power_state is not None
    return has_status or is_owned_by_group or names.ANNOTATION_MIGRATED in slot.metadata.annotations


def is_inherited_node(node: CoreNode | None, slot: Node) -> bool:
    """Return whether the previous controller has managed the Node. A slot that a user moved manually has no traces."""
    return node is not None and node.spec.provider_id == f"{names.PROVIDER_ID_SCHEME}{slot.name}"


def is_inherited_claim(claim: NodeClaim) -> bool:
    """Return whether the previous controller started the claim's machine, and the claim is not taken over yet."""
    # A GitOps tool restores the annotation, so the operator's finalizer is what marks the takeover as done.
    was_moved = names.ANNOTATION_MIGRATED in claim.metadata.annotations and claim.wants_machine and not claim.committed
    return was_moved or names.FINALIZER_PREVIOUS_CONTROLLER in claim.metadata.finalizers
