"""Keeps a machine on for `claim MACHINE -- COMMAND` by extending a short expiry. See docs/design/claims.md.

Nothing here shortens or releases a claim, so that scripts and users can share one without knowing of each other.
"""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ANNOTATION_OUTSIDE_WINDOW
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import ClaimCondition, ClaimPhase, Node, NodeClaim
from homelab_autoscaler.actions import claims, pool_claims
from homelab_autoscaler.actions.base import Actor, Outcome
from homelab_autoscaler.actions.errors import ActionError
from homelab_autoscaler.actions.lookup import find_pool, list_slot_schedules
from homelab_autoscaler.claim.create import SlotTakenError
from homelab_autoscaler.claim.lookup import list_claims_for_slots
from homelab_autoscaler.claim.manual_request import find_claim_to_renew
from homelab_autoscaler.claim.sources import ADOPTION, MANUAL, MANUAL_POWER_ON, source_of
from homelab_autoscaler.claim.status import is_condition_true
from homelab_autoscaler.claim.transitions import is_released_by_user
from homelab_autoscaler.phase import find_owning_claim
from homelab_autoscaler.runtime import ConflictError, DeniedError, InvalidError, MergePatch, NotFoundError
from homelab_autoscaler.slot.annotation_values import read_time
from homelab_autoscaler.slot.keep_off import why_kept_off
from homelab_autoscaler.slot.power_cut import why_claim_rejected
from homelab_autoscaler.slot.shed_claim import ShedClaim

if TYPE_CHECKING:
    from datetime import datetime

EXPIRY: Final = timedelta(minutes=5)
"""Long enough for a restart of the API server."""
_EXTEND_AFTER: Final = timedelta(seconds=30)


def keep_on(actor: Actor, slot: Node, *, force: bool, may_power_on: bool) -> Outcome:
    """Make sure that the machine is requested for about `EXPIRY` from now. Call this every few seconds.

    Args:
        actor: The user.
        slot: The machine's slot. It is read again.
        force: Keep the machine on outside the windows of its schedule.
        may_power_on: Also claim a machine that is off, or that a user has released.

    Returns:
        In `written`, the claim that requests the machine. It is None if a later call may find or create one.

    Raises:
        ActionError: The machine cannot be claimed. Unlike `claims.claim`, this does not end a keep-off.
        ApiError: A request failed.
    """
    slot = actor.client.get(Node, slot.name, slot.namespace)
    now = actor.clock.now().replace(microsecond=0)
    if rejection := why_kept_off(slot, now) or why_claim_rejected(slot, find_pool(actor.client, slot)):
        raise ActionError(rejection)
    slot_claims = list_claims_for_slots(actor.client, slot.namespace, {slot.name})
    active = find_owning_claim(entry for entry in slot_claims if entry.active)
    current = active if active and active.wants_machine else None
    # The window may be open now, and close during the command.
    annotations = {ANNOTATION_OUTSIDE_WINDOW: "true"} if force and list_slot_schedules(actor.client, slot) else {}
    # The claim of a manual power-on cannot wake its machine.
    extendable = {MANUAL, MANUAL_POWER_ON} if current and current.phase is ClaimPhase.READY else {MANUAL}
    if current and source_of(current) in extendable:
        return Outcome(written=_extend(actor, current, now + EXPIRY, annotations))
    needs_wake = may_power_on and current and _is_adopted_and_down(current)
    if current and not needs_wake and (shared := pool_claims.leave_to_autoscaler(actor, slot, current)):
        return shared
    if find_claim_to_renew(slot, slot_claims) or ShedClaim.read(slot):
        return Outcome(written=current)  # A new claim would replace the request that the operator is about to restore.
    if not (may_power_on or current) and (active is None or is_released_by_user(active)):
        return Outcome()
    expires_at = max(now + EXPIRY, (current and current.spec.expires_at) or now)
    try:
        return claims.create_claim(actor, slot, expires_at, annotations, force=force)
    except ActionError as error:
        if not isinstance(error.__cause__, SlotTakenError):
            raise
    except (DeniedError, InvalidError):  # The webhook rejects a second claim.
        others = list_claims_for_slots(actor.client, slot.namespace, {slot.name})
        if active is current and not any(entry.active and entry != current for entry in others):
            raise
    return Outcome()  # Another client was faster, or the machine has to finish its shutdown.


def _is_adopted_and_down(claim: NodeClaim) -> bool:
    return source_of(claim) is ADOPTION and is_condition_true(claim, ClaimCondition.MACHINE_OBSERVED_OFF)


def _extend(actor: Actor, claim: NodeClaim, until: datetime, annotations: dict[str, str]) -> NodeClaim | None:
    """Extend the claim if it would end earlier. Return it, or None if it has changed since it was read."""

    def ends_early(end: datetime | None) -> bool:
        return end is not None and end <= until - _EXTEND_AFTER

    stored = claim.metadata.annotations
    changes = {key: value for key, value in annotations.items() if stored.get(key) != value}
    if ends_early(read_time(stored.get(names.ANNOTATION_POOL_CLAIM))):  # `unclaim --pool` makes this the expiry.
        changes[names.ANNOTATION_POOL_CLAIM] = format_time(until)
    spec = {"expiresAt": format_time(until)} if ends_early(claim.spec.expires_at) else {}
    if not (changes or spec):
        return claim
    # Without the resourceVersion, this could overwrite a later expiry that a user has just set.
    metadata = {"resourceVersion": claim.metadata.resource_version, "annotations": changes}
    try:
        return actor.client.patch(
            NodeClaim, claim.name, claim.namespace, MergePatch({"metadata": metadata, "spec": spec})
        )
    except (ConflictError, NotFoundError):
        return None
