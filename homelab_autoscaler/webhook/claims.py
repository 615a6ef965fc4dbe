"""Validates NodeClaims on creation."""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api.fivespot.v1beta1 import ANNOTATION_OUTSIDE_WINDOW
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import NodeClaim
from homelab_autoscaler.claim.deadlines import is_expired
from homelab_autoscaler.claim.sources import AUTOSCALER, source_of
from homelab_autoscaler.claim.takeover import Takeover
from homelab_autoscaler.claim.validation import invalid_claim_fields
from homelab_autoscaler.runtime.webhook import AdmissionRequest, Decision, FieldCause, allow
from homelab_autoscaler.schedule.slot_schedule import ignores_schedule
from homelab_autoscaler.slot.keep_off import why_kept_off
from homelab_autoscaler.slot.power_cut import why_claim_rejected
from homelab_autoscaler.slot.shed_claim import ShedClaim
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
        if not causes and self._discards_shed_claim(claim):
            return allow()
        causes += [*self._validate_slot(claim), *self._validate_expiry(claim)]
        if not causes:
            causes += self._validate_schedule(claim)
        warnings = [] if claim.spec.deadline_at else [NO_DEADLINE_WARNING]
        if claim.spec.deadline_at and claim.spec.deadline_at <= self._now():
            warnings.append(
                f'spec.deadlineAt "{format_time(claim.spec.deadline_at)}" has passed, so this claim fails without '
                "powering the machine on. Create the claim again with a later time, or without the field"
            )
        if source_of(claim) is AUTOSCALER and claim.spec.requested_by != AUTOSCALER.requested_by:
            warnings.append(SCALE_DOWN_WARNING)
        if causes:
            return reject(causes, warnings)
        return allow(*warnings)

    def _discards_shed_claim(self, claim: NodeClaim) -> bool:
        """Return whether this is the expired successor with which `unclaim` discards a shed claim."""
        slot = self._get_slot(claim.namespace, claim.slot_name)
        record = ShedClaim.read(slot) if slot else None
        if record is None or claim.predecessor_uid != record.claim_uid or not is_expired(claim, self._now()):
            return False
        return not any(other.active for other in self._claims_of_slot(claim.namespace, claim.slot_name))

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
        if rejection := why_kept_off(slot, self._now()) or why_claim_rejected(slot, group):
            yield FieldCause("spec.slotRef", f"Forbidden: {rejection}", "FieldValueForbidden")
        others = [other for other in self._claims_of_slot(claim.namespace, slot.name) if other.name != claim.name]
        if Takeover(slot, others).claim_blocking_users:
            yield FieldCause(
                "spec.slotRef",
                f'Forbidden: slot "{slot.name}" already has an active NodeClaim. A slot can have only one, so use '
                f"that claim or delete it first. Run `homelab-autoscaler explain {slot.name}` to see it",
                "FieldValueForbidden",
            )

    def _validate_schedule(self, claim: NodeClaim) -> Iterable[FieldCause]:
        """Reject a claim outside the schedule's windows, unless it has the outside-window annotation."""
        closed_schedule = self._closed_schedule_of_slot(claim.namespace, claim.slot_name)
        if closed_schedule is None:
            return
        if closed_schedule.kill_switch:  # The annotation cannot override the kill switch.
            reason = "the kill switch of its schedule is on"
        elif ignores_schedule(claim):
            return
        else:
            reason = (
                "its schedule has no open window. To claim it anyway, annotate the claim with "
                f'{ANNOTATION_OUTSIDE_WINDOW}="true"'
            )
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
