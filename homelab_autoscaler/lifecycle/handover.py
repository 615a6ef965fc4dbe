"""Hands a running machine from one claim to the next without a power cycle.

When a claim ends while another source requests the machine, that source gets a *successor* claim. The shutdown guard
`still_requested` keeps the machine on until the successor exists. From then on, the usual rules for two claims apply:
the predecessor fails as Superseded, the drain is aborted, and the successor takes over the finalizer and the pending
shutdown. The successor is the only write, so a crash cannot leave a handover half done.

This module only decides. `controllers/slot/next_claim.py` creates the successor. See docs/design/claims.md.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.v2alpha1 import Reason
from homelab_autoscaler.claim.transitions import demands_power_off

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.claim.create import ClaimRequest
    from homelab_autoscaler.lifecycle.guard_types import OperatorState
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot


def find_successor_request(snapshot: SlotSnapshot, operator: OperatorState) -> ClaimRequest | None:
    """Return the claim that keeps the machine on after its owning claim, or None if the machine is to be shut down.

    Only sources that the operator can ask are considered. Users and Cluster Autoscaler create their own successors.
    """
    if not _accepts_claims(snapshot) or _must_power_off(snapshot):
        return None
    return operator.schedule_request(snapshot)


def _accepts_claims(snapshot: SlotSnapshot) -> bool:
    slot = snapshot.slot
    is_withheld = slot.deleting or slot.spec.paused or names.ANNOTATION_POWER_CYCLE_TEST in slot.metadata.annotations
    return not (is_withheld or snapshot.is_reclaimed or snapshot.identity.wrong_machine_message)


def _must_power_off(snapshot: SlotSnapshot) -> bool:
    """Return whether the way in which the last claim ended rules out a handover."""
    claim = snapshot.owning_claim
    if claim is None:
        # A pending shutdown without a claim means that a user has force-deleted the claim.
        return snapshot.orphaned_shutdown is not None
    if demands_power_off(claim):
        return True
    if claim.active:
        return False
    return not snapshot.is_kubelet_running or _is_failed_boot(snapshot, claim)


def _is_failed_boot(snapshot: SlotSnapshot, claim: NodeClaim) -> bool:
    """Return whether the finished claim's machine never came up properly. A power cycle is the retry for that."""
    if claim.status.ready_at is not None or claim.status.reason is Reason.SUPERSEDED:
        return False
    ready, failed_at = snapshot.node_ready_condition, claim.status.finished_at
    changed_at = ready.last_transition_time if ready else None
    came_up_since = changed_at is not None and failed_at is not None and changed_at > failed_at
    return not came_up_since and (snapshot.node is None or snapshot.gate_blocker(snapshot.node) is not None)
