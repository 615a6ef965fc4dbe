"""Describes what happens to a machine when its last request ends, in the same words for all views and actions."""

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.boot.record import State
from homelab_autoscaler.slot.depends_on import HostRecord
from homelab_autoscaler.slot.power_test import STARTUP_CHANGED, needs_retest


def is_wake_only(slot: Node) -> bool:
    """Return whether the operator powers the machine on, but never off."""
    return slot.spec.probe is not None and not slot.spec.has_shutdown


def why_stays_on(slot: Node, *, by_user: bool = True) -> str:
    """Return why no power-off follows a claim, or "". `by_user` is false for an expiry or a schedule."""
    if is_wake_only(slot):
        return "it has no shutdown method"
    if _is_host(slot) and slot.spec.activity_check is None:
        return "it is a host without an activity check"
    if needs_retest(slot) and not by_user:
        return STARTUP_CHANGED
    may_be_in_use = slot.spec.probe is not None or Boot.read(slot).has_owner or bool(slot.spec.kill_if_commands)
    has_no_check = may_be_in_use and slot.spec.activity_check is None
    return "it has no activity check" if has_no_check and not by_user else ""


def describe_power_off(slot: Node, *, force: bool = False, by_user: bool = True) -> str:
    """Return the words after "the machine is", such as "drained and powered off when it is not in use"."""
    if reason := why_stays_on(slot, by_user=by_user):
        is_drained = slot.spec.probe is None and not _is_host(slot) and not needs_retest(slot)
        return f"{'drained and ' if is_drained else ''}left on, because {reason}"
    return f"{'' if slot.spec.probe else 'drained and '}powered off{power_off_caveat(slot, force=force)}"


def power_off_caveat(slot: Node, *, force: bool = False) -> str:
    """Return the words to append to a message that announces a power-off, or "" if the machine will get one."""
    if not force and is_silent(slot):
        return " only if it responds"
    if slot.spec.activity_check and force:
        return " when no guest runs on it" if _is_host(slot) or slot.spec.probe else ""
    return " when it is not in use" if slot.spec.activity_check else ""


def is_silent(slot: Node) -> bool:
    """Return whether the machine does not respond, and may be on."""
    return Boot.read(slot).state in {State.STARTING, State.SILENT}


def _is_host(slot: Node) -> bool:
    return HostRecord.annotation in slot.metadata.annotations
