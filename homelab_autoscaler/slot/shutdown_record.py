"""The shutdown record: a slot annotation with the current shutdown's progress and recent history.

It outlives operator restarts and claims, and is written together with the slot lock. Its history limits how often a
power-off command can be sent. See docs/design/crash-safety.md.

The "requester" of a shutdown is its claim, or the slot itself if there is no claim. The "sequence number" makes the
name of a shutdown Job unique: `<slot>-shutdown-<sequence>`. "Flapping" means too many shutdowns in a short time.
"""

from __future__ import annotations

import json
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from enum import Enum, auto
from typing import TYPE_CHECKING, Any, Final

from homelab_api import names
from homelab_api.meta import format_duration, format_time
from homelab_autoscaler.slot import annotation_values

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.settings import Settings

_TIME_KEYS: Final = ("lastAttemptAt", "endedAt", "drainSince", "forcedAt", "leftSince")
_STRING_READERS: Final[dict[str, Callable[[object], Any]]] = {
    **dict.fromkeys(("jobName", "countedJob"), annotation_values.read_name),
    **dict.fromkeys(("asker", "lost", "said"), annotation_values.read_text),
}
"""JSON keys by the type of their value. `ShutdownRecord.serialize` shows which attribute each key stores."""
_PAUSED_START: Final = datetime(2900, 1, 1, tzinfo=UTC)


class ShutdownPhase(Enum):
    """Whether a shutdown is running."""

    IDLE = auto()
    """No shutdown has started, or the last one ended or was aborted."""
    IN_PROGRESS = auto()
    """A shutdown has started and its end is not recorded yet."""


class ShutdownOutcome(Enum):
    """What is known about the power command of the last finished Job."""

    MAY_HAVE_RUN = auto()
    """Nothing rules out that the command was sent. This is also the value before any Job has finished."""
    NEVER_RAN = auto()
    """The Job sent no command and did not try to reach the machine."""
    UNREACHABLE = auto()
    """The power driver tried to reach the machine, got no response and sent no command."""
    UNREACHABLE_MAY_HAVE_RUN = auto()
    """The power driver got no response in every observed pod, but a command cannot be ruled out."""

    @classmethod
    def of(cls, *, sent_no_command: bool, unreachable: bool) -> ShutdownOutcome:
        """Return the outcome for what was observed about a Job."""
        if unreachable:
            return cls.UNREACHABLE if sent_no_command else cls.UNREACHABLE_MAY_HAVE_RUN
        return cls.NEVER_RAN if sent_no_command else cls.MAY_HAVE_RUN


