"""Detects many machines in a pool losing their heartbeat together, as in a power cut or network partition.

During a suspected mass failure, automatic shutdowns are delayed and ready claims do not fail as MachineGone. The delay
ends one boot window after the last heartbeat stopped, or earlier if too few machines are still lost to count as a mass
failure. A machine that is still lost then gets one more boot window before its claim fails. Delayed operations run one
at a time. Startups, and shutdowns of released claims, are never delayed.

Everything is computed from claims, so it survives a restart. Conditions are normally only informational. This module
is an exception: the transition time of a claim's `MachineObservedOff` condition is when its heartbeat stopped or
resumed.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import ClaimCondition, ClaimPhase, Reason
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
        since: When the most recently lost heartbeat stopped.
        until: When delayed operations begin to run, one at a time.
    """

    lost_count: int
    ready_count: int
    since: datetime
    until: datetime


def heartbeat_recovered_at(claim: NodeClaim) -> datetime | None:
    """Return when a ready claim's machine regained its heartbeat, or None if it has not or never lost it."""
    observed_off = claim.condition(ClaimCondition.MACHINE_OBSERVED_OFF)
    return observed_off.last_transition_time if observed_off and observed_off.status == "False" else None


def pool_claims(slots: Iterable[Node], claims: Lister[NodeClaim]) -> list[NodeClaim]:
    """Return all claims for the given slots."""
    return [claim for slot in slots for claim in claims.by_index(INDEX_SLOT, f"{slot.namespace}/{slot.name}")]


def detect_mass_failure(claims: Sequence[NodeClaim], settings: Settings) -> MassFailure | None:
    """Return the mass failure that a pool's claims indicate, or None."""
    ready = _ready_claims(claims)
    loss_times = _heartbeat_loss_times(ready)
    threshold = _failure_threshold(ready)
    window = timedelta(seconds=settings.mass_failure_window)
    # Look for `threshold` consecutive losses that all lie within the window.
    for last in range(threshold - 1, len(loss_times)):
        first = last - threshold + 1
        if loss_times[last] - loss_times[first] <= window:
            until = loss_times[-1] + _longest_boot_window(ready, settings)
            return MassFailure(lost_count=len(loss_times), ready_count=len(ready), since=loss_times[-1], until=until)
    return None


def detect_partial_recovery(claims: Sequence[NodeClaim], settings: Settings) -> MassFailure | None:
    """Return the mass failure that a pool is recovering from, or None.

    Its `until` is no later than the time at which the number of lost machines fell below the threshold.

    Claims do not record when a recovered machine failed. A machine is assumed to have been part of the failure if it
    recovered after the earliest loss among the machines that are still lost. A rolling restart can therefore be
    mistaken for a mass failure. That only delays the handling of a dead machine, and never for longer than if no
    machine had recovered.
    """
    ready = _ready_claims(claims)
    loss_times = _heartbeat_loss_times(ready)
    threshold = _failure_threshold(ready)
    if not loss_times:
        return None
    all_recoveries = (heartbeat_recovered_at(claim) for claim in ready)
    recovery_times = sorted(at for at in all_recoveries if at is not None and at > loss_times[0])
    failed_count = len(loss_times) + len(recovery_times)
    if len(loss_times) >= threshold or failed_count < threshold:
        return None  # Too many machines are still lost, or too few ever were.
    # This is the recovery that brought the number of lost machines below the threshold.
    below_threshold_at = recovery_times[failed_count - threshold]
    until = min(below_threshold_at, loss_times[-1] + _longest_boot_window(ready, settings))
    return MassFailure(lost_count=len(loss_times), ready_count=len(ready), since=loss_times[-1], until=until)


def _ready_claims(claims: Sequence[NodeClaim]) -> list[NodeClaim]:
    return [claim for claim in claims if claim.phase is ClaimPhase.READY and not claim.deleting]


def _heartbeat_loss_times(ready: Sequence[NodeClaim]) -> list[datetime]:
    loss_times = (heartbeat_lost_at(claim) for claim in ready)
    return sorted(at for at in loss_times if at is not None)


def _failure_threshold(ready: Sequence[NodeClaim]) -> int:
    """Return how many machines must fail together to count as a mass failure: most of them, and at least three."""
    return max(3, len(ready) // 2 + 1)


def _longest_boot_window(ready: Sequence[NodeClaim], settings: Settings) -> timedelta:
    return timedelta(seconds=max(settings.boot_window(claim.spec.max_node_provision_time) for claim in ready))


def last_machine_gone_at(claims: Iterable[NodeClaim]) -> datetime | None:
    """Return when the most recent of these claims failed as MachineGone, or None."""
    ends = [claim.status.finished_at for claim in claims if claim.status.reason is Reason.MACHINE_GONE]
    return max((at for at in ends if at is not None), default=None)


def delayed_until(
    failure: MassFailure | None,
    position: int,
    now: datetime,
    settings: Settings,
    *,
    previous_at: datetime | None = None,
) -> datetime | None:
    """Return until when an operation is delayed by a mass failure, or None if it may run.

    Args:
        failure: The suspected mass failure, if any.
        position: The operation's zero-based position among those that wait.
        now: The current time.
        settings: Provides the interval between delayed operations.
        previous_at: When the previous delayed operation ran. Each claim that fails lowers the number of lost machines,
            so `failure` can become None while operations still wait. `previous_at` keeps those spaced out.
    """
    earliest_times = []
    if failure is not None:
        earliest_times.append(failure.until + timedelta(seconds=position * settings.mass_failure_stagger))
    if previous_at is not None and previous_at <= now:
        earliest_times.append(previous_at + timedelta(seconds=(position + 1) * settings.mass_failure_stagger))
    run_at = max(earliest_times, default=now)
    return run_at if now < run_at else None
