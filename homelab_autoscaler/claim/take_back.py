"""Decides whether a shutdown can still be taken back. See docs/design/claims.md.

A request gets the running machine back, unless the machine may have received its power-off command. A machine has
*outlasted* a command once it has kept running for so long that the command can no longer take effect.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import timedelta
from functools import cached_property
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.v2alpha1 import PowerState, Reason
from homelab_api.v2alpha1.power import delayed_stop_seconds
from homelab_autoscaler.claim.transitions import is_deleted_by_user
from homelab_autoscaler.phase import find_owning_claim
from homelab_autoscaler.phase.observation import observe
from homelab_autoscaler.slot.activity_record import ActivityRecord
from homelab_autoscaler.slot.future_times import is_far_ahead
from homelab_autoscaler.slot.harmless_startup import has_harmless_startup
from homelab_autoscaler.slot.pending_shutdown import find_orphaned_shutdown
from homelab_autoscaler.slot.power_on_record import PowerOnRecord, PowerOnState
from homelab_autoscaler.slot.shutdown_record import ShutdownRecord

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from homelab_api.core import CoreNode
    from homelab_api.v2alpha1 import Node, NodeClaim
    from homelab_autoscaler.settings import Settings


@dataclass(frozen=True)
class TakeBack:
    """The state of a slot's shutdown.

    Attributes:
        slot: The slot.
        claims: All claims that name the slot.
        ready_boot_id: The boot ID of the Node if it is Ready. A caller that only creates claims can leave this out.
    """

    slot: Node
    claims: Sequence[NodeClaim]
    ready_boot_id: str = ""

    @cached_property
    def claim(self) -> NodeClaim | None:
        """The claim that is active, or that may have left the machine on."""
        claim = find_owning_claim(self.claims)
        is_responsible = claim and claim.holds_machine and claim.status.reason is not Reason.EMERGENCY_RECLAIM
        return claim if is_responsible else None

    @cached_property
    def _record(self) -> ShutdownRecord:
        return ShutdownRecord.read(self.slot)

    @cached_property
    def _activity(self) -> ActivityRecord:
        return ActivityRecord.read(self.slot)

    @property
    def is_deleted_by_user(self) -> bool:
        """Whether a user has deleted the claim, so that the machine powers off unless a user requests it again."""
        # A pending shutdown without a claim means that a user has force-deleted the claim.
        claim = self.claim
        return is_deleted_by_user(claim) if claim else bool(find_orphaned_shutdown(self.slot, self.claims, ()))

    @property
    def may_have_sent(self) -> bool:
        """Whether a shutdown Job is running, or has ended and may have sent its command."""
        return self._has_unrecorded_job or self.maybe_sent_at is not None

    @property
    def was_checked_since_refusal(self) -> bool:
        """Whether the activity check has refused the last Job, or has answered after it."""
        answered_at, refused_at = self._activity.answered_at, self.refused_at
        if answered_at is None or refused_at is None:
            return False
        return answered_at > refused_at or self._activity.reports_use_or_failure

    @property
    def is_possible(self) -> bool:
        """Whether a shutdown has begun, and a new claim can have the machine without waiting for its end."""
        claim = self.claim
        if claim and claim.active:
            has_begun = claim.deleting
        else:
            has_begun = (self._is_running or self.awaits_next_boot) and self._is_unclaimed_shutdown
        return has_begun and not self.is_deleted_by_user and (self.awaits_next_boot or not self.may_have_sent)

    @property
    def may_replace_if_down(self) -> bool:
        """Whether a new claim can replace the released one if the machine is down."""
        return bool(self.released_uid) and not (self.is_deleted_by_user or self._has_unrecorded_job)

    @property
    def awaits_next_boot(self) -> bool:
        """Whether the shutdown Job has succeeded, and a harmless startup may be sent while the machine still stops."""
        return self._record.old_boot_may_run and not self._record.in_progress and has_harmless_startup(self.slot)

    @property
    def released_uid(self) -> str:
        """The UID of the released claim that a new claim has to replace, or ""."""
        return self.claim.uid if self.claim and self.claim.active and self.claim.deleting else ""

    @property
    def refused_at(self) -> datetime | None:
        """When the last Job ended, if it certainly changed nothing and the machine has not been used since."""
        at = self._record.ended_at if self._record.sent_no_command else None
        return None if at is None or self._was_used_since(at) else at

    @property
    def maybe_sent_at(self) -> datetime | None:
        """When the last Job ended whose command may still take effect, or None. The machine must get no pods."""
        at = self._record.maybe_sent_at
        is_same_boot = self.ready_boot_id != "" and self.ready_boot_id == self._record.unconfirmed_boot_id
        return at if at is not None and (is_same_boot or not self._was_used_since(at)) else None

    def awaits_delayed_stop(self, node: CoreNode | None, now: datetime, settings: Settings) -> bool:
        """Return whether the device may stop the machine so late that another shutdown and a boot are faster."""
        longest_wait = timedelta(seconds=settings.take_back_wait + settings.shutdown_pause)
        return (self.outlasted_at(node, now, settings) or now) > now + longest_wait

    def outlasted_at(self, node: CoreNode | None, now: datetime, settings: Settings) -> datetime | None:
        """Return when the machine will have outlasted the command of `maybe_sent_at`, if its Node stays Ready.

        The result is None if there is no such command, or if the Node is not Ready.
        """
        sent_at = self.maybe_sent_at
        if sent_at is None or (observation := observe(self.slot, node)).power is PowerState.OFF:
            return None
        ready_since, labels = observation.since, node.metadata.labels if node else {}
        if is_far_ahead(ready_since, now) or self._was_used_since(sent_at):
            # A script can suspend the machine and still fail. Counting from Ready would then delay every wake.
            ready_since = None
        device_delay = delayed_stop_seconds(self.slot.spec.power, labels.get(names.LABEL_ARCH, ""))
        return max(
            max(sent_at, ready_since or sent_at) + timedelta(seconds=settings.take_back_wait),
            sent_at + timedelta(seconds=device_delay),
        )

    def _was_used_since(self, at: datetime) -> bool:
        """Return whether the machine was powered on again or became ready after a shutdown Job ended at this time."""
        # Magic packets prove nothing while the old boot may still run.
        for status in () if self._record.old_boot_may_run else (claim.status for claim in self.claims):
            # Times are whole seconds. In a tie, the startup came last if its claim has had no shutdown yet.
            is_restart = status.power_requested_at == at and not status.shutdown_attempts
            if is_restart or (status.ready_at or status.power_requested_at or at) > at:
                return True
        power_on = PowerOnRecord.read(self.slot)
        return power_on is not None and power_on.is_manual_since(at)

    @property
    def _is_running(self) -> bool:
        power_on = PowerOnRecord.read(self.slot)
        if power_on is not None and power_on.state is PowerOnState.SHUT_DOWN:
            return self._record.outlasted  # The machine has ignored the command.
        return power_on is not None and not power_on.is_off

    @property
    def _has_unrecorded_job(self) -> bool:
        """Whether a shutdown Job may have started, and the slot does not show its result yet."""
        record, claim = self._record, self.claim
        counted_job = claim.status.shutdown_job_name if claim else record.last_attempt_job_name
        if not counted_job:
            return False
        if claim is not None and record.claim_uid != claim.uid:
            return True  # The slot was read before the claim.
        return record.in_progress and record.job_name == counted_job

    @property
    def _is_unclaimed_shutdown(self) -> bool:
        """Whether a shutdown has begun for a machine without an active claim.

        Before the shutdown begins, a new claim could prevent an adoption or a reclaim. The drain after a failed boot
        does not count, because its power cycle is the retry.
        """
        record, claim, power_on = self._record, self.claim, PowerOnRecord.read(self.slot)
        if power_on and power_on.state is PowerOnState.BY_OWNER:
            return False
        has_booted = claim is None or claim.status.ready_at is not None
        if self._activity.due_since and (has_booted or self._activity.reports_use_or_failure):
            return True  # The activity check is the first step of a shutdown.
        if record.claim_uid != (claim.uid if claim else ""):
            return False
        if record.in_progress:
            return has_booted
        return record.ended_at is not None and not self._was_used_since(record.ended_at)
