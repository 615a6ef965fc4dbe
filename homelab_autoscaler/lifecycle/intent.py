"""What a claim source wants for a slot. `controllers/intents.py` lists the function of each source.

An intent function only reads. The source's controller, the handover, dry run and `explain` all rely on its answer.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import Reason
from homelab_autoscaler.claim.deadlines import cordon_extension_end, is_expired

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from datetime import datetime

    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.claim.create import ClaimRequest
    from homelab_autoscaler.lifecycle.guards.base import OperatorState
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings


@dataclass(frozen=True, slots=True)
class Release:
    """A decision to end the slot's claim.

    Attributes:
        reason: The `status.reason` of the completed claim. It must be one of `RELEASE_REASONS`.
        cause: The explanation for users, worded to follow "because".
        delay: What the release still waits for, or "" if it is due now.
    """

    reason: Reason
    cause: str
    delay: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Intent:
    """What one claim source wants for one slot now. `Intent()` wants nothing.

    Attributes:
        request: The claim to create once the slot has no active claim. It also keeps a running machine on.
        successor: Like `request`, but only to keep the machine on when its claim ends.
        release: Ends the slot's owning claim, whichever source created it.
        recheck_at: When the passing of time may change the answer.
    """

    request: ClaimRequest | None = None
    successor: ClaimRequest | None = None
    release: Release | None = None
    recheck_at: datetime | None = None

    @property
    def due_release(self) -> Release | None:
        """The release, unless it is delayed."""
        return self.release if self.release and not self.release.delay else None


@dataclass(frozen=True, slots=True)
class IntentRow:
    """A claim source's row in the table of intent functions.

    Attributes:
        decide: Returns what the source wants for a slot. It must not write.
        has_controller: The source's own controller carries out `request` and `release`. By default, the slot controller
            does.
    """

    decide: Callable[[IntentInput], Intent]
    has_controller: bool = False


@dataclass(frozen=True, slots=True)
class IntentInput:
    """Everything that an intent function may read.

    Attributes:
        snapshot: The slot and its related objects. `snapshot.now` is the current time.
        settings: The operator's settings.
        operator: What only the running operator knows.
    """

    snapshot: SlotSnapshot
    settings: Settings
    operator: OperatorState

    def intents(self, *, skip_controllers: bool = False) -> Iterator[Intent]:
        """Ask the sources in order of precedence. `skip_controllers` leaves out those with their own controller."""
        return (row.decide(self) for row in self.operator.intent_rows if not (skip_controllers and row.has_controller))


def expiry_intent(snapshot: SlotSnapshot, claim: NodeClaim) -> Intent:
    """Release a claim at its `spec.expiresAt`, unless a cordon extends it or a freeze postpones the release."""
    if not is_expired(claim, snapshot.now):
        return Intent(recheck_at=claim.spec.expires_at if claim.wants_machine else None)
    if extension_end := cordon_extension_end(claim, snapshot.node, snapshot.now):
        return Intent(recheck_at=extension_end)
    freeze, delay = snapshot.freeze, ""
    if snapshot.must_postpone_release(claim):
        delay = freeze.message if freeze else claim.spec.unsupported_reason
    return Intent(release=Release(Reason.EXPIRED, "it has expired", delay), recheck_at=freeze.until if freeze else None)
