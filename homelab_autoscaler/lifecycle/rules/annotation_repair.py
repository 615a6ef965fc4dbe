"""Rebuilds the operator's slot annotations when they are corrupted or removed.

Treating a corrupted annotation as empty would be unsafe:

- The shutdown sequence number, which is part of each shutdown Job's name, would restart and reuse names.
- The return grace period, which keeps a machine on after a reclaim ends, would be over. The machine would be powered
  off in front of its owner.

The safest value is therefore derived from what is still known, such as the slot's Jobs and claims. Each repair has a
message that shows the old value.

`invalid_annotations.py` reports the values that are not repaired.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import sanitize_message
from homelab_api.meta import format_time
from homelab_autoscaler.lifecycle.jobs.spec import shutdown_job_name
from homelab_autoscaler.slot import annotation_values
from homelab_autoscaler.slot.job_identity import job_type
from homelab_autoscaler.slot.lock import LockKind, read_lock
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from homelab_api.core import Job
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings

MAX_SHUTDOWN_SEQUENCE: Final = 10**8
"""A sequence number this high cannot have come from the operator and is treated as corrupted."""
_MAX_QUOTED_LENGTH: Final = 40


@dataclass(frozen=True, slots=True)
class AnnotationRepair:
    """A new value for one annotation.

    Attributes:
        key: The annotation key.
        value: The repaired value.
        message: Tells the user what the old value was and what happens now.
    """

    key: str
    value: str
    message: str


def find_repairs(snapshot: SlotSnapshot, settings: Settings) -> list[AnnotationRepair]:
    """Return the repairs that the slot's annotations need."""
    repairs = (
        _repair_sequence(snapshot),
        _repair_progress(snapshot),
        _repair_return_grace(snapshot, settings),
    )
    return [repair for repair in repairs if repair is not None]


def shutdown_sequence(slot: Node) -> int:
    """Return the sequence number of the slot's latest shutdown, or 0 if it is missing or invalid."""
    parsed = annotation_values.read_count(slot.metadata.annotations.get(names.ANNOTATION_SHUTDOWN_SEQUENCE))
    return parsed if parsed is not None and parsed < MAX_SHUTDOWN_SEQUENCE else 0


def _repair_sequence(snapshot: SlotSnapshot) -> AnnotationRepair | None:
    """Repair a sequence number that is invalid, or lower than one in the name of an earlier shutdown Job."""
    raw = snapshot.slot.metadata.annotations.get(names.ANNOTATION_SHUTDOWN_SEQUENCE)
    job_names = [snapshot.shutdown_progress.job_name, *(claim.status.shutdown_job_name for claim in snapshot.claims)]
    job_names += [job.name for job in _shutdown_jobs(snapshot)]
    highest_used = _highest_sequence(snapshot.slot, job_names)
    parsed = annotation_values.read_count(raw)
    if parsed is not None and highest_used <= parsed < MAX_SHUTDOWN_SEQUENCE:
        return None
    if raw is None and highest_used == 0:
        return None  # The slot has never been shut down.
    problem = _describe_value(raw)
    message = (
        f"annotation {names.ANNOTATION_SHUTDOWN_SEQUENCE} {problem}, so it was reset to {highest_used}, the number of "
        "the last shutdown Job"
    )
    return AnnotationRepair(names.ANNOTATION_SHUTDOWN_SEQUENCE, str(highest_used), message)


def _highest_sequence(slot: Node, job_names: Iterable[str]) -> int:
    """Return the highest sequence number in these Job names, or 0 if none is a shutdown Job of the slot."""
    return max((_sequence_from_job_name(slot, name) for name in job_names), default=0)


def _sequence_from_job_name(slot: Node, name: str) -> int:
    """Return the sequence number in the name of one of the slot's shutdown Jobs, or 0 for any other name."""
    _, _, suffix = name.rpartition("-")
    number = annotation_values.read_count(suffix)
    if number is None or number >= MAX_SHUTDOWN_SEQUENCE:
        return 0
    return number if shutdown_job_name(slot, number) == name else 0


def _describe_value(raw: str | None) -> str:
    if raw is None:
        return "is missing"
    return f'has the invalid value "{sanitize_message(raw, _MAX_QUOTED_LENGTH)}"'


def _repair_progress(snapshot: SlotSnapshot) -> AnnotationRepair | None:
    """Replace a lost progress record. If the slot is locked for a shutdown, its Job is assumed to have existed."""
    slot, sequence, lock = snapshot.slot, shutdown_sequence(snapshot.slot), read_lock(snapshot.slot)
    raw, record = slot.metadata.annotations.get(ShutdownProgress.annotation), ShutdownProgress()
    if (raw is None and not sequence) or ShutdownProgress.parse(raw or "") is not None:
        return None
    if lock is not None and lock.kind == LockKind.SCALE_DOWN:
        name, uid = shutdown_job_name(slot, sequence), snapshot.owning_claim.uid if snapshot.owning_claim else ""
        record = ShutdownProgress(job_name=name, claim_uid=uid, in_progress=True, last_attempt_job_name=name)
    message = f"annotation {ShutdownProgress.annotation} {_describe_value(raw)}, so it was reset"
    return AnnotationRepair(ShutdownProgress.annotation, record.serialize(), message)


def _shutdown_jobs(snapshot: SlotSnapshot) -> list[Job]:
    return [job for job in snapshot.jobs if job_type(job) == names.JOB_TYPE_SHUTDOWN]


def _repair_return_grace(snapshot: SlotSnapshot, settings: Settings) -> AnnotationRepair | None:
    """Restart the return grace period if its end is unparsable or implausibly far in the future."""
    raw = snapshot.slot.metadata.annotations.get(names.ANNOTATION_RETURN_UNTIL)
    if raw is None:
        return None
    until = annotation_values.read_time(raw)
    if until is not None and until <= snapshot.now + timedelta(seconds=settings.lock_hold_limit):
        return None
    new_until = _truncate_to_second(snapshot.now + timedelta(seconds=settings.return_grace))
    message = (
        f"annotation {names.ANNOTATION_RETURN_UNTIL} has the invalid value "
        f'"{sanitize_message(raw, _MAX_QUOTED_LENGTH)}", so it was reset. Without a claim, the machine stays on until '
        f"{format_time(new_until)}"
    )
    return AnnotationRepair(names.ANNOTATION_RETURN_UNTIL, format_time(new_until), message)


def _truncate_to_second(at: datetime) -> datetime:
    return at.replace(microsecond=0)
