"""Requests a machine while its slot's record has an active rollout.

This reads no pods, so the time limits also hold while the operator cannot watch them.
"""

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import ClaimPhase, Reason
from homelab_autoscaler.claim.sources import ROLLOUT
from homelab_autoscaler.claim.transitions import STARTUP_FAILURES, end_reason
from homelab_autoscaler.lifecycle.rules.requests import MachineRequest, RequestInput
from homelab_autoscaler.slot.depends_on import reported_host_problem
from homelab_autoscaler.slot.rollout_record import RolloutRecord

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import datetime

    from homelab_api.core import CoreNode
    from homelab_api.v2alpha1 import Node, NodeClaim
    from homelab_autoscaler.slot.rollout_record import ActiveRollout

ROLLOUT_TIMEOUT: Final = timedelta(minutes=15)
"""How long one rollout keeps a running machine on at most."""
_FINAL_REASONS: Final = STARTUP_FAILURES | {Reason.DELETED_BY_HAND, Reason.MACHINE_GONE}
"""If a claim ends for one of these reasons, its rollouts end too."""


def rollout_requests(inputs: RequestInput) -> Iterator[MachineRequest]:
    """Request the machine for each of its active rollouts."""
    snapshot, slot, group = inputs.snapshot, inputs.snapshot.slot, inputs.snapshot.group
    record = RolloutRecord.read(slot)
    if not (record and group and group.wakes_for_rollouts and slot.keeps_node(group)) or reported_host_problem(slot):
        return
    for entry in record.active.values():
        end = ends_at(entry, slot, snapshot.claims, snapshot.node)
        if end is None or snapshot.now < end:
            yield MachineRequest(ROLLOUT, entry.subject, end)


def is_cancelled(entry: ActiveRollout, slot: Node, claims: Sequence[NodeClaim]) -> bool:
    """Return whether the machine has failed, or a user has deleted its claim, since the rollout began."""
    last = slot.status.last_claim
    finished_at = last.finished_at if last and last.reason in _FINAL_REASONS else None
    if finished_at and finished_at.replace(microsecond=0) > entry.since:  # The record has whole seconds.
        return True
    return any(claim.active and claim.deleting and end_reason(claim) in _FINAL_REASONS for claim in claims)


def ends_at(entry: ActiveRollout, slot: Node, claims: Sequence[NodeClaim], node: CoreNode | None) -> datetime | None:
    """Return the rollout's deadline, or None while the machine is not ready.

    After a failed boot, a deletion by a user or an earlier timeout, the deadline is in the past.
    """
    last, limit = slot.status.last_claim, entry.since + ROLLOUT_TIMEOUT
    expired_at = last.finished_at if last and last.reason is Reason.EXPIRED and last.reached_ready else None
    if is_cancelled(entry, slot, claims) or (expired_at and expired_at >= limit):
        return entry.since
    active = [claim for claim in claims if claim.active]
    ready_at = next((claim.status.ready_at for claim in active if claim.phase is ClaimPhase.READY), None)
    if ready_at is None:
        return None
    ready = node.condition("Ready") if node else None
    on_since = min(ready_at, (ready and ready.last_transition_time) or ready_at)  # A take-back does not restart this.
    return max(limit, on_since + ROLLOUT_TIMEOUT)
