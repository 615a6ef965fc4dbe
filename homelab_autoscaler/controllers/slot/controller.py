"""The slot controller: powers each slot's machine on or off, as the decision table requires.

One reconcile reads a snapshot, runs the steps listed below and writes the slot's status. `trigger_due_operation` is the
step that starts an operation. `lifecycle/fsm.py` shows what a startup and a shutdown consist of.

Each step returns a `StepResult`. `a | b` merges two results: the earlier requeue time wins, a condition in `b` replaces
one of the same type in `a`, and `stop` and `monitor` are set if either result sets them.

A reconcile never waits. Slow work continues after a requeue. Once a Job runs, the slot is handed to the Job monitor, a
second controller that follows the operation to its end. See docs/design/state-machine.md.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final, TypeAlias

from homelab_api.core import CoreNode, Job
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeObjects, NodeReclaim
from homelab_autoscaler.controllers.api_denials import slot_denial_key
from homelab_autoscaler.controllers.dependencies import MIN_REQUEUE_SECONDS
from homelab_autoscaler.controllers.slot import (
    cleanup,
    finalizer,
    maintenance,
    next_claim,
    operations,
    pending_shutdown,
    power_on,
    progress,
    status,
    takeover,
)
from homelab_autoscaler.controllers.slot.dry_run import report_dry_run
from homelab_autoscaler.controllers.slot.result import CONTINUE, StepResult
from homelab_autoscaler.lifecycle.api_denials import DenialKey, is_persistent_error
from homelab_autoscaler.lifecycle.guards.base import Alternative
from homelab_autoscaler.lifecycle.monitor import needs_monitor
from homelab_autoscaler.lifecycle.node.powered_off import update_kept_node
from homelab_autoscaler.lifecycle.shutdown.rollback import pause_drain
from homelab_autoscaler.runtime import ApiError, ControllerBuilder, Manager, Request, Result

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.controllers.job_monitor import JobMonitorReconciler
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot

Step: TypeAlias = "Callable[[ControllerDependencies, SlotSnapshot], StepResult]"

REPAIR_STEPS: Final[tuple[Step, ...]] = (
    pending_shutdown.sync,
    next_claim.record_requests,
    cleanup.finish_missed_return,
    cleanup.delete_tampered_jobs,
    power_on.record_power_on,
    operations.watch_unsuspended_job,
    cleanup.record_shared_devices,
    maintenance.update_record,
    maintenance.set_expiry,
)
"""These run first, even for a misconfigured or reclaimed slot.

A step that changes something stops the reconcile and requeues the slot.
"""

POWER_STEPS: Final[tuple[Step, ...]] = (
    status.report_last_job_failure,
    cleanup.repair_annotations,
    cleanup.record_power_devices,
    cleanup.record_foreign_lock,
    cleanup.release_orphaned_schedule_claim,
    next_claim.replace_background_claim,
    cleanup.record_local_storage,
    cleanup.sync_grace_cordon,
    # Finish what earlier operations have left behind.
    operations.resolve_stopped_job,
    operations.resume_suspended_jobs,
    operations.cancel_obsolete_startup,
    operations.record_finished_job,
    pending_shutdown.give_up_if_unconfirmed,
    # Start or continue the operation that is due.
    operations.trigger_due_operation,
    # The steps below run only if no operation is due.
    operations.record_missing_shutdown_job,
    cleanup.abort_obsolete_drain,
    progress.follow_operation,
    # The steps below run only if no operation is in progress either.
    cleanup.clear_stale_lock,
    cleanup.record_machine_identity,
    cleanup.clean_up_powered_off,
    next_claim.renew_request,
    cleanup.probe_power_device,
)
"""These run in order until a result has `stop` set."""


def hand_over(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Create the successor of the claim that is ending, if it is due."""
    next_claim.hand_over(deps, snapshot)
    return CONTINUE


ALTERNATIVE_STEPS: Final[dict[Alternative, Step]] = {
    Alternative.HAND_OVER: hand_over,
    Alternative.KEEP_ON: power_on.keep_on,
    Alternative.ADOPT: power_on.adopt,
    Alternative.LEAVE_TO_OWNER: power_on.leave_to_owner,
}


