"""Decides whether a shutdown can still be taken back. See docs/design/claims.md.

A request gets the running machine back, unless the machine may have received its power-off command. A machine has
*outlasted* a command once it has kept running for so long that the command can no longer take effect.
"""

from dataclasses import dataclass
from datetime import timedelta
from functools import cached_property
from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import PowerState, Reason
from homelab_autoscaler.claim.transitions import is_deleted_by_user
from homelab_autoscaler.phase import find_owning_claim
from homelab_autoscaler.phase.observation import observe
from homelab_autoscaler.slot.activity_record import ActivityRecord
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.boot.record import PowerOffCommand
from homelab_autoscaler.slot.future_times import is_far_ahead
from homelab_autoscaler.slot.harmless_startup import has_harmless_startup
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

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
    """

    slot: Node
    claims: Sequence[NodeClaim]

    @cached_property
    def claim(self) -> NodeClaim | None:
        """The claim that is active, or that may have left the machine on."""
        return find_responsible_claim(self.claims)

    @cached_property
    def _boot(self) -> Boot:
        return Boot.read(self.slot)

    @property
    def _command(self) -> PowerOffCommand:
        return self._boot.command

    @cached_property
    def _progress(self) -> ShutdownProgress:
        return ShutdownProgress.read(self.slot)

    @cached_property
    def _activity(self) -> ActivityRecord:
        return ActivityRecord.read(self.slot)

    @property
    def is_deleted_by_user(self) -> bool:
        """Whether a user has deleted the claim, so that the machine powers off unless a user requests it again."""
        return self.claim is not None and is_deleted_by_user(self.claim)

    @property
    def may_have_sent(self) -> bool:
        """Whether a shutdown Job is running, or has ended and may have sent its command."""
        is_restarted = self._command.succeeded and not self._command.is_stopping and self._boot.startup
        return self._has_unrecorded_job or (self._command.may_take_effect and not is_restarted)

    @property
    def was_checked_since_refusal(self) -> bool:
        """Whether the activity check has refused the last Job, or has answered after it."""
        answered_at, refused_at = self._activity.answered_at, self._command.refused_at
        if answered_at is None or refused_at is None:
            return False
        return answered_at > refused_at or self._activity.reports_use_or_failure

    @property
    def is_possible(self) -> bool:
        """Whether a shutdown has begun, and a new claim can have the machine without waiting for its end."""
        claim = self.claim
        has_begun = claim.deleting if claim and claim.active else self._is_unclaimed_shutdown
        return has_begun and not self.is_deleted_by_user and (self.awaits_next_boot or not self.may_have_sent)

    @property
    def may_replace_if_down(self) -> bool:
        """Whether a new claim can replace the released one if the machine is down."""
        return bool(self.released_uid) and not (self.is_deleted_by_user or self._has_unrecorded_job)

    @property
    def awaits_next_boot(self) -> bool:
        """Whether the shutdown Job has succeeded, and a startup may be sent although the Node does not show that."""
        is_safe = bool(self._command.last_heartbeat) or has_harmless_startup(self.slot)
        return self._command.is_stopping and not self._progress.in_progress and is_safe

    @property
    def released_uid(self) -> str:
        """The UID of the released claim that a new claim has to replace, or ""."""
        return self.claim.uid if self.claim and self.claim.active and self.claim.deleting else ""

    def outlasted_at(self, node: CoreNode | None, now: datetime, settings: Settings) -> datetime | None:
        """Return when the machine will have outlasted its power-off command, if it stays up.

        The result is None if there is no such command, or if the machine is not up.
        """
        command = self._command
        if not command.may_take_effect or (observation := observe(self.slot, node)).power is PowerState.OFF:
            return None
        sent_at, up_since = command.at or now, None if is_far_ahead(observation.since, now) else observation.since
        until = max(sent_at, up_since or sent_at) + timedelta(seconds=settings.take_back_wait)
        return max(until, command.delayed_stop_at(self.slot, node) or until)

    @property
    def _has_unrecorded_job(self) -> bool:
        """Whether a shutdown Job may have started, and the slot does not show its result yet."""
        record, claim = self._progress, self.claim
        counted_job = claim.status.shutdown_job_name if claim else record.last_attempt_job_name
        if not counted_job:
            return False
        if claim is not None and record.claim_uid != claim.uid:
            return True  # The slot was read before the claim.
        return record.in_progress and record.job_name == counted_job

    @property
    def _is_unclaimed_shutdown(self) -> bool:
        """Whether a shutdown is due for a machine without an active claim.

        A new claim must not prevent the adoption of a new slot, or a reclaim.
        """
        if self._boot.is_reclaim_due or self._boot.since is None:
            return False
        has_begun = self._activity.due_since or self._progress.in_progress or self._command.ended_at
        return bool(has_begun or self.slot.status.last_claim)


def find_responsible_claim(claims: Sequence[NodeClaim]) -> NodeClaim | None:
    """Return the active claim, or else a finished claim that still has its finalizer because its machine may be on.

    A claim that a reclaim has ended is never responsible. Otherwise a returned machine would be powered off at once,
    in front of its owner.
    """
    claim = find_owning_claim(claims)
    return claim if claim and claim.holds_machine and claim.status.reason is not Reason.EMERGENCY_RECLAIM else None
