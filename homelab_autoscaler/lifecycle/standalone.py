"""When a standalone machine or a host stays on without a claim. See docs/design/standalone-machines.md."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_autoscaler.claim.transitions import is_deleted_by_user

if TYPE_CHECKING:
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot

LEFT_ON: Final = "LeftOn"


def is_power_off_ordered(snapshot: SlotSnapshot) -> bool:
    """Return whether a user or a power cut requires the machine to be off."""
    claim = snapshot.owning_claim
    is_deleted = claim is not None and is_deleted_by_user(claim)
    return snapshot.keep_off is not None or snapshot.is_shutdown_urgent or snapshot.is_tested_off or is_deleted


def why_left_on(snapshot: SlotSnapshot) -> str:
    """Return why the operator does not power the machine off when its claim ends, or "" if it does."""
    spec = snapshot.slot.spec
    if (spec.probe is None and not snapshot.is_host) or spec.unsupported_reason:
        return ""
    if not spec.has_shutdown:
        return "the slot has no shutdown, so the operator only wakes the machine"
    if spec.activity_check is None and snapshot.is_host:
        return "it is the host of other machines, so only an activity check allows a power-off. Set spec.activityCheck"
    if spec.activity_check is None and not is_power_off_ordered(snapshot):
        return (
            "the slot has no activity check, so only a user or a power cut powers the machine off. Set "
            f"spec.activityCheck, or run `homelab-autoscaler keep-off {snapshot.slot.name}`"
        )
    return ""


def is_left_on(snapshot: SlotSnapshot) -> bool:
    """Return whether no shutdown follows or is under way, so that no finalizer has to wait for one."""
    return bool(why_left_on(snapshot)) and not (snapshot.unfinished_jobs() or snapshot.shutdown_progress.in_progress)
