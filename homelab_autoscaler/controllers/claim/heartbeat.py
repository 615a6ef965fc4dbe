"""Monitors the heartbeat of a ready claim's machine and fails the claim when the machine is gone.

The snapshot has the current observations:

- `snapshot.power` is ON if the Node is Ready. OFF does not prove that the machine is off.
- `snapshot.heartbeat_lost` also considers the kubelet's Lease. It is False if the Node is Ready or the Lease is being
  renewed, True if the heartbeat has stopped or the Node is missing, and None while that is unknown.

The claim's MachineObservedOff condition stores the last known value of `snapshot.heartbeat_lost`.
"""

from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from homelab_api.conditions import new_condition
from homelab_api.meta import format_duration
from homelab_api.v2alpha1 import ClaimCondition, NodeClaim, PowerState, Reason
from homelab_autoscaler.claim.deadlines import boot_window, heartbeat_lost_at
from homelab_autoscaler.lifecycle.rules.mass_failure import (
    detect_mass_failure,
)
from homelab_autoscaler.lifecycle.rules.pause import timeout_start
from homelab_autoscaler.lifecycle.rules.silence import PROBE_FAILED
from homelab_autoscaler.lifecycle.status import observed_power
from homelab_autoscaler.maintenance.plan import upgrade_wait_end

if TYPE_CHECKING:
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot


def check_heartbeat(deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim) -> datetime | None:
    """Fail a ready claim as MachineGone once its heartbeat has been missing for one boot window.

    Returns when to requeue, or None.

    The timer starts at the transition time of the MachineObservedOff condition, so it survives restarts. A kubelet that
    reports NotReady is still running and never counts as gone. While it is unknown whether the kubelet is running,
    the timer neither starts nor resets, and the claim does not fail.
    """
    is_node_ready = snapshot.power is PowerState.ON
    if is_node_ready and heartbeat_lost_at(claim) is None:
        return None  # The machine is healthy, and there is no stored loss to clear.
    if (is_lost := snapshot.heartbeat_lost) is not None and is_lost != bool(heartbeat_lost_at(claim)):
        reason = ("NoHeartbeat" if snapshot.node_name else PROBE_FAILED) if is_lost else "HeartbeatResumed"
        observed = new_condition(
            ClaimCondition.MACHINE_OBSERVED_OFF, is_lost, reason, observed_power.describe_power(snapshot)
        )
        claim = deps.claim_status.set_conditions(claim, observed)
    # Leases are not watched, so no event reports that renewals stop or resume. Poll while the Node is not Ready.
    next_poll = snapshot.now + timedelta(seconds=deps.settings.monitor_poll)
    lost_at = heartbeat_lost_at(claim)
    if lost_at is None:
        return None if is_node_ready else next_poll
    # This is `lost_at`, unless the claim's timers were paused. The timer restarts after a pause.
    timer_started_at = timeout_start(snapshot, lost_at)
    deadline = timer_started_at + boot_window(claim, snapshot.slot, deps.settings)
    if snapshot.now < deadline:
        return min(deadline, next_poll)
    if snapshot.heartbeat_lost is None:
        return next_poll  # The stored loss is not enough to fail the claim. The current snapshot must confirm it.
    # The reboot of an upgrade can take longer than a boot window.
    if delay_end := upgrade_wait_end(snapshot) or _mass_failure_delay_end(deps, snapshot, claim):
        return min(delay_end, next_poll)
    _end_claim(deps, snapshot, claim, lost_at)
    return None


def _end_claim(deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim, lost_at: datetime) -> None:
    """Fail the claim, or release it if no request needs the machine to come back."""
    if not deps.request_input(snapshot).wakes and not snapshot.must_postpone_release(claim):
        deps.claim_factory.release(claim, Reason.EXPIRED)
        return
    problem = "the probe has failed" if snapshot.slot.spec.probe else "the kubelet sent no heartbeat"
    message = (
        f"{problem} for {format_duration(snapshot.now - lost_at)}. Check whether the machine is "
        "off, hung or disconnected from the network"
    )
    deps.claim_status.fail(claim, Reason.MACHINE_GONE, message)


def _mass_failure_delay_end(deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim) -> datetime | None:
    """Return until when a suspected mass failure delays failing this claim, or None.

    The claim waits for one boot window after the pool's delay, which ends at about the same time as its own timer.
    """
    failure = detect_mass_failure(deps.operator.pool_claims(snapshot.slot), deps.settings)
    until = failure.until + boot_window(claim, snapshot.slot, deps.settings) if failure else snapshot.now
    return until if snapshot.now < until else None
