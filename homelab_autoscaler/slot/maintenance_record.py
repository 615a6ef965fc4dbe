"""The record of maintenance wakes. `maintenance/record.py` has the rules that change it."""

from __future__ import annotations

from dataclasses import dataclass

from homelab_api import names
from homelab_api.v2alpha1 import Reason
from homelab_autoscaler.slot.record import Count, Flag, Record, Time


@dataclass(frozen=True)
class MaintenanceRecord(Record):
    """Since when the machine is off, and how its last maintenance wake ended. Only in a pool with `maintenance`."""

    annotation = f"{names.GROUP}/maintenance-record"
    operator_only = True
    repaired = True

    off_since: Time
    """When the machine last left the cluster. For a machine that never ran, the creation of its slot."""
    was_on: Flag = False
    """The machine has been on since then, so `offSince` is set again when it is off."""
    last_wake_at: Time | None = None
    """The creation time of the latest maintenance claim, which identifies it."""
    wake_in_progress: Flag = False
    """The end of that claim is not recorded yet."""
    wake_missed_at: Time | None = None
    """When that claim ended, if its machine never became ready."""
    failures: Count = 0
    """The number of maintenance boots that have failed since the last successful boot."""
    last_failure_reason: Reason | None = None
    """The reason of the last of those failures."""
