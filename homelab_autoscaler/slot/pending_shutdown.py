"""Track whether a machine that the operator may have powered on still has to be shut down.

A missing heartbeat does not prove that a machine is off, because it may still be booting. A claim is *committed* from
just before its power-on command, when it gets the operator's finalizer. It then has a *pending shutdown* until a later
shutdown Job succeeds, or until its machine loses its heartbeat after having been ready.

Users can delete claims, finalizers and Jobs, so the slot also records the pending shutdown in an annotation. It is set
in the patch that takes the slot lock for the startup, before any power command can be sent. It is marked as completed
in the patch that releases the lock after the shutdown. `needs_shutdown` applies while the claim exists with its
finalizer, and `find_orphaned_shutdown` applies after that.

The `*_annotation` functions return the annotation changes for such a patch. `with_finalizer` and `without_finalizer`
handle the slot's own finalizer, which keeps a deleted slot until its Jobs, Node and claims are cleaned up.

If a user removes the annotation, the claim's finalizer is the only record left. See docs/design/crash-safety.md.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Self

from homelab_api import names
from homelab_api.v2alpha1 import Call, ClaimPhase, Reason
from homelab_autoscaler.slot.job_identity import is_requested_by, job_type
from homelab_autoscaler.slot.record import Flag, Record, Text, Time

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from homelab_api.core import Job
    from homelab_api.v2alpha1 import Node, NodeClaim


@dataclass(frozen=True)
class PendingShutdown(Record):
    """Whether the operator still has to shut the machine down. It is written before each power-on command.

    It does not mean that a shutdown is due. `completedAt` or `cancelled` ends it, and it is removed once the machine is
    confirmed off.
    """

    annotation = f"{names.GROUP}/pending-shutdown"
    operator_only = True

    claim_uid: Text = ""
    """The claim for which the machine was last powered on or kept on."""
    pending_since: Time | None = None
    """When the operator began to power the machine on, or to keep it on, for that claim."""
    completed_at: Time | None = None
    """When a shutdown Job succeeded."""
    carried_over: Flag = False
    """A shutdown was already pending, usually for an earlier claim. It stays pending if this startup is cancelled."""
    cancelled: Flag = False
    """The startup Job ended without running, so no shutdown is needed."""

    @classmethod
    def if_unreadable(cls) -> Self:
        """An unreadable value counts as a pending shutdown."""
        return cls()

    def sanitized(self) -> Self:
        """Drop a completion or cancellation that does not follow a commit."""
        if self.pending_since is None:
            return replace(self, completed_at=None, cancelled=False)
        is_too_early = self.completed_at is not None and self.completed_at < self.pending_since
        return replace(self, completed_at=None) if is_too_early else self

    @property
    def is_pending(self) -> bool:
        """Whether the record is neither completed nor cancelled."""
        return self.completed_at is None and not self.cancelled

    def as_completed(self, at: datetime) -> PendingShutdown:
        """Return the record after a shutdown Job succeeded at the given time."""
        # `sanitized` drops a completion unless there is a commit time at or before it.
        since = min(self.pending_since, at) if self.pending_since else at
        return replace(self, pending_since=since, completed_at=at, carried_over=False, cancelled=False)

    def as_cancelled(self) -> PendingShutdown:
        """Return the record after the startup Job ended without running. A carried-over shutdown stays pending."""
        return self if self.carried_over else replace(self, cancelled=True)

    def is_completed_by(self, job: Job) -> bool:
        """Return whether the Job is a successful shutdown created in a later second than the commit."""
        created = job.metadata.creation_timestamp
        if job_type(job) != names.JOB_TYPE_SHUTDOWN or not job.succeeded:
            return False
        return self.pending_since is not None and created is not None and created > self.pending_since


def record_for_commit(slot: Node, claim_uid: str, now: datetime) -> PendingShutdown | None:
    """Return the record to write before powering on for a claim, or None if the slot already has it."""
    record = PendingShutdown.read(slot)
    if record is None or not record.is_pending:
        return PendingShutdown(claim_uid, now)
    if record.claim_uid == claim_uid and record.pending_since is not None and record.pending_since <= now:
        return None
    # The pending record is another claim's, or its commit time is unreadable or in the future.
    return PendingShutdown(claim_uid, now, carried_over=True)


def find_orphaned_shutdown(slot: Node, claims: Iterable[NodeClaim], jobs: Iterable[Job]) -> PendingShutdown | None:
    """Return a pending shutdown that only the slot records, because its claim is gone or has no finalizer.

    Return None if there is none. A claim that ended in a reclaim leaves no pending shutdown, because the owner controls
    the machine's power from then on.
    """
    record = PendingShutdown.read(slot)
    if record is None or not record.is_pending:
        return None
    claim = next((entry for entry in claims if entry.uid == record.claim_uid), None)
    if claim is not None and (claim.committed or claim.status.reason is Reason.EMERGENCY_RECLAIM):
        return None
    return None if any(record.is_completed_by(job) for job in jobs) else record


def completes_claim_shutdown(job: Job, claim: NodeClaim) -> bool:
    """Return whether the Job is a successful shutdown that followed the claim's commit.

    The claim's own shutdown Jobs always count. Any other Job must have been created in a later second than the commit.
    Timestamps have a resolution of one second, so a Job from the same second may have come before the commit.

    This takes the commit time from the claim. `PendingShutdown.is_completed_by` takes it from the slot's annotation.
    """
    if job_type(job) != names.JOB_TYPE_SHUTDOWN or not job.succeeded:
        return False
    if is_requested_by(job, claim.uid):
        return True
    committed_at = claim.status.started_at or claim.metadata.creation_timestamp
    created = job.metadata.creation_timestamp
    return committed_at is not None and created is not None and created > committed_at


def needs_shutdown(
    claim: NodeClaim, jobs: Iterable[Job], *, appears_off: bool, record: PendingShutdown | None = None
) -> bool:
    """Return whether the claim has a pending shutdown.

    Args:
        claim: Any claim of the slot.
        jobs: The slot's lifecycle Jobs.
        appears_off: The node exists, is not Ready and has no kubelet heartbeat, and the caller accepts that as
            evidence of a power-off. It ends the pending shutdown only if the machine was running before.
        record: The slot's annotation. It can show that this claim's shutdown completed even after the Job was deleted.
    """
    # A failed claim that has lost its finalizer has passed an inherited shutdown on, or has given it up.
    is_inherited = claim.active and claim.status.inherited_pending_shutdown
    # A completed claim was confirmed off or abandoned, even if its finalizer has not been removed yet.
    if claim.phase is ClaimPhase.COMPLETED or not (claim.committed or is_inherited):
        return False
    if record is not None and record.claim_uid == claim.uid and not record.is_pending:
        return False
    if any(completes_claim_shutdown(job, claim) for job in jobs):
        return False
    # Only a ready claim can fail with MACHINE_GONE.
    was_ready = claim.phase is ClaimPhase.READY or claim.status.reason is Reason.MACHINE_GONE
    # An adoption without a startup Job found its machine running, so no boot can be under way.
    is_failed_adoption = claim.spec.request.call is Call.ADOPT and claim.phase is ClaimPhase.FAILED
    was_running = was_ready or (is_failed_adoption and not claim.status.job_name)
    return not (appears_off and was_running)


def pending_annotation(slot: Node, claim_uid: str, now: datetime) -> dict[str, str | None]:
    """Return the annotation that records a pending shutdown for the claim, or {} if it is already set."""
    record = record_for_commit(slot, claim_uid, now)
    return PendingShutdown.changes(slot, record) if record else {}


def completed_annotation(slot: Node, at: datetime) -> dict[str, str]:
    """Return the annotation that records a successful shutdown, so that the result outlives the Job."""
    record = PendingShutdown.read(slot) or PendingShutdown()
    return record.as_completed(at).to_annotation()


def is_completed_by(slot: Node, job: Job) -> bool:
    """Apply `PendingShutdown.is_completed_by` to the slot's annotation. Return False if the slot has none."""
    record = PendingShutdown.read(slot)
    return record is not None and record.is_completed_by(job)


def cancelled_annotation(slot: Node, claim_uid: str) -> dict[str, str]:
    """Return the annotation that cancels the pending shutdown because no startup Job ran.

    The result is {} if no shutdown is pending for this claim.
    """
    record = PendingShutdown.read(slot)
    if record is None or record.claim_uid != claim_uid or not record.is_pending:
        return {}
    return record.as_cancelled().to_annotation()


def removed_annotation(slot: Node) -> dict[str, str | None]:
    """Return the change that removes the annotation, for a reclaimed or abandoned machine."""
    return PendingShutdown.changes(slot, None)


def with_finalizer(slot: Node) -> list[str] | None:
    """Return the slot's finalizers including the operator's, or None if the slot already has it."""
    if names.FINALIZER_SLOT in slot.metadata.finalizers:
        return None
    return [*slot.metadata.finalizers, names.FINALIZER_SLOT]


def without_finalizer(slot: Node) -> list[str]:
    """Return the slot's finalizers without the operator's."""
    return [finalizer for finalizer in slot.metadata.finalizers if finalizer != names.FINALIZER_SLOT]
