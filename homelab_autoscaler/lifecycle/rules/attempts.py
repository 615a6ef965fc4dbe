"""Sequence numbers and attempt counts of shutdowns. These functions make no API calls.

The sequence number is a counter on the slot that is part of each shutdown Job's name. The attempt count is the number
of shutdown Jobs in a row that have not powered the machine off.
"""

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_autoscaler.slot import annotation_values
from homelab_autoscaler.slot.job_identity import job_type
from homelab_autoscaler.slot.lock import LockKind, read_lock
from homelab_autoscaler.slot.shutdown_progress import next_attempt_or_retry_at

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings


_MAX_SEQUENCE: Final = 10**8
"""A number this high cannot have come from the operator."""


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
    claim, record, lock = snapshot.owning_claim, snapshot.shutdown_progress, read_lock(snapshot.slot)
    if lock is None or lock.kind != LockKind.SCALE_DOWN or record.claim_uid != (claim.uid if claim else ""):
        return False
    counted_name = claim.status.shutdown_job_name if claim else record.last_attempt_job_name
    return record.job_name not in {"", counted_name, *(job.name for job in snapshot.jobs)}


def last_shutdown_sequence(snapshot: SlotSnapshot) -> int:
    """Return the highest number in the slot's annotation and in the names of its shutdown Jobs, or 0."""
    job_names = [snapshot.shutdown_progress.job_name, *(claim.status.shutdown_job_name for claim in snapshot.claims)]
    job_names += [job.name for job in snapshot.jobs if job_type(job) == names.JOB_TYPE_SHUTDOWN]
    stored = snapshot.slot.metadata.annotations.get(names.ANNOTATION_SHUTDOWN_SEQUENCE)
    numbers = map(annotation_values.read_count, [stored, *(name.rpartition("-")[2] for name in job_names)])
    return max((number for number in numbers if number and number < _MAX_SEQUENCE), default=0)
