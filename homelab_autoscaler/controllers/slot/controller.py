"""The slot controller. Start with `reconcile_slot`. All its steps read the same snapshot.

A reconcile never waits. Slow work continues after a requeue. Once a Job runs, the slot is handed to the Job monitor, a
second controller that follows the operation to its end. See docs/design/state-machine.md.
"""

from functools import partial
from typing import TYPE_CHECKING

from homelab_api.core import CoreNode, Job
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.controllers import conversion
from homelab_autoscaler.controllers.error_reporter import ErrorReporter
from homelab_autoscaler.controllers.mappers import EventMappers, pool_changed, requeue_on_clock_jump
from homelab_autoscaler.controllers.slot import (
    activity,
    boot,
    cleanup,
    clock,
    finalizer,
    hosts,
    operations,
    records,
    requests,
    slot_finalizer,
    status,
    timetable,
    wake,
)
from homelab_autoscaler.controllers.slot.steps import Steps
from homelab_autoscaler.formats.version import awaits_conversion
from homelab_autoscaler.lifecycle.operation.rollback import (
    abort_without_group,
    end_grace_period_without_group,
    pause_drain,
)
from homelab_autoscaler.lifecycle.operation.watch import resolve_stopped_job, watch_job
from homelab_autoscaler.lifecycle.powered_off import update_kept_node
from homelab_autoscaler.lifecycle.probes import probe_power
from homelab_autoscaler.lifecycle.startup.cancel import cancel_obsolete_startup
from homelab_autoscaler.lifecycle.step import StepResult, stop_and_requeue
from homelab_autoscaler.lifecycle.tampering import delete_tampered_jobs
from homelab_autoscaler.runtime import ControllerBuilder, Manager, Request, Result

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.controllers.job_monitor import JobMonitorReconciler
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot


def reconcile_slot(steps: Steps) -> bool:
    """Run the stages in order, and return whether to report the result. A stage returns True to stop the later ones."""
    snapshot = steps.snapshot
    if steps.run(_sync_saved_settings):
        return False
    if snapshot.has_unreadable_record:
        _stop_obsolete_jobs(steps)
        return True
    if _record(steps) or _repair(steps):
        return False  # A write has made the snapshot outdated.
    _stop_obsolete_jobs(steps)
    if snapshot.group is None and not snapshot.is_reclaimed:
        _undo_shutdown_without_group(steps)
    if steps.run(status.check_config):
        return True
    if snapshot.is_reclaimed:
        _follow_reclaim(steps)
    elif not snapshot.extra_claims:
        _operate(steps)
    return True


