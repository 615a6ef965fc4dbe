"""The slot controller. `STAGES` lists every step of a slot's reconcile, in order. All steps read the same snapshot.

`trigger_due_operation` is the step that powers a machine on or off. `lifecycle/fsm.py` shows what that consists of.

A reconcile never waits. Slow work continues after a requeue. Once a Job runs, the slot is handed to the Job monitor, a
second controller that follows the operation to its end. See docs/design/state-machine.md.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum, auto
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple, TypeAlias

from homelab_api.core import CoreNode, Job
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.controllers.dependencies import MIN_REQUEUE_SECONDS
from homelab_autoscaler.controllers.error_reporter import ErrorReporter
from homelab_autoscaler.controllers.mappers import EventMappers, pool_changed
from homelab_autoscaler.controllers.slot import (
    activity,
    boot,
    cleanup,
    finalizer,
    hosts,
    operations,
    pending_shutdown,
    requests,
    status,
    wake,
)
from homelab_autoscaler.controllers.slot.result import CONTINUE, StepResult, stop_and_requeue
from homelab_autoscaler.lifecycle.guards.base import Alternative
from homelab_autoscaler.lifecycle.jobs.tampering import delete_tampered_jobs
from homelab_autoscaler.lifecycle.jobs.watch import resolve_stopped_job
from homelab_autoscaler.lifecycle.monitor import needs_monitor
from homelab_autoscaler.lifecycle.node.identity import IdentityChangeTracker
from homelab_autoscaler.lifecycle.node.powered_off import update_kept_node
from homelab_autoscaler.lifecycle.shutdown.rollback import (
    abort_without_group,
    end_grace_period_without_group,
    pause_drain,
)
from homelab_autoscaler.lifecycle.startup.cancel import cancel_obsolete_startup
from homelab_autoscaler.runtime import ApiError, ControllerBuilder, Manager, Request, Result

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.controllers.job_monitor import JobMonitorReconciler
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot

Step: TypeAlias = "Callable[[ControllerDependencies, SlotSnapshot], StepResult | bool | None]"
"""A step can return True instead of `stop_and_requeue(...)`, and False or None instead of `CONTINUE`."""


class WithResult(NamedTuple):
    """A step that also gets the merged results of the steps before it."""

    step: Callable[[ControllerDependencies, SlotSnapshot, StepResult], StepResult]


class ContinueAt(Enum):
    """Where a reconcile continues after a stage."""

    NEXT_STAGE = auto()
    LAST_STAGE = auto()
    END = auto()


LAST_STAGE, END = ContinueAt.LAST_STAGE, ContinueAt.END


@dataclass(frozen=True, slots=True, kw_only=True)
class Stage:
    """One row of `STAGES`.

    Attributes:
        when: Whether the stage applies, given the snapshot and the merged results so far.
        steps: They run in order until one of them stops.
        then: Where the reconcile continues afterwards.
        on_stop: Where it continues if a step stops. The default is `then`.
        on_denial: Where it continues if the API server keeps denying a request. With None, the reconcile fails.
    """

    when: Callable[[SlotSnapshot, StepResult], bool] = lambda _snapshot, _result: True
    steps: tuple[Step | WithResult, ...]
    then: ContinueAt = ContinueAt.NEXT_STAGE
    on_stop: ContinueAt | None = None
    on_denial: ContinueAt | None = None


def instead_of_shutdown(alternative: Alternative, step: Step) -> Stage:
    """Return a stage that applies if the guard table has chosen this alternative to the shutdown that is due."""
    return Stage(when=lambda _, result: result.alternative is alternative, steps=(step,), on_denial=LAST_STAGE)


STAGES: Final = (
    Stage(when=lambda snapshot, _: snapshot.awaits_probe, steps=(stop_and_requeue,), then=END),
    Stage(when=lambda snapshot, _: bool(snapshot.leftover_message), steps=(status.report_leftover,), then=END),
    Stage(steps=(pause_drain,), on_stop=END),
    # These steps come before `check_config`, because a misconfigured or reclaimed slot needs them too.
    Stage(
        steps=(
            hosts.record_dependents,
            boot.record_boot,
            pending_shutdown.sync,
            requests.store_requests,
            cleanup.finish_missed_return,  # Starts the grace period that delays the shutdown of a returned machine.
            delete_tampered_jobs,  # Before `resume_suspended_jobs`, which would resume such a Job.
            operations.watch_unsuspended_job,
            cleanup.record_machine,
        ),
        on_stop=END,
    ),
    Stage(steps=(wake.repeat_startup,), on_denial=ContinueAt.NEXT_STAGE),
    Stage(
        when=lambda snapshot, _: snapshot.group is None and not snapshot.is_reclaimed,
        steps=(resolve_stopped_job, abort_without_group, end_grace_period_without_group),
        on_stop=END,
        on_denial=ContinueAt.NEXT_STAGE,
    ),
    Stage(steps=(status.check_config,), on_stop=LAST_STAGE),
    Stage(
        when=lambda snapshot, _: snapshot.is_reclaimed,
        steps=(
            update_kept_node,  # The owner may have powered the machine on.
            cleanup.unlock_after_reclaim,
            WithResult(activity.check_activity),  # Only discards the last answer.
        ),
        then=LAST_STAGE,
    ),
    # Wait until the claim controller has reduced the active claims to one.
    Stage(when=lambda snapshot, _: bool(snapshot.extra_claims), steps=(), then=LAST_STAGE),
    Stage(
        steps=(
            status.report_last_job_failure,  # First, so that the condition is reported whichever step stops.
            cleanup.repair_annotations,  # A shutdown would read a corrupted sequence number or record as empty.
            cleanup.record_foreign_lock,  # Starts the timeout of a lock for which an operation may have to wait.
            requests.list_requests_on_claim,
            status.report_node_retention,  # Before a drain removes the evidence.
            requests.sync_node,
            # No operation is due until the previous one has ended and its end is recorded.
            resolve_stopped_job,  # Before `record_missing_shutdown_job`, which would count the Job as lost.
            operations.resume_suspended_jobs,
            cancel_obsolete_startup,
            operations.record_finished_job,
            operations.uncount_inhibited_job,
            requests.sync_claim,
            pending_shutdown.give_up_if_unconfirmed,  # Before the next step, which stops while a shutdown is due.
            operations.trigger_due_operation,
            # The steps below run only if no operation is due.
            operations.record_missing_shutdown_job,
            cleanup.abort_obsolete_drain,  # Frees the drain's lock before the next step waits for it.
            operations.follow_operation,
            # The steps below run only if no operation is in progress either.
            cleanup.clear_stale_lock,
            cleanup.clean_up_powered_off,
            cleanup.probe_power_device,
        ),
        on_denial=LAST_STAGE,
    ),
    instead_of_shutdown(Alternative.ADOPT, boot.adopt),
    instead_of_shutdown(Alternative.LEAVE_TO_OWNER, boot.leave_to_owner),
    Stage(steps=(WithResult(activity.check_activity),), on_denial=ContinueAt.NEXT_STAGE),
    Stage(steps=(hosts.report_unavailable_host,)),  # Replaces any other wait, because sources choose slots by it.
    Stage(steps=(WithResult(status.copy_waits_to_claim), update_kept_node), on_denial=LAST_STAGE),
    # Before the last stage, the slot is handed to the Job monitor if a step has requested that.
    Stage(
        steps=(
            cleanup.restore_protected_node,  # After the guards, so that a drain can first report its abort.
            WithResult(status.write),
            finalizer.clear_abandon_annotation,
        )
    ),
)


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
        if snapshot.slot.deleting:
            return finalizer.finalize(deps, snapshot)
        result, target = CONTINUE, ContinueAt.NEXT_STAGE
        for stage in STAGES[:-1]:
            if target is ContinueAt.NEXT_STAGE and stage.when(snapshot, result):
                result, target = self._run(stage, snapshot, result)
        if target is not END:
            if result.monitor:
                self._monitor.track(*snapshot.key)
            result, _ = self._run(STAGES[-1], snapshot, result)
        resync = deps.settings.idle_resync
        delay = (result.requeue_at - snapshot.now).total_seconds() if result.requeue_at else resync
        return Result(requeue_after=max(MIN_REQUEUE_SECONDS, min(resync, delay)))

    def _run(self, stage: Stage, snapshot: SlotSnapshot, result: StepResult) -> tuple[StepResult, ContinueAt]:
        """Merge the results of the stage's steps into `result`. Return it, and where the reconcile continues."""
        deps = self._deps
        try:
            for step in stage.steps:
                outcome = step.step(deps, snapshot, result) if isinstance(step, WithResult) else step(deps, snapshot)
                outcome = stop_and_requeue(deps, snapshot) if outcome is True else outcome or CONTINUE
                result |= outcome
                if outcome.stop:
                    return result, stage.on_stop or stage.then
        except ApiError as error:
            if stage.on_denial is None or not error.is_persistent:
                raise
            return result | StepResult(monitor=needs_monitor(snapshot)), stage.on_denial
        return result, stage.then


