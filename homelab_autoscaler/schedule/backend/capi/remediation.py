"""Decides when to replace a Machine that a MachineHealthCheck has marked for remediation."""

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.schedule.backend.capi.objects import conditions_by_type

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.schedule.backend.capi.discovery import Unstructured

_MIN_AGE: Final = timedelta(minutes=1)
_MAX_DOUBLINGS: Final = 6
_FORGET_AFTER: Final = timedelta(hours=12)


def needs_remediation(machine: Unstructured) -> bool:
    """Return whether the operator must replace the Machine. OwnerRemediated stays False even after a recovery."""
    statuses = {name: entry.get("status") for name, entry in conditions_by_type(machine).items()}
    return statuses.get("OwnerRemediated") == "False" and statuses.get("HealthCheckSucceeded") != "True"


class RemediationBackoff:
    """Doubles the minimum age of a Machine for each recent unhealthy predecessor. A restart resets the count."""

    def __init__(self) -> None:
        self._creation_times: dict[str, set[datetime]] = {}

    def replace_at(self, schedule_uid: str, created_at: datetime) -> datetime:
        """Record that a schedule's Machine with this creation time is unhealthy, and return when to replace it."""
        known = self._creation_times.get(schedule_uid, ())
        recent = {at for at in known if created_at - _FORGET_AFTER < at < created_at}
        self._creation_times[schedule_uid] = {*recent, created_at}
        return created_at + _MIN_AGE * (1 << min(len(recent), _MAX_DOUBLINGS))

    def forget(self, schedule_uid: str) -> None:
        """Drop the record of a deleted schedule."""
        self._creation_times.pop(schedule_uid, None)
