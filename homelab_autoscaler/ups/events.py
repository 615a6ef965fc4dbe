"""Reasons of the events that the UPS controller records on a Group, once for each change of state."""

from typing import Final

ON_BATTERY: Final = "UpsOnBattery"
SHEDDING: Final = "UpsShedding"
POWER_RESTORED: Final = "UpsPowerRestored"
"""Mains power is back. A pool that was shed is now recovering."""
RESUMED: Final = "UpsResumed"
UNREACHABLE: Final = "UpsUnreachable"
BLOCKED: Final = "UpsBlocked"
