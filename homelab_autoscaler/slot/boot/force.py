"""When `off --force` ends. The mode stays *off* afterwards."""

from datetime import timedelta
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.slot.boot.record import Boot
    from homelab_autoscaler.slot.requests import Off

_TIME_LIMIT: Final = timedelta(minutes=15)


def force_end(off: Off | None, boot: Boot, now: datetime) -> datetime | None:
    """Return when `--force` expires, or None if it is not active. Each power-off command restarts the time limit."""
    if off is None or (forced_at := off.forced_at) is None:
        return None
    command_at = max(boot.command.at or forced_at, forced_at)
    has_succeeded = boot.command.succeeded and boot.command.at == command_at
    has_booted = boot.since is not None and boot.since > forced_at
    end = command_at + _TIME_LIMIT
    return None if has_succeeded or has_booted or now >= end else end
