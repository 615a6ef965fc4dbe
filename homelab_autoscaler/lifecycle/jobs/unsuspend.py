"""The uncached check that runs before a Job is unsuspended and sends its power command.

A Job is unsuspended only if a read from the API server, made after the Job was created, shows all of this:

- The decision table requests this operation for this claim.
- This process holds the slot's lock, and the pool is not frozen.
- For a shutdown, the drain is finished. For a startup, the throttle allows it.
- The Job matches the slot's current spec.

The state is read once more afterwards, and the Job is deleted if it has just become obsolete. A command that the pod
has already sent cannot be recalled. See docs/design/crash-safety.md.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api import names
from homelab_autoscaler.claim.deadlines import is_expired
from homelab_autoscaler.lifecycle.jobs.client import template_annotations
from homelab_autoscaler.lifecycle.jobs.command import build_power_command
from homelab_autoscaler.lifecycle.lock import LockKind
from homelab_autoscaler.phase import Operation, has_duplicate_claims, next_event
from homelab_autoscaler.power.request import Action

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from homelab_api.core import Job
    from homelab_autoscaler.lifecycle.jobs.client import JobClient
    from homelab_autoscaler.lifecycle.lock import SlotLocks
    from homelab_autoscaler.lifecycle.power_status.condition import DeviceCooldown
    from homelab_autoscaler.lifecycle.shutdown.drain import ShutdownDrainer
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.lifecycle.snapshot_readers import SnapshotReader
    from homelab_autoscaler.lifecycle.startup.throttle import StartupThrottle

log = structlog.get_logger(__name__)

_POWER_ACTIONS: Final = {Operation.START_NODE: Action.ON, Operation.SHUTDOWN_NODE: Action.OFF}
_LOCK_KINDS: Final = {Operation.START_NODE: LockKind.SCALE_UP, Operation.SHUTDOWN_NODE: LockKind.SCALE_DOWN}


@dataclass(frozen=True, slots=True)
class UnsuspendResult:
    """The outcome of an attempt to unsuspend a Job.

    If no flag and no `requeue_at` is set, the Job changed, the lock was lost or the pool is frozen. The next reconcile
    tries again.

    Attributes:
        unsuspended: The Job was unsuspended and was still needed afterwards.
        cancelled: The operation is no longer requested or allowed. The Job was deleted.
        needs_drain: The drain has work to do again. The Job was deleted.
        throttled: The startup has to wait. The caller must delete the Job.
        never_ran: The Job was cancelled and certainly never had a pod.
        outdated: The Job was built from an older slot spec or by another operator version. The caller must roll back
            its records and delete it, so that it is created again.
        requeue_at: When the power device's cooldown ends. The Job stays suspended until then.
        reason: Why the Job was not unsuspended, for users.
    """

    unsuspended: bool
    cancelled: bool = False
    needs_drain: bool = False
    throttled: bool = False
    never_ran: bool = False
    outdated: bool = False
    requeue_at: datetime | None = None
    reason: str = ""


def rejection_reason(snapshot: SlotSnapshot | None, operation: Operation, claim_uid: str, job_uid: str) -> str:
    """Return why the operation must not run according to the snapshot, or "" if it may. Pure."""
    if snapshot is None:
        return "the slot is gone"
    claim = snapshot.owning_claim
    inputs = snapshot.decision_input(unsuspending=job_uid)
    is_startup = operation is Operation.START_NODE
    power_requested = claim is not None and claim.status.power_requested_at is not None
    checks = (
        (inputs.reclaimed, "the machine is in its owner's hands"),
        (bool(snapshot.unsupported_spec), snapshot.unsupported_spec),
        (bool(snapshot.namespace_conflict), snapshot.namespace_conflict),
        ((claim.uid if claim else "") != claim_uid, "another claim owns the slot"),
        (is_startup and power_requested, "the machine was asked to start already: one power-on per claim"),
        (is_startup and claim is not None and is_expired(claim, snapshot.now), "the time of its claim is over"),
        (not is_startup and bool(snapshot.identity.wrong_machine), snapshot.identity.wrong_machine),
        (not is_startup and snapshot.return_grace_until is not None, "its owner gave the machine back a moment ago"),
        (next_event(inputs) is not operation, f"the law does not ask for {operation} any more"),
        (snapshot.freeze is not None, snapshot.freeze.message if snapshot.freeze else ""),
    )
    return next((reason for applies, reason in checks if applies), "")


class JobUnsuspender:
    """Unsuspends lifecycle Jobs that pass the uncached check."""

    def __init__(  # noqa: PLR0917 - one dependency for each check
        self,
        uncached: SnapshotReader,
        jobs: JobClient,
        locks: SlotLocks,
        drainer: ShutdownDrainer,
        throttle: StartupThrottle,
        cooldown: DeviceCooldown,
        driver_image: Callable[[], str],
    ) -> None:
        self._throttle = throttle
        self._cooldown = cooldown
        self._driver_image = driver_image
        self._uncached = uncached
        self._drainer = drainer
        self._jobs = jobs
        self._locks = locks

    def check_uncached(self, snapshot: SlotSnapshot, operation: Operation, claim_uid: str) -> str:
        """Return why the operation must not begin according to an uncached read, or "" if it may.

        Use this before acting on a machine that has no Job yet. A drain based on a stale cache could evict the pods of
        a machine that has just been claimed.
        """
        return rejection_reason(self._uncached.read(*snapshot.key), operation, claim_uid, "")

    def read_uncached(self, snapshot: SlotSnapshot) -> SlotSnapshot | None:
        """Return an uncached snapshot of the same slot, or None if the slot is gone."""
        return self._uncached.read(*snapshot.key)

    def cooldown_until(self, job: Job, now: datetime) -> datetime | None:
        """Return when the cooldown of the Job's power devices ends, or None if there is none."""
        return self._cooldown.available_at(job, now)

    def unsuspend(self, snapshot: SlotSnapshot, job: Job, operation: Operation, claim_uid: str) -> UnsuspendResult:
        """Run the uncached check, unsuspend the Job and check again. An obsolete Job is deleted."""
        namespace, name = snapshot.key
        before = self._uncached.read(namespace, name)
        fresh_job = next((entry for entry in before.jobs if entry.uid == job.uid), None) if before else None
        if before is not None and fresh_job is not None and not fresh_job.suspended:
            return self._handle_already_unsuspended(before, fresh_job, operation, claim_uid)
        rejection = self._check_preconditions(before, fresh_job or job, operation, claim_uid)
        if rejection is not None:
            return rejection
        requester_uid = claim_uid or (before.slot.uid if before is not None else "")
        if fresh_job is None or not self._jobs.unsuspend(fresh_job, self._locks.unsuspend_token(requester_uid)):
            return UnsuspendResult(unsuspended=False, reason="the Job changed while it was being released")
        after = self._uncached.read(namespace, name)
        reason = _obsolete_reason(after, operation, claim_uid)
        if reason:
            self._jobs.delete(job)
            log.warning(
                "operation became obsolete, deleted its unsuspended Job",
                slot=name,
                job=job.name,
                operation=operation,
                because=reason,
            )
            return UnsuspendResult(unsuspended=False, cancelled=True, reason=reason)
        log.info("unsuspended power Job", slot=name, job=job.name, operation=operation, claim=claim_uid)
        return UnsuspendResult(unsuspended=True)

    def _check_preconditions(
        self, snapshot: SlotSnapshot | None, job: Job, operation: Operation, claim_uid: str
    ) -> UnsuspendResult | None:
        """Return the result if the Job must not be unsuspended, or None if it may. May delete the Job."""
        is_shutdown = operation is Operation.SHUTDOWN_NODE
        reason = rejection_reason(snapshot, operation, claim_uid, job.uid)
        if snapshot is not None and snapshot.freeze is not None and reason == snapshot.freeze.message:
            # Only the freeze blocks the Job. It stays suspended and is checked again after the freeze.
            return UnsuspendResult(unsuspended=False, reason=reason)
        if not reason and is_shutdown and snapshot is not None:
            reason = self._drainer.protection_reason(snapshot)
        if reason or snapshot is None:
            never_ran = self._jobs.cancel(job)
            log.info(
                "operation cancelled before its Job was unsuspended", job=job.name, operation=operation, because=reason
            )
            return UnsuspendResult(unsuspended=False, cancelled=True, never_ran=never_ran, reason=reason)
        if not self._locks.holds(snapshot.slot, _LOCK_KINDS[operation]):
            # This process was paused and lost the lock. The new holder finds the Job and decides.
            return UnsuspendResult(unsuspended=False, reason="another manager has taken the slot's lock over")
        # Check the drain after the lock, so that no other process is draining this Node.
        reason = self._drainer.remaining_work(snapshot) if is_shutdown else ""
        if reason:
            self._jobs.delete(job)
            log.info(
                "drain is incomplete, deleted suspended shutdown Job",
                slot=snapshot.slot.name,
                job=job.name,
                because=reason,
            )
            return UnsuspendResult(unsuspended=False, needs_drain=True, reason=reason)
        return self._check_job(snapshot, job, operation, claim_uid)

    def _check_job(
        self, snapshot: SlotSnapshot, job: Job, operation: Operation, claim_uid: str
    ) -> UnsuspendResult | None:
        """Return the result if the Job is outdated, throttled or waiting for its device, otherwise None."""
        job_digest = template_annotations(job).get(names.ANNOTATION_MADE_FROM)
        if (
            job_digest
            and job_digest
            != build_power_command(snapshot.slot, _POWER_ACTIONS[operation], self._driver_image()).digest()
        ):
            return UnsuspendResult(
                unsuspended=False, outdated=True, reason="its slot or this manager changed: it is made anew"
            )
        reason = self._throttle.check_uncached(snapshot, claim_uid) if operation is Operation.START_NODE else ""
        if reason:
            return UnsuspendResult(unsuspended=False, throttled=True, reason=reason)
        requeue_at = self.cooldown_until(job, snapshot.now)
        return UnsuspendResult(unsuspended=False, requeue_at=requeue_at) if requeue_at else None

    def _handle_already_unsuspended(
        self, snapshot: SlotSnapshot, job: Job, operation: Operation, claim_uid: str
    ) -> UnsuspendResult:
        """Handle a Job that a newer leader, or a request whose response was lost, already unsuspended.

        A running Job is deleted if it is obsolete. A finished Job is kept as evidence of the command, which would
        otherwise be sent again.
        """
        reason = "" if job.finished else _obsolete_reason(snapshot, operation, claim_uid)
        if not reason:
            return UnsuspendResult(unsuspended=True)
        self._jobs.delete(job)
        log.warning(
            "operation became obsolete, deleted its unsuspended Job",
            slot=snapshot.slot.name,
            job=job.name,
            operation=operation,
            because=reason,
        )
        return UnsuspendResult(unsuspended=False, cancelled=True, reason=reason)


def _obsolete_reason(snapshot: SlotSnapshot | None, operation: Operation, claim_uid: str) -> str:
    """Return why a reclaim or a claim change has made an unsuspended Job obsolete, or ""."""
    if snapshot is None:
        return "" if operation is Operation.SHUTDOWN_NODE else "the slot is gone"
    if snapshot.is_reclaimed:
        return "the machine is in its owner's hands"
    if has_duplicate_claims(snapshot.claims):
        return "more than one claim of the slot is live"
    is_claimed = any(claim.wants_machine for claim in snapshot.claims)
    if operation is Operation.START_NODE and not any(
        claim.uid == claim_uid and claim.wants_machine for claim in snapshot.claims
    ):
        return "its claim wants the machine no more"
    if operation is Operation.SHUTDOWN_NODE and is_claimed:
        return "a claim wants the machine"
    return ""
