"""The shutdown record: a slot annotation with the current shutdown's progress and recent history.

It outlives operator restarts and claims, and is written together with the slot lock. Its history limits how often a
power-off command can be sent. See docs/design/crash-safety.md.

The "requester" of a shutdown is its claim, or the slot itself if there is no claim. The "sequence number" makes the
name of a shutdown Job unique: `<slot>-shutdown-<sequence>`. "Flapping" means too many shutdowns in a short time.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Self

from homelab_api import names
from homelab_api.meta import format_time
from homelab_autoscaler.slot.annotation_values import MAX_TEXT_LENGTH
from homelab_autoscaler.slot.record import Count, Duration, Flag, Name, RecordWithDefaults, Text, Time

if TYPE_CHECKING:
    from homelab_api.core import CoreNode
    from homelab_autoscaler.settings import Settings


@dataclass(frozen=True)
class ShutdownRecord(RecordWithDefaults):
    """The progress of the latest shutdown, and the recent history that limits how often shutdowns are tried."""

    annotation = f"{names.GROUP}/shutdown-record"
    operator_only = True
    repaired = True
    strict = True

    recent_shutdown_times: tuple[Time, ...] = ()
    """When each recent shutdown started, oldest first. Too many of them pause further shutdowns."""
    attempts: Count = 0
    """Shutdown attempts without a claim since the machine was last off. A claim counts its own in its status."""
    last_attempt_at: Time | None = None
    """The time of the latest of those attempts."""
    job_name: Name = ""
    """The Job of the latest shutdown. The name is stored before the Job is created."""
    claim_uid: Text = ""
    """The claim whose end caused that shutdown, if any. A Job name is never reused for another claim."""
    in_progress: Flag = False
    """That shutdown has started, and its end is not recorded yet."""
    ended_at: Time | None = None
    """When the Job ended or was found missing. Absent while in progress and after an abort."""
    job_lost_reason: Text = ""
    """Why the Job's result is unknown."""
    sent_no_command: Flag = False
    """The last finished Job for this claim certainly sent no power command."""
    unreachable: Flag = False
    """The power driver of that Job got no response."""
    inhibited: Flag = False
    """The machine refused that Job because of a systemd inhibitor or its activity check."""
    last_error: Text = ""
    """Why that Job failed, from the power driver or else from the pod's status."""
    earlier_sent_at: Time | None = None
    """When the last of the earlier Jobs ended whose command may still take effect."""
    unconfirmed_boot_id: Text = ""
    """The boot that an unconfirmed power-off command may have reached. Absent for a machine that suspends."""
    outlasted: Flag = False
    """No command of a finished Job can still take effect: the node has stayed Ready long enough, or has booted."""
    last_attempt_job_name: Name = ""
    """The Job of the latest of `attempts`. Attempts are counted after the Job is created, so this Job has existed."""
    drain_started_at: Time | None = None
    """When the drain began. The timeout counts from here."""
    drain_paused: Flag = False
    """A freeze has paused the drain. Its timeout starts again afterwards."""
    drain_timeout: Duration | None = None
    """The claim's own drain timeout. If absent, the pool's applies."""
    drain_forced_at: Time | None = None
    """When the operator decided to delete the pods that cannot be evicted."""
    evicted_once: tuple[Text, ...] = ()
    """The UIDs of the pods that the cordon does not stop, and of their controllers. Their replacements stay."""
    volume_wait_started_at: Time | None = None
    """When the wait for volumes to detach began."""
    node_at_power_off: Text = ""
    """`<node UID>/<time of its Ready condition>/<boot ID>` when a shutdown Job ended and a boot could follow."""
    lease_at_power_off: Text = ""
    """The kubelet's last heartbeat at that time."""
    old_boot_may_run: Flag = False
    """No device confirmed that power-off, and the machine has not been seen to go since."""

    @classmethod
    def if_unreadable(cls) -> Self:
        """An unreadable value counts as empty until it is rebuilt from the slot's Jobs."""
        return cls()

    @property
    def maybe_sent_at(self) -> datetime | None:
        """When the last Job ended that may have sent its command, unless the machine has outlasted that command."""
        last = None if self.sent_no_command else self.ended_at
        return None if self.outlasted else last or self.earlier_sent_at

    @property
    def boot_id_at_power_off(self) -> str:
        """The boot ID in `node_at_power_off`, or ""."""
        return self.node_at_power_off.split("/", 2)[-1]

    def started(self, at: datetime, window: timedelta, job_name: str, claim_uid: str) -> ShutdownRecord:
        """Start a new shutdown with this Job and requester, and no drain yet.

        Start times older than `window` are dropped.
        """
        recent = (*(old for old in self.recent_shutdown_times if at - window < old <= at), at)
        record = replace(
            self._without_drain(),
            recent_shutdown_times=recent,
            job_name=job_name,
            claim_uid=claim_uid,
            in_progress=True,
            ended_at=None,
            job_lost_reason="",
            outlasted=False,
        )
        if claim_uid == self.claim_uid:
            return record  # The last result is kept until this requester's next Job ends.
        return replace(record, sent_no_command=False, unreachable=False, inhibited=False, last_error="")

    def with_drain(self, since: datetime | None, timeout: timedelta | None) -> ShutdownRecord:
        """Set the drain's start and timeout. Without a start, the timeout is cleared too."""
        return replace(self, drain_started_at=since, drain_timeout=timeout if since else None, drain_paused=False)

    def with_drain_paused(self) -> ShutdownRecord:
        """Pause the drain, so that it gets its full timeout when it continues."""
        return replace(self, drain_paused=True, drain_forced_at=None, volume_wait_started_at=None)

    def ended(
        self,
        at: datetime,
        job_lost_reason: str = "",
        *,
        sent_no_command: bool = False,
        unreachable: bool = False,
        inhibited: bool = False,
        last_error: str = "",
    ) -> ShutdownRecord:
        """End the shutdown with the Job's result.

        Args:
            at: When the Job ended or was found missing.
            job_lost_reason: Why the Job's result is unknown, or "" if it is known.
            sent_no_command: The Job certainly sent no power command, so it does not count towards flapping.
            unreachable: The power driver got no response. Such a Job does not count towards flapping either.
            inhibited: A systemd inhibitor blocked the command, so the Job does not count as an attempt.
            last_error: Why the Job failed, or "".
        """
        record = self.aborted() if sent_no_command or unreachable else self
        return replace(
            record.without_attempt() if inhibited else record,
            in_progress=False,
            ended_at=at,
            job_lost_reason=job_lost_reason,
            sent_no_command=sent_no_command,
            unreachable=unreachable,
            inhibited=inhibited,
            last_error=last_error,
            outlasted=self.outlasted and sent_no_command,
            node_at_power_off=self.node_at_power_off if self.old_boot_may_run else "",
            lease_at_power_off="",
        )

    def with_power_off(self, node: CoreNode, lease_renewed_at: str) -> ShutdownRecord:
        """Store what the kubelet had last reported. `lease_renewed_at` is "" if no device confirmed the power-off."""
        record = replace(self, node_at_power_off=_status_id(node), lease_at_power_off=lease_renewed_at)
        return replace(record, old_boot_may_run=not lease_renewed_at)

    def is_old_boot(self, node: CoreNode | None) -> bool:
        """Return whether the Node's status, even if it is new, comes from a system that is about to power off."""
        if not self.old_boot_may_run or node is None or node.status_unknown:
            return False
        # Compare the UID and the boot ID, but not the time between them.
        return self.node_at_power_off.split("/", 2)[::2] == _status_id(node).split("/", 2)[::2]

    def is_status_at_power_off(self, node: CoreNode | None) -> bool:
        """Return whether the Node still has the status that `with_power_off` stored."""
        return node is not None and self.node_at_power_off != "" and self.node_at_power_off == _status_id(node)

    def aborted(self) -> ShutdownRecord:
        """End a shutdown that sent no power command. It is no power cycle, so it does not count towards flapping."""
        return replace(self, in_progress=False, recent_shutdown_times=self.recent_shutdown_times[:-1])

    def with_detach_start(self, since: datetime) -> ShutdownRecord:
        """Set the start of the wait for volumes to detach."""
        return replace(self, volume_wait_started_at=since)

    def with_attempt(self, at: datetime, attempts: int) -> ShutdownRecord:
        """Count the current Job as an attempt without a claim."""
        return replace(self, attempts=attempts, last_attempt_at=at, last_attempt_job_name=self.job_name)

    def without_attempt(self) -> ShutdownRecord:
        """Remove the attempt of the current Job, which was inhibited or was deleted while it was suspended."""
        if not self.last_attempt_job_name or self.last_attempt_job_name != self.job_name:
            return self
        remaining = max(0, self.attempts - 1)
        return replace(
            self,
            attempts=remaining,
            last_attempt_at=self.last_attempt_at if remaining else None,
            last_attempt_job_name="",
        )

    def rolled_back(self, job_name: str) -> ShutdownRecord:
        """Undo the shutdown with this Job after the API server denied one of its requests.

        It then counts neither as an attempt nor towards flapping. Its sequence number is not used again.
        """
        if self.job_name != job_name:
            return self
        record = self._without_drain().without_attempt().aborted()
        return replace(record, job_name="", claim_uid="", last_attempt_job_name="")

    def with_attempts_reset(self) -> ShutdownRecord:
        """Reset the attempts and the drain after the machine was observed off. The start times stay."""
        return replace(self.with_drain(None, None), attempts=0, last_attempt_at=None, last_attempt_job_name="")

    def _without_drain(self) -> ShutdownRecord:
        return replace(self.with_drain(None, None), drain_forced_at=None, volume_wait_started_at=None)

    def flapping_until(self, now: datetime, settings: Settings) -> datetime | None:
        """Return until when shutdowns are paused because there were too many, or None.

        Shutdowns are counted in the `flapping_window` before the latest shutdown, not before `now`. Otherwise a pause
        would end early when an older shutdown leaves the window. Future timestamps come from a wrong clock and are
        ignored, because they could cause a pause of years.
        """
        past = [at for at in self.recent_shutdown_times if at <= now]
        if not past:
            return None
        window_start = past[-1] - timedelta(seconds=settings.flapping_window)
        if sum(at > window_start for at in past) < settings.flapping_limit:
            return None
        until = past[-1] + timedelta(seconds=settings.shutdown_pause)
        return until if now < until else None


def _status_id(node: CoreNode) -> str:
    ready = node.condition("Ready")
    changed_at = format_time(ready.last_transition_time) if ready and ready.last_transition_time else ""
    return f"{node.uid}/{changed_at}/{node.status.node_info.boot_id}"[:MAX_TEXT_LENGTH]


def next_attempt_or_retry_at(
    attempts: int, last_at: datetime | None, now: datetime, settings: Settings
) -> int | datetime:
    """Return the next attempt number, or the time until which shutdowns pause after `max_attempts` attempts.

    `attempts` is the number of attempts so far, and `last_at` is the time of the latest one.
    """
    if attempts < settings.max_attempts:
        return attempts + 1
    if last_at is not None and last_at <= now:
        pause_end = last_at + timedelta(seconds=settings.shutdown_pause)
        if now < pause_end:
            return pause_end
    return 1  # The pause is over, so the count restarts.
