"""Claims and releases a machine for a user."""

from __future__ import annotations

from contextlib import suppress
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ANNOTATION_OUTSIDE_WINDOW
from homelab_api.meta import format_time
from homelab_api.partial import UNREADABLE_FIX
from homelab_api.v2alpha1 import Node, NodeClaim, Reason, SlotPhase
from homelab_autoscaler.actions.base import Actor, Outcome
from homelab_autoscaler.actions.errors import ActionError, ClosedWindowError, NotClaimedError
from homelab_autoscaler.actions.freezes import frozen_pool_warning
from homelab_autoscaler.actions.keep_offs import undo_keep_off
from homelab_autoscaler.actions.lookup import (
    find_closed_schedule,
    find_pool,
    get_max_provision_time,
    unreconciled_slots_warning,
)
from homelab_autoscaler.actions.needs import Need, find_need
from homelab_autoscaler.actions.reclaims import find_reclaim
from homelab_autoscaler.actions.shed_claims import forget_shed_claim, is_discard_request
from homelab_autoscaler.claim.create import ClaimFactory, ClaimRequest, SlotUnavailableError
from homelab_autoscaler.claim.lookup import list_claims_for_slots
from homelab_autoscaler.claim.manual_request import find_claim_to_renew
from homelab_autoscaler.claim.sources import DEPENDENCY, MANUAL, MANUAL_POWER_ON, awaits_power_test, source_of
from homelab_autoscaler.claim.takeover import Takeover
from homelab_autoscaler.claim.transitions import end_reason
from homelab_autoscaler.install.lookup import APPLY_CRDS_HINT
from homelab_autoscaler.phase import find_owning_claim
from homelab_autoscaler.runtime import ApiError, ConflictError, MergePatch, NotFoundError, get_or_none
from homelab_autoscaler.slot.keep_off import find_keep_off, unreadable_keep_off
from homelab_autoscaler.slot.power_cut import why_claim_rejected
from homelab_autoscaler.slot.shed_claim import ShedClaim
from homelab_autoscaler.slot.standing_request import find_interrupted_claim
from homelab_autoscaler.views.power_off import describe_power_off, power_off_caveat, why_stays_on
from homelab_autoscaler.views.times import format_time_span

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime

    from homelab_autoscaler.runtime import Client
    from homelab_autoscaler.schedule.slot_schedule import ClosedSchedule


MAX_CLAIM_DURATION: Final = timedelta(days=366)
"""A later expiry is probably a typo. To keep a machine on indefinitely, claim it without an expiry."""
_HANDOVER_TIME: Final = timedelta(seconds=3)
"""Lets the operator finish the handover to a new claim before the next one begins."""


def claim(actor: Actor, slot: Node, expires_at: datetime | None, *, force: bool = False) -> Outcome:
    """Keep the machine on until `expires_at`, or until it is released if that is None.

    If a user has already claimed the machine, this changes when that claim expires. It also ends a keep-off.

    Args:
        actor: The user.
        slot: The machine's slot.
        expires_at: A time at most `MAX_CLAIM_DURATION` away.
        force: Claim the machine even if its schedule window is closed.

    Raises:
        ActionError: The machine is reclaimed, another source has claimed it, or its schedule or a power cut forbids
            a claim.
    """
    if not (find_keep_off(slot, actor.clock.now()) or unreadable_keep_off(slot)):
        return _claim(actor, slot, expires_at, force=force)
    _check_claimable(actor, slot, force=force)
    (ended,) = undo_keep_off(actor, slot).messages
    try:
        outcome = _claim(actor, slot, expires_at, force=force)
    except ActionError as error:  # For example, its schedule was faster.
        raise ActionError(f"{ended}, but {error}") from error
    outcome.messages.insert(0, ended)
    outcome.summary += ". It is no longer kept off"
    return outcome


def _check_claimable(actor: Actor, slot: Node, *, force: bool) -> None:
    """Raise ActionError if a claim would be rejected anyway, so that the machine's keep-off stays in effect."""
    client = actor.client
    _outside_window_annotations(slot, find_closed_schedule(client, slot, actor.clock.now()), force=force)
    _check_not_reclaimed(client, slot)
    if rejection := why_claim_rejected(slot, find_pool(client, slot)):
        raise ActionError(rejection)
    takeover = Takeover(slot, list_claims_for_slots(client, slot.namespace, {slot.name}))
    if takeover.claim_blocking_users and find_manual_claim(client, slot) is None:
        raise ActionError(f"cannot claim {slot.name}: it is kept off, but is not off yet. Try again when it is off.")