class SlotReconciler:
    """Reconciles slots, which are `Node` custom resources."""

    def __init__(self, deps: ControllerDependencies, monitor: JobMonitorReconciler) -> None:
        self._deps = deps
        self._monitor = monitor

    def reconcile(self, request: Request) -> Result:
        """Reconcile one slot."""
        deps = self._deps
        snapshot = deps.snapshots.read(request.namespace, request.name)
        if snapshot is None:
            return Result() if deps.options.dry_run else finalizer.delete_orphaned_reclaim(deps, request)
        snapshot = _with_fallback_group(snapshot) if snapshot.slot.deleting else snapshot
        if snapshot.needs_takeover:
            return self._requeue(snapshot, takeover.take_over(deps, snapshot))
        return self._reconcile_slot(snapshot)

    def _reconcile_slot(self, snapshot: SlotSnapshot) -> Result:
        deps = self._deps
        if pause_drain(deps, snapshot):
            return Result(requeue_after=deps.settings.requeue_delay)
        if snapshot.dry_run:
            result = report_dry_run(deps, snapshot)
            return self._requeue(snapshot, result | status.write(deps, snapshot, result))
        if snapshot.slot.deleting and finalizer.finalize(deps, snapshot):
            return Result()  # The slot is about to disappear.
        result = CONTINUE
        for step in REPAIR_STEPS:
            result |= step(deps, snapshot)
            if result.stop:
                return self._requeue(snapshot, result)

        result |= status.check_config(deps, snapshot)
        if not result.stop:
            result |= self._reconcile_power(snapshot)
        result |= cleanup.restore_protected_node(deps, snapshot)

        if result.monitor:
            self._monitor.track(*snapshot.key)
        result |= status.write(deps, snapshot, result)
        finalizer.clear_abandon_annotation(deps, snapshot)
        return self._requeue(snapshot, result)

    def _reconcile_power(self, snapshot: SlotSnapshot) -> StepResult:
        """Run the power steps. A request that the API server keeps denying must not prevent the status update."""
        deps = self._deps
        if snapshot.is_reclaimed:
            update_kept_node(deps, snapshot)  # The owner may have powered the machine on.
            return cleanup.unlock_after_reclaim(deps, snapshot)
        if snapshot.extra_claims:
            return CONTINUE  # Do nothing until the claim controller has reduced the active claims to one.
        result = CONTINUE
        try:
            for step in POWER_STEPS:
                result |= step(deps, snapshot)
                if result.stop:
                    break
            if result.alternative is not None:
                result |= ALTERNATIVE_STEPS[result.alternative](deps, snapshot)
            # Show on the claim why its operation is delayed.
            result |= status.copy_waits_to_claim(deps, snapshot, result)
            update_kept_node(deps, snapshot)
        except ApiError as error:
            if not is_persistent_error(error):
                raise
            retry_at = deps.denials.next_retry_at(DenialKey(*snapshot.key))
            result |= StepResult(requeue_at=retry_at, monitor=needs_monitor(snapshot))
        return result

    def _requeue(self, snapshot: SlotSnapshot, result: StepResult) -> Result:
        resync = self._deps.settings.idle_resync
        delay = (result.requeue_at - snapshot.now).total_seconds() if result.requeue_at else resync
        return Result(requeue_after=max(MIN_REQUEUE_SECONDS, min(resync, delay)))


def _with_fallback_group(snapshot: SlotSnapshot) -> SlotSnapshot:
    """Use default pool settings if the Group is gone, so that a slot deleted after its Group is still shut down.

    The Node is kept, because the Group may have required that.
    """
    if snapshot.group is not None:
        return snapshot
    metadata = {"name": snapshot.slot.group, "namespace": snapshot.slot.namespace}
    return replace(snapshot, group=Group.from_json({"metadata": metadata, "spec": {"nodeObjects": NodeObjects.KEEP}}))


def setup(manager: Manager, deps: ControllerDependencies, monitor: JobMonitorReconciler) -> None:
    """Register the slot controller with the manager."""
    mappers, namespace = deps.mappers, deps.options.namespace
    controller = (
        ControllerBuilder(manager, "slot")
        .for_(Node, namespace=namespace)
        .watches(Node, mappers.slots_with_same_device, namespace=namespace, in_informer_thread=True)
        .watches(NodeClaim, mappers.slot_of_claim, namespace=namespace, in_informer_thread=True)
        .watches(NodeClaim, deps.startup_throttle.slots_to_requeue, namespace=namespace, in_informer_thread=True)
        .watches(CoreNode, mappers.slots_affected_by_node, in_informer_thread=True)
        .watches(Job, mappers.slot_of_job_or_probe, namespace=namespace, in_informer_thread=True)
        .watches(NodeReclaim, mappers.slot_of_reclaim, namespace=namespace, in_informer_thread=True)
        .watches(ScheduledMachine, mappers.slot_of_schedule, namespace=deps.options.schedule_namespace)
        .watches(Group, mappers.slots_of_group, namespace=namespace)
        .with_options(workers=deps.options.workers)
        .complete(deps.with_denial_reporting(SlotReconciler(deps, monitor), "slot", slot_denial_key))
    )
    deps.enqueue_slot = controller.enqueue
