"""The slot annotation that records since when a machine is off, and how its last maintenance wake ended.

Claims are garbage collected, and the slot's status does not distinguish a failed boot from a machine that was on.
See docs/design/maintenance-wake.md.
"""

from __future__ import annotations

import json
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import ClaimPhase, PowerState, Reason
from homelab_autoscaler.claim.sources import MAINTENANCE, source_of
from homelab_autoscaler.claim.transitions import STARTUP_FAILURES, end_reason
from homelab_autoscaler.phase.history import last_running_at
from homelab_autoscaler.slot import annotation_values
from homelab_autoscaler.slot.power_cut import find_power_cut

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.v2alpha1 import Node, NodeClaim
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot

INTERRUPTIONS: Final = frozenset({Reason.UPS_SHED})
"""A wake that ends for one of these reasons does not count, and is repeated as soon as possible."""
_BOOT_FAILURES: Final = STARTUP_FAILURES - {Reason.SLOT_LOCKED}


@dataclass(frozen=True, slots=True)
class MaintenanceRecord:
    """The parsed annotation.

    Attributes:
        off_since: When the machine last left the cluster. For a machine that never ran, the creation of its slot.
        was_on: The machine has been on since then, so `off_since` is set again when it is off.
        wake_at: The creation time of the latest maintenance claim, which identifies it.
        is_waking: The end of that claim is not recorded yet.
        missed_at: When that claim ended, if its machine never became ready.
        failures: The number of maintenance boots that have failed since the last successful boot.
        failure: The reason of the last of those failures, or "".
    """

    off_since: datetime
    was_on: bool = False
    wake_at: datetime | None = None
    is_waking: bool = False
    missed_at: datetime | None = None
    failures: int = 0
    failure: str = ""

    @classmethod
    def read(cls, slot: Node) -> MaintenanceRecord | None:
        """Return the slot's record, or None if it is absent or unreadable. An invalid optional value is dropped."""
        try:
            body = annotation_values.parse_json(slot.metadata.annotations[names.ANNOTATION_MAINTENANCE])
            off_since = annotation_values.read_time(body["offSince"])
        except (KeyError, ValueError, TypeError):
            return None
        if off_since is None:
            return None
        return cls(
            off_since=off_since,
            was_on=body.get("wasOn") is True,
            wake_at=annotation_values.read_time(body.get("wakeAt")),
            is_waking=body.get("waking") is True,
            missed_at=annotation_values.read_time(body.get("missedAt")),
            failures=annotation_values.read_count(body.get("failures")) or 0,
            failure=str(body["failure"]) if body.get("failure") in tuple(_BOOT_FAILURES) else "",
        )

    def serialize(self) -> str:
        """Return the annotation value."""
        fields = {
            "offSince": format_time(self.off_since),
            "wasOn": self.was_on,
            "wakeAt": self.wake_at and format_time(self.wake_at),
            "waking": self.is_waking,
            "missedAt": self.missed_at and format_time(self.missed_at),
            "failures": self.failures,
            "failure": self.failure,
        }
        return json.dumps({key: value for key, value in fields.items() if value}, separators=(",", ":"))


def current_record(snapshot: SlotSnapshot) -> MaintenanceRecord:
    """Return the slot's record, including what the snapshot shows and the annotation does not store yet."""
    slot, claim, now = snapshot.slot, snapshot.owning_claim, snapshot.now.replace(microsecond=0)
    record = MaintenanceRecord.read(slot) or MaintenanceRecord(
        last_running_at(slot.status) or slot.metadata.creation_timestamp or now
    )
    # A time in the future comes from a wrong clock, and would postpone the wake indefinitely.
    record = replace(record, off_since=min(record.off_since, now), missed_at=_at_most(record.missed_at, now))
    record = _follow_wake(snapshot, record, now)
    if _is_in_cluster(snapshot):
        record = replace(record, was_on=True, missed_at=None)
    elif record.was_on and claim is None and not snapshot.is_kubelet_running:
        record = replace(record, was_on=False, off_since=now)
    # A machine that a user powered on does not prove that the operator can boot it.
    is_manual = snapshot.power_on_record is not None and snapshot.power_on_record.is_manual
    if claim is not None and claim.phase is ClaimPhase.READY and not is_manual:
        record = replace(record, failures=0, failure="")
    return record


def _at_most(at: datetime | None, limit: datetime) -> datetime | None:
    return at and min(at, limit)


def _follow_wake(snapshot: SlotSnapshot, record: MaintenanceRecord, now: datetime) -> MaintenanceRecord:
    """Record the start of the latest maintenance claim, and once it has ended, its result."""
    wakes = {claim.metadata.creation_timestamp or now: claim for claim in snapshot.claims if is_wake(claim)}
    if wakes and (record.wake_at is None or max(wakes) > record.wake_at):
        record = replace(record, wake_at=max(wakes), is_waking=True)
    wake = wakes.get(record.wake_at) if record.wake_at else None
    if not record.is_waking or (wake is not None and wake.wants_machine):
        return record
    record = replace(record, is_waking=False)
    if wake is None:  # It was deleted before its startup began, or force-deleted.
        return record if find_power_cut(snapshot.group) else replace(record, missed_at=now)
    reason = _outcome(wake)
    if reason in INTERRUPTIONS:
        return replace(record, was_on=False)
    if reason in _BOOT_FAILURES:
        return replace(record, missed_at=now, failures=record.failures + 1, failure=str(reason))
    return replace(record, was_on=True) if wake.status.ready_at else replace(record, missed_at=now)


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
