"""The record of a manual request. `claim/manual_request.py` has the rules that use it."""

from __future__ import annotations

from dataclasses import dataclass

from homelab_api import names
from homelab_autoscaler.slot.record import Record, Text


@dataclass(frozen=True)
class ManualRequest(Record):
    """A user has requested the machine without an end. If that claim fails, the operator claims the machine again."""

    annotation = f"{names.GROUP}/manual-request"
    operator_only = True
    repaired = True

    claim_uid: Text
    """The user's claim, or the claim that has replaced it."""
