"""The power-on record: a slot annotation that stores who powered the machine on, or that the machine is off.

The record belongs to the slot, so it outlives claims, reclaims and operator restarts. `lifecycle/power_on.py` has the
rules that change it. See docs/design/powered-on.md.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from enum import StrEnum
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_autoscaler.slot.record import Count, Flag, Record, Text, Time

if TYPE_CHECKING:
    from datetime import datetime


class PowerOnState(StrEnum):
    """Who powered the machine on, or why it counts as off."""

    BY_OPERATOR = "OnByOperator"
    """The operator powered the machine on, or a user has allowed it to power the machine off."""
    BY_OWNER = "OnByOwner"
    """The machine has an owner, and the operator did not power it on."""
    BY_USER = "OnByUser"
    """The machine has no owner, and the operator did not power it on."""
    SHUT_DOWN = "ShutDown"
    """A shutdown Job has succeeded."""
    LOST = "HeartbeatLost"
    """The operator powered the machine on, and its heartbeat stopped without a shutdown. It may be hung."""
    OFF = "Off"
    """The machine counts as off for any other reason."""


class BootStage(StrEnum):
    """What has happened to the boot of a PowerButton reclaim."""

    RUNNING = "Running"
    """It has had a heartbeat since the reclaim began."""
    STOPPED = "Stopped"
    """Its heartbeat has stopped. The machine may be off, rebooting or asleep."""
    RESUMED = "Resumed"
    """It has come back, so a missing heartbeat no longer shows that the owner has finished."""


@dataclass(frozen=True)
class PowerOnRecord(Record):
    """Who powered the machine on, or that it is off. This decides whether it stays on without a claim."""

    annotation = f"{names.GROUP}/power-on-record"
    operator_only = True
    repaired = True
    strict = True

    state: PowerOnState
    """Who powered the machine on, or why it counts as off."""
    since: Time | None = None
    """When the operator noticed that state. Absent if the machine was running before its slot existed."""
    claim_uid: Text = ""
    """The claim that uses the running machine. It reveals a force-deleted claim."""
    startup_claim_uid: Text = ""
    """The claim whose startup Job may still report that the machine was already on."""
    previous_boot_id: Text = ""
    """`<node UID>/<boot ID>` before the last power command, or during that claim. Another value shows a new boot."""
    previous_ready_change_at: Text = ""
    """The time of the node's Ready condition at the same point. Another value shows a wake from sleep."""
    node_lease_renewed_at: Text = ""
    """The kubelet's last heartbeat when the power device confirmed the power-off. Another value shows that it runs."""
    immediate_restarts: Count = 0
    """After how many shutdowns in a row the machine came straight back on."""
    had_owner: Flag = False
    """The machine had an owner while it was on. `killIfCommands` disappears together with a deleted schedule."""
    overrides: PowerOnState | None = None
    """The manual state that a request to power off has replaced. It applies again if that request is taken back."""
    reclaimed_boot_id: Text = ""
    """`<node UID>/<boot ID>` during a PowerButton reclaim. A return, a shutdown Job or a new boot removes it."""
    reclaimed_boot_stage: BootStage | None = None
    """Whether that boot is `Running`, has `Stopped` sending heartbeats, or has `Resumed` since then."""
    renewed_late: Flag = False
    """A heartbeat after the shutdown was late. If the node stays Ready, the machine has resumed from a suspend."""

    def with_reclaimed_boot_of(self, other: PowerOnRecord) -> PowerOnRecord:
        """Return the record with the other record's reclaimed boot, which outlasts changes of the state."""
        return replace(self, reclaimed_boot_id=other.reclaimed_boot_id, reclaimed_boot_stage=other.reclaimed_boot_stage)

    def without_reclaimed_boot(self) -> PowerOnRecord:
        """Return the record of a machine whose owner no longer gets it back after a suspend."""
        return replace(self, reclaimed_boot_id="", reclaimed_boot_stage=None)

    @property
    def has_resumed(self) -> bool:
        """Whether the machine stays reclaimed until it is returned or has a new boot."""
        return self.reclaimed_boot_stage is BootStage.RESUMED

    def is_manual_since(self, at: datetime) -> bool:
        """Return whether the machine was powered on manually after a shutdown Job that ended at this time."""
        if self.since is None or not (self.is_manual or self.overrides):
            return False
        # The record names a boot once a shutdown has begun, which orders two events in the same second.
        return self.since > at if self.previous_boot_id else self.since >= at

    @property
    def is_manual(self) -> bool:
        """Whether the machine is on, and the operator did not power it on."""
        return self.state in {PowerOnState.BY_OWNER, PowerOnState.BY_USER}

    @property
    def is_off(self) -> bool:
        """Whether the machine counts as off."""
        return not self.is_manual and self.state is not PowerOnState.BY_OPERATOR
