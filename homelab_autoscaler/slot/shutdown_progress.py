"""A slot annotation with the progress of the current shutdown, and the times of recent ones.

It outlives operator restarts and claims, and is written together with the slot lock. Its history limits how often a
power-off command can be sent. See docs/design/crash-safety.md.

The "requester" of a shutdown is its claim, or the slot itself if there is no claim. The "sequence number" makes the
name of a shutdown Job unique: `<slot>-shutdown-<sequence>`. "Flapping" means too many shutdowns in a short time.
"""

from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_autoscaler.slot.boot.record import Failure, Outcome
from homelab_autoscaler.slot.record import Count, Duration, Flag, Name, RecordWithDefaults, Text, Time

if TYPE_CHECKING:
    from homelab_autoscaler.settings import Settings


@dataclass(frozen=True)
class ShutdownProgress(RecordWithDefaults):
    """The progress of the latest shutdown, and the recent history that limits how often shutdowns are tried."""

    annotation = f"{names.GROUP}/shutdown-progress"
    operator_only = True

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

    def started(self, at: datetime, window: timedelta, job_name: str, claim_uid: str) -> ShutdownProgress:
        """Start a new shutdown with this Job and requester, and no drain yet. Drop starts older than `window`."""
        recent = (*(old for old in self.recent_shutdown_times if at - window < old <= at), at)
        record = replace(self._without_drain(), job_name=job_name, claim_uid=claim_uid)
        return replace(record, recent_shutdown_times=recent, in_progress=True, ended_at=None)

    def with_drain(self, since: datetime | None, timeout: timedelta | None) -> ShutdownProgress:
        """Set the drain's start and timeout. Without a start, the timeout is cleared too."""
        return replace(self, drain_started_at=since, drain_timeout=timeout if since else None, drain_paused=False)

    def with_drain_paused(self) -> ShutdownProgress:
        """Pause the drain, so that it gets its full timeout when it continues."""
        return replace(self, drain_paused=True, drain_forced_at=None, volume_wait_started_at=None)

    def ended(self, at: datetime, outcome: Outcome, failure: Failure | None = None) -> ShutdownProgress:
        """End the shutdown. A Job that had no effect is no power cycle, and an inhibited one is no attempt either."""
        record = self.aborted() if outcome is Outcome.NOT_SENT or failure else self
        record = record.without_attempt() if failure is Failure.INHIBITED else record
        return replace(record, in_progress=False, ended_at=at)

    def aborted(self) -> ShutdownProgress:
        """End a shutdown that sent no power command. It is no power cycle, so it does not count towards flapping."""
        return replace(self, in_progress=False, recent_shutdown_times=self.recent_shutdown_times[:-1])

    def with_attempt(self, at: datetime, attempts: int) -> ShutdownProgress:
        """Count the current Job as an attempt without a claim."""
        return replace(self, attempts=attempts, last_attempt_at=at, last_attempt_job_name=self.job_name)

    def without_attempt(self) -> ShutdownProgress:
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

    def rolled_back(self) -> ShutdownProgress:
        """Undo a shutdown that has only drained the Node. Its sequence number is not used again."""
        record = self._without_drain().without_attempt().aborted()
        return replace(record, job_name="", claim_uid="", last_attempt_job_name="")

    def with_attempts_reset(self) -> ShutdownProgress:
        """Reset the attempts and the drain after the machine was observed off. The start times stay."""
        return replace(self.with_drain(None, None), attempts=0, last_attempt_at=None, last_attempt_job_name="")

    def _without_drain(self) -> ShutdownProgress:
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


def next_attempt_or_retry_at(
    attempts: int, last_at: datetime | None, now: datetime, settings: Settings
) -> int | datetime:
    """Return the next attempt number, or the time until which shutdowns pause after `max_attempts` attempts.

    `attempts` is the number of attempts so far, and `last_at` is the time of the latest one.
    """
    if attempts < settings.max_attempts:
        return attempts + 1
    pause = timedelta(seconds=settings.shutdown_pause)
    return (
        last_at + pause if last_at and last_at <= now < last_at + pause else 1
    )  # After the pause, the count restarts.
