"""The record of a claim that UPS shedding released."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Annotated

from pydantic import Field

from homelab_api import names
from homelab_api.v2alpha1 import Call
from homelab_autoscaler.slot.record import Flag, Name, Record, Time


@dataclass(frozen=True)
class ShedClaim(Record):
    """A claim that ended in a power cut, and is created again afterwards. Remove it to leave the machine off."""

    annotation = f"{names.GROUP}/shed-claim"
    operator_only = True
    repaired = True

    claim_uid: Annotated[Name, Field(min_length=1)]
    """The released claim."""
    call: Call
    """Its `spec.request.call`."""
    expires_at: Time | None  # It has no default, so that an invalid value cannot give a claim without an end.
    """Its `spec.expiresAt`, or null."""
    requested_by: Annotated[str, Field(max_length=256)] | None = None
    """Its `spec.requestedBy`."""
    outside_window: Flag = False
    """It was exempt from the slot's schedule."""
    pool_claim: Time | None = None
    """Its `pool-claim` annotation."""
