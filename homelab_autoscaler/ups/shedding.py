"""Decides which claims are shed. See docs/use-cases/power-cut.md."""

from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import ClaimPhase, UpsState
from homelab_autoscaler.lifecycle.guards.base import GuardInput
from homelab_autoscaler.lifecycle.guards.table import forbids_forced_drain
from homelab_autoscaler.phase import Operation

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.lifecycle.guards.base import OperatorState
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings


def claim_to_shed(snapshot: SlotSnapshot, settings: Settings, operator: OperatorState) -> NodeClaim | None:
    """Return the slot's claim if it is to be released now because of the UPS.

    While a pool recovers, that is a claim whose machine lost power before the operator could shed it.
    """
    cut, claim = snapshot.power_cut, snapshot.owning_claim
    if cut is None or not snapshot.is_shed or claim is None or not claim.wants_machine:
        return None
    if cut.state is UpsState.RECOVERING and not _may_have_lost_power(snapshot):
        return None
    inputs = GuardInput(Operation.SHUTDOWN_NODE, snapshot, settings, operator, claim.uid)
    return None if forbids_forced_drain(inputs) else claim


def _may_have_lost_power(snapshot: SlotSnapshot) -> bool:
    """Return whether a requested machine has no running kubelet, although it was ready or was powered on."""
    claim = snapshot.owning_claim
    if claim is None or not claim.wants_machine or snapshot.is_running:
        return False
    return bool(snapshot.heartbeat_lost) if claim.phase is ClaimPhase.READY else bool(claim.status.power_requested_at)


def has_lost_ready_machine(snapshot: SlotSnapshot) -> bool:
    """Return whether the slot has a ready claim, and its kubelet no longer reports."""
    claim = snapshot.owning_claim
    is_ready = claim is not None and claim.wants_machine and claim.phase is ClaimPhase.READY
    return is_ready and not snapshot.is_running
