"""Decides who may take a machine over once its claim has ended. `RULES` is the table.

A new request gets the running machine back, unless the machine may have received its power-off command. The new claim
is a *successor*. `lifecycle/handover.py` finds the source that requests one.

A machine has *outlasted* a command once it has kept running for so long that the command can no longer take effect. The
command then counts as not sent. See docs/design/claims.md.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import timedelta
from enum import Enum, auto
from functools import cached_property
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import ClaimCondition, PowerState, Reason
from homelab_api.v2alpha1.power import delayed_stop_seconds
from homelab_autoscaler.claim.deadlines import heartbeat_lost_at
from homelab_autoscaler.claim.sources import MANUAL, awaits_power_test, source_of
from homelab_autoscaler.claim.transitions import end_reason, is_deleted_by_user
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
    from homelab_autoscaler.claim.sources import ClaimSource
    from homelab_autoscaler.settings import Settings

MOUNTED: Final = "Mounted"
MOUNTS_UNKNOWN: Final = "MountsUnknown"
"""With `MOUNTED`, the reasons of a shutdown that waits for mounts."""
_LONGEST_SUSPEND_DELAY: Final = timedelta(minutes=4)
"""From a suspend command until the heartbeat has expired."""


class Cause(Enum):
    """Why the machine is to be powered off."""

    IDLE = auto()
    """Its idle timeout has ended."""
    ENDED = auto()
    """Its request has ended, for example by an expiry, by `unclaim`, or by a keep-off that was then undone."""
    DELETED = auto()
    """A user has run `unclaim --force` or `kubectl delete nodeclaim`."""
    MUST_BE_OFF = auto()
    """A keep-off, a kill switch or a power cut is in effect."""


class Stage(Enum):
    """How far the shutdown has progressed."""

    NOT_SENT = auto()
    """The node is being drained, or no Job so far has changed anything."""
    INHIBITED = auto()
    """Like `NOT_SENT`, and the last Job was refused because of a systemd inhibitor."""
    STUCK = auto()
    """Like `NOT_SENT`, and the drain makes no progress. Only `demand/stuck_drain.py` has the pods to detect this."""
    MAYBE_SENT = auto()
    """A Job is running, or has ended and may have sent its command. See `Takeover.outlasted_at`."""
    WAKEABLE = auto()
    """Within `MAYBE_SENT`: the Job has succeeded, and a successor sends magic packets and waits for the next boot."""


class Taker(Enum):
    """Who may take the machine over."""

    NONE = auto()
    USER = auto()
    ANY_REQUEST = auto()
    """A user, a pod, a schedule or any other source."""
    AUTOMATIC = auto()
    """Any request. Without one, wake on demand claims the machine, which cancels the shutdown."""


NONE, USER, ANY_REQUEST, AUTOMATIC = Taker

# fmt: off
_COLUMNS: Final =      (Stage.NOT_SENT, Stage.INHIBITED, Stage.STUCK, Stage.MAYBE_SENT, Stage.WAKEABLE)
RULES: Final = {
    Cause.IDLE:        (ANY_REQUEST,    AUTOMATIC,       AUTOMATIC,   NONE,             ANY_REQUEST),
    Cause.ENDED:       (ANY_REQUEST,    ANY_REQUEST,     AUTOMATIC,   NONE,             ANY_REQUEST),
    Cause.DELETED:     (USER,           USER,            USER,        NONE,             USER),
    Cause.MUST_BE_OFF: (NONE,           NONE,            NONE,        NONE,             NONE),
}
# fmt: on


@dataclass(frozen=True)
class Takeover:
    """Looks a slot up in `RULES`.

    Attributes:
        slot: The slot.
        claims: All claims that name the slot.
        must_be_off: See `Cause.MUST_BE_OFF`. A caller that checks those causes itself can leave this out.
        ready_boot_id: The boot ID of the Node if it is Ready. A caller that only creates claims can leave this out.
    """

    slot: Node
    claims: Sequence[NodeClaim]
    must_be_off: bool = False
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
    def cause(self) -> Cause:
        """The row of the table."""
        claim = self.claim
        if self.must_be_off:
            return Cause.MUST_BE_OFF
        # A pending shutdown without a claim means that a user has force-deleted the claim.
        is_deleted = is_deleted_by_user(claim) if claim else find_orphaned_shutdown(self.slot, self.claims, ())
        if is_deleted or self.is_forced:
            return Cause.DELETED
        return Cause.IDLE if claim and claim.deleting and end_reason(claim) is Reason.IDLE else Cause.ENDED

    @property
    def stage(self) -> Stage:
        """The column of the table."""
        if self._has_unrecorded_job or self.maybe_sent_at is not None:
            return Stage.MAYBE_SENT
        is_inhibited = self.refused_at and self._record.inhibited and not self.was_checked_since_refusal
        return Stage.INHIBITED if is_inhibited else Stage.NOT_SENT

    @property
    def was_checked_since_refusal(self) -> bool:
        """Whether the activity check has refused the last Job, or has answered after it."""
        answered_at, refused_at = self._activity.answered_at, self.refused_at
        if answered_at is None or refused_at is None:
            return False
        return answered_at > refused_at or self._activity.reports_use_or_failure

    def taker(self, stage: Stage | None = None) -> Taker:
        """Return who may take the machine over at this stage, which is the current one by default."""
        return RULES[self.cause][_COLUMNS.index(stage or self.stage)]

    def allows(self, source: ClaimSource | None = None) -> bool:
        """Return whether the source may create a successor now. The default is any source other than a user."""
        claim, is_user = self.claim, source is MANUAL
        if claim is not None and claim.wants_machine:
            yields_to_users = (
                source_of(claim).yields_to_users or awaits_power_test(claim) or self.may_have_suspended_late
            )
            return source_of(claim).is_background or self.needs_new_startup or (is_user and yields_to_users)
        may_run = self._is_running or self.is_wakeable
        if not (claim and claim.active) and not (may_run and self._is_unclaimed_shutdown):
            return False
        taker = self.taker(Stage.WAKEABLE if self.is_wakeable else None)
        return is_user if taker is USER else taker is not NONE

    @property
    def needs_new_startup(self) -> bool:
        """Whether a machine has lost its heartbeat, its claim may be replaced, and a startup can do no harm."""
        claim = self.claim
        if claim is None or not claim.wants_machine or heartbeat_lost_at(claim) is None:
            return False
        source = source_of(claim)
        has_idle_timeout = source.released_when_idle and claim.condition(ClaimCondition.IDLE) is not None
        if self.slot.spec.probe is not None:  # Its startup is always harmless, and it may sleep by itself.
            return has_idle_timeout or source.never_powers_on
        return has_idle_timeout and has_harmless_startup(self.slot)

    @property
    def may_have_suspended_late(self) -> bool:
        """Whether the heartbeat expired soon after a suspend command, and another startup can do no harm.

        A network outage before the suspend looks like a suspend and resume, so the claim can become ready too early.
        """
        return self.claim is not None and self.claim.wants_machine and self._was_lost_after_suspend(self.claim)

    def follows_late_suspend(self, successor: NodeClaim) -> bool:
        """Return whether this claim has replaced one for which `may_have_suspended_late` was true."""
        replaced = (claim for claim in self.claims if claim.uid == successor.predecessor_uid and not claim.deleting)
        return any(map(self._was_lost_after_suspend, replaced))

    def _was_lost_after_suspend(self, claim: NodeClaim) -> bool:
        record, power, lost_at = self._record, self.slot.spec.power, heartbeat_lost_at(claim)
        if lost_at is None or not (power and power.sleep) or record.ended_at is None or record.sent_no_command:
            return False
        return lost_at < record.ended_at + _LONGEST_SUSPEND_DELAY and has_harmless_startup(self.slot)

    @property
    def is_wakeable(self) -> bool:
        """Whether the shutdown is at `Stage.WAKEABLE`."""
        return self._record.old_boot_may_run and not self._record.in_progress and has_harmless_startup(self.slot)

    @property
    def claim_blocking_users(self) -> NodeClaim | None:
        """The active claim because of which a user cannot claim the machine now, or None."""
        return self.claim if self.claim and self.claim.active and not self.allows(MANUAL) else None

    @property
    def is_forced(self) -> bool:
        """Whether a user has run `unclaim --force` for this shutdown."""
        value = (self.claim or self.slot).metadata.annotations.get(names.ANNOTATION_FORCE_DRAIN)
        if self.claim is not None:
            return value == "true"
        return value is not None and value in self.shutdown_ids

    @property
    def shutdown_ids(self) -> list[str]:
        """The values that identify an unfinished shutdown, so that forcing it cannot affect a later one."""
        waits = (entry for entry in self.slot.status.conditions if entry.reason in {MOUNTED, MOUNTS_UNKNOWN})
        due_since = self._activity.due_since or next((entry.last_transition_time for entry in waits), None)
        has_begun = self._record.in_progress or (self._is_running and self.refused_at is not None)
        return ([format_time(due_since)] if due_since else []) + ([self._record.job_name] if has_begun else [])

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

        Before the shutdown begins, a successor could prevent an adoption or a reclaim. The drain after a failed boot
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
