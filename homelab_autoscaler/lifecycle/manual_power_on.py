"""How long a machine stays on without a claim if the operator did not power it on. See docs/design/powered-on.md."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import PowerState
from homelab_autoscaler.lifecycle.power_on import current_record, keep_for, may_still_return
from homelab_autoscaler.slot.power_on_record import BootStage, PowerOnRecord, PowerOnState

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings

_IMMEDIATE_RESTART_LIMIT: Final = 2
"""A machine that comes straight back after this many shutdowns in a row is assumed to power on by itself."""


def button_reclaim_end(snapshot: SlotSnapshot, settings: Settings) -> datetime | None:
    """Return when a PowerButton reclaim ends because the machine has had time to reboot, or None if it does not."""
    record, group = current_record(snapshot, settings), snapshot.group
    if record.has_resumed or not snapshot.decision_input().off_confirmed:
        return None
    off_since = (record.since if record.is_off else None) or snapshot.observation.since
    seconds = settings.registration_timeout(snapshot.slot.spec.startup_timeout)
    seconds += settings.extra_provision_time(group.spec.max_node_provision_time if group else None)
    return off_since + timedelta(seconds=seconds) if off_since and off_since <= snapshot.now else snapshot.now


def button_reclaim_reason(snapshot: SlotSnapshot) -> str:
    """Return the `spec.reason` of a PowerButton reclaim, which every view of the machine shows."""
    if snapshot.power_on_record is None or not snapshot.power_on_record.has_resumed:
        return "the machine was powered on manually"
    return (
        "the machine came back from a suspend or network outage, so it stays reclaimed, even while off, until it boots "
        f"again or you run `homelab-autoscaler return {snapshot.slot.name}`"
    )


def may_window_end_reclaim(snapshot: SlotSnapshot) -> bool:
    """Return whether a window may end a PowerButton reclaim. During a reboot, its startup would take over the boot."""
    stage = snapshot.power_on_record.reclaimed_boot_stage if snapshot.power_on_record else None
    return snapshot.power is PowerState.ON and stage in {None, BootStage.RUNNING}


def kept_on_until(snapshot: SlotSnapshot, record: PowerOnRecord) -> datetime | None:
    """Return until when `manualPowerOn.keepFor` keeps the machine on, or None if it does not."""
    duration = keep_for(snapshot)
    if duration is None or record.state is not PowerOnState.BY_USER or record.since is None:
        return None
    until = record.since + duration
    return until if snapshot.now < until and record.immediate_restarts < _IMMEDIATE_RESTART_LIMIT else None


def powers_on_by_itself(snapshot: SlotSnapshot, record: PowerOnRecord, settings: Settings) -> bool:
    """Return whether `manualPowerOn.keepFor` is withheld, because the machine keeps returning after its shutdowns."""
    if record.immediate_restarts < _IMMEDIATE_RESTART_LIMIT or keep_for(snapshot) is None or snapshot.is_reclaimable:
        return False
    return not record.is_off or snapshot.is_running or may_still_return(snapshot, record, settings)


def has_outlived_claim(snapshot: SlotSnapshot, settings: Settings) -> bool:
    """Return whether the machine stays on for a manual power-on that the released claim need not shut down.

    Such a claim would otherwise wait forever for the machine to be confirmed off.
    """
    if snapshot.has_pending_shutdown or snapshot.power_on_record is None or not snapshot.power_on_record.is_manual:
        return False
    record = current_record(snapshot, settings)
    return record.state is PowerOnState.BY_OWNER or kept_on_until(snapshot, record) is not None
