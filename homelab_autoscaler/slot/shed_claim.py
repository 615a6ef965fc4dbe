"""The slot annotation that records a claim that UPS shedding released, so that it is created again afterwards."""

from __future__ import annotations

import json
from dataclasses import dataclass
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call
from homelab_autoscaler.slot import annotation_values

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.v2alpha1 import Node


@dataclass(frozen=True, slots=True)
class ShedClaim:
    """What is needed to create a shed claim again.

    Attributes:
        claim_uid: The UID of the shed claim.
        call: Its source.
        expires_at: Its expiry, or None if it had none.
        requested_by: Its `spec.requestedBy`.
        outside_window: It was exempt from the slot's schedule.
    """

    claim_uid: str
    call: Call
    expires_at: datetime | None = None
    requested_by: str | None = None
    outside_window: bool = False

    @classmethod
    def read(cls, slot: Node) -> ShedClaim | None:
        """Return the slot's record, or None if it is absent or invalid."""
        try:
            body = annotation_values.parse_json(slot.metadata.annotations.get(names.ANNOTATION_SHED_CLAIM, "null"))
        except ValueError:
            return None
        if not isinstance(body, dict) or body.get("call") not in tuple(Call):
            return None
        uid, expires_at = (
            annotation_values.read_name(body.get("uid")),
            annotation_values.read_time(body.get("expiresAt")),
        )
        if not uid or (expires_at is None and "expiresAt" in body):
            return None
        requested_by = (annotation_values.read_text(body.get("requestedBy")) or "")[:256] or None
        return cls(uid, Call(body["call"]), expires_at, requested_by, body.get("outsideWindow") is True)

    def serialize(self) -> str:
        """Return the annotation value."""
        body = {
            "uid": self.claim_uid,
            "call": self.call,
            "expiresAt": self.expires_at and format_time(self.expires_at),
            "requestedBy": self.requested_by,
            "outsideWindow": self.outside_window,
        }
        return json.dumps({key: value for key, value in body.items() if value})
