"""Creates and ends claims for tests, in the place of the provider or a user."""

from typing import TYPE_CHECKING, Any

from homelab_api import names
from homelab_api.v2alpha1 import Call
from homelab_autoscaler.claim.create import NewClaim
from homelab_autoscaler.claim.sources import SOURCES
from homelab_autoscaler.runtime import MergePatch

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.v2alpha1 import Node, NodeClaim
    from homelab_autoscaler.claim.create import ClaimFactory
    from homelab_autoscaler.runtime import Client


def create_claim(
    client: Client, factory: ClaimFactory, slot: Node, call: str, *, expires_at: datetime | None = None, **request: Any
) -> NodeClaim:
    """Create a claim with the name and the deadline that the operator would choose. A user applies Manual and Adopt."""
    ttl = request.pop("ttl_seconds_after_finished", None)
    parameters = NewClaim(SOURCES[call], **request)
    if call not in {Call.MANUAL, Call.ADOPT}:
        claim = factory.create(slot, parameters, read_at=None)
        patch = MergePatch({"spec": {"ttlSecondsAfterFinished": ttl}})
        return claim if ttl is None else client.patch(type(claim), claim.name, claim.namespace, patch)
    assert ttl is None
    claim = factory.build(slot, parameters)
    del claim.metadata.annotations[names.ANNOTATION_CREATE_ID]
    return client.create(claim.model_copy(update={"spec": claim.spec.model_copy(update={"expires_at": expires_at})}))


def default_end_reason(claim: NodeClaim) -> str:
    return "DeletedByHand" if claim.spec.request.call is Call.MANUAL else "NodeDeleted"
