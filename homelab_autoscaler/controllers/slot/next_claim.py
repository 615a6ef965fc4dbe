"""Creates the claim that follows a slot's last one. `lifecycle/handover.py` decides whether there is such a claim."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import structlog

from homelab_api.v2alpha1 import PowerState
from homelab_autoscaler.claim.create import SlotUnavailableError
from homelab_autoscaler.claim.deadlines import is_expired
from homelab_autoscaler.claim.names import is_next_name_free
from homelab_autoscaler.lifecycle.handover import find_successor_request
from homelab_autoscaler.lifecycle.operator_state import RunningOperatorState

if TYPE_CHECKING:
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot

log = structlog.get_logger(__name__)


def hand_over(deps: ControllerDependencies, cached: SlotSnapshot) -> bool:
    """Create the successor of the owning claim if one is due and need not wait. Return whether it was created."""
    snapshot = deps.uncached_snapshots.read(*cached.key)  # A stale cache could undo a user's delete.
    request = find_successor_request(snapshot, RunningOperatorState(deps)) if snapshot else None
    if snapshot is None or request is None:
        return False
    claim = snapshot.owning_claim
    if claim is not None and claim.wants_machine and not is_expired(claim, snapshot.now):
        return False  # The claim was extended, or it is the successor.
    predecessor_uid = claim.uid if claim is not None and claim.active else ""
    # Without a predecessor, wait for the node. The claim would otherwise power on a machine that is already booting.
    if not predecessor_uid and not (
        snapshot.power is PowerState.ON and is_next_name_free(snapshot.slot, snapshot.claims)
    ):
        return False
    try:
        deps.claim_factory.create(snapshot.slot, replace(request, handover_from=predecessor_uid), read_at=None)
    except SlotUnavailableError as error:
        log.info("could not hand over machine", slot=snapshot.slot.name, error=str(error))
        return False
    return True
