"""What a claim source wants for a slot. `controllers/intents.py` lists the function of each source.

An intent function only reads. The source's controller, the handover and `explain` all rely on its answer.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

from homelab_api.v2alpha1 import Reason
from homelab_autoscaler.claim.deadlines import cordon_extension_end, is_expired
from homelab_autoscaler.slot.node_protection import NodeProtection

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence
    from datetime import datetime

    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_api.v2alpha1 import Group, Node, NodeClaim
    from homelab_autoscaler.claim.create import ClaimRequest
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings


@dataclass(frozen=True, slots=True)
class Release:
    """A decision to end the slot's claim.

    Attributes:
        reason: The `status.reason` of the completed claim. It must be one of `RELEASE_REASONS`.
        is_delayed: The release is not due yet, for example because of a freeze.
    """

    reason: Reason
    is_delayed: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Intent:
    """What one claim source wants for one slot now. `Intent()` wants nothing.

    Attributes:
        request: The claim to create once the slot has no active claim. It also keeps a running machine on.
        successor: The claim to create instead of shutting the machine down. It is ignored for a machine that is off.
        release: Ends the slot's owning claim, whichever source created it.
        recheck_at: When the passing of time may change the answer.
        booted_while_idle: A machine with an owner has a new boot, and its claim only waits for the idle timeout.
    """

    request: ClaimRequest | None = None
    successor: ClaimRequest | None = None
    release: Release | None = None
    recheck_at: datetime | None = None
    booted_while_idle: bool = False

    @property
    def due_release(self) -> Release | None:
        """The release, unless it is delayed."""
        return self.release if self.release and not self.release.is_delayed else None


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


class ScheduleLookup(Protocol):
    """What the lifecycle needs to know about a slot's schedules, without importing the `schedule` package."""

    def requires_machine(self, schedules: Iterable[ScheduledMachine], now: datetime) -> bool:
        """Return whether a schedule currently requests the slot's machine."""

    def is_claim_due(self, schedules: Iterable[ScheduledMachine], now: datetime) -> bool:
        """Return whether a schedule is about to create a claim for the slot."""

    def due_request(self, snapshot: SlotSnapshot) -> ClaimRequest | None:
        """Return the claim with which a schedule requests the machine now, or None."""

    def objection_to(self, snapshot: SlotSnapshot, claim: NodeClaim | None) -> str:
        """Return why a schedule releases this claim, or a new one for None. "" if none does."""


class SourceState:
    """What claim sources know beyond the slot's snapshot. These defaults apply in `explain`, outside the operator."""

    protection = NodeProtection(allow_control_plane=True)
    """Decides which nodes are protected."""
    uncached = False
    """Whether a step that cannot be undone follows, such as an eviction. Then do not rely on a cache."""

    def __init__(self, schedules: ScheduleLookup | None = None, intent_rows: Sequence[IntentRow] = ()) -> None:
        self.schedules, self.intent_rows = schedules, intent_rows

    def pool_snapshots(self, _group: Group, /) -> Sequence[SlotSnapshot]:
        """Return the snapshots of the pool's slots."""
        return ()

    def is_node_empty(self, _node_name: str, /) -> bool:
        """Return whether a drain has no pod to remove. False if that is unknown."""
        return False

    def pool_claims(self, _slot: Node, /) -> Sequence[NodeClaim]:
        """Return the claims of the slot's pool, without those of standalone machines."""
        return ()

    def other_slots_for_node(self, _slot: Node, /) -> Sequence[Node]:
        """Return the other slots that have the same `kubernetesNodeName`."""
        return ()

    def schedule_objection(self, snapshot: SlotSnapshot, claim: NodeClaim | None, /) -> str:
        """Return why a schedule releases this claim, or a new one for None. "" if none does."""
        return self.schedules.objection_to(snapshot, claim) if self.schedules else ""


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
    operator: SourceState

    def intents(self, *, slot_controller_only: bool = False) -> Iterator[Intent]:
        """Ask the sources in order of precedence. `slot_controller_only` leaves out those with a controller."""
        rows = self.operator.intent_rows
        return (row.decide(self) for row in rows if not (slot_controller_only and row.has_controller))


def expiry_intent(snapshot: SlotSnapshot, claim: NodeClaim) -> Intent:
    """Release a claim at its `spec.expiresAt`, unless a cordon extends it or a freeze postpones the release."""
    if not is_expired(claim, snapshot.now):
        return Intent(recheck_at=claim.spec.expires_at if claim.wants_machine else None)
    if extension_end := cordon_extension_end(claim, snapshot.node, snapshot.now):
        return Intent(recheck_at=extension_end)
    release = Release(Reason.EXPIRED, is_delayed=snapshot.must_postpone_release(claim))
    return Intent(release=release, recheck_at=snapshot.freeze.until if snapshot.freeze else None)
