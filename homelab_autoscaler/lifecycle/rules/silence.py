"""The rules for a machine that does not respond. See docs/design/boots.md. Nothing here writes.

Such a machine may be in a firmware update, a disk check or another operating system, or behind a pulled cable.
"""

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.driver_catalog import is_relay
from homelab_autoscaler.lifecycle.jobs.command import driver_steps, state_reporting_step
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.slot.boot.record import DevicePower, State

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings

PROBE_FAILED: Final = "ProbeFailed"


def boot_window(snapshot: SlotSnapshot, settings: Settings) -> timedelta:
    """Return the time that the machine has for a boot."""
    provision_time = snapshot.group.spec.max_node_provision_time if snapshot.group else None
    return timedelta(seconds=settings.boot_window(provision_time, snapshot.slot.spec.startup_timeout))


def overdue_at(snapshot: SlotSnapshot, settings: Settings) -> datetime | None:
    """Return when the machine has been silent for one boot window, or None if it responds."""
    since = snapshot.boot.silent_since
    return since + boot_window(snapshot, settings) if since else None


def can_ask_device(snapshot: SlotSnapshot, settings: Settings) -> bool:
    """Return whether a probe Job can find out if the machine is on. A host may be the device."""
    is_needed = not snapshot.is_reclaimed or bool(snapshot.slot.spec.depends_on)  # Its hosts wait for the answer.
    is_allowed = bool(settings.probe_after) and is_needed
    return is_allowed and state_reporting_step(snapshot.slot) is not None and not snapshot.silent_host


def device_question_at(snapshot: SlotSnapshot, settings: Settings) -> datetime | None:
    """Return when to ask the device of a silent machine: at once, and again for as long as it reports "on"."""
    boot = snapshot.boot
    if not can_ask_device(snapshot, settings):
        return None
    if boot.is_reported_on:
        return (boot.device_at or snapshot.now) + timedelta(seconds=settings.probe_after)
    return snapshot.now if boot.state is State.SILENT and boot.device in {None, DevicePower.NOT_ASKED} else None


def device_power(snapshot: SlotSnapshot, reported: PowerAction | None) -> DevicePower:
    """Return what a device's answer proves."""
    if reported is PowerAction.OFF:
        return DevicePower.OFF
    return DevicePower.ON if reported is PowerAction.ON and _can_tell_on(snapshot) else DevicePower.UNKNOWN


def _can_tell_on(snapshot: SlotSnapshot) -> bool:
    """Return whether "on" is proof. An outlet stays on under a machine that is off, and sleep can count as on."""
    slot = snapshot.slot
    step = state_reporting_step(slot)
    if step is None:
        return False
    verified = slot.status.meters.verified if slot.status.meters else ()
    is_bare_outlet = is_relay(step.driver, step.settings) and step.meter_id not in verified
    return not is_bare_outlet and not (slot.may_suspend and snapshot.command.may_take_effect)


def may_respond_without_kubelet(snapshot: SlotSnapshot) -> bool:
    """Return whether an answer of the activity check shows that the silent machine can be shut down."""
    spec = snapshot.slot.spec
    is_node_with_check = spec.probe is None and spec.activity_check is not None
    return is_node_with_check and not (snapshot.has_owner or snapshot.is_host or snapshot.is_reclaimed)


def check_question_at(snapshot: SlotSnapshot, settings: Settings) -> datetime | None:
    """Return when to run the activity check of a silent node: after a boot window, and again while it is on."""
    boot = snapshot.boot
    if boot.state not in {State.SILENT, State.NO_KUBELET} or not may_respond_without_kubelet(snapshot):
        return None
    if boot.checked_at is None:
        return overdue_at(snapshot, settings)
    return boot.checked_at + timedelta(seconds=settings.activity_interval) if boot.is_reported_on else None


def must_keep_relay_on(snapshot: SlotSnapshot) -> bool:
    """Return whether the startup must not power-cycle a relay, because a user may have suspended the machine.

    A meter cannot tell sleep from off. A slot whose own shutdown leaves the relay on needs that power cycle after the
    operator's shutdown.
    """
    slot, boot = snapshot.slot, snapshot.boot
    is_off_by_operator = boot.command.may_take_effect and boot.silence is None
    is_first_boot = boot.since is None and boot.silence is None and snapshot.is_reclaimable
    needs_power_cycle = (is_off_by_operator or is_first_boot) and not _uses_relay(slot, PowerAction.OFF)
    may_serve_people = snapshot.is_reclaimable or snapshot.is_host or slot.spec.probe is not None
    may_be_on = snapshot.activity.recently_used or (may_serve_people and not needs_power_cycle)
    return may_be_on and _uses_relay(slot, PowerAction.ON)


def _uses_relay(slot: Node, action: PowerAction) -> bool:
    power = slot.spec.power
    return power is not None and any(is_relay(step.driver, step.settings) for step in driver_steps(power, action))
