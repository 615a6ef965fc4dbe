"""The record of a standing request. `lifecycle/standing_request.py` has the rules that use it."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_autoscaler.slot.record import Flag, Record, Text

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.v2alpha1 import Node, NodeClaim


@dataclass(frozen=True)
class StandingRequest(Record):
    """The machine is adopted or waits for a power test. If it runs without a claim, the operator claims it again."""

    annotation = f"{names.GROUP}/standing-request"
    operator_only = True
    repaired = True

    claim_uid: Text
    """The claim that carries the request. Deleting that claim ends the request."""
    untested: Flag = False
    """The machine waits for a power test."""


def find_interrupted_claim(slot: Node, claims: Iterable[NodeClaim]) -> NodeClaim | None:
    """Return the finished claim that carries the slot's standing request, or None."""
    record = StandingRequest.read(slot)
    finished = (claim for claim in claims if not (claim.active or claim.deleting))
    return next((claim for claim in finished if record and claim.uid == record.claim_uid), None)
