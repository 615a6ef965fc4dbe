"""When a forced shutdown is sent to a machine that does not respond. See docs/design/boots.md."""

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.lifecycle.jobs.command import confirms_power_off
from homelab_autoscaler.slot.boot.record import Silence, State

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.lifecycle.observation.slot_objects import SlotObjects

_DETECTION_TIME: Final = timedelta(minutes=1)
"""A machine has been silent for up to this long before Kubernetes or a probe notices."""
_MAX_DOUBLINGS: Final = 4


def forced_shutdown_at(snapshot: SlotObjects) -> datetime | None:
    """Return when the silent machine gets its next forced shutdown, which may be now. None if it gets none."""
    if snapshot.is_running or not snapshot.slot.spec.has_shutdown:
        return None
    if _is_forced_by_user(snapshot):
        return snapshot.now
    if not (snapshot.has_kill_switch_on or snapshot.is_shedding) or not _may_shut_down_unasked(snapshot):
        return None
    command = snapshot.command
    if command.ended_at is None:
        return snapshot.now
    doublings = min(max(command.failed_jobs - 1, 0), _MAX_DOUBLINGS)
    return command.ended_at + timedelta(seconds=snapshot.power_off_wait * 2**doublings)


def _is_forced_by_user(snapshot: SlotObjects) -> bool:
    """Return whether a user has run `off --force` during the silence, and no Job has ended since."""
    boot, off = snapshot.boot, snapshot.keep_off
    if not snapshot.is_forced or off is None or off.forced_at is None:
        return False
    if boot.is_shut_down and not confirms_power_off(snapshot.slot):
        return False  # It is off, and the steps would need its operating system.
    was_silent = boot.silent_since is None or off.forced_at >= boot.silent_since - _DETECTION_TIME
    ended_at = boot.command.ended_at
    return was_silent and (ended_at is None or ended_at < off.forced_at)


def _may_shut_down_unasked(snapshot: SlotObjects) -> bool:
    """Return whether it is a node that may be on, and no person or guest is known to depend on it."""
    boot = snapshot.boot
    was_on = boot.startup is not None or (boot.since is not None and not boot.is_shut_down)
    may_be_on = was_on and boot.state in {State.STARTING, State.SILENT, State.NO_KUBELET}
    was_in_use = boot.silence is Silence.IN_USE or snapshot.activity.recently_used  # A check needs no kubelet.
    may_be_used = snapshot.has_owner or snapshot.is_host or was_in_use
    return may_be_on and snapshot.slot.spec.probe is None and not may_be_used
