"""Validates NodeClaims on creation."""

from typing import TYPE_CHECKING

from homelab_api.meta import format_time
from homelab_api.v2alpha1 import ClaimPhase, NodeClaim
from homelab_autoscaler.claim.sources import AUTOSCALER, AUTOSCALER_NAME, MANUAL, MANUAL_POWER_ON, source_of
from homelab_autoscaler.claim.take_back import TakeBack
from homelab_autoscaler.claim.validation import invalid_claim_fields
from homelab_autoscaler.runtime.webhook import AdmissionRequest, Decision, FieldCause, allow
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.power_cut import why_claim_rejected
from homelab_autoscaler.slot.requests import why_kept_off
from homelab_autoscaler.webhook.rejection import reject

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable
    from datetime import datetime

    from homelab_api.v2alpha1 import Group, Node
    from homelab_autoscaler.schedule.slot_schedule import ClosedSchedule

NO_DEADLINE_WARNING = (
    "spec.deadlineAt is not set. If the boot never starts, this claim blocks its slot until you delete the claim. Set "
    "it to at least 12m10s after spec.requestedAt"
)
SCALE_DOWN_WARNING = (
    'spec.request.call is "IncreaseSize", so Cluster Autoscaler may power the machine off when it is idle. To keep it '
    'on until you delete the claim, use "Manual"'
)


class ClaimValidator:
    """Checks that a new claim's slot is available, that its schedule allows it, and that it has not expired.

    Args:
        get_slot: Returns a slot by namespace and name, or None.
        claims_of_slot: Returns the claims of a slot, given its namespace and name.
        closed_schedule_of_slot: Returns a `ClosedSchedule` if a slot's schedule forbids claims now, otherwise None.
        now: Returns the API server's time.
        get_group: Returns a Group by namespace and name, or None.
    """

    def __init__(
        self,
        get_slot: Callable[[str, str], Node | None],
        claims_of_slot: Callable[[str, str], Iterable[NodeClaim]],
        closed_schedule_of_slot: Callable[[str, str], ClosedSchedule | None],
        now: Callable[[], datetime],
        get_group: Callable[[str, str], Group | None] = lambda *_: None,
    ) -> None:
        self._get_group = get_group
        self._get_slot = get_slot
        self._claims_of_slot = claims_of_slot
        self._closed_schedule_of_slot = closed_schedule_of_slot
        self._now = now

    def __call__(self, request: AdmissionRequest) -> Decision:
        """Validate an admission request."""
        if request.operation != "CREATE" or request.subresource:
            return allow()
        claim = request.decode(NodeClaim)
        causes = [
            FieldCause(path, f"Invalid value: {text}", "FieldValueInvalid")
            for path, text in invalid_claim_fields(claim)
        ]
        causes += [*self._validate_slot(claim), *self._validate_expiry(claim)]
        if not causes and claim.is_applied:
            causes += self._validate_schedule(claim)
        warnings = [] if claim.spec.deadline_at else [NO_DEADLINE_WARNING]
        if claim.spec.deadline_at and claim.spec.deadline_at <= self._now():
            warnings.append(
                f'spec.deadlineAt "{format_time(claim.spec.deadline_at)}" has passed, so this claim fails without '
                "powering the machine on. Create the claim again with a later time, or without the field"
            )
        if source_of(claim) is AUTOSCALER and claim.spec.requested_by != AUTOSCALER_NAME:
            warnings.append(SCALE_DOWN_WARNING)
        if causes:
            return reject(causes, warnings)
        return allow(*warnings)

    def _validate_slot(self, claim: NodeClaim) -> Iterable[FieldCause]:
        slot = self._get_slot(claim.namespace, claim.slot_name)
        if slot is None:
            yield FieldCause(
                "spec.slotRef",
                f'Not found: slot "{claim.slot_name}" does not exist in namespace "{claim.namespace}". Run '
                "`homelab-autoscaler status` to list the slots",
                "FieldValueNotFound",
            )
            return
        if slot.deleting:
            yield FieldCause("spec.slotRef", f'Forbidden: slot "{slot.name}" is being deleted', "FieldValueForbidden")
        group = self._get_group(slot.namespace, slot.group) if slot.group else None
        follows_outside_boot = source_of(claim) is MANUAL_POWER_ON and Boot.read(slot).kept_since is not None
        kept_off = "" if follows_outside_boot else why_kept_off(slot, self._now())
        if rejection := kept_off or why_claim_rejected(slot, group):
            yield FieldCause("spec.slotRef", f"Forbidden: {rejection}", "FieldValueForbidden")
        others = [other for other in self._claims_of_slot(claim.namespace, slot.name) if other.name != claim.name]
        if not _may_replace(claim, TakeBack(slot, others)):
            yield FieldCause(
                "spec.slotRef",
                f'Forbidden: slot "{slot.name}" already has an active NodeClaim. A slot can have only one. To add '
                f"your request to that claim, run `homelab-autoscaler on {slot.name}`",
                "FieldValueForbidden",
            )

    def _validate_schedule(self, claim: NodeClaim) -> Iterable[FieldCause]:
        """Reject a claim outside the schedule's windows, unless it is a user's."""
        closed_schedule = self._closed_schedule_of_slot(claim.namespace, claim.slot_name)
        if closed_schedule is None:
            return
        if closed_schedule.kill_switch:
            reason = "the kill switch of its schedule is on"
        elif source_of(claim) is MANUAL:
            return
        else:
            reason = f'its schedule has no open window. To claim it anyway, set spec.request.call to "{MANUAL.call}"'
        text = (
            f'Forbidden: slot "{claim.slot_name}" cannot be claimed: {reason}. Run `homelab-autoscaler explain '
            f"{claim.slot_name}` for details"
        )
        yield FieldCause("spec.slotRef", text, "FieldValueForbidden")

    def _validate_expiry(self, claim: NodeClaim) -> Iterable[FieldCause]:
        expires_at = claim.spec.expires_at
        now = self._now().replace(microsecond=0)
        if expires_at is not None and expires_at <= now:
            text = (
                f'Invalid value: "{format_time(expires_at)}": must be in the future (the current time is '
                f"{format_time(now)}). Omit the field to keep the claim until you delete it"
            )
            yield FieldCause("spec.expiresAt", text, "FieldValueInvalid")


def _may_replace(claim: NodeClaim, take_back: TakeBack) -> bool:
    """Return whether the new claim may be created although the slot may have an active one."""
    other = take_back.claim
    if other is None or not other.active or claim.replaced_uid == other.uid:
        return True
    if other.deleting:
        return take_back.awaits_next_boot or not take_back.may_have_sent
    # A manifest from Git would otherwise be rejected for as long as anything else keeps the machine on.
    return claim.is_applied and source_of(claim) is MANUAL and other.phase is ClaimPhase.READY and not other.is_applied
