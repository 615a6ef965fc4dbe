"""For how long a boot keeps its machine on. See docs/design/boots.md. Nothing here writes."""

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import WakeOnDemand

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.v2alpha1 import Group
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

_DEFAULT_KEEP_FOR: Final = timedelta(hours=2)
_RESTART_WAITS: Final = tuple(timedelta(hours=hours) for hours in (0, 0, 1, 2, 4, 8, 16, 24))
"""By the number of restarts in a row."""
_POWER_CUT_DIVISOR: Final = 6
"""A battery does not last for hours, so the first wait in a power cut is ten minutes."""


def keep_for(snapshot: SlotSnapshot) -> timedelta:
    """Return the pool's `manualPowerOn.keepFor`, or its default for this machine."""
    setting = snapshot.group.spec.manual_power_on if snapshot.group else None
    if setting is not None and setting.keep_for is not None:
        return setting.keep_for
    return idle_timeout(snapshot.group) if snapshot.slot.spec.activity_check else _DEFAULT_KEEP_FOR


def kept_until(snapshot: SlotSnapshot) -> datetime | None:
    """Return the end of the request that follows an outside boot or `wake`, or None if there is none now."""
    return _end_if_ahead(snapshot, snapshot.boot.kept_since, keep_for(snapshot))


def grace_until(snapshot: SlotSnapshot) -> datetime | None:
    """Return until when a person has time to begin to use the machine after its boot, or None."""
    applies = snapshot.boot.has_grace and snapshot.slot.spec.activity_check is not None
    return _end_if_ahead(snapshot, snapshot.boot.since, idle_timeout(snapshot.group)) if applies else None


def restart_wait_until(snapshot: SlotSnapshot) -> datetime | None:
    """Return until when a machine stays on that keeps booting after its shutdowns, or None."""
    boot = snapshot.boot
    return _end_if_ahead(snapshot, boot.restarted_at, _restart_wait(snapshot)) if boot.has_grace else None


def power_cut_restart_wait_until(snapshot: SlotSnapshot) -> datetime | None:
    """Like `restart_wait_until`, for a machine that has restarted during the power cut that sheds its pool."""
    ups, restarted_at = snapshot.group.status.ups if snapshot.group else None, snapshot.boot.restarted_at
    if not snapshot.is_shedding or snapshot.is_forced or ups is None or ups.since is None:
        return None
    if restarted_at is None or restarted_at <= ups.since:
        return None
    return _end_if_ahead(snapshot, restarted_at, _restart_wait(snapshot) / _POWER_CUT_DIVISOR)


def _restart_wait(snapshot: SlotSnapshot) -> timedelta:
    return _RESTART_WAITS[min(snapshot.boot.restarts, len(_RESTART_WAITS) - 1)]


def idle_timeout(group: Group | None) -> timedelta:
    """Return the pool's idle timeout, or the default without a pool or `wakeOnDemand`."""
    setting = group.spec.wake_on_demand if group else None
    return (setting or WakeOnDemand()).idle_timeout


def _end_if_ahead(snapshot: SlotSnapshot, start: datetime | None, duration: timedelta) -> datetime | None:
    end = (start + duration).replace(microsecond=0) if start else None
    return end if end and snapshot.now < end else None
