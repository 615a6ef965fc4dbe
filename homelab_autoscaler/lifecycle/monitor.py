"""The Job monitor: checks a slot's running startup or shutdown, and notifies the state machine when it has ended.

The monitor keeps no state. It derives the next step from the objects in the cluster, so it continues after a restart.
See docs/design/state-machine.md.
"""

from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import ClaimPhase, PowerState
from homelab_autoscaler import phase
from homelab_autoscaler.lifecycle.fsm import end_operation
from homelab_autoscaler.lifecycle.operation.transition import OperationEnd
from homelab_autoscaler.lifecycle.shutdown import monitor as shutdown_monitor
from homelab_autoscaler.lifecycle.startup import monitor as startup_monitor
from homelab_autoscaler.phase import MachineState, has_duplicate_claims

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot


def monitor_operation(deps: Dependencies, namespace: str, name: str) -> datetime | None:
    """Check the slot's operation once. Return when to requeue, or None if there is nothing left to monitor."""
    snapshot = deps.snapshots.read(namespace, name)
    if snapshot is None or snapshot.is_reclaimed or snapshot.has_unreadable_record:
        return None
    # Wait for the first probe, or for the slot controller to find out whether a stopped Job ran.
    if snapshot.awaits_probe or deps.job_stopper.stopped_job(snapshot) is not None:
        return deps.after_requeue_delay(snapshot.now)
    claim = snapshot.owning_claim
    state = phase.state(snapshot.decision_input())
    if state is MachineState.SHUTTINGDOWN:
        return end_if_finished(deps, snapshot, shutdown_monitor.check(deps, snapshot))
    # With several active claims, wait until the claim controller has failed the older ones as superseded.
    if state is not MachineState.STARTINGUP or has_duplicate_claims(snapshot.claims):
        return None
    if claim is None or not claim.is_starting_up:
        return None  # No claim is waiting for this startup any more. The slot controller records the end of its Job.
    return end_if_finished(deps, snapshot, startup_monitor.check(deps, snapshot, claim))


def end_if_finished(
    deps: Dependencies, snapshot: SlotSnapshot, result: OperationEnd | datetime | None
) -> datetime | None:
    """End the operation if a check found it finished. Otherwise return when to check again, or None.

    Args:
        deps: The lifecycle's dependencies.
        snapshot: The snapshot that was checked.
        result: How the operation ended, or when to check it again, or None if there is nothing to check.
    """
    if not isinstance(result, OperationEnd):
        return result
    end_operation(deps, snapshot, result)
    return None


def needs_monitor(snapshot: SlotSnapshot) -> bool:
    """Return whether the slot has an operation in progress that must be monitored."""
    if snapshot.is_reclaimed or has_duplicate_claims(snapshot.claims):
        return False
    if any(not job.suspended for job in snapshot.unfinished_jobs()):
        return True  # Suspended Jobs do not count. The slot controller resumes or deletes them.
    if (claim := snapshot.live_claim) is None:
        return False
    if claim.phase is ClaimPhase.PENDING:
        # The machine is already on and needs no Job, or the claim's Job has failed and that is not recorded yet.
        return snapshot.power is PowerState.ON or snapshot.unrecorded_startup_job is not None
    return claim.phase is ClaimPhase.BOOTING
