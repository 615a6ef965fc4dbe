"""When nothing of a pool is switched: a person has frozen it, or its manager only watches. No claim loses time by it.

A freeze is one annotation on the Group. It ends at its instant, whoever runs by then. One that cannot be read lasts
until it is corrected or removed: whoever wrote it is about to cut the power or to open a machine.

A claim's time stands still meanwhile. What was left of it is kept on the claim, with the instant from which it runs
again, in the one write that moves its deadline there. So an end in time needs no write, and neither a crash nor the end
of the annotation takes anything away: an early end moves the deadline back by what is kept. A freeze that began and
ended while no manager ran is made good from the annotation, which says since when it was; one that a hand has taken off
by then was never seen. Pure.
"""

from __future__ import annotations

import json
from dataclasses import dataclass
from datetime import datetime, timedelta
from enum import StrEnum
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import readable
from homelab_api.meta import format_duration, format_time
from homelab_autoscaler.claim import annotated
from homelab_autoscaler.claim.deadlines import in_boot_window

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import Group, NodeClaim

LONGEST_FREEZE: Final = timedelta(days=7)
"""The most that a freeze may be asked for. A standstill without an end that can be read is taken to last as long."""
_SHOWN: Final = 200
"""Characters of a person's reason, or of what cannot be read, in a message."""


class Cause(StrEnum):
    """Why nothing is switched."""

    FROZEN = "Frozen"
    UNREADABLE = "FreezeUnreadable"
    NEWER_SCHEMA = "NewerSchema"
    WATCHING = "OnlyWatching"


@dataclass(frozen=True, slots=True)
class Freeze:
    """What the annotation on a Group says.

    Attributes:
        until: its end; None if that cannot be read.
        since: its beginning; None if it does not say.
        reason: a person's words.
    """

    until: datetime | None
    since: datetime | None = None
    reason: str = ""

    @classmethod
    def read(cls, group: Group | None) -> Freeze | None:
        """The freeze of a pool, over or not; None if it has none."""
        text = group.metadata.annotations.get(names.ANNOTATION_FREEZE) if group is not None else None
        if text is None:
            return None
        try:
            body = annotated.parse_json(text)
        except ValueError:
            return cls(annotated.instant(text))
        if not isinstance(body, dict):
            return cls(None)
        reason = body.get("reason")
        return cls(
            until=annotated.instant(body.get("until")),
            since=annotated.instant(body.get("since")),
            reason=reason if isinstance(reason, str) else "",
        )

    def text(self) -> str:
        """The annotation's value."""
        body = {"until": format_time(self.until)} if self.until else {}
        body |= {"since": format_time(self.since)} if self.since else {}
        body |= {"reason": self.reason} if self.reason else {}
        return json.dumps(body, ensure_ascii=False)

    def lasts(self, now: datetime) -> bool:
        """Whether it is not over."""
        return self.until is None or now < self.until


@dataclass(frozen=True, slots=True)
class Standstill:
    """Nothing of a pool is switched at present.

    Attributes:
        cause: for programs.
        text: for people: what keeps it, until when, and why.
        until: when it ends by itself; None if only a hand ends it.
        since: when it began; None if that is not known.
    """

    cause: Cause
    text: str
    until: datetime | None = None
    since: datetime | None = None


def standstill(group: Group | None, now: datetime, *, watching: bool = False) -> Standstill | None:
    """Why nothing of the pool is switched now; None if its machines may be.

    Args:
        group: the pool.
        now: the present.
        watching: the manager only watches.
    """
    if watching:
        return Standstill(Cause.WATCHING, "this manager only watches (--observe)")
    if group is not None and group.spec.too_new:
        text = f"pool {group.name} is frozen: {group.spec.too_new}; run the newer manager again, or change the field"
        return Standstill(Cause.NEWER_SCHEMA, text)
    freeze = Freeze.read(group)
    if group is None or freeze is None or not freeze.lasts(now):
        return None
    if freeze.until is None:
        said = readable(group.metadata.annotations[names.ANNOTATION_FREEZE], _SHOWN)
        text = (
            f'pool {group.name} is frozen: the end of annotation {names.ANNOTATION_FREEZE} cannot be read ("{said}"); '
            "correct it, or remove it"
        )
        return Standstill(Cause.UNREADABLE, text)
    why = f": {readable(freeze.reason, _SHOWN)}" if freeze.reason else ""
    text = f"pool {group.name} is frozen until {format_time(freeze.until)}{why}"
    return Standstill(Cause.FROZEN, text, freeze.until, freeze.since)


@dataclass(frozen=True, slots=True)
class StoodStill:
    """What a claim keeps of a standstill.

    Attributes:
        until: from when on its time runs again.
        left: what was left of its boot's time; None if none is limited.
    """

    until: datetime
    left: timedelta | None = None

    @classmethod
    def read(cls, claim: NodeClaim) -> StoodStill | None:
        """What stands on the claim; None if nothing does that can be read."""
        try:
            body = annotated.parse_json(claim.metadata.annotations.get(names.ANNOTATION_STOOD_STILL, "{}"))
        except ValueError:
            return None
        until = annotated.instant(body.get("until")) if isinstance(body, dict) else None
        return cls(until, annotated.duration(body.get("left"))) if until is not None else None

    def text(self) -> str:
        """The annotation's value."""
        body = {"until": format_time(self.until)}
        body |= {"left": format_duration(self.left)} if self.left is not None else {}
        return json.dumps(body)

    @property
    def deadline(self) -> datetime | None:
        """When the boot has to be done, with the whole of what was left."""
        return self.until + self.left if self.left is not None else None


def keep_time(claim: NodeClaim, group: Group | None, stands: Standstill | None, now: datetime) -> StoodStill | None:
    """What the claim has to keep from now on, and its deadline with it; None if it has all that it needs.

    Args:
        claim: a live claim.
        group: its pool.
        stands: why nothing is switched now, if that is so.
        now: the present.
    """
    known = StoodStill.read(claim)
    stopped = known is not None and now < known.until
    freeze = Freeze.read(group)
    if stands is not None:
        began, until = stands.since or now, stands.until
        if until is None:
            until = known.until if stopped and known is not None else now + LONGEST_FREEZE
    elif stopped:
        began, until = now, now  # It ended before its time.
    elif freeze is not None and freeze.until is not None and freeze.since is not None:
        began, until = freeze.since, freeze.until  # It is over. Perhaps nobody was there to see it.
    else:
        return None
    until = until.replace(microsecond=0)
    if stopped and known is not None:
        return None if known.until == until else StoodStill(until, known.left)
    before = (began, claim.metadata.creation_timestamp, known.until if known is not None else None)
    ran_until = max(at for at in before if at is not None)
    deadline = claim.spec.deadline_at if in_boot_window(claim) else None
    if ran_until >= until or (deadline is not None and deadline <= ran_until):
        return None
    return StoodStill(until, deadline - ran_until if deadline is not None else None)


def runs_from(since: datetime, claim: NodeClaim | None, group: Group | None, now: datetime) -> datetime:
    """From when a wait is counted that began at `since`: anew from the end of a standstill that came in between."""
    kept, freeze = StoodStill.read(claim) if claim is not None else None, Freeze.read(group)
    ends = (kept.until if kept is not None else None, freeze.until if freeze is not None else None)
    return max([since, *(min(end, now) for end in ends if end is not None)])
