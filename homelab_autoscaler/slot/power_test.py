"""The annotation that a slot has while `homelab-autoscaler power test` tests a power cycle.

It contains everything that the operator needs to restore the machine's previous state, even if the command is
interrupted.
"""

from __future__ import annotations

import json
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call
from homelab_autoscaler.slot import annotation_values

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import Node

MAX_POWER_CYCLE_TEST_DURATION: Final = timedelta(hours=1)
_CLOCK_SKEW_ALLOWANCE: Final = timedelta(minutes=1)


@dataclass(frozen=True, slots=True)
class PowerTest:
    """The content of a slot's `power-test` annotation.

    Attributes:
        until: When the test ends.
        previous_claim_source: The source (`Call` in the API) of the claim to recreate afterwards. None if there is no
            such claim, for example because the machine was off.
        started_by: Who started the test, for messages.
    """

    until: datetime
    previous_claim_source: Call | None
    started_by: str

    @classmethod
    def read(cls, slot: Node) -> PowerTest | None:
        """Read the annotation, or return None if it is absent or invalid."""
        try:
            body = annotation_values.parse_json(slot.metadata.annotations[names.ANNOTATION_POWER_CYCLE_TEST])
            until = annotation_values.read_time(body["until"])
            stored_call = body["found"]
            started_by = annotation_values.read_text(body["by"]) or ""
        except (KeyError, ValueError, TypeError):
            return None
        if until is None:
            return None
        # `serialize` stores None as "off", which matches no claim source.
        previous_claim_source = next((call for call in Call if call == stored_call), None)
        return cls(until, previous_claim_source, started_by)

    def serialize(self) -> str:
        """Return the annotation value."""
        return json.dumps(
            {"until": format_time(self.until), "found": self.previous_claim_source or "off", "by": self.started_by}
        )

    def is_active(self, now: datetime) -> bool:
        """Return whether the test is still running. An `until` beyond the maximum duration counts as ended."""
        return now < self.until <= now + MAX_POWER_CYCLE_TEST_DURATION + _CLOCK_SKEW_ALLOWANCE


def is_under_test(slot: Node) -> bool:
    """Return whether the slot has the annotation. An invalid or expired one counts until the operator removes it."""
    return names.ANNOTATION_POWER_CYCLE_TEST in slot.metadata.annotations
