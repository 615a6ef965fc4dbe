"""The slot's shutdown ledger: releases of the last hour, and attempts of shutdowns that no claim asked for.

It lives in an annotation of the slot, so that it survives the manager and every claim, and it is written together
with the lock. It bounds how often a power command may be sent (guarantee S6). Source: model section 4.
"""

from __future__ import annotations

import json
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.meta import format_duration, format_time
from homelab_autoscaler.claim import annotated

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.settings import Settings

_INSTANTS: Final = ("lastAttemptAt", "endedAt", "drainSince", "leftSince")


@dataclass(frozen=True, slots=True)
class ShutdownLedger:
    """What the annotation says.

    Attributes:
        releases: instants at which a shutdown of the slot took the lock, oldest first, within the window.
        attempts: shutdowns without a claim since the machine was last observed off.
        last_attempt_at: the latest of those.
        job_name: the Job that the present sequence number stands for.
        asker: uid of the claim that it is for; "" for the slot itself. A sequence number is never used for another.
        open: the shutdown with this Job is under way; what earlier versions wrote does not say so, and is over.
        ended_at: when the Job ended, or was missed; None while it is open.
        lost: why nobody knows how the Job ended; "" for one whose end was seen.
        idle: the asker's latest Job that ended did so without a container having run: it asked the machine for nothing.
        nobody: the same, since its power driver found nobody: the machine was tried.
        said: why the latest Job failed, as its power driver said, or else Kubernetes of its pod.
        counted_job: the Job that the latest of `attempts` was counted for: it existed.
        drain_since: when the drain for the asker began: the drain's limit counts from here, whatever becomes of the
            marks on the node, and of the process.
        drain_limit: how long it may take, where the asker says so itself; None for the pool's limit.
        left_since: when the pods had left and volumes were still attached: that wait counts from here.
    """

    releases: tuple[datetime, ...] = ()
    attempts: int = 0
    last_attempt_at: datetime | None = None
    job_name: str = ""
    asker: str = ""
    open: bool = False
    ended_at: datetime | None = None
    lost: str = ""
    idle: bool = False
    nobody: bool = False
    said: str = ""
    counted_job: str = ""
    drain_since: datetime | None = None
    drain_limit: timedelta | None = None
    left_since: datetime | None = None

    @classmethod
    def read(cls, slot: Node) -> ShutdownLedger:
        """The ledger of a slot; an unreadable one is empty until it was written anew (`mended`)."""
        return cls.parse(slot.metadata.annotations.get(names.ANNOTATION_SHUTDOWN_LEDGER, "{}")) or cls()

    @classmethod
    def parse(cls, text: str) -> ShutdownLedger | None:
        """What the annotation's value says; None if a part of it is none of ours."""
        try:
            body = annotated.parse_json(text)
            releases = [annotated.instant(entry) for entry in body.get("releases", [])]
            attempts = annotated.count(body.get("attempts", 0))
            told = {key: annotated.instant(body.get(key)) for key in _INSTANTS}
            limit = annotated.duration(body.get("drainLimit"))
            words = [body.get(key, "") for key in ("jobName", "asker", "lost", "countedJob", "said")]
        except (ValueError, TypeError, AttributeError):
            return None
        unread = any(at is None and body.get(key) is not None for key, at in [*told.items(), ("drainLimit", limit)])
        if unread or attempts is None or None in releases or not all(isinstance(word, str) for word in words):
            return None
        job_name, asker, lost, counted_job, said = words
        return cls(
            releases=tuple(at for at in releases if at is not None),
            attempts=attempts,
            last_attempt_at=told["lastAttemptAt"],
            job_name=job_name,
            asker=asker,
            open=body.get("open") is True,
            ended_at=told["endedAt"],
            lost=lost,
            idle=body.get("idle") is True,
            nobody=body.get("nobody") is True,
            said=said,
            counted_job=counted_job,
            drain_since=told["drainSince"],
            drain_limit=limit,
            left_since=told["leftSince"],
        )

    def text(self) -> str:
        """The annotation's value."""
        body: dict[str, object] = {"releases": [format_time(at) for at in self.releases]}
        body |= {"jobName": self.job_name} if self.job_name else {}
        body |= {"asker": self.asker} if self.asker else {}
        body |= {"open": True} if self.open else {}
        body |= {"endedAt": format_time(self.ended_at)} if self.ended_at else {}
        body |= {"lost": self.lost} if self.lost else {}
        body |= {"idle": True} if self.idle else {}
        body |= {"nobody": True} if self.nobody else {}
        body |= {"said": self.said} if self.said else {}
        body |= {"attempts": self.attempts} if self.attempts else {}
        if self.attempts and self.last_attempt_at:
            body["lastAttemptAt"] = format_time(self.last_attempt_at)
        body |= {"countedJob": self.counted_job} if self.counted_job else {}
        body |= {"drainSince": format_time(self.drain_since)} if self.drain_since else {}
        body |= {"drainLimit": format_duration(self.drain_limit)} if self.drain_limit is not None else {}
        body |= {"leftSince": format_time(self.left_since)} if self.left_since else {}
        return json.dumps(body, separators=(",", ":"))

    def opened(self, at: datetime, window: timedelta, job_name: str, asker: str) -> ShutdownLedger:
        """With one more release, of this Job for this asker; releases outside the window are dropped.

        Of its drain nothing is said yet.
        """
        recent = (*(old for old in self.releases if at - window < old <= at), at)
        opened = replace(self, releases=recent, job_name=job_name, asker=asker, open=True, ended_at=None, lost="")
        same = self.asker == asker  # until a Job of this asker ends that ran
        told = replace(opened, idle=self.idle and same, nobody=self.nobody and same, said=self.said if same else "")
        return replace(told, drain_since=None, drain_limit=None, left_since=None)

    def draining(self, since: datetime | None, limit: timedelta | None) -> ShutdownLedger:
        """With the start of the drain and its own limit; None and None while none is due."""
        return replace(self, drain_since=since, drain_limit=limit if since is not None else None)

    def standing_still(self, until: datetime) -> ShutdownLedger:
        """With a drain that stops where it is, and has its whole time from this instant on."""
        return replace(self, drain_since=until, left_since=None)

    def ended(
        self, at: datetime, lost: str = "", *, idle: bool = False, nobody: bool = False, said: str = ""
    ) -> ShutdownLedger:
        """After the Job ended, maybe without having run, or was missed for this reason.

        One that found nobody is no release: no power command left, and the machine's supply took no harm.
        """
        releases = self.releases[:-1] if nobody else self.releases
        kept = replace(self, open=False, ended_at=at, lost=lost, releases=releases)
        return replace(kept, idle=idle, nobody=nobody, said=said)

    def closed(self) -> ShutdownLedger:
        """Withdrawn before anything was asked of the machine."""
        return replace(self, open=False)

    def detaching(self, since: datetime) -> ShutdownLedger:
        """With the start of the wait for volumes."""
        return replace(self, left_since=since)

    def attempted(self, at: datetime, attempts: int) -> ShutdownLedger:
        """With an attempt that no claim asked for: the present Job was made."""
        return replace(self, attempts=attempts, last_attempt_at=at, counted_job=self.job_name)

    def unattempted(self) -> ShutdownLedger:
        """Without the attempt of the present Job, which was deleted before it was released."""
        if not self.counted_job or self.counted_job != self.job_name:
            return self
        left = max(0, self.attempts - 1)
        return replace(self, attempts=left, last_attempt_at=self.last_attempt_at if left else None, counted_job="")

    def never_made(self, job_name: str) -> ShutdownLedger:
        """Without the present shutdown, whose Job was refused: neither a release nor an attempt.

        What counts is Jobs that existed. The sequence number stays used.
        """
        if self.job_name != job_name:
            return self
        kept = self.unattempted()
        return replace(
            kept,
            releases=kept.releases[:-1],
            job_name="",
            asker="",
            counted_job="",
            drain_since=None,
            drain_limit=None,
            left_since=None,
            open=False,
        )

    def rested(self) -> ShutdownLedger:
        """After the machine was observed off: the attempts start anew, the releases of the hour stay."""
        kept = replace(self, attempts=0, last_attempt_at=None, counted_job="")
        return replace(kept, drain_since=None, drain_limit=None, left_since=None)

    def flapping_until(self, now: datetime, settings: Settings) -> datetime | None:
        """Until when no shutdown may be released because too many were; None if one may.

        The window is that of the last release: a pause that was announced is not cut short by an earlier release's
        leaving the present one. Instants ahead of now were stamped by a clock that was wrong, and do not count: a pause
        from them could last for years.
        """
        past = [at for at in self.releases if at <= now]
        if not past:
            return None
        since = past[-1] - timedelta(seconds=settings.flapping_window)
        if sum(at > since for at in past) < settings.flapping_limit:
            return None
        until = past[-1] + timedelta(seconds=settings.flapping_pause)
        return until if now < until else None


def next_attempt(attempts: int, last_at: datetime | None, now: datetime, settings: Settings) -> int | datetime:
    """The number of the next shutdown attempt, or until when the pause after a spent streak lasts."""
    if attempts < settings.max_attempts:
        return attempts + 1
    until = last_at + timedelta(seconds=settings.shutdown_pause) if last_at and last_at <= now else now
    return until if now < until else 1