def _claim(actor: Actor, slot: Node, expires_at: datetime | None, *, force: bool) -> Outcome:
    existing = find_manual_claim(actor.client, slot)
    # When the machine was powered on manually, the operator created a claim whose expiry cannot be removed. To keep the
    # machine on indefinitely, create a new claim. The claim from `init` is replaced too, because a power test ends it.
    if (
        existing is None
        or awaits_power_test(existing)
        or (expires_at is None and source_of(existing) is MANUAL_POWER_ON)
    ):
        outcome = create_claim(actor, slot, expires_at, {}, force=force)
    else:
        # A pool claim becomes the user's own.
        outcome = update_claim(actor, existing, expires_at, {names.ANNOTATION_POOL_CLAIM: None})
        outcome.warn(frozen_pool_warning(actor, slot, expires_at))
    outcome.summary = (
        f"{slot.name} is claimed until {actor.format_time(expires_at) if expires_at else 'it is released'}"
    )
    return outcome


def find_manual_claim(client: Client, slot: Node) -> NodeClaim | None:
    """Return the claim with which a user, or a manual power-on, currently requests the slot's machine, or None."""
    claims = list_claims_for_slots(client, slot.namespace, {slot.name})
    requesting = (entry for entry in claims if entry.wants_machine and not entry.spec.unsupported_reason)
    return next((entry for entry in requesting if source_of(entry) in {MANUAL, MANUAL_POWER_ON}), None)


def _check_not_reclaimed(client: Client, slot: Node) -> None:
    """Raise ActionError if the operator would fail a claim at once. The slot's phase alone lags behind a return."""
    reclaim = find_reclaim(client, slot) if slot.status.phase is SlotPhase.RECLAIMED else None
    if reclaim is not None and not reclaim.deleting:
        raise ActionError(f"cannot claim {slot.name}: it is reclaimed. Return it first.")


def create_claim(
    actor: Actor, slot: Node, expires_at: datetime | None, annotations: dict[str, str], *, force: bool
) -> Outcome:
    """Create a manual claim with these annotations. See `claim` for the other arguments and the errors."""
    client, now = actor.client, actor.clock.now()
    _check_not_reclaimed(client, slot)
    closed_schedule = find_closed_schedule(client, slot, now)
    request = ClaimRequest(
        MANUAL,
        expires_at=expires_at,
        max_node_provision_time=get_max_provision_time(client, slot),
        annotations=annotations | _outside_window_annotations(slot, closed_schedule, force=force),
        requested_by=actor.recorded_name,
    )
    factory = ClaimFactory(client, actor.clock, actor.settings)
    try:
        claims = list_claims_for_slots(client, slot.namespace, {slot.name})
        created = factory.create(slot, request.with_handover(find_slot(client, slot) or slot, claims), read_at=None)
    except SlotUnavailableError as error:
        raise ActionError(str(error)) from error
    if created.spec.expires_at != expires_at:
        # The API server dropped the field because its CRD is outdated. This claim would never expire.
        factory.release(created, Reason.DELETED_BY_HAND)
        raise ActionError(
            f"cannot claim {slot.name} with an expiry time, because the NodeClaim CRD is outdated. The claim was "
            f"released. {APPLY_CRDS_HINT}"
        )
    expiry = f"; {_describe_expiry(actor, expires_at)}" if expires_at else ""
    outcome = Outcome([f'nodeclaim "{created.name}" created for {slot.name}{expiry}'], written=created)
    outcome.warn(
        unreconciled_slots_warning(client, [slot], slot.namespace) or frozen_pool_warning(actor, slot, expires_at)
    )
    if slot.spec.unsupported_reason:
        outcome.warn(
            f"the operator does not power {slot.name} on or off: {slot.spec.unsupported_reason}. {UNREADABLE_FIX}."
        )
    return outcome


def update_claim(
    actor: Actor, existing: NodeClaim, expires_at: datetime | None, annotations: Mapping[str, str | None]
) -> Outcome:
    """Set a claim's expiry and annotations. None removes a value.

    Raises:
        ActionError: The claim has ended.
    """
    changes = {key: value for key, value in annotations.items() if existing.metadata.annotations.get(key) != value}
    if expires_at == existing.spec.expires_at and not changes:
        return Outcome(
            [f'nodeclaim "{existing.name}" unchanged; {_describe_expiry(actor, expires_at)}'], written=existing
        )
    # The UID makes the patch fail if another claim has taken the name.
    spec = {"expiresAt": format_time(expires_at) if expires_at else None}
    patch = MergePatch({"metadata": {"uid": existing.uid, "annotations": changes}, "spec": spec})
    try:
        updated = actor.client.patch(NodeClaim, existing.name, existing.namespace, patch)
    except (NotFoundError, ConflictError):
        updated = None
    if updated is None or not updated.wants_machine:
        raise ActionError(f'nodeclaim "{existing.name}" has just ended. Try again.')
    return Outcome([f'nodeclaim "{existing.name}" updated; {_describe_expiry(actor, expires_at)}'], written=updated)


