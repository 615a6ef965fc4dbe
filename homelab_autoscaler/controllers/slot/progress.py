"""The slot controller's step for a startup or shutdown that is in progress.

It hands the slot to the Job monitor and reports what the operation waits for. It also fails a stuck startup, and rolls
back a shutdown whose pod the API server denies.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.v2alpha1 import ClaimPhase, PowerState
from homelab_autoscaler import phase
from homelab_autoscaler.claim.deadlines import stuck_timeout
from homelab_autoscaler.controllers.slot.result import CONTINUE, StepResult
from homelab_autoscaler.controllers.slot.status import publish_if_changed
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.fsm import end_operation
from homelab_autoscaler.lifecycle.monitor import needs_monitor
from homelab_autoscaler.lifecycle.pause import cordon_pause_end, timeout_start, unusable_node_wait
from homelab_autoscaler.lifecycle.shutdown import rollback
from homelab_autoscaler.lifecycle.startup import already_on, reuse
from homelab_autoscaler.lifecycle.status import conditions
from homelab_autoscaler.lifecycle.transition import EndEvent, OperationEnd
from homelab_autoscaler.phase import MachineState

if TYPE_CHECKING:
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot


def follow_operation(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """If an operation is in progress, have it monitored, report what it waits for and skip the remaining steps."""
    if not needs_monitor(snapshot):
        return CONTINUE
    # If the API server denied the pod of an earlier Job, keep reporting that until the current Job has a pod. Without
    # this call, the report would be cleared, because this reconcile does not repeat the denied request.
    deps.denials.keep_pod_denial()
    result = StepResult(requeue_at=rollback.roll_back_if_pod_denied(deps, snapshot), stop=True, monitor=True)
    if (predecessor_job := reuse.running_predecessor_job(snapshot)) is not None:
        result |= StepResult(conditions=(conditions.predecessor_starting(predecessor_job.name),))
    result |= _report_already_on_wait(deps, snapshot)
    if snapshot.node is not None and (problem := unusable_node_wait(snapshot)):
        result |= StepResult(conditions=(conditions.node_unusable(snapshot.node, problem),))
    if (pause_end := cordon_pause_end(snapshot)) is not None:
        result |= StepResult(pause_end, (conditions.startup_paused(snapshot.node_name),))
    result |= _fail_stuck_startup(deps, snapshot)
    return result | _report_blocked_jobs(deps, snapshot)


def _report_already_on_wait(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Report the wait of a pending claim whose machine is already on.

    An earlier power-off command may still take effect even though its Job is gone. The claim waits for the duration of
    the `lock_timeout` setting to rule that out. Then it waits while another operation holds the slot lock.
    """
    claim = snapshot.owning_claim
    # A committed claim has the operator's finalizer, so it is already past both waits.
    if claim is None or claim.phase is not ClaimPhase.PENDING or claim.committed or snapshot.power is PowerState.OFF:
        return CONTINUE
    if claim.is_successor and snapshot.shutdown_record.in_progress:
        return CONTINUE  # The predecessor's drain is only now being aborted.
    until = already_on.shutdown_possible_until(deps.settings, snapshot, claim)
    if until is not None:
        if snapshot.unfinished_jobs():
            return CONTINUE  # The claim waits for that Job first. The condition is only about Jobs that may be gone.
        return StepResult(requeue_at=until, conditions=(conditions.earlier_shutdown_possible(until),))
    conflict = deps.locks.conflict(snapshot.slot)
    return StepResult(requeue_at=conflict.until, conditions=(conditions.locked(conflict),)) if conflict else CONTINUE


def _fail_stuck_startup(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Fail a startup that has taken longer than `stuck_timeout`, even if its claim has no deadline."""
    claim = snapshot.owning_claim
    if claim is None or claim.phase is not ClaimPhase.BOOTING or claim.status.started_at is None or claim.deleting:
        return CONTINUE
    # The timeout cannot expire during a pause, and it restarts when the pause ends.
    stuck_at = timeout_start(snapshot, claim.status.started_at) + stuck_timeout(claim, snapshot.slot, deps.settings)
    if snapshot.now < stuck_at:
        return StepResult(requeue_at=stuck_at)
    if phase.state(snapshot.decision_input()) is MachineState.STARTINGUP:
        end_operation(deps, snapshot, OperationEnd(EndEvent.FORCE_CLEANUP))
    return CONTINUE


def _report_blocked_jobs(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Report why a Job's pod cannot start. The Job is not failed, because the pod may still start."""
    result = CONTINUE
    for job in snapshot.unfinished_jobs(names.JOB_TYPE_STARTUP, names.JOB_TYPE_SHUTDOWN):
        cause, recheck_at = deps.pods.check_start_problem(job, snapshot.now)
        result |= StepResult(requeue_at=recheck_at)
        if cause:
            cannot_start = conditions.job_cannot_start(job.name, cause)
            publish_if_changed(deps, snapshot, cannot_start, events.JOB_CANNOT_START)
            result |= StepResult(conditions=(cannot_start,))
    return result
