"""The argument and the result that all actions share."""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.util.local_time import format_local
from homelab_autoscaler.util.time_zones import format_in_zone
from homelab_autoscaler.util.user_names import display_name

if TYPE_CHECKING:
    from datetime import datetime, tzinfo

    from homelab_api.meta import KubeObject
    from homelab_autoscaler.runtime import Client, Clock

_MAX_NAME_LENGTH: Final = 256
"""The limit of `spec.requestedBy`, where a new claim repeats the name."""


@dataclass(frozen=True, slots=True)
class Actor:
    """The user or program that performs an action.

    Attributes:
        client: Sends requests with the credentials that the action is authorized with.
        name: Recorded on the requests, reclaims and freezes that the actor creates. Empty to record no name.
        zone: The time zone of times in messages. None uses this computer's.
    """

    client: Client
    clock: Clock
    name: str = ""
    zone: tzinfo | None = None

    @property
    def recorded_name(self) -> str:
        """The name, shortened to fit the API's limit."""
        return self.name[:_MAX_NAME_LENGTH]

    def with_name(self, reason: str) -> str:
        """Return a reason with the actor's name appended, such as `video editing (by alice)`."""
        name = display_name(self.recorded_name)
        if not name:
            return reason
        return f"{reason} (by {name})" if reason else f"by {name}"

    def format_time(self, timestamp: datetime) -> str:
        """Format a time like `Wed 04 Mar 18:00 CET`, or as RFC 3339 if the actor has a `zone`."""
        return format_in_zone(timestamp, self.zone) if self.zone else format_local(timestamp)


@dataclass(slots=True)
class Outcome:
    """What an action did.

    Attributes:
        messages: One line for each change, or one that says that no change was needed.
        warnings: Reasons why the change may not have the effect that the user expects.
        written: The slot after a change of its requests, the ScheduledMachine after a schedule action, or None.
    """

    messages: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    written: KubeObject | None = None

    def warn(self, message: str) -> None:
        """Add a warning, unless the message is empty."""
        if message:
            self.warnings.append(message)
