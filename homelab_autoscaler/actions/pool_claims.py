"""Claims and releases a machine as part of its whole pool, for example during an upgrade.

A *pool claim* is a manual claim whose `pool-claim` annotation stores when it would end otherwise. Releasing it restores
that expiry instead of deleting the claim, so that the operator hands the machine over to a source that still needs it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ANNOTATION_OUTSIDE_WINDOW
from homelab_api.meta import format_time
from homelab_autoscaler.actions import claims
from homelab_autoscaler.actions.base import Actor, Outcome
from homelab_autoscaler.actions.errors import ActionError
from homelab_autoscaler.actions.freezes import frozen_pool_warning
from homelab_autoscaler.actions.lookup import find_pool, list_slot_schedules
from homelab_autoscaler.actions.shed_claims import forget_shed_claim
from homelab_autoscaler.claim.lookup import list_claims_for_slots
from homelab_autoscaler.claim.manual_request import find_claim_to_renew
from homelab_autoscaler.claim.sources import ADOPTION, AUTOSCALER, MANUAL, source_of
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.schedule.slot_schedule import SlotSchedules
from homelab_autoscaler.slot.annotation_values import read_time
from homelab_autoscaler.slot.keep_off import find_keep_off, unreadable_keep_off
from homelab_autoscaler.slot.shed_claim import ShedClaim
from homelab_autoscaler.views.power_off import why_stays_on

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_api.v2alpha1 import Node, NodeClaim


def claim(actor: Actor, slot: Node, expires_at: datetime | None, *, force: bool) -> Outcome:
    """Keep the machine on until `expires_at` or `release`. A user's own claim is extended, but never shortened.

    Raises:
        ActionError: The machine is kept off, or `claims.claim` would reject it.
    """
    slot_claims = list_claims_for_slots(actor.client, slot.namespace, {slot.name})
    current = next((entry for entry in slot_claims if entry.wants_machine), None)
    if current is not None and (shared := leave_to_autoscaler(actor, slot, current)):
        return shared
    existing = claims.find_manual_claim(actor.client, slot)
    users_claim = existing or find_claim_to_renew(slot, slot_claims)
    own_end = _own_end(users_claim) if users_claim else actor.clock.now()
    if own_end is None:
        return Outcome([f"{slot.name} is already claimed until it is released"], written=users_claim)
    expires_at = expires_at and max(expires_at, own_end)
    annotations = {names.ANNOTATION_POOL_CLAIM: format_time(own_end.replace(microsecond=0))}
    schedules = list_slot_schedules(actor.client, slot)
    if force and schedules:  # The window may be open now, and close during the upgrade.
        annotations[ANNOTATION_OUTSIDE_WINDOW] = "true"
    if existing is not None and source_of(existing) is MANUAL:
        outcome = claims.update_claim(actor, existing, expires_at, annotations)
    elif keep_off := find_keep_off(slot, actor.clock.now()):
        raise ActionError(f"cannot claim {slot.name}: it is {keep_off.describe()}. Claim it by name instead.")
    elif problem := unreadable_keep_off(slot):
        raise ActionError(f"cannot claim {slot.name}: {problem}.")
    else:
        outcome = claims.create_claim(actor, slot, expires_at, annotations, force=force)
    if not force:
        outcome.warn(window_end_warning(actor, slot, schedules, expires_at))
    return outcome


def release(actor: Actor, slot: Node) -> Outcome:
    """End the machine's pool claim and no other. `Outcome.written` is the claim, if it ends now."""
    now = actor.clock.now().replace(microsecond=0)
    slot_claims = list_claims_for_slots(actor.client, slot.namespace, {slot.name})
    current = next((entry for entry in slot_claims if entry.wants_machine and _is_pool_claim(entry)), None)
    failed, shed = find_claim_to_renew(slot, slot_claims), ShedClaim.read(slot)
    if current is None:
        if failed is not None and _is_pool_claim(failed) and claims.delete_renewable_claim(actor.client, slot):
            return Outcome([f"{slot.name} is released. The operator stops trying to boot it"])
        if shed is not None and shed.pool_claim and forget_shed_claim(actor, slot):
            return Outcome([f"the claim of {slot.name} will not be restored after the power cut"])
        return Outcome([f"{slot.name} has no pool claim, and is left as it is"])
    end = max(_own_end(current) or now, now)
    updated = claims.update_claim(actor, current, end, {names.ANNOTATION_POOL_CLAIM: None}).written
    if end > now:
        return Outcome([f"{slot.name} stays claimed until {actor.format_time(end)}, as before the pool was claimed"])
    reason = why_stays_on(slot, by_user=False)
    result = f"stays on, because {reason}" if reason else "will be powered off unless it is needed"
    outcome = Outcome([f"{slot.name} is released, and {result}"], written=updated)
    outcome.warn(frozen_pool_warning(actor, slot))
    return outcome


def _is_pool_claim(candidate: NodeClaim) -> bool:
    return names.ANNOTATION_POOL_CLAIM in candidate.metadata.annotations


def _own_end(manual: NodeClaim) -> datetime | None:
    """Return when the claim would end if the pool had not been claimed, or None if it would not."""
    return read_time(manual.metadata.annotations.get(names.ANNOTATION_POOL_CLAIM)) or manual.spec.expires_at


def leave_to_autoscaler(actor: Actor, slot: Node, current: NodeClaim) -> Outcome | None:
    """Return the outcome for a claim that only Cluster Autoscaler releases, or None for any other claim.

    If such a claim were replaced, nothing would request the machine for its pods afterwards.
    """
    if not _belongs_to_autoscaler(actor, slot, current):
        return None
    warning = (
        f"Cluster Autoscaler may power {slot.name} off if it is idle. To prevent that, annotate its node with "
        f"{names.ANNOTATION_SCALE_DOWN_DISABLED}=true."
    )
    return Outcome([f"{slot.name} is already requested by {source_of(current).description}"], [warning], current)


def _belongs_to_autoscaler(actor: Actor, slot: Node, current: NodeClaim) -> bool:
    if source_of(current) is ADOPTION:
        group = find_pool(actor.client, slot)
        return group is not None and group.uses_cluster_autoscaler
    return source_of(current) is AUTOSCALER


def window_end_warning(actor: Actor, slot: Node, schedules: list[ScheduledMachine], expires_at: datetime | None) -> str:
    """Return a warning if a schedule ends the claim before `expires_at`, or ""."""
    lookup = SlotSchedules(ScheduleStateCache())
    change = lookup.next_change_at(schedules, actor.clock.now())
    if change is None or (expires_at and expires_at <= change) or not lookup.find_closed(schedules, change):
        return ""
    return f"the schedule of {slot.name} ends its claim at {actor.format_time(change)}. Use --force to keep it on."
