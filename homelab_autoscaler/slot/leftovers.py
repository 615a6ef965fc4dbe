"""Recognizes the slots and claims of homecluster-dev/homelab-autoscaler that a migration should have deleted.

The operator does not act on them. It would mistake their status for its own, and power off a running machine.
"""

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.v2alpha1 import Group
from homelab_autoscaler.addresses import docs_link

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.v2alpha1 import Node, NodeClaim

MIGRATE_HINT: Final = (
    "Create the pools again with `homelab-autoscaler manifests migrate`, as described in "
    f"{docs_link('integrations/migrate-from-homelab-autoscaler.md')}."
)
_CLAIM_FINALIZER: Final = f"{names.GROUP}/nodeclaim-finalizer"


def describe_leftover(slot: Node, claims: Iterable[NodeClaim] = ()) -> str:
    """Return which of the objects is left over and how to remove it, or ""."""
    problem = "is left over from homecluster-dev/homelab-autoscaler"
    if any(owner.kind == Group.resource.kind for owner in slot.metadata.owner_references):
        return f"the slot has a Group as its owner, so it {problem}. {MIGRATE_HINT}"
    for claim in claims:
        if _CLAIM_FINALIZER in claim.metadata.finalizers:
            return f"claim {claim.name} {problem}. Delete the claim, and then remove its finalizer {_CLAIM_FINALIZER}"
    return ""
