"""What a slot says while somebody tries whether its machine comes and goes. Pure.

It is all that the manager needs to put things back as they were found, should the person's computer be gone by then.
Source: power drivers, section 3.
"""

from __future__ import annotations

import json
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call
from homelab_autoscaler.claim import annotated

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import Node

LONGEST: Final = timedelta(hours=1)
RESTORED: Final = (Call.ADOPT, Call.INCREASE_SIZE, Call.MANUAL)
"""Calls whose claim can be made anew. That of a schedule is the schedule's business."""


@dataclass(frozen=True, slots=True)
class Rehearsal:
    """The annotation `rehearsal` of a slot.

    Attributes:
        until: when it is over.
        found: the call of the claim that the machine served; None for a machine that was off.
        by: who rehearses, for people.
    """

    until: datetime
    found: Call | None
    by: str

    @classmethod
    def read(cls, slot: Node) -> Rehearsal | None:
        """What the slot says; None if nothing, or nothing of ours."""
        try:
            body = annotated.parse_json(slot.metadata.annotations[names.ANNOTATION_REHEARSAL])
            until, found, by = annotated.instant(body["until"]), body["found"], str(body["by"])
        except (KeyError, ValueError, TypeError):
            return None
        return None if until is None else cls(until, Call(found) if found in RESTORED else None, by)

    def text(self) -> str:
        """The annotation's value."""
        return json.dumps({"until": format_time(self.until), "found": self.found or "off", "by": self.by})

    def lasts(self, now: datetime) -> bool:
        """An end that is further away than any of ours can be keeps no slot from its pool."""
        return now < self.until <= now + LONGEST + timedelta(minutes=1)
