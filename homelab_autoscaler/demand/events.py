"""Reasons of the events that wake on demand records."""

from typing import Final

WAKING_MACHINE: Final = "WakingMachine"
NO_MACHINE_TO_WAKE: Final = "NoMachineToWake"
UNKNOWN_MACHINE: Final = "UnknownMachine"
WAKE_BACKOFF: Final = "WakeBackoff"
NOT_READY: Final = "WakeOnDemandNotReady"
