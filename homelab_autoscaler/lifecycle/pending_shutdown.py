"""The slot annotation and finalizer that record that the operator may have left a machine on.

Both are written in the same patch as the lock, so they exist before any power command and need no extra request. These
functions only compute the values. `lock` and the slot controller write them.

See docs/design/crash-safety.md.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api import names
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown, record_for_commit

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.core import Job
    from homelab_api.v2alpha1 import Node


def pending_annotation(slot: Node, claim_uid: str, now: datetime) -> dict[str, str | None]:
    """Return the annotation that records a pending shutdown for the claim, or {} if it is already set."""
    record = record_for_commit(slot, claim_uid, now)
    return {names.ANNOTATION_POWER_DEBT: record.serialize()} if record else {}


def completed_annotation(slot: Node, at: datetime) -> dict[str, str | None]:
    """Return the annotation that records a successful shutdown, so that the result outlives the Job."""
    return {names.ANNOTATION_POWER_DEBT: (PendingShutdown.read(slot) or PendingShutdown()).as_completed(at).serialize()}


def is_completed_by(slot: Node, job: Job) -> bool:
    """Return whether the Job is a successful shutdown created after the pending shutdown was recorded."""
    record = PendingShutdown.read(slot)
    return record is not None and record.is_completed_by(job)


def cancelled_annotation(slot: Node, claim_uid: str) -> dict[str, str | None]:
    """Return the annotation that cancels the pending shutdown because no startup Job ran.

    The result is {} if no shutdown is pending for this claim.
    """
    record = PendingShutdown.read(slot)
    if record is None or record.claim_uid != claim_uid or not record.is_pending:
        return {}
    return {names.ANNOTATION_POWER_DEBT: record.as_cancelled().serialize()}


def removed_annotation(slot: Node) -> dict[str, str | None]:
    """Return the change that removes the annotation, for a reclaimed or abandoned machine."""
    return {names.ANNOTATION_POWER_DEBT: None} if names.ANNOTATION_POWER_DEBT in slot.metadata.annotations else {}


def with_finalizer(slot: Node) -> list[str] | None:
    """Return the slot's finalizers including the operator's, or None if there is nothing to change.

    Kubernetes does not allow adding a finalizer to an object that is being deleted.
    """
    if slot.deleting or names.FINALIZER_SLOT in slot.metadata.finalizers:
        return None
    return [*slot.metadata.finalizers, names.FINALIZER_SLOT]


def without_finalizer(slot: Node) -> list[str]:
    """Return the slot's finalizers without the operator's."""
    return [finalizer for finalizer in slot.metadata.finalizers if finalizer != names.FINALIZER_SLOT]
