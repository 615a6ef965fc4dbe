"""Power debt as it stands on the slot alone: what was asked of the machine and is not proven to be undone.

A claim remembers its machine by its finalizer, and a shutdown Job proves that the machine went off; both are objects
that others can take away. So the slot itself says, in one annotation, for which claim its machine was committed, and
that it was paid when a shutdown Job succeeded. It is written in the same patch as the lock and paid in the same patch
as the unlock, so it is there before anything can be asked of the machine. While the claim stands with its finalizer,
the claim's own rules decide (`claim.debt`); whatever happens to the claim, the slot still knows.

Guarantee: an annotation that somebody wrote nonsense into is a debt, until a shutdown has proven the opposite.
Non-guarantee: somebody who takes exactly this annotation off takes the slot's memory away; then the claim's finalizer
is what is left of it. Pure.
"""

from __future__ import annotations

import json
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Reason
from homelab_autoscaler.claim import annotated
from homelab_autoscaler.claim.job_identity import job_type

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from homelab_api.core import Job
    from homelab_api.v2alpha1 import Node, NodeClaim

_LONGEST_NAME = 253


@dataclass(frozen=True, slots=True)
class SlotDebt:
    """What the annotation says.

    Attributes:
        claim: uid of the claim for which the machine was committed last; "" if that is not known.
        since: when it was; None if that cannot be read.
        paid_at: when a shutdown Job that succeeded ended; None while the debt stands.
        earlier: it stood for another claim before this one was committed, so a boot that never began does not end it.
        void: the machine was not asked for anything: the Job that was to do it ended without having run.
    """

    claim: str = ""
    since: datetime | None = None
    paid_at: datetime | None = None
    earlier: bool = False
    void: bool = False

    @classmethod
    def read(cls, slot: Node) -> SlotDebt | None:
        """What the slot says; None if it says nothing. What cannot be read is a debt of nobody known."""
        text = slot.metadata.annotations.get(names.ANNOTATION_POWER_DEBT)
        if text is None:
            return None
        try:
            body = annotated.parse_json(text)
        except ValueError:
            return cls()
        if not isinstance(body, dict):
            return cls()
        since = annotated.instant(body.get("since"))
        paid = annotated.instant(body.get("paidAt"))
        return cls(
            claim=_text(body.get("claim")),
            since=since,
            paid_at=paid if since is not None and paid is not None and paid >= since else None,
            earlier=body.get("earlier") is True,
            void=body.get("void") is True and since is not None,
        )

    def text(self) -> str:
        """The annotation's value."""
        body: dict[str, object] = {"claim": self.claim} if self.claim else {}
        body |= {"since": format_time(self.since)} if self.since else {}
        body |= {"earlier": True} if self.earlier else {}
        body |= {"void": True} if self.void else {}
        body |= {"paidAt": format_time(self.paid_at)} if self.paid_at else {}
        return json.dumps(body, separators=(",", ":"))

    @property
    def stands(self) -> bool:
        """Whether nothing that the slot itself remembers has ended it."""
        return self.paid_at is None and not self.void

    def paid(self, at: datetime) -> SlotDebt:
        """After a shutdown Job succeeded."""
        since = min(self.since, at) if self.since else at
        return replace(self, since=since, paid_at=max(at, since), earlier=False, void=False)

    def voided(self) -> SlotDebt:
        """After the Job that was to ask for the machine ended without having run; an earlier debt stands."""
        return self if self.earlier else replace(self, void=True)

    def settled_by(self, job: Job) -> bool:
        """Whether this Job is a shutdown that succeeded and was made in a later second than the commitment."""
        created = job.metadata.creation_timestamp
        shutdown = job_type(job) == names.JOB_TYPE_SHUTDOWN and job.succeeded
        return shutdown and self.since is not None and created is not None and created > self.since


def committed_for(slot: Node, claim_uid: str, now: datetime) -> SlotDebt | None:
    """The debt to write before the claim's machine is asked for anything; None if the slot says so already."""
    found = SlotDebt.read(slot)
    if found is not None and found.claim == claim_uid and found.stands and found.since and found.since <= now:
        return None
    return SlotDebt(claim_uid, now, earlier=found is not None and found.stands)


def owed_by_slot(slot: Node, claims: Iterable[NodeClaim], jobs: Iterable[Job]) -> SlotDebt | None:
    """The debt that the slot alone remembers; None if there is none, or if its claim stands and speaks for it.

    A claim that ended because the machine went to its owner owes nothing: its power is the owner's business since.
    """
    found = SlotDebt.read(slot)
    if found is None or not found.stands:
        return None
    claim = next((entry for entry in claims if entry.uid == found.claim), None)
    if claim is not None and (claim.committed or claim.status.reason is Reason.EMERGENCY_RECLAIM):
        return None
    return None if any(found.settled_by(job) for job in jobs) else found


def _text(value: object) -> str:
    return value if isinstance(value, str) and len(value) <= _LONGEST_NAME else ""
