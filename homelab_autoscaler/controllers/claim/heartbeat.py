"""Monitors the heartbeat of a ready claim's machine and fails the claim when the machine is gone."""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from homelab_api.conditions import new_condition
from homelab_api.meta import format_duration
from homelab_api.v2alpha1 import (
    ClaimCondition,
    ClaimPhase,
    NodeClaim,
    PowerState,
    Reason,
)
from homelab_autoscaler.claim.deadlines import boot_window
from homelab_autoscaler.claim.status import is_condition_true
from homelab_autoscaler.lifecycle.power_status import wording
from homelab_autoscaler.lifecycle.shutdown.mass_failure import (
    delayed_until,
    detect_mass_failure,
    detect_partial_recovery,
    heartbeat_lost_at,
    last_machine_gone_at,
    pool_claims,
)
from homelab_autoscaler.lifecycle.snapshot_readers import INDEX_GROUP

if TYPE_CHECKING:
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot


def check_heartbeat(deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim) -> datetime | None:
    """Fail a ready claim as MachineGone once its heartbeat has been missing for one boot window.

    Returns when to requeue, or None.

    The timer starts at the transition time of the MachineObservedOff condition, so it survives restarts. A kubelet that
    reports NotReady is still running and never counts as gone. While it is unknown whether the kubelet is running,
    the timer neither starts nor resets, and the claim does not fail.
    """
    claim = update_kubelet_alive_condition(deps, snapshot, claim)
    if snapshot.power is PowerState.ON and heartbeat_lost_at(claim) is None:
        return None
    claim = _update_observed_off_condition(deps, snapshot, claim)
    next_poll = snapshot.now + timedelta(seconds=deps.settings.monitor_poll)
    lost_at = heartbeat_lost_at(claim)
    if lost_at is None:
        return None if snapshot.power is PowerState.ON else next_poll
    # `timeout_start` restarts the timer after a freeze.
    deadline = snapshot.timeout_start(lost_at) + boot_window(claim, snapshot.slot, deps.settings)
    if snapshot.now < deadline:
        return min(deadline, next_poll)
    if snapshot.heartbeat_lost is None:  # It is unknown whether the kubelet is running.
        return next_poll
    delay_end = _mass_failure_delay(deps, snapshot, claim)
    if delay_end is not None:
        return min(delay_end, next_poll)
    message = f"the machine was silent for {format_duration(snapshot.now - lost_at)}: it is off, hung or cut off"
    deps.claim_status.fail(claim, Reason.MACHINE_GONE, message)
    return None


def _update_observed_off_condition(deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim) -> NodeClaim:
    """Update MachineObservedOff, whose transition time records when the heartbeat was lost."""
    is_lost = snapshot.heartbeat_lost  # None means unknown.
    lost_at = heartbeat_lost_at(claim)
    condition_type = ClaimCondition.MACHINE_OBSERVED_OFF
    if is_lost is True and lost_at is None:
        return deps.claim_status.set_conditions(
            claim, new_condition(condition_type, True, "MachineSilent", wording.describe_power(snapshot))
        )
    if is_lost is False and lost_at is not None:
        return deps.claim_status.set_conditions(
            claim, new_condition(condition_type, False, "KubeletSpeaks", wording.describe_power(snapshot))
        )
    return claim


def update_kubelet_alive_condition(deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim) -> NodeClaim:
    """Update KubeletAlive, which reports a running kubelet on a node that is not Ready."""
    alive = snapshot.decision_input().kubelet_alive
    existing = claim.condition(ClaimCondition.KUBELET_ALIVE)
    if not alive and not is_condition_true(claim, ClaimCondition.KUBELET_ALIVE):
        return claim  # False is only written to replace True.
    message = wording.stable_message(wording.describe_power(snapshot), existing.message if existing else "")
    return deps.claim_status.set_conditions(
        claim,
        new_condition(
            ClaimCondition.KUBELET_ALIVE,
            alive,
            wording.POWER_REASONS[wording.power_from_snapshot(snapshot)],
            message,
        ),
    )


def _mass_failure_delay(deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim) -> datetime | None:
    """Return the time until which a suspected mass failure delays failing this claim, or None.

    If many machines of a pool lose their heartbeat together, the cause is probably the network and not the machines.
    """
    slots = deps.slots.by_index(INDEX_GROUP, f"{snapshot.slot.namespace}/{snapshot.slot.group}")
    claims = pool_claims(slots, deps.claims)
    # Delayed claims fail one at a time, in the order of their UIDs.
    lost_uids = sorted(other.uid for other in claims if other.phase is ClaimPhase.READY and heartbeat_lost_at(other))
    position = lost_uids.index(claim.uid) if claim.uid in lost_uids else 0
    suspected = detect_mass_failure(claims, deps.settings) or detect_partial_recovery(claims, deps.settings)
    if suspected is not None:
        # Wait one more boot window after the pool's delay. That delay also lasts about one boot window, so by itself
        # it would end almost as soon as the claim's own timer.
        suspected = replace(suspected, until=suspected.until + boot_window(claim, snapshot.slot, deps.settings))
    return delayed_until(suspected, position, snapshot.now, deps.settings, previous_at=last_machine_gone_at(claims))
