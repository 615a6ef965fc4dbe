"""The power-on record: a slot annotation that stores who powered the machine on, or that the machine is off.

The record belongs to the slot, so it outlives claims, reclaims and operator restarts. `lifecycle/power_on.py` has the
rules that change it. See docs/design/powered-on.md.
"""

from __future__ import annotations

import json
from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.meta import format_time
from homelab_autoscaler.slot import annotation_values

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.v2alpha1 import Node

_TEXT_KEYS: Final = {
    "claim_uid": "claim",
    "startup_claim_uid": "startupClaim",
    "boot": "boot",
    "ready_changed_at": "readyChangedAt",
    "lease_renewed_at": "leaseRenewedAt",
}
"""The JSON key of each text attribute."""
_MAX_TEXT_LENGTH: Final = 512


class PowerOnState(StrEnum):
    """Who powered the machine on, or why it counts as off."""

    BY_OPERATOR = "OnByOperator"
    """The operator powered the machine on, or a user has allowed it to power the machine off."""
    BY_OWNER = "OnByOwner"
    """The machine has an owner, and the operator did not power it on."""
    BY_USER = "OnByUser"
    """The machine has no owner, and the operator did not power it on."""
    SHUT_DOWN = "ShutDown"
    """A shutdown Job has succeeded."""
    LOST = "HeartbeatLost"
    """The operator powered the machine on, and its heartbeat stopped without a shutdown. It may be hung."""
    OFF = "Off"
    """The machine counts as off for any other reason."""


@dataclass(frozen=True, slots=True)
class PowerOnRecord:
    """The parsed annotation.

    Attributes:
        state: Who powered the machine on, or why it counts as off.
        since: When the operator noticed that state. None if the machine was running before its slot existed.
        claim_uid: The claim that uses a manually powered-on machine. It reveals a force-deleted claim.
        startup_claim_uid: The claim whose startup may still turn out to have found the machine on.
        boot: The Node's UID and boot ID before the operator's last power command, or "" if there was no Node.
        ready_changed_at: The transition time of the Node's Ready condition at that time, or "".
        lease_renewed_at: The Lease's renewal time after the power device confirmed the power-off, or "". This time and
            `ready_changed_at` come from the machine's clock, so they are only compared for equality.
        quick_returns: After how many shutdowns in a row the machine came straight back on.
    """

    state: PowerOnState
    since: datetime | None = None
    claim_uid: str = ""
    startup_claim_uid: str = ""
    boot: str = ""
    ready_changed_at: str = ""
    lease_renewed_at: str = ""
    quick_returns: int = 0

    @property
    def is_manual(self) -> bool:
        """Whether the machine is on, and the operator did not power it on."""
        return self.state in {PowerOnState.BY_OWNER, PowerOnState.BY_USER}

    @property
    def is_off(self) -> bool:
        """Whether the machine counts as off."""
        return not self.is_manual and self.state is not PowerOnState.BY_OPERATOR

    @classmethod
    def read(cls, slot: Node) -> PowerOnRecord | None:
        """Return the slot's record, or None if it is absent or any part of it is invalid."""
        try:
            body = annotation_values.parse_json(slot.metadata.annotations[names.ANNOTATION_POWERED_ON])
            state = PowerOnState(body["state"])
        except (KeyError, ValueError, TypeError):
            return None
        since = annotation_values.read_time(body.get("since"))
        quick_returns = annotation_values.read_count(body.get("quickReturns", 0))
        texts = {attribute: body.get(key, "") for attribute, key in _TEXT_KEYS.items()}
        if quick_returns is None or (since is None and "since" in body):
            return None
        if not all(isinstance(text, str) and len(text) <= _MAX_TEXT_LENGTH for text in texts.values()):
            return None
        return cls(state, since, quick_returns=quick_returns, **texts)

    def changes_to(self, slot: Node) -> dict[str, str]:
        """Return the annotation that stores this record, or {} if the slot already has it."""
        fields = {
            "state": self.state,
            "since": format_time(self.since) if self.since else "",
            **{key: getattr(self, attribute)[:_MAX_TEXT_LENGTH] for attribute, key in _TEXT_KEYS.items()},
            "quickReturns": self.quick_returns,
        }
        text = json.dumps({key: value for key, value in fields.items() if value}, separators=(",", ":"))
        is_stored = slot.metadata.annotations.get(names.ANNOTATION_POWERED_ON) == text
        return {} if is_stored else {names.ANNOTATION_POWERED_ON: text}
