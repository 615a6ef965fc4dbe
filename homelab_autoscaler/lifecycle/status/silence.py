"""What users see of a machine that does not respond. See docs/design/boots.md#silent-machines."""

from typing import TYPE_CHECKING, Final

from homelab_api.conditions import new_condition
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.lifecycle.rules.silence import overdue_at
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.boot.force import force_end
from homelab_autoscaler.slot.boot.record import DevicePower, Silence, State
from homelab_autoscaler.slot.requests import find_keep_off

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.lifecycle.rules.requests import RequestInput

POWER_BUTTON_HINT: Final = "If the machine is still on, use its power button"


def silence_condition(inputs: RequestInput) -> Condition | None:
    """Return the PowerUnknown condition of a machine whose silence has been a problem for one boot window, or None."""
    snapshot, boot = inputs.snapshot, inputs.snapshot.boot
    due_at = overdue_at(snapshot, inputs.settings)
    if due_at is None or snapshot.now < due_at or snapshot.is_running or snapshot.is_reclaimed:
        return None
    if boot.state is State.NO_KUBELET:
        message = f"{describe_reported_on(snapshot)}. Restart the kubelet"
        return new_condition(SlotCondition.POWER_UNKNOWN, True, "KubeletMissing", message)
    if boot.has_failed_boot and inputs.wakes:
        return new_condition(SlotCondition.POWER_UNKNOWN, True, "BootFailed", describe_failed_boot(snapshot))
    if boot.is_reported_on and (inputs.wakes or not snapshot.has_owner):
        message = f"{describe_reported_on(snapshot)}. {_describe_fix(snapshot)}"
        return new_condition(SlotCondition.POWER_UNKNOWN, True, "NotResponding", message)
    return None


def describe_failed_boot(snapshot: SlotSnapshot) -> str:
    """Return the problem of a requested machine that has not responded to its startup, and the fix."""
    if snapshot.boot.is_reported_on:
        return f"its boot has failed: {describe_reported_on(snapshot)}. {_describe_fix(snapshot)}"
    subject = "spec.probe" if snapshot.slot.spec.probe else "its kubelet"
    return f"its boot has failed: it does not respond. Check the machine, its network and {subject}"


def describe_reported_on(snapshot: SlotSnapshot) -> str:
    """Return the state of a silent machine whose device reports it on, or has not answered yet."""
    if snapshot.boot.state is State.NO_KUBELET:
        return "it answers its activity check, but its kubelet sends no heartbeat"
    if snapshot.boot.device is None:
        return "it has stopped responding, and its power device has not answered yet"
    return "it does not respond, but its power device reports it on, so it gets no power-off"


def _describe_fix(snapshot: SlotSnapshot) -> str:
    return (
        "It may be updating its firmware, checking its disks or disconnected. If it is hung, run "
        f"`homelab-autoscaler off {snapshot.slot.name} --force`"
    )


def describe_stopped_force(slot: Node, now: datetime) -> str:
    """Return why `off --force` has not powered off a machine that does not respond, and the fix. Otherwise ""."""
    boot, off = Boot.read(slot), find_keep_off(slot, now)
    is_forced_while_silent = force_end(off, boot, now) and boot.state not in {State.UP, State.STOPPING}
    if not is_forced_while_silent or off is None or off.forced_at is None:
        return ""
    command, causes = boot.command, [delay.message for delay in slot.status.power_off_delays]
    if command.ended_at and command.ended_at >= off.forced_at:
        causes = [command.error or "its shutdown Job has failed"]
    return f"`off --force` has not powered it off: {causes[0].rstrip('.')}. {POWER_BUTTON_HINT}" if causes else ""


def describe_silent_off(snapshot: SlotSnapshot) -> str:
    """Return what is unusual about a machine that counts as off, or ""."""
    if snapshot.boot.has_failed_boot:
        return "its last boot failed"
    return "it stopped while it was in use" if snapshot.boot.silence is Silence.IN_USE else ""


def describe_all_clear(snapshot: SlotSnapshot) -> str:
    """Return why the PowerUnknown condition has ended."""
    if snapshot.is_running:
        return "the machine responds again"
    is_off = snapshot.boot.is_shut_down or snapshot.boot.device is DevicePower.OFF
    return "the machine is off" if is_off else "the machine is no longer requested or reported on, and counts as off"
