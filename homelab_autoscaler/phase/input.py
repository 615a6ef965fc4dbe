"""The input of the decision table, and the choice of the claim that owns a slot.

The input is built from the objects read in the current reconcile. It never includes the status that the operator
reports for a slot, so a stale report cannot cause a power operation.

A slot should have at most one active claim. The validating webhook and deterministic claim names normally ensure that.
Duplicates can still appear, for example when a user creates a claim while the webhook is down. The newest claim that is
not being deleted is then the *owning claim*. The other active claims are *superseded*: they fail permanently.
"""

from dataclasses import dataclass
from datetime import UTC, datetime
from enum import StrEnum
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import ClaimPhase, NodeClaim, PowerState, Reason

if TYPE_CHECKING:
    from collections.abc import Iterable

_NO_CREATION_TIME: Final = datetime.min.replace(tzinfo=UTC)


class Operation(StrEnum):
    """A power operation. Each one sends a single power command to the machine."""

    START_NODE = "StartNode"
    SHUTDOWN_NODE = "ShutdownNode"


class ClaimKind(StrEnum):
    """The state of a slot's owning claim, as far as the decision table distinguishes it."""

    NONE = "none"
    PENDING = "pending"
    BOOTING = "booting"
    READY = "ready"
    DELETING = "deleting"
    TERMINAL = "terminal"


@dataclass(frozen=True, slots=True)
class ClaimInput:
    """The fields of the owning claim that the decision table uses.

    Attributes:
        phase: The claim's phase. An empty phase is read as pending.
        deleting: The claim has a deletionTimestamp.
        uid: The claim's UID. A decision is valid for this UID only.
        name: The claim's name, used in messages and in the slot's history.
    """

    phase: ClaimPhase
    deleting: bool = False
    uid: str = ""
    name: str = ""

    @classmethod
    def from_claim(cls, claim: NodeClaim) -> ClaimInput:
        """Build the input from a NodeClaim."""
        return cls(phase=claim.phase, deleting=claim.deleting, uid=claim.uid, name=claim.name)

    @property
    def kind(self) -> ClaimKind:
        """The claim's kind. A completed or failed claim is terminal even while it is being deleted."""
        if self.phase.terminal:
            return ClaimKind.TERMINAL
        return ClaimKind.DELETING if self.deleting else ClaimKind(self.phase.value)


@dataclass(frozen=True, slots=True, kw_only=True)
class Input:
    """Everything that the decision table may read about a slot.

    Attributes:
        reclaimed: The machine's owner has reclaimed it. This takes precedence over all other fields.
        claim: The owning claim, or None if there is none.
        power: ON if the Kubernetes Node is Ready. OFF alone does not prove that the machine is off.
        usable: The node can accept pods.
        off_confirmed: The node is not Ready and its kubelet heartbeat has stopped. Ignored while `power` is ON.
        assumed_on: The machine counts as on even without a heartbeat, for example while its boot is awaited.
        not_ready_but_alive: The node is not Ready, but its kubelet is still running, for example renewing its Lease.
        shutdown_in_flight: A shutdown Job is unfinished, or it ended so recently (within the settle time) that the
            machine may still be powering off.
        has_duplicate_claims: The slot has more than one active claim. No operation starts until the extra claims are
            superseded.
        other_job_unfinished: A lifecycle Job other than a shutdown Job is unfinished. A slot runs one operation at a
            time.
        unrecorded_operation: The startup or shutdown whose Job is still running, or whose result the operator has not
            stored yet. None if there is none. It does not affect the slot's reported phase.
    """

    reclaimed: bool = False
    claim: ClaimInput | None = None
    power: PowerState = PowerState.OFF
    usable: bool = False
    off_confirmed: bool = False
    assumed_on: bool = False
    not_ready_but_alive: bool = False
    shutdown_in_flight: bool = False
    has_duplicate_claims: bool = False
    other_job_unfinished: bool = False
    unrecorded_operation: Operation | None = None

    @property
    def claim_kind(self) -> ClaimKind:
        """The kind of the owning claim, or NONE if there is none."""
        return self.claim.kind if self.claim else ClaimKind.NONE

    @property
    def counts_as_on(self) -> bool:
        """Whether the machine must be treated as on when no claim wants it.

        This is broader than the observed power state. It also covers a running kubelet on a node that is not Ready, and
        a machine that is assumed on. The rules for a claim that still wants its machine use the observed power
        state instead.
        """
        if self.power is PowerState.ON or self.not_ready_but_alive:
            return True
        return self.assumed_on and self.claim_kind in (ClaimKind.NONE, ClaimKind.DELETING, ClaimKind.TERMINAL)


def _precedence(claim: NodeClaim) -> tuple[datetime, bool, str]:
    """Return a sort key under which the newest claim is the greatest.

    Creation times are whole seconds. A tie goes to a committed claim, then to the UID, so that all processes agree.
    """
    return (claim.metadata.creation_timestamp or _NO_CREATION_TIME, claim.committed, claim.uid)


def find_owning_claim(claims: Iterable[NodeClaim]) -> NodeClaim | None:
    """Return the claim that owns the slot, given all claims that name it.

    It is the newest claim in the first of these categories that is not empty:

    1. Claims that want their machine.
    2. Active claims that are being deleted.
    3. Terminal claims that are still committed, because they may have left the machine on. Claims that ended in a
       reclaim do not count here, because a reclaimed machine stays on.
    4. All claims.
    """
    all_claims = list(claims)
    wanting_machine = [claim for claim in all_claims if claim.wants_machine]
    deleting = [claim for claim in all_claims if claim.active and claim.deleting]
    terminal_committed = [
        claim
        for claim in all_claims
        if claim.phase.terminal and claim.committed and claim.status.reason is not Reason.EMERGENCY_RECLAIM
    ]
    candidates = wanting_machine or deleting or terminal_committed or all_claims
    return max(candidates, key=_precedence, default=None)


def superseded_claims(claims: Iterable[NodeClaim]) -> list[NodeClaim]:
    """Return the active claims that do not own the slot, oldest first. They will fail as Superseded."""
    all_claims = list(claims)
    owning_claim = find_owning_claim(all_claims)
    return sorted((claim for claim in all_claims if claim.active and claim is not owning_claim), key=_precedence)


def has_duplicate_claims(claims: Iterable[NodeClaim]) -> bool:
    """Return whether more than one of a slot's claims is active."""
    return sum(claim.active for claim in claims) > 1
