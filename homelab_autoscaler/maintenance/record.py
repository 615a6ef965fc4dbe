"""Updates the record of since when a machine is off, and how its last maintenance wake ended.

Claims are garbage collected, and the slot's status does not distinguish a failed boot from a machine that was on.
See docs/design/maintenance-wake.md.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import ClaimPhase, PowerState, Reason
from homelab_autoscaler.claim.sources import MAINTENANCE, source_of
from homelab_autoscaler.claim.transitions import STARTUP_FAILURES, end_reason
from homelab_autoscaler.phase.history import last_running_at
from homelab_autoscaler.slot.maintenance_record import MaintenanceRecord
from homelab_autoscaler.slot.power_cut import find_power_cut

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot

INTERRUPTIONS: Final = frozenset({Reason.UPS_SHED})
"""A wake that ends for one of these reasons does not count, and is repeated as soon as possible."""
_BOOT_FAILURES: Final = STARTUP_FAILURES - {Reason.SLOT_LOCKED}


def current_record(snapshot: SlotSnapshot) -> MaintenanceRecord:
    """Return the slot's record, including what the snapshot shows and the annotation does not store yet."""
    slot, claim, now = snapshot.slot, snapshot.owning_claim, snapshot.now.replace(microsecond=0)
    record = MaintenanceRecord.read(slot) or MaintenanceRecord(
        last_running_at(slot.status) or slot.metadata.creation_timestamp or now
    )
    # A time in the future comes from a wrong clock, and would postpone the wake indefinitely.
    record = replace(record, off_since=min(record.off_since, now), wake_missed_at=_at_most(record.wake_missed_at, now))
    record = _follow_wake(snapshot, record, now)
    if _is_in_cluster(snapshot):
        record = replace(record, was_on=True, wake_missed_at=None)
    elif record.was_on and claim is None and not snapshot.is_running:
        record = replace(record, was_on=False, off_since=now)
    # A machine that a user powered on does not prove that the operator can boot it.
    if claim is not None and claim.phase is ClaimPhase.READY and not snapshot.boot.manual:
        record = replace(record, failures=0, last_failure_reason=None)
    return record


def _at_most(at: datetime | None, limit: datetime) -> datetime | None:
    return at and min(at, limit)


def _follow_wake(snapshot: SlotSnapshot, record: MaintenanceRecord, now: datetime) -> MaintenanceRecord:
    """Record the start of the latest maintenance claim, and once it has ended, its result."""
    wakes = {claim.metadata.creation_timestamp or now: claim for claim in snapshot.claims if is_wake(claim)}
    last = record.last_wake_at
    if wakes and (last is None or max(wakes) > last):
        record = replace(record, last_wake_at=max(wakes), wake_in_progress=True)
    wake = wakes.get(record.last_wake_at) if record.last_wake_at else None
    if not record.wake_in_progress or (wake is not None and wake.wants_machine):
        return record
    record = replace(record, wake_in_progress=False)
    if wake is None:  # It was deleted before its startup began, or force-deleted.
        return record if find_power_cut(snapshot.group) else replace(record, wake_missed_at=now)
    reason = _outcome(wake)
    if reason in INTERRUPTIONS:
        return replace(record, was_on=False)
    if reason in _BOOT_FAILURES:
        return replace(record, wake_missed_at=now, failures=record.failures + 1, last_failure_reason=reason)
    return replace(record, was_on=True) if wake.status.ready_at else replace(record, wake_missed_at=now)


def is_wake(claim: NodeClaim) -> bool:
    """Return whether this is the claim of a maintenance wake."""
    return source_of(claim) is MAINTENANCE


def _outcome(claim: NodeClaim) -> Reason | None:
    """Return why a claim that no longer requests its machine has ended."""
    return end_reason(claim) if claim.active else claim.status.reason


def _is_in_cluster(snapshot: SlotSnapshot) -> bool:
    """Return whether the node is Ready, other than in a boot that has not succeeded or a wake that was interrupted."""
    claim = snapshot.owning_claim
    if snapshot.power is not PowerState.ON or claim is None:
        return snapshot.power is PowerState.ON
    if is_wake(claim) and not claim.wants_machine and _outcome(claim) in INTERRUPTIONS:
        return False
    return claim.status.ready_at is not None or claim.status.power_requested_at is None
