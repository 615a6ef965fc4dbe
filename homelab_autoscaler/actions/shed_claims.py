"""Discards a claim that was shed in a power cut, so that it is not restored. See docs/design/ups.md."""

from __future__ import annotations

from contextlib import suppress
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.v2alpha1 import Node, NodeClaim, Reason
from homelab_autoscaler.claim.create import ClaimFactory, ClaimRequest
from homelab_autoscaler.claim.lookup import list_claims_for_slots
from homelab_autoscaler.claim.sources import MANUAL
from homelab_autoscaler.runtime import AlreadyExistsError, ForbiddenError, MergePatch, NotFoundError
from homelab_autoscaler.slot.shed_claim import ShedClaim

if TYPE_CHECKING:
    from homelab_autoscaler.actions.base import Actor

_LONG_AGO: Final = datetime(2000, 1, 1, tzinfo=UTC)
"""An expiry that has passed even if the user's clock is wrong."""


def forget_shed_claim(actor: Actor, slot: Node) -> bool:
    """Discard the slot's shed claim. Return whether there was one."""
    if (record := ShedClaim.read(slot)) is None:
        return False
    patch = MergePatch({"metadata": {"annotations": {ShedClaim.annotation: None}}})
    try:
        actor.client.patch(Node, slot.name, slot.namespace, patch)
    except ForbiddenError:
        _ask_operator_to_forget(actor, slot, record)
    except NotFoundError:
        return False
    return True


def is_discard_request(claim: NodeClaim) -> bool:
    """Return whether the claim only tells the operator to discard a shed claim. Deleting it would undo that."""
    return claim.spec.expires_at == _LONG_AGO


def _ask_operator_to_forget(actor: Actor, slot: Node, record: ShedClaim) -> None:
    """Make the operator remove the record, for a user who may write claims but not slots."""
    client = actor.client
    for claim in list_claims_for_slots(client, slot.namespace, {slot.name}):
        if claim.active and not is_discard_request(claim):
            annotations = {names.ANNOTATION_END_REASON: str(Reason.DELETED_BY_HAND)}
            with suppress(NotFoundError):
                client.patch(
                    NodeClaim, claim.name, slot.namespace, MergePatch({"metadata": {"annotations": annotations}})
                )
                return
    # Any new claim replaces the record. This one ends at once, without a power command.
    factory = ClaimFactory(client, actor.clock, actor.settings)
    with suppress(AlreadyExistsError):
        client.create(factory.build(slot, ClaimRequest(MANUAL, expires_at=_LONG_AGO, handover_from=record.claim_uid)))