def _sync_saved_settings(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Save or restore the slot's requests. Stop if the snapshot is incomplete or outdated."""
    was_patched = deps.saved.sync(snapshot.slot)
    freeze = deps.saved.find_freeze(snapshot.slot, snapshot.group, *snapshot.schedules)
    if was_patched or snapshot.awaits_restore or freeze != snapshot.restore_freeze:
        return stop_and_requeue(deps, snapshot)
    return StepResult(deps.after_retry_interval(snapshot.now) if freeze else None)  # The ConfigMaps are not watched.


def _record(steps: Steps) -> bool:
    """Store what has happened in the slot's records. A misconfigured or reclaimed slot needs this too."""
    return steps.run(
        pause_drain,
        clock.correct_times,
        timetable.follow_timetable,
        boot.record_boot,
        records.store_records,
        wake.record_doubtful_request,
    )


def _repair(steps: Steps) -> bool:
    """Undo what other parties have done to the slot's finalizer, its NodeReclaim and its Jobs."""
    return steps.run(slot_finalizer.sync, cleanup.finish_missed_return, delete_tampered_jobs)


def _stop_obsolete_jobs(steps: Steps) -> None:
    """Stop the Jobs whose command must no longer be sent."""
    with steps.ignoring_denials():
        steps.run(watch_job)
    with steps.ignoring_denials():
        steps.run(wake.stop_wake_job)


def _undo_shutdown_without_group(steps: Steps) -> None:
    with steps.ignoring_denials():
        steps.run(resolve_stopped_job, abort_without_group, end_grace_period_without_group)


def _follow_reclaim(steps: Steps) -> None:
    """End the operation that a reclaim has interrupted, and find out whether the owner still uses the machine."""
    steps.run(update_kept_node, cleanup.unlock_after_reclaim, partial(activity.check_activity, result=steps.result))
    if steps.snapshot.slot.spec.depends_on:
        steps.run(probe_power)  # Its hosts stay on while its power device reports it on.


def _operate(steps: Steps) -> None:
    """Bring a valid slot with at most one active claim closer to its requests. Only this stage sends power commands."""
    with steps.ignoring_denials():
        steps.run(wake.repeat_startup)
    with steps.ignoring_denials():
        if not (_finish_earlier_work(steps) or _serve_requests(steps) or _start_or_shut_down(steps)):
            _tidy_up_and_probe(steps)
    with steps.ignoring_denials():
        steps.run(partial(activity.check_activity, result=steps.result))
    steps.run(hosts.report_unavailable_host)  # Replaces any other wait, because sources choose slots by it.
    with steps.ignoring_denials():
        steps.run(partial(status.copy_waits_to_claim, result=steps.result), update_kept_node)


def _finish_earlier_work(steps: Steps) -> bool:
    """Resume, cancel or record the previous operation. No other one is due before that."""
    return steps.run(
        status.report_last_job_failure,
        cleanup.repair_annotations,
        status.report_node_retention,
        resolve_stopped_job,
        operations.resume_suspended_jobs,
        cancel_obsolete_startup,
        operations.record_finished_job,
        operations.record_missing_shutdown_job,
        operations.uncount_inhibited_job,
        cleanup.unlock_after_earlier_startup,
    )


def _serve_requests(steps: Steps) -> bool:
    """Keep one claim alive while any request for the machine counts."""
    return steps.run(requests.list_requests_on_claim, requests.sync_node, requests.sync_claim)


def _start_or_shut_down(steps: Steps) -> bool:
    """Trigger the operation that the decision table requests, if its guards allow it. Return whether one is open."""
    return steps.run(operations.trigger_due_operation, cleanup.abort_obsolete_drain, operations.follow_operation)


def _tidy_up_and_probe(steps: Steps) -> None:
    """Do what is only safe between two operations."""
    steps.run(cleanup.clear_stale_lock, cleanup.clean_up_powered_off, probe_power)


def _report(steps: Steps) -> None:
    # This follows `_operate`, so that a drain can report its abort before the Node is restored.
    steps.run(cleanup.restore_protected_node)
    steps.run(partial(status.write, result=steps.result), finalizer.clear_abandon_annotation)


def _convert(deps: ControllerDependencies, snapshot: SlotSnapshot) -> Result:
    """Convert the machine. Its pool comes first, because it can limit the machine's boots."""
    if snapshot.group is not None and awaits_conversion(snapshot.group):
        conversion.convert_group(deps, snapshot.group)
    conversion.convert_machine(deps, snapshot)
    return Result(requeue_after=deps.settings.requeue_delay)


class SlotReconciler:
    """Reconciles slots, which are `Node` custom resources."""

    def __init__(self, deps: ControllerDependencies, monitor: JobMonitorReconciler) -> None:
        self._deps = deps
        self._monitor = monitor
        self._missing_since: dict[Request, datetime] = {}

    def reconcile(self, request: Request) -> Result:
        """Reconcile one slot."""
        deps = self._deps
        snapshot = deps.snapshots.read(request.namespace, request.name, include_deleted=True)
        if snapshot is None:
            missing_since = self._missing_since.setdefault(request, deps.clock.now())
            return finalizer.delete_orphaned_reclaim(deps, request, missing_since)
        self._missing_since.pop(request, None)
        if awaits_conversion(snapshot.slot) and not snapshot.leftover_message:
            return _convert(deps, snapshot)
        if snapshot.slot.deleting:
            return finalizer.finalize(deps, snapshot)
        steps = Steps(deps, snapshot)
        if snapshot.awaits_probe or snapshot.leftover_message:
            steps.run(stop_and_requeue if snapshot.awaits_probe else status.report_leftover)
        elif reconcile_slot(steps):
            if steps.result.monitor:
                self._monitor.track(*snapshot.key)
            _report(steps)
        return deps.requeue_by(steps.result.requeue_at, snapshot.now)


def setup(manager: Manager, deps: ControllerDependencies, monitor: JobMonitorReconciler) -> Callable[[Request], None]:
    """Register the slot controller with the manager. Return the function that requests a reconcile."""
    mappers, namespace = EventMappers(deps.cached), deps.options.namespace
    controller = (
        ControllerBuilder(manager, "slot")
        .for_(Node, namespace=namespace)
        .watches(Node, mappers.related_slots, namespace=namespace, in_informer_thread=True)
        .watches(Node, mappers.conflicting_slots, namespace=namespace, in_informer_thread=True)
        .watches(NodeClaim, mappers.with_related(mappers.slot_of_claim), namespace=namespace, in_informer_thread=True)
        .watches(CoreNode, mappers.slots_of_node, in_informer_thread=True)
        .watches(Job, mappers.slot_of_job_or_probe, namespace=namespace, in_informer_thread=True)
        .watches(NodeReclaim, mappers.slot, namespace=namespace, in_informer_thread=True)
        .watches(
            ScheduledMachine, mappers.with_related(mappers.slot_of_schedule), namespace=deps.options.schedule_namespace
        )
        .watches(Group, mappers.with_related(mappers.slots_of_group), pool_changed, namespace=namespace)
        .with_options(workers=deps.options.workers)
        .complete(ErrorReporter(deps, SlotReconciler(deps, monitor)))
    )
    requeue_on_clock_jump(manager, deps.cached.slots, controller.enqueue)
    return controller.enqueue
