"""The state of a UPS, and the interface for reading it."""

from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.v2alpha1 import Group


@dataclass(frozen=True, slots=True, kw_only=True)
class Reading:
    """The current state of a UPS.

    Attributes:
        on_battery: Mains power has failed.
        discharging: The UPS reports both mains power and a discharge. Some models do that on battery.
        low_battery: The UPS reports that its battery is low.
        forced_shutdown: The UPS is about to turn its outlets off.
        charge: The charge in percent, from 0 to 100, or None if the UPS does not report it.
    """

    on_battery: bool = False
    discharging: bool = False
    low_battery: bool = False
    forced_shutdown: bool = False
    charge: int | None = None


class FailureReason(StrEnum):
    """Why a UPS cannot be read. These are the reasons of the `UpsUnreachable` condition."""

    NOT_ALLOWED = "ServerNotAllowed"
    CONNECTION_FAILED = "ConnectionFailed"
    ACCESS_DENIED = "AccessDenied"
    UNKNOWN_UPS = "UnknownUps"
    STALE_DATA = "StaleData"
    INVALID_REPLY = "InvalidReply"


@dataclass(frozen=True, slots=True)
class ReadFailure:
    """The UPS cannot be read, or its data is stale.

    Attributes:
        reason: The reason of the `UpsUnreachable` condition, in CamelCase.
        message: The cause and the fix. Keep it stable, because every change causes a status write.
    """

    reason: str
    message: str


class UpsReader(Protocol):
    """Polls the UPS of each pool in the background. No method blocks."""

    def latest(self, group: Group) -> Reading | ReadFailure | None:
        """Return the latest result for the Group's `spec.ups`, and keep polling it.

        None means that the first attempt is still running. Power operations in the pool wait for it, so it must have a
        timeout.
        """
        ...

    def forget(self, namespace: str, name: str) -> None:
        """Stop polling for this Group, if it is being polled."""
        ...

    def subscribe(self, on_change: Callable[[str, str], None]) -> None:
        """Call `on_change` with a Group's namespace and name whenever its latest result changes."""
        ...
