"""Whether a standalone machine itself answers its probe. `lifecycle/rules/responder.py` has the rules."""

from dataclasses import dataclass
from enum import StrEnum

from homelab_api import names
from homelab_autoscaler.slot.record import Flag, RecordWithDefaults, Text, Time


class Identity(StrEnum):
    """What an activity check has shown about the device at the machine's address."""

    CONFIRMED = "Confirmed"
    """It has answered the check."""
    UNCONFIRMED = "Unconfirmed"
    """The check failed."""
    WRONG_HOST_KEY = "WrongHostKey"
    """Its SSH host key is not the machine's."""


@dataclass(frozen=True)
class Responder(RecordWithDefaults):
    """Set while another device may be answering a standalone machine's probe, for example after a DHCP change."""

    annotation = f"{names.GROUP}/responder"
    operator_only = True

    boot_id: Text = ""
    """The boot that this record is about. It is ignored in any other."""
    identity: Identity | None = None
    """What the activity check has shown. Absent until one has ended."""
    requested_at: Time | None = None
    """Since when a request that wakes the machine counts, although its identity is in doubt."""
    was_started: Flag = False
    """A wake Job has run for that request."""
