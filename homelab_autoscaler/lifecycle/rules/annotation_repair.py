"""Rebuilds the operator's slot annotations when they are removed, and the end of a grace period that is invalid.

Treating such an annotation as empty could power a machine off in front of its owner, or hide a shutdown Job. The safest
value is therefore derived from what is still known.

`invalid_annotations.py` reports the values that are not repaired.
"""

from datetime import timedelta
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.meta import format_time
from homelab_autoscaler.lifecycle.jobs.spec import shutdown_job_name
from homelab_autoscaler.lifecycle.rules.attempts import last_shutdown_sequence
from homelab_autoscaler.slot import annotation_values
from homelab_autoscaler.slot.lock import LockKind, read_lock
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

if TYPE_CHECKING:
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings


def find_repairs(snapshot: SlotSnapshot, settings: Settings) -> dict[str, str | None]:
    """Return the new value of each annotation that needs a repair."""
    return _repair_progress(snapshot) | _repair_return_grace(snapshot, settings)


def _repair_progress(snapshot: SlotSnapshot) -> dict[str, str | None]:
    """Replace a lost progress record. If the slot is locked for a shutdown, its Job is assumed to have existed."""
    slot = snapshot.slot
    sequence, lock, record = last_shutdown_sequence(snapshot), read_lock(slot), ShutdownProgress()
    if ShutdownProgress.annotation in slot.metadata.annotations or not sequence:
        return {}
    if lock is not None and lock.kind == LockKind.SCALE_DOWN:
        name, uid = shutdown_job_name(slot, sequence), snapshot.owning_claim.uid if snapshot.owning_claim else ""
        record = ShutdownProgress(job_name=name, claim_uid=uid, in_progress=True, last_attempt_job_name=name)
    # With a sequence number, a `power-off-command` that was lost too counts as unknown.
    return record.changes_to(slot) | {names.ANNOTATION_SHUTDOWN_SEQUENCE: str(sequence)}


def _repair_return_grace(snapshot: SlotSnapshot, settings: Settings) -> dict[str, str | None]:
    """Restart the return grace period if its end is unparsable or implausibly far in the future."""
    raw, now = snapshot.slot.metadata.annotations.get(names.ANNOTATION_RETURN_UNTIL), snapshot.now
    until = now if raw is None else annotation_values.read_time(raw)
    if until is not None and until <= now + timedelta(seconds=settings.lock_hold_limit):
        return {}
    new_until = now.replace(microsecond=0) + timedelta(seconds=settings.return_grace)
    return {names.ANNOTATION_RETURN_UNTIL: format_time(new_until)}
