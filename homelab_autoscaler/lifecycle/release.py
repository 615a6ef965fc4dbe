"""The second read: the last question before a power command, asked of the API server and not of a cache.

Guarantee: a Job is released only if, at a moment after its creation, the law asked for exactly this operation for
exactly this claim, the slot carried this process's lock, its pool was not frozen, and before a shutdown the drain had
nothing left to do; it does what the slot says then; and if its reason goes in the instant between that read and the
release, it is deleted again.
Non-guarantee: a command that has left its pod cannot be called back.
Source: model section 6.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api import names
from homelab_autoscaler.claim.deadlines import expired
from homelab_autoscaler.lifecycle.jobs import template_annotations
from homelab_autoscaler.lifecycle.lock import LockKind
from homelab_autoscaler.lifecycle.power_command import command
from homelab_autoscaler.phase import Operation, contested, fires
from homelab_autoscaler.power.order import Way

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from homelab_api.core import Job
    from homelab_autoscaler.lifecycle.clearing import NodeClearing
    from homelab_autoscaler.lifecycle.devices import Devices
    from homelab_autoscaler.lifecycle.jobs import Jobs
    from homelab_autoscaler.lifecycle.lock import Locks
    from homelab_autoscaler.lifecycle.scope import SlotScope
    from homelab_autoscaler.lifecycle.scopes import Scopes
    from homelab_autoscaler.lifecycle.turns import BootTurns

log = structlog.get_logger(__name__)

_WAYS: Final = {Operation.START_NODE: Way.ON, Operation.SHUTDOWN_NODE: Way.OFF}
_LOCKS: Final = {Operation.START_NODE: LockKind.SCALE_UP, Operation.SHUTDOWN_NODE: LockKind.SCALE_DOWN}


@dataclass(frozen=True, slots=True)
class Verdict:
    """What came of an attempt to release.

    Attributes:
        released: the Job runs, and the reason for it still stood after it was released.
        withdrawn: the law does not ask for the operation any more, and the Job was deleted.
        uncleared: the law asks for it, and the drain has something to do again; the Job was deleted.
        early: the law asks for it, and it is not its turn: the Job waits as it was, to be taken back by the caller.
        never_ran: it was withdrawn, and it is certain that its pod never was.
        outdated: the law asks for it, and the Job was made from what the slot said before, or by another version. It is
            still there: whoever asked takes back what was written of it, deletes it and has it made anew.
        again_at: its device needs a moment; the Job waits as it is. Without any of these the Job is not as it was
            read, or waits for the end of a freeze; the next pass looks again.
        because: for people: why not.
    """

    released: bool
    withdrawn: bool = False
    uncleared: bool = False
    early: bool = False
    never_ran: bool = False
    outdated: bool = False
    again_at: datetime | None = None
    because: str = ""


def still_asked(scope: SlotScope | None, operation: Operation, claim_uid: str, job_uid: str) -> str:
    """Why the operation is not asked for any more; "" if it is. Pure: this predicate is the whole second read."""
    if scope is None:
        return "the slot is gone"
    owner = scope.owner
    value = scope.law_input(releasing=job_uid)
    starts = operation is Operation.START_NODE
    asked = owner is not None and owner.status.power_requested_at is not None
    objections = (
        (value.held, "the machine is in its owner's hands"),
        (bool(scope.too_new), scope.too_new),
        (bool(scope.foreign), scope.foreign),
        ((owner.uid if owner else "") != claim_uid, "another claim owns the slot"),
        (starts and asked, "the machine was asked to start already: one power-on per claim"),
        (starts and owner is not None and expired(owner, scope.now), "the time of its claim is over"),
        (not starts and bool(scope.which.wrong), scope.which.wrong),
        (not starts and scope.returned_until is not None, "its owner gave the machine back a moment ago"),
        (fires(value) is not operation, f"the law does not ask for {operation} any more"),
        (scope.standstill is not None, scope.standstill.text if scope.standstill else ""),
    )
    return next((why for stands, why in objections if stands), "")


class Releaser:
    """Releases suspended Jobs after the second read."""

    def __init__(  # noqa: PLR0917 - what the second read asks
        self,
        live: Scopes,
        jobs: Jobs,
        locks: Locks,
        clearing: NodeClearing,
        turns: BootTurns,
        devices: Devices,
        image: Callable[[], str],
    ) -> None:
        self._turns = turns
        self._devices = devices
        self._image = image
        self._live = live
        self._clearing = clearing
        self._jobs = jobs
        self._locks = locks

    def objection(self, scope: SlotScope, operation: Operation, claim_uid: str) -> str:
        """Why the operation must not begin, asked of the API server; "" if it may.

        For what is done to a machine before its Job exists: a drain that an old view asks for would take the pods of
        a machine that somebody wants by now.
        """
        return still_asked(self._live.read(*scope.key), operation, claim_uid, "")

    def look(self, scope: SlotScope) -> SlotScope | None:
        """The slot and all that decides about it as the API server has it now; None if the slot is gone."""
        return self._live.read(*scope.key)

    def rests_until(self, job: Job, now: datetime) -> datetime | None:
        """Until when the Job waits for its device; None if it need not."""
        return self._devices.free_at(job, now)

    def release(self, scope: SlotScope, job: Job, operation: Operation, claim_uid: str) -> Verdict:
        """Ask again, release, and look once more. A Job whose reason is gone is deleted."""
        namespace, name = scope.key
        before = self._live.read(namespace, name)
        present = next((entry for entry in before.jobs if entry.uid == job.uid), None) if before else None
        if before is not None and present is not None and not present.suspended:
            return self._released_before(before, present, operation, claim_uid)
        refused = self._refused(before, present or job, operation, claim_uid)
        if refused is not None:
            return refused
        asker = claim_uid or (before.slot.uid if before is not None else "")
        if present is None or not self._jobs.release(present, self._locks.token(asker)):
            return Verdict(released=False, because="the Job changed while it was being released")
        after = self._live.read(namespace, name)
        because = _gone_since(after, operation, claim_uid)
        if because:
            self._jobs.delete(job)
            log.warning("operation called back", slot=name, job=job.name, operation=operation, because=because)
            return Verdict(released=False, withdrawn=True, because=because)
        log.info("power command released", slot=name, job=job.name, operation=operation, claim=claim_uid)
        return Verdict(released=True)

    def _refused(self, scope: SlotScope | None, job: Job, operation: Operation, claim_uid: str) -> Verdict | None:
        """Why the Job is not released, by what was read just now; None if it may be."""
        stops = operation is Operation.SHUTDOWN_NODE
        because = still_asked(scope, operation, claim_uid, job.uid)
        if scope is not None and scope.standstill is not None and because == scope.standstill.text:
            # Nothing else speaks against it: it stays suspended, and is asked about anew when the standstill is over.
            return Verdict(released=False, because=because)
        if not because and stops and scope is not None:
            because = self._clearing.protected(scope)
        if because or scope is None:
            never_ran = self._jobs.withdraw(job)
            log.info("operation withdrawn", job=job.name, operation=operation, because=because)
            return Verdict(released=False, withdrawn=True, never_ran=never_ran, because=because)
        if not self._locks.holds(scope.slot, _LOCKS[operation]):
            # A leader that was paused since it took the lock: whoever has it now finds the Job and decides.
            return Verdict(released=False, because="another manager has taken the slot's lock over")
        # Asked last: the lock is ours, so that nobody else clears this node beside us.
        because = self._clearing.objection(scope) if stops else ""
        if because:
            self._jobs.delete(job)
            log.info("back to the drain", slot=scope.slot.name, job=job.name, because=because)
            return Verdict(released=False, uncleared=True, because=because)
        return self._not_yet(scope, job, operation, claim_uid)

    def _not_yet(self, scope: SlotScope, job: Job, operation: Operation, claim_uid: str) -> Verdict | None:
        """What speaks against this Job now, though its operation is asked for; None if nothing does."""
        made_from = template_annotations(job).get(names.ANNOTATION_MADE_FROM)
        if made_from and made_from != command(scope.slot, _WAYS[operation], self._image()).digest():
            return Verdict(released=False, outdated=True, because="its slot or this manager changed: it is made anew")
        because = self._turns.objection(scope, claim_uid) if operation is Operation.START_NODE else ""
        if because:
            return Verdict(released=False, early=True, because=because)
        again_at = self.rests_until(job, scope.now)
        return Verdict(released=False, again_at=again_at) if again_at else None

    def _released_before(self, scope: SlotScope, job: Job, operation: Operation, claim_uid: str) -> Verdict:
        """The Job was released by whoever leads by now, or by a try whose reply was lost.

        It is called back if its reason is gone while it runs. One that has ended stays: it is the evidence of what
        the machine was told, and without it the command would be sent again.
        """
        because = "" if job.finished else _gone_since(scope, operation, claim_uid)
        if not because:
            return Verdict(released=True)
        self._jobs.delete(job)
        log.warning("operation called back", slot=scope.slot.name, job=job.name, operation=operation, because=because)
        return Verdict(released=False, withdrawn=True, because=because)


def _gone_since(scope: SlotScope | None, operation: Operation, claim_uid: str) -> str:
    """Whether reclaim or claim took the reason away while the Job was being released."""
    if scope is None:
        return "" if operation is Operation.SHUTDOWN_NODE else "the slot is gone"
    if scope.held:
        return "the machine is in its owner's hands"
    if contested(scope.claims):
        return "more than one claim of the slot is live"
    wanted = any(claim.wants_machine for claim in scope.claims)
    if operation is Operation.START_NODE and not any(
        claim.uid == claim_uid and claim.wants_machine for claim in scope.claims
    ):
        return "its claim wants the machine no more"
    if operation is Operation.SHUTDOWN_NODE and wanted:
        return "a claim wants the machine"
    return ""