@dataclass(frozen=True, slots=True)
class ShutdownRecord:
    """The parsed annotation. Methods that change it return a copy.

    Attributes:
        start_times: When each shutdown of the last `flapping_window` seconds acquired the slot lock, oldest first.
        attempts: Shutdown attempts without a claim since the machine was last observed off. A claim counts its own
            attempts in its status.
        last_attempt_at: The time of the latest of those attempts.
        job_name: The Job of the latest shutdown. The name is stored before the Job is created.
        claim_uid: The claim that requested that shutdown, or "" if there is none. A sequence number is never reused for
            another requester.
        phase: Whether that shutdown is still running. A record from an older operator version, which lacks this field,
            reads as IDLE.
        ended_at: When the Job ended or was found missing. None while in progress and after an abort.
        job_lost_reason: Why the Job's result is unknown, or "" if it is known.
        outcome: The outcome of the requester's last finished Job.
        last_error: Why the last Job failed, from the power driver or else from the pod's status.
        counted_job: The Job that the latest of `attempts` was counted for. Attempts are counted after the Job is
            created, so this proves that the Job existed.
        drain_started_at: When the requester's drain began. The timeout counts from here, regardless of restarts and
            changes to the Node.
        drain_timeout: The claim's own drain timeout, or None to use the pool's.
        forced_at: When the operator decided to delete the pods that cannot be evicted, or None if it has not.
        detach_started_at: When the wait for volumes to detach began.
    """

    start_times: tuple[datetime, ...] = ()
    attempts: int = 0
    last_attempt_at: datetime | None = None
    job_name: str = ""
    claim_uid: str = ""
    phase: ShutdownPhase = ShutdownPhase.IDLE
    ended_at: datetime | None = None
    job_lost_reason: str = ""
    outcome: ShutdownOutcome = ShutdownOutcome.MAY_HAVE_RUN
    last_error: str = ""
    counted_job: str = ""
    drain_started_at: datetime | None = None
    drain_timeout: timedelta | None = None
    forced_at: datetime | None = None
    detach_started_at: datetime | None = None

    @property
    def in_progress(self) -> bool:
        """Whether a shutdown is running."""
        return self.phase is ShutdownPhase.IN_PROGRESS

    @property
    def sent_no_command(self) -> bool:
        """Whether the requester's last finished Job certainly sent no power command."""
        return self.outcome in {ShutdownOutcome.NEVER_RAN, ShutdownOutcome.UNREACHABLE}

    @property
    def unreachable(self) -> bool:
        """Whether the power driver of the requester's last finished Job got no response."""
        return self.outcome in {ShutdownOutcome.UNREACHABLE, ShutdownOutcome.UNREACHABLE_MAY_HAVE_RUN}

    @classmethod
    def read(cls, slot: Node) -> ShutdownRecord:
        """Return the slot's record. An unparsable record reads as empty until `annotation_repair` fixes it."""
        return cls.parse(slot.metadata.annotations.get(names.ANNOTATION_SHUTDOWN_RECORD, "{}")) or cls()

    @classmethod
    def parse(cls, text: str) -> ShutdownRecord | None:
        """Parse the annotation value. Return None if any part of it is invalid."""
        try:
            body = annotation_values.parse_json(text)
            start_times = [annotation_values.read_time(entry) for entry in body.get("releases", [])]
            attempts = annotation_values.read_count(body.get("attempts", 0))
            times = {key: annotation_values.read_time(body.get(key)) for key in _TIME_KEYS}
            timeout = annotation_values.read_duration(body.get("drainLimit"))
            strings = {key: read(body.get(key, "")) for key, read in _STRING_READERS.items()}
        except (ValueError, TypeError, AttributeError):
            return None
        # The `read_*` functions return None for an invalid value. For an optional key, None may also mean "absent".
        if attempts is None or None in start_times:
            return None
        if any(at is None and body.get(key) is not None for key, at in times.items()):
            return None
        if timeout is None and body.get("drainLimit") is not None:
            return None
        if None in strings.values():
            return None
        return cls(
            start_times=tuple(at for at in start_times if at is not None),
            attempts=attempts,
            last_attempt_at=times["lastAttemptAt"],
            job_name=strings["jobName"],
            claim_uid=strings["asker"],
            phase=ShutdownPhase.IN_PROGRESS if body.get("open") is True else ShutdownPhase.IDLE,
            ended_at=times["endedAt"],
            job_lost_reason=strings["lost"],
            outcome=ShutdownOutcome.of(
                sent_no_command=body.get("idle") is True, unreachable=body.get("unreachable") is True
            ),
            last_error=strings["said"],
            counted_job=strings["countedJob"],
            drain_started_at=times["drainSince"],
            drain_timeout=timeout,
            forced_at=times["forcedAt"],
            detach_started_at=times["leftSince"],
        )

    def serialize(self) -> str:
        """Return the annotation value. Empty fields are left out, except for the start times."""
        fields = {
            "jobName": self.job_name,
            "asker": self.claim_uid,
            "open": self.in_progress,
            "endedAt": _format_optional_time(self.ended_at),
            "lost": self.job_lost_reason,
            "idle": self.sent_no_command,
            "unreachable": self.unreachable,
            "said": self.last_error,
            "attempts": self.attempts,
            "lastAttemptAt": _format_optional_time(self.last_attempt_at) if self.attempts else None,
            "countedJob": self.counted_job,
            "drainSince": _format_optional_time(self.drain_started_at),
            "drainLimit": None if self.drain_timeout is None else format_duration(self.drain_timeout),
            "forcedAt": _format_optional_time(self.forced_at),
            "leftSince": _format_optional_time(self.detach_started_at),
        }
        body: dict[str, object] = {"releases": [format_time(at) for at in self.start_times]}
        body.update({key: value for key, value in fields.items() if value})
        return json.dumps(body, separators=(",", ":"))

    def started(self, at: datetime, window: timedelta, job_name: str, claim_uid: str) -> ShutdownRecord:
        """Start a new shutdown with this Job and requester, and no drain yet.

        Start times older than `window` are dropped.
        """
        recent = (*(old for old in self.start_times if at - window < old <= at), at)
        record = replace(
            self,
            start_times=recent,
            job_name=job_name,
            claim_uid=claim_uid,
            phase=ShutdownPhase.IN_PROGRESS,
            ended_at=None,
            job_lost_reason="",
            drain_started_at=None,
            drain_timeout=None,
            forced_at=None,
            detach_started_at=None,
        )
        if claim_uid == self.claim_uid:
            return record  # The last result is kept until this requester's next Job ends.
        return replace(record, outcome=ShutdownOutcome.MAY_HAVE_RUN, last_error="")

    def with_drain(self, since: datetime | None, timeout: timedelta | None) -> ShutdownRecord:
        """Set the drain's start and timeout. Without a start, the timeout is cleared too."""
        return replace(self, drain_started_at=since, drain_timeout=timeout if since is not None else None)

    def with_drain_paused(self) -> ShutdownRecord:
        """Move the drain's start into the future, so that the drain gets its full timeout when it continues."""
        return replace(self, drain_started_at=_PAUSED_START, forced_at=None, detach_started_at=None)

    def ended(
        self,
        at: datetime,
        job_lost_reason: str = "",
        *,
        sent_no_command: bool = False,
        unreachable: bool = False,
        last_error: str = "",
    ) -> ShutdownRecord:
        """End the shutdown with the Job's result.

        Args:
            at: When the Job ended or was found missing.
            job_lost_reason: Why the Job's result is unknown, or "" if it is known.
            sent_no_command: The Job certainly sent no power command.
            unreachable: The power driver got no response. The shutdown then does not count towards the flapping limit,
                regardless of `sent_no_command`.
            last_error: Why the Job failed, or "".
        """
        start_times = self.start_times[:-1] if unreachable else self.start_times
        record = replace(
            self, phase=ShutdownPhase.IDLE, ended_at=at, job_lost_reason=job_lost_reason, start_times=start_times
        )
        outcome = ShutdownOutcome.of(sent_no_command=sent_no_command, unreachable=unreachable)
        return replace(record, outcome=outcome, last_error=last_error)

    def aborted(self) -> ShutdownRecord:
        """End a shutdown that sent no power command. Unlike after `rolled_back`, it still counts towards flapping."""
        return replace(self, phase=ShutdownPhase.IDLE)

    def with_detach_start(self, since: datetime) -> ShutdownRecord:
        """Set the start of the wait for volumes to detach."""
        return replace(self, detach_started_at=since)

    def with_attempt(self, at: datetime, attempts: int) -> ShutdownRecord:
        """Count the current Job as an attempt without a claim."""
        return replace(self, attempts=attempts, last_attempt_at=at, counted_job=self.job_name)

    def without_attempt(self) -> ShutdownRecord:
        """Remove the attempt of the current Job, which was deleted while it was suspended."""
        if not self.counted_job or self.counted_job != self.job_name:
            return self
        remaining = max(0, self.attempts - 1)
        return replace(
            self, attempts=remaining, last_attempt_at=self.last_attempt_at if remaining else None, counted_job=""
        )

    def rolled_back(self, job_name: str) -> ShutdownRecord:
        """Undo the shutdown with this Job after the API server denied one of its requests.

        It then counts neither as an attempt nor towards flapping. Its sequence number is not used again.
        """
        if self.job_name != job_name:
            return self
        record = self.without_attempt()
        return replace(
            record,
            start_times=record.start_times[:-1],
            job_name="",
            claim_uid="",
            counted_job="",
            drain_started_at=None,
            drain_timeout=None,
            forced_at=None,
            detach_started_at=None,
            phase=ShutdownPhase.IDLE,
        )

    def with_attempts_reset(self) -> ShutdownRecord:
        """Reset the attempts and the drain after the machine was observed off. The start times stay."""
        record = replace(self, attempts=0, last_attempt_at=None, counted_job="")
        return replace(record, drain_started_at=None, drain_timeout=None, forced_at=None, detach_started_at=None)

    def flapping_until(self, now: datetime, settings: Settings) -> datetime | None:
        """Return until when shutdowns are paused because there were too many, or None.

        Shutdowns are counted in the `flapping_window` before the latest shutdown, not before `now`. Otherwise a pause
        would end early when an older shutdown leaves the window. Future timestamps come from a wrong clock and are
        ignored, because they could cause a pause of years.
        """
        past = [at for at in self.start_times if at <= now]
        if not past:
            return None
        window_start = past[-1] - timedelta(seconds=settings.flapping_window)
        if sum(at > window_start for at in past) < settings.flapping_limit:
            return None
        until = past[-1] + timedelta(seconds=settings.flapping_pause)
        return until if now < until else None


def _format_optional_time(at: datetime | None) -> str | None:
    return None if at is None else format_time(at)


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