def _describe_expiry(actor: Actor, expires_at: datetime | None) -> str:
    if expires_at is None:
        return "lasts until it is released"
    return f"expires {actor.format_time(expires_at)}, in {format_time_span(expires_at - actor.clock.now())}"


def _outside_window_annotations(slot: Node, closed_schedule: ClosedSchedule | None, *, force: bool) -> dict[str, str]:
    """Return the annotation that allows a claim outside the slot's schedule window, or {} if none is needed.

    Raises:
        ActionError: The schedule's `spec.killSwitch` is on, or the window is closed and `force` is not set.
    """
    if closed_schedule is None:
        return {}
    if closed_schedule.kill_switch or not force:
        rejection = ActionError if closed_schedule.kill_switch else ClosedWindowError
        raise rejection(f"cannot claim {slot.name}: {closed_schedule.explanation.rstrip('.')}.")
    return {ANNOTATION_OUTSIDE_WINDOW: "true"}


def release(actor: Actor, target: NodeClaim | Node, *, force: bool = False, manual_only: bool = False) -> Outcome:
    """Release a claim, or a slot's active claim. The machine is powered off unless a pod or schedule needs it.

    This also stops the operator from renewing a failed manual claim, and from restoring a claim after a power cut.

    Args:
        actor: The user.
        target: The claim or the slot.
        force: Power off even a needed machine, and delete the pods that cannot be evicted. This also applies to a drain
            that is already in progress.
        manual_only: If the target is a slot, leave the claims of other sources, such as a schedule.

    Raises:
        NotClaimedError: There was nothing to release or to force.
    """
    client, outcome = actor.client, Outcome()
    slot = find_slot(client, target)
    if slot and (failed := delete_renewable_claim(client, slot)):
        outcome.messages.append(f'nodeclaim "{failed.name}" deleted; the operator stops renewing it')
        outcome.summary = f"{slot.name} is released. The operator stops trying to boot it"
    if slot and (interrupted := _end_standing_request(client, slot, manual_only=manual_only)):
        outcome.messages.append(f'nodeclaim "{interrupted.name}" deleted; it no longer keeps {slot.name} on')
    shed = ShedClaim.read(slot) if slot else None
    if slot and shed and (shed.call is MANUAL.call or not manual_only) and forget_shed_claim(actor, slot):
        outcome.messages.append(f"the claim of {slot.name} will not be restored after the power cut")
    if isinstance(target, NodeClaim):
        _release_claim(actor, target, slot, outcome, force=force)
    else:
        claims = list_claims_for_slots(client, target.namespace, {target.name})
        claims = [candidate for candidate in claims if source_of(candidate) is MANUAL or not manual_only]
        if released := find_owning_claim(entry for entry in claims if entry.active and not is_discard_request(entry)):
            _release_claim(actor, released, slot, outcome, force=force)
        elif force and _force_unclaimed_drain(client, target, claims):
            pods = "" if target.spec.probe else "; pods that cannot be evicted are deleted"
            outcome.messages.append(f"{target.name} will be powered off{power_off_caveat(target, force=True)}{pods}")
    if not outcome.messages:
        raise NotClaimedError(f"{target.name} has no active claim.")
    if slot:
        outcome.warn(frozen_pool_warning(actor, slot))
    return outcome


def _end_standing_request(client: Client, slot: Node, *, manual_only: bool) -> NodeClaim | None:
    """Delete and return the finished claim that the operator would otherwise resume, if the slot has one."""
    interrupted = find_interrupted_claim(slot, list_claims_for_slots(client, slot.namespace, {slot.name}))
    if interrupted is None or (manual_only and source_of(interrupted) is not MANUAL):
        return None
    with suppress(NotFoundError):
        client.delete(NodeClaim, interrupted.name, interrupted.namespace, uid=interrupted.uid)
    return interrupted


def find_slot(client: Client, target: NodeClaim | Node) -> Node | None:
    """Read the slot again, or read the claim's slot. Return None if the slot does not exist."""
    return get_or_none(client, Node, target.name if isinstance(target, Node) else target.slot_name, target.namespace)