def setup(manager: Manager, deps: ControllerDependencies, monitor: JobMonitorReconciler) -> Callable[[Request], None]:
    """Register the slot controller with the manager. Return the function that requests a reconcile."""
    identities = IdentityChangeTracker(deps.snapshots.identity_checker, deps.cached.slots_for_node)
    mappers, namespace = EventMappers(deps.cached), deps.options.namespace
    controller = (
        ControllerBuilder(manager, "slot")
        .for_(Node, namespace=namespace)
        .watches(Node, mappers.related_slots, namespace=namespace, in_informer_thread=True)
        .watches(Node, mappers.conflicting_slots, namespace=namespace, in_informer_thread=True)
        .watches(NodeClaim, mappers.with_related(mappers.slot_of_claim), namespace=namespace, in_informer_thread=True)
        .watches(CoreNode, partial(mappers.slots_affected_by_node, identities), in_informer_thread=True)
        .watches(Job, mappers.slot_of_job_or_probe, namespace=namespace, in_informer_thread=True)
        .watches(NodeReclaim, mappers.slot_of_reclaim, namespace=namespace, in_informer_thread=True)
        .watches(
            ScheduledMachine, mappers.with_related(mappers.slot_of_schedule), namespace=deps.options.schedule_namespace
        )
        .watches(Group, mappers.with_related(mappers.slots_of_group), pool_changed, namespace=namespace)
        .with_options(workers=deps.options.workers)
        .complete(ErrorReporter(deps, SlotReconciler(deps, monitor)))
    )
    return controller.enqueue
