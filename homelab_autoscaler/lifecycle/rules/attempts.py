"""Sequence numbers and attempt counts of shutdowns. These functions make no API calls.

The sequence number is a counter on the slot that is part of each shutdown Job's name. The attempt count is the number
of shutdown Jobs in a row that have not powered the machine off.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_autoscaler.lifecycle.jobs.spec import shutdown_job_name
from homelab_autoscaler.lifecycle.rules.annotation_repair import shutdown_sequence
from homelab_autoscaler.slot.lock import LockKind, read_lock
from homelab_autoscaler.slot.shutdown_progress import next_attempt_or_retry_at

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings


def next_shutdown_attempt(snapshot: SlotSnapshot, settings: Settings) -> int | datetime:
    """Return the number of the next shutdown attempt, or the time until which shutdowns are paused.

    After `max_attempts` attempts, shutdowns pause for `shutdown_pause` seconds and the count restarts. Attempts are
    counted on the owning claim, or in the slot's progress record if there is no claim.
    """
    claim = snapshot.owning_claim
    record = snapshot.shutdown_progress
    attempts = claim.status.shutdown_attempts if claim else record.attempts
    last_attempt_at = claim.status.last_shutdown_attempt_at if claim else record.last_attempt_at
    return next_attempt_or_retry_at(attempts, last_attempt_at, snapshot.now, settings)


def can_reuse_sequence(snapshot: SlotSnapshot) -> bool:
    """Return whether a shutdown that has locked the slot can continue with its current sequence number.

    A shutdown takes the lock and a new number, drains the Node, creates a suspended Job, counts it as an attempt and
    then unsuspends it. This can take several reconciles. The number is reused as long as its Job does not exist and
    was not counted. A counted Job that is missing may have sent its power command, so the next Job gets a new number.
    """
    claim = snapshot.owning_claim
    record = snapshot.shutdown_progress
    lock = read_lock(snapshot.slot)
    current_sequence = shutdown_sequence(snapshot.slot)
    if lock is None or lock.kind != LockKind.SCALE_DOWN or not current_sequence:
        return False
    name = shutdown_job_name(snapshot.slot, current_sequence)
    claim_uid = claim.uid if claim else ""
    if record.job_name != name or record.claim_uid != claim_uid:
        return False  # The number belongs to another shutdown.
    if any(job.name == name for job in snapshot.jobs):
        return False
    # Counting an attempt stores the Job's name on the claim, or in the progress record if there is no claim.
    if claim is not None:
        return claim.status.shutdown_job_name != name
    return record.last_attempt_job_name != name
