"""Detects many machines in a pool losing their heartbeat together, as in a power cut or network partition.

During a suspected mass failure, automatic shutdowns are delayed and ready claims do not fail as MachineGone. The delay
ends one boot window after the last heartbeat stopped, or earlier if too few machines are still lost to count as a mass
failure. Startups, and shutdowns of released claims, are never delayed.

Everything is computed from claims, so it survives a restart. Conditions are normally only informational. This module
is an exception: the transition time of a claim's `MachineObservedOff` condition is when its heartbeat stopped.
"""

from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import ClaimPhase
from homelab_autoscaler.claim.deadlines import heartbeat_lost_at
from homelab_autoscaler.lifecycle.observation.snapshot_readers import INDEX_SLOT

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from homelab_api.v2alpha1 import Node, NodeClaim
    from homelab_autoscaler.runtime import Lister
    from homelab_autoscaler.settings import Settings


@dataclass(frozen=True, slots=True)
class MassFailure:
    """A suspected mass failure in one pool.

    Attributes:
        lost_count: How many machines with a ready claim have no heartbeat.
        ready_count: How many claims are ready and not being deleted.
        until: When the delay ends.
    """

    lost_count: int
    ready_count: int
    until: datetime


def pool_claims(slots: Iterable[Node], claims: Lister[NodeClaim]) -> list[NodeClaim]:
    """Return all claims for the given slots."""
    return [claim for slot in slots for claim in claims.by_index(INDEX_SLOT, f"{slot.namespace}/{slot.name}")]


def detect_mass_failure(claims: Sequence[NodeClaim], settings: Settings) -> MassFailure | None:
    """Return the mass failure that a pool's claims indicate, or None. It affects most machines, and at least three."""
    ready = [claim for claim in claims if claim.phase is ClaimPhase.READY and not claim.deleting]
    loss_times = sorted(filter(None, map(heartbeat_lost_at, ready)))
    threshold, window = max(3, len(ready) // 2 + 1), timedelta(seconds=settings.mass_failure_window)
    if all(last - first > window for first, last in zip(loss_times, loss_times[threshold - 1 :], strict=False)):
        return None
    boot_window = max(settings.boot_window(claim.spec.max_node_provision_time) for claim in ready)
    return MassFailure(len(loss_times), len(ready), until=loss_times[-1] + timedelta(seconds=boot_window))