def delete_renewable_claim(client: Client, slot: Node) -> NodeClaim | None:
    """Delete and return the failed claim that the operator would otherwise renew, if the slot has one."""
    failed = find_claim_to_renew(slot, list_claims_for_slots(client, slot.namespace, {slot.name}))
    if failed is None:
        return None
    try:
        client.delete(NodeClaim, failed.name, failed.namespace, uid=failed.uid)
    except NotFoundError:
        return None
    return failed


def _release_claim(actor: Actor, released: NodeClaim, slot: Node | None, outcome: Outcome, *, force: bool) -> None:
    subject, slot_name = f'nodeclaim "{released.name}"', released.slot_name
    need = find_need(actor, slot) if slot and not released.deleting else None
    result = _describe_result(slot, None if force else need, force=force)
    if released.deleting:
        outcome.messages.append(f"{subject} is already released; see `homelab-autoscaler explain {slot_name}`")
        outcome.summary = f"{slot_name} is already released"
    elif need and need.is_certain and need.source is source_of(released) and not force:
        outcome.summary = f"{slot_name} is not claimed by a user, and {result}"
        outcome.messages.append(outcome.summary)
    else:
        _end_request(actor, released, need, force=force)
        outcome.written = released
        outcome.messages.append(f"{subject} released; {slot_name} {result}")
        outcome.summary = f"{slot_name} is released, and {result}"
    if slot and why_stays_on(slot):
        return
    keep_off = f"run `homelab-autoscaler keep-off {slot_name}`"
    if need and need.source is DEPENDENCY:
        outcome.messages.append(f"to power it off, power off {need.description} first")
    if not force:
        if need and need.is_certain and need.source is not DEPENDENCY:
            mounts = ", and stop the pods that mount its share" if need.pod and slot and slot.spec.probe else ""
            outcome.messages.append(f"to power it off anyway, {keep_off}{mounts}")
        return
    if need and need.pod:
        outcome.warn(f"{need.description} needs {slot_name}, and may wake it again. To prevent that, {keep_off}.")
    # Request force only after the release. In the other order, an interrupted action would leave the request on an
    # active claim, and a later release would delete pods unexpectedly.
    try:
        _request_force(actor.client, released, "true")
    except ApiError as error:
        raise ActionError(f"{subject} is released, but its shutdown could not be forced: {error}") from error
    if not (slot and slot.spec.probe):
        outcome.messages.append(f"pods on {slot_name} that cannot be evicted are deleted")


def _end_request(actor: Actor, released: NodeClaim, need: Need | None, *, force: bool) -> None:
    if need and not force and not released.committed and source_of(released) in {MANUAL, MANUAL_POWER_ON}:
        # Without a finalizer, a deleted claim would disappear before the operator sees why it has ended.
        delay = _HANDOVER_TIME if released.is_successor else timedelta()
        update_claim(actor, released, actor.clock.now().replace(microsecond=0) + delay, {})
    else:
        factory = ClaimFactory(actor.client, actor.clock, actor.settings)
        factory.release(released, Reason.DELETED_BY_HAND if force else Reason.UNCLAIMED)


def _describe_result(slot: Node | None, need: Need | None, *, force: bool) -> str:
    """Return what happens to a released machine, worded to follow its name."""
    if need and need.is_certain:
        return f"stays on for {need.description}"
    unless = f", unless {need.description} needs it" if need and not (slot and why_stays_on(slot)) else ""
    return f"will be {describe_power_off(slot, force=force) if slot else 'powered off'}{unless}"


def _force_unclaimed_drain(client: Client, slot: Node, claims: list[NodeClaim]) -> bool:
    """Force the drain of a machine that has no active claim. Return False if no shutdown is in progress."""
    takeover = Takeover(slot, claims)
    if not takeover.shutdown_ids:
        return False
    _request_force(client, takeover.claim or slot, "true" if takeover.claim else takeover.shutdown_ids[0])
    return True


def _request_force(client: Client, target: NodeClaim | Node, value: str) -> None:
    annotations = {names.ANNOTATION_FORCE_DRAIN: value}
    if isinstance(target, NodeClaim) and end_reason(target) is Reason.UNCLAIMED:
        annotations[names.ANNOTATION_END_REASON] = Reason.DELETED_BY_HAND  # No pod or schedule takes over any more.
    metadata = {"uid": target.uid, "annotations": annotations}
    with suppress(NotFoundError):  # A claim that never had its machine disappears as soon as it is released.
        client.patch(type(target), target.name, target.namespace, MergePatch({"metadata": metadata}))
